"""Makes a cut-out person of real frames, for `source.real_pixels`.

references.py   the real frames, each with its skeleton and its shadow
choice.py       which reference each part of the body shows in each frame
bending.py      bends them to the pose, and joins them. A soft person shows where none fits.
mannequin.py    that soft person, in poses in which the generated one fails
"""
