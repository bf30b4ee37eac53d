"""Portraits: real frames of one face are moved to new landmarks and mixed, at the size of the footage."""
