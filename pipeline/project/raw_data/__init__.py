"""Finds out what a folder of raw data holds: its layout, its split, its labels and their classes."""
