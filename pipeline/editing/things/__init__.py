"""Things: somebody marks one in a frame, and it is removed, cut out, blurred or coloured in all frames of its shot.

1. mask_files.py reads the masks. thing.py joins them with a name and with what is done.
2. outlines.py follows them through the shot with SAM 2 (sam.py), and matte.py makes their edges soft.
3. in_keys.py takes out of the keys what belongs to things, and chooses the layers.
4. effects.py has these layers. pixels.py colours and blurs one frame, and removal.py fills a hole from other frames.
"""
