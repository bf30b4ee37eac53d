"""Things: somebody marks one in a frame, and it is removed, cut out, blurred or coloured in all frames of its shot.

1. mask_files.py reads the masks. thing.py joins them with a name and with what is done.
2. following/ follows them through the shot with SAM 2, and makes their edges soft.
3. in_keys.py takes out of the keys what belongs to things, and chooses the layers.
4. effects.py has these layers. pixels.py colours and blurs one frame, and removal/ fills a hole from other frames.

warnings.py names the frames that people should check. footage.py lets an exported model recognize the footage of its things.
"""
