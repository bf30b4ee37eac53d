"""Finds out what a folder of raw data holds: its layout, its split, its labels and their classes.

Begin with footage_source.py. For images, it goes on in frames_source.py, and for their labels in label_source.py.
"""
