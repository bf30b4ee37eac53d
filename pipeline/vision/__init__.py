"""Computer vision that several stages use. It works on arrays, and knows no stage or project.

boxes.py     rectangles in a picture
masks.py     grows and shrinks masks, and mixes two pictures by them
warping.py   optical flow, and sampling pictures along it
"""
