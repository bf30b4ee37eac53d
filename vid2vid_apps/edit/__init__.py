"""Video editing: propagates the changes in a few keyframes to all other frames.

Begin with edit.py, which splits keyframes and masks into layers; layers.py composites them over the footage.
"""
