"""The look: the part of an edit that a trained network and optical flow propagate. Begin with layer.py."""
