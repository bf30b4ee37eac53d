"""Detects the layout, split, labels and classes of a folder of raw data. Begin with footage_source.py."""
