"""Follows an object from its masks through a shot. Stored tracks are read without importing torch.

selector.py      makes a mask from clicks.
mask_track.py    propagates each mask in both directions, and stores the result: a coarse mask for each frame
                 (coarse_mask.py).
tracker.py       takes one step: SAM 2 sees a window around the object. redetection.py searches for one that is lost.
memory_bank.py   what SAM 2 remembers of the object.
matte.py         makes the edge of a coarse mask soft, and fits it to the footage.
steady_matte.py  keeps that edge from flickering.
"""
