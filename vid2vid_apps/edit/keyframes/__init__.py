"""Reads edited frames, aligns them with the footage, and splits their changes. Begin with keyframe.py."""
