"""Applies an edit to footage: the network changes each frame, and optical flow brings what it has missed from the keyframes."""
