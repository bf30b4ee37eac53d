"""Portraits: real frames of one face are moved to new landmarks and mixed, so that the result is as sharp as the
footage.
"""
