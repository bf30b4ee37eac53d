"""Cuts a person out of their footage, and renders them in new poses.

With `source.real_pixels`, choice.py selects real frames, and bending.py warps them into the pose.
"""
