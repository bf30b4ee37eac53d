"""Detects a dataset's published split from its folder names and lists. Begin with file_splits.py."""

from pipeline.preprocessing.clips.published_splits.file_splits import splits_of_files, splits_of_sequences, used_lists
from pipeline.preprocessing.clips.published_splits.names import HELD_OUT, most_held_out

__all__ = ["HELD_OUT", "most_held_out", "splits_of_files", "splits_of_sequences", "used_lists"]
