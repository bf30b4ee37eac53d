"""Edits: what somebody changes in a few frames is carried to all others.

1. keyframes/ reads the frames that somebody has edited. things/ reads what somebody has marked with masks.
2. edit.py takes the keyframes of a shot apart, and builds the layers in their order: start there.
3. layers.py draws them over the footage. They are in things/, removal/, look/, grade.py and paint/.

These know no stage. new.py, clips.py, training.py, model.py, scores.py and report.py join them to the pipeline. page/
is `vid2vid edit`.
"""
