"""Follows a thing from its masks through a shot. Only the files sam*.py import torch, which stored tracks do not need.

outlines.py      plans a run from each mask in each direction, and stores it. A run is a sighting in each frame (sighting.py).
sam_tracker.py   makes a run: SAM 2 sees a window around the thing. sam_redetector.py and template.py look for one that is lost.
matte.py         makes the edge of a sighting soft, and fits it to the footage.
sam_selector.py  makes a mask from clicks.
sam.py           what SAM 2 remembers of a thing. sam_network.py and sam_layers.py are its network.
"""
