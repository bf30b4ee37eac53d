"""How an edit is read and carried to all frames. This library knows no stage, project or report.

1. keyframes/ reads the frames that somebody has edited. things/ reads what somebody has marked with masks.
2. edit.py takes the keyframes of a shot apart, and builds the layers in their order: start there.
3. layers.py draws them over the footage. They are in things/, look/, grade.py and paint/.
"""
