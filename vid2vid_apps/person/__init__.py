"""A person who is cut out of their footage, and put back in new poses.
With `source.real_pixels`, they are made of real frames.

figure/         finds the person, their outline and their background, for clips.py
references.py   the real frames, each with its skeleton and its shadow
choice.py       which reference each part of the body shows in each frame
bending.py      bends them to the pose, and joins them. A soft person shows where none fits.
mannequin.py    that soft person, in poses in which the generated one fails

The other files are this application's hooks: see pipeline/applications.py.
"""
