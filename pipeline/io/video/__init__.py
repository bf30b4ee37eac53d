"""Reads and writes video files with PyAV. Damaged or truncated videos raise InputError.

The frame rate of a video is decided in frame_rate.py, by `select`, from the file's timestamps and the setting
`source.frames_per_second`. `vid2vid new` chooses that setting with `rate_to_use` in pipeline/preprocessing/clips/sources/videos.py.

files.py        which files are videos
probing.py      the size, length and frame rate of a video
reading.py      its frames, as a player shows them: with display.py, hdr.py and interlaced.py
timestamps.py   when each frame is shown
frame_rate.py   the frame rate, and which frames are repeated or left out for it
decoding.py     opening and decoding, and what their errors mean
encoding.py     writes H.264 and ProRes; lossless.py writes maps
writing.py      writes a result with the format, rate and sound of its footage: with planes.py and sound.py
stored.py       the frames of a clip, kept as a video
"""

from pipeline.io.video.encoding import write_mp4
from pipeline.io.video.files import find_videos
from pipeline.io.video.probing import VideoProperties, estimate_properties, properties
from pipeline.io.video.reading import Video, frames, frames_at, numbers_in_file

__all__ = [
    "Video",
    "VideoProperties",
    "estimate_properties",
    "find_videos",
    "frames",
    "frames_at",
    "numbers_in_file",
    "properties",
    "write_mp4",
]
