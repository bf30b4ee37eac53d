"""Gives the small frames of a label model the size of the footage, with real pixels of its training frames.
It works on arrays.

film.py          the loop: keyframes of the background, optical flow between them, and objects on top
guides.py        what is compared between a generated frame and a reference
references.py    the real frames that a model holds, and their file
background.py    a keyframe: for each region, the last keyframe, a piece or patches
pieces.py        a whole region from one reference
patches.py       small squares from all references
objects.py       cars and people, each from one real view
fallback.py      the enlarged frame, where real pixels would make it worse
motion.py        how the background moves: as the video of the maps does, or as the references do
alignment.py     fits a few parameters of a motion to two images
"""
