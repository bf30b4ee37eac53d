"""Keyframes: frames that somebody has edited.

1. files.py reads the file and finds its frame. alignment.py aligns a shifted or stretched keyframe with that frame.
2. keyframe.py separates the edit from compression artefacts.
   strokes.py reads a transparent layer of paint that lies over the keyframe.
3. splitting.py splits the edit into a grade and local changes, without using other frames.

recognition.py finds the frames of keyframes in another copy of the footage.
"""
