"""Finds and reads the maps that users supply with their footage, such as depth.

The stage `extra_maps` reads them, so that adding a map does not change the cache keys of the clips.
"""

from pipeline.preprocessing.clips.given_maps.given_map import GivenMap
from pipeline.preprocessing.clips.given_maps.paired_maps import pair_with_frames

__all__ = ["GivenMap", "pair_with_frames"]
