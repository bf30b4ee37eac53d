"""Cuts a person out of their footage, and finds the background to which they are put back.

cut_out.py          start here: finds the person and the camera shake, and makes the pictures of the clips
tracked.py          the same with an exact outline, which outline.py gets from SAM 2
nearest_person.py   how older data sets find their person
identity.py         tells the person from bystanders
skeleton.py         a person as bones with a thickness
boxes.py            the box that follows them
screen.py           the screen of one colour behind them, and how it is replaced again
background.py       the background without them
ground.py           their shadow
"""
