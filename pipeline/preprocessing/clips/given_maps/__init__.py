"""Finds and reads given maps: those that users bring with their footage, such as depth.

The stage `clips` does not read them, so adding a map leaves the clips as they are.

files.py, finding.py             which files are a map of which sequence: by patterns, or by usual names
reading.py, array_files.py       the values in these files
paired_maps.py, frame_names.py   which map belongs to which frame
given_map.py                     the maps of one clip, cropped and scaled like its frames
"""

from pipeline.preprocessing.clips.given_maps.given_map import GivenMap
from pipeline.preprocessing.clips.given_maps.paired_maps import pair_with_frames

__all__ = ["GivenMap", "pair_with_frames"]
