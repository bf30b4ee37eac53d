"""What edits, streets, people and portraits share. It works on arrays, and knows no stage or project.

boxes.py, masks.py   rectangles, and masks: growing them, and mixing pictures by them.
warping.py           optical flow, and sampling pictures along it.
camera.py            the camera's motion.
inpainting.py        fills a hole from the rest of its picture.
shots.py             footage without a cut, and where its tracks are stored.
tracking/            follows a mask through a shot, with the network in sam2/.
cut_outs.py          gives a matte the colours of its own side of the outline.
"""
