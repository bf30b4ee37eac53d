"""Draws the keypoints of faces and bodies as the maps that a generator sees."""
