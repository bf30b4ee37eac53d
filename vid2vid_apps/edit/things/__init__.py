"""Things: somebody marks one in a frame, and it is removed, cut out, blurred or coloured in all frames of its shot.

1. mask_files.py reads the masks. thing.py joins them with a name and with what is done, and follows them with
vid2vid_apps/shared/tracking/.
2. in_keyframes.py takes out of the keyframes what belongs to things.
3. effects.py has their layers. pixels.py colours and blurs one frame, and ../removal/ fills a hole from other frames.

warnings.py names the frames that people should check. footage.py lets an exported model recognize the footage of its
things.
"""
