"""Computer vision that only the applications use. It works on arrays, and knows no stage or project.

camera.py       estimates the camera's motion
cut_outs.py     gives a matte the colours of its own side of the outline
inpainting.py   fills a hole from the rest of its picture
shadows.py      finds where a picture is a darker copy of another
shots.py        footage without a cut, and where its tracks are stored
tracking/       follows a mask through a shot, with the network in sam2/
"""
