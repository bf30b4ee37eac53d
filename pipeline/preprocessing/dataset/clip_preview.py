"""Makes small pictures of a clip for the quality page: a video of its frames beside each map, and thumbnails."""

from dataclasses import replace
from fractions import Fraction
from math import ceil
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import UInt8

from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.io.video.writing import writing_video
from pipeline.maps.conditions.maps import Maps
from pipeline.preprocessing.dataset.export import flat_controls
from pipeline.preprocessing.dataset.export.clips import ExportClip

LONG_SIDE = 320
"""Of each picture in the video, in pixels."""
FRAMES_PER_SECOND = 4
"""Frames are skipped to come near this rate, because reading the maps takes most of the time.
The video keeps the speed of the clip."""
MOST_FRAMES = 48
"""In long clips, more frames are skipped, so that the video has at most this many."""
CRF = 27

THUMBNAIL_SIDE = 24
"""The width and height of a grey thumbnail, in pixels."""
NUM_THUMBNAILS = 8
"""The number of evenly spaced frames of a clip that get a thumbnail."""


def write(clips: Path, maps: Maps, file: Path) -> list[str]:
    """Writes the video. `clips` is the folder of the clip's frames. Returns the names of its panels, from the left."""
    clip = _sampled_clip(clips, maps)
    pictures = {"video": clip.read("rgb")} | {name: clip.pictures(name) for name in clip.controls}
    panels = [np.stack([_shrink(rgb) for rgb in own]) for own in pictures.values()]
    rate = clip.rate / clip.times.step
    with writing_video(file, frames_per_second=rate, crf=CRF, generated=False, fast=True) as append:
        for rgb in np.concatenate(panels, axis=2):
            append(rgb)
    return list(pictures)


def flat_maps(clips: Path, maps: Maps) -> list[str]:
    """Returns the maps that are nearly one level. People and faces that are missing have findings of their own."""
    clip = _sampled_clip(clips, maps)
    few = replace(clip, times=clip.times[:: max(1, (len(clip.times) - 1) // 2)][:3])
    judged = [kind for kind in maps.kind if kind.title and not kind.shows_person]
    return [kind.stage for kind in judged if flat_controls.is_flat(kind, [*map(_shrink, few.pictures(kind.stage))])]


def thumbnails(clips: Path, maps: Maps) -> UInt8[np.ndarray, "n side side"]:
    """Returns some frames in grey, by which copies are found."""
    times, frames = _sampled_clip(clips, maps).times, arrays.reading(clips / "frames.zip")["rgb"]
    chosen = np.linspace(0, len(times) - 1, min(NUM_THUMBNAILS, len(times)), dtype=int)
    return np.stack([_thumbnail(_shrink(frames[times[n]])) for n in chosen])


def _sampled_clip(clips: Path, maps: Maps) -> ExportClip:
    """Returns the clip with only the frames of the preview."""
    frames = arrays.reading(clips / "frames.zip")
    num_frames, height, width, _ = frames["rgb"].shape
    rate = Fraction(frames.attributes["frames_per_second"])
    step = max(round(rate / FRAMES_PER_SECOND), ceil(num_frames / MOST_FRAMES))
    row = {"clip": clips.name, "frames_per_second": rate, "width": width, "height": height}
    clip = ExportClip(row, range(0, num_frames, step), clips, maps, for_diffusion=True)
    return replace(clip, skeleton=clip.usual_skeleton)


def _shrink(rgb: Picture) -> Picture:
    """Scales to LONG_SIDE. Halving is several times as fast as averaging by another factor."""
    scale = min(1, LONG_SIDE / max(rgb.shape[:2]))
    size = [max(2, 2 * round(scale * side / 2)) for side in rgb.shape[1::-1]]
    while rgb.shape[1] >= 2 * size[0] and rgb.shape[0] >= 2 * size[1]:
        rgb = cv2.resize(rgb, (rgb.shape[1] // 2, rgb.shape[0] // 2), interpolation=cv2.INTER_AREA)
    return cv2.resize(rgb, size, interpolation=cv2.INTER_LINEAR)


def _thumbnail(rgb: Picture) -> UInt8[np.ndarray, "side side"]:
    grey = cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY)
    return cv2.resize(grey, (THUMBNAIL_SIDE, THUMBNAIL_SIDE), interpolation=cv2.INTER_AREA)
