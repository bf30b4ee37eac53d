"""Reads and writes video files with PyAV; damaged or truncated videos raise InputError.

Begin with reading.py: it takes the frame rate from frame_rate.py, and the resolution and colours from display.py.
"""

from pipeline.io.video.encoding import write_mp4
from pipeline.io.video.files import find_videos
from pipeline.io.video.probing import VideoProperties, estimate_properties, excerpt, header_rate, properties
from pipeline.io.video.reading import Video, decoded_at, frames, frames_at, numbers_in_file

__all__ = [
    "Video",
    "VideoProperties",
    "decoded_at",
    "estimate_properties",
    "excerpt",
    "find_videos",
    "frames",
    "frames_at",
    "header_rate",
    "numbers_in_file",
    "properties",
    "write_mp4",
]
