"""Step 1: turns raw video into a dataset of clips, conditioning maps and optical flow.

Each stage has a file of its name, and the networks that it can run are in backends/.
"""
