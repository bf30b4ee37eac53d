"""The look: what is left of the keyframes besides a grade, paint and things. layer.py draws it.

It divides the shot at its keyframes (segments.py), and asks a trained network for each frame's change (network.py).
motion.py follows the keyframes by optical flow, and blending.py adds what the network has missed in them.
edit_network.py has the layers of the network, and training_need.py says where to train most.
"""
