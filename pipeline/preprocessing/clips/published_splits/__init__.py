"""Finds the split that a data set was published with, in the names of its folders and in its lists.

file_splits.py   the split of each file or sequence: begin here
names.py         the split that a name such as val2017 means
lists.py         reads lists such as val.txt
path_index.py    finds the files that a list names
"""

from pipeline.preprocessing.clips.published_splits.file_splits import splits_of_files, splits_of_sequences, used_lists
from pipeline.preprocessing.clips.published_splits.names import HELD_OUT, most_held_out

__all__ = ["HELD_OUT", "most_held_out", "splits_of_files", "splits_of_sequences", "used_lists"]
