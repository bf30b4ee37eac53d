"""Keyframes: frames that somebody has edited.

1. files.py reads the file and finds its frame. alignment.py moves it onto that frame, if it is shifted or stretched.
2. keyframe.py separates the edit from what saving has done to the picture. strokes.py reads a transparent layer over
it.
3. splitting.py splits it into a grade and local changes, without using other frames.

recognition.py finds the frames of keyframes in another copy of the footage.
"""
