"""Warps one image of a person to other keypoints. The result is the guidance of a generator with a reference.

A warp takes the reference, its keypoints and its outline, and never the real frame. It has no state, so any frame can
be the reference of any other. Points are complex numbers x + iy, so that a product rotates and scales them. Missing
points are NaN.
"""
