"""Makes the small video of a clip for the quality page: its frames beside each map, as an export draws it."""

from dataclasses import dataclass, replace
from fractions import Fraction
from math import ceil
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import UInt8

from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.io.video.writing import writing_video
from pipeline.preprocessing.conditions.maps import Maps
from pipeline.preprocessing.dataset.export import flat_controls
from pipeline.preprocessing.dataset.export.clips import ExportClip

FILE = "preview.mp4"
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


@dataclass(frozen=True)
class ClipPreview:
    panels: list[str]
    """The names of the pictures in the video, from left to right."""
    flat_maps: list[str]
    """The maps that are nearly one level."""
    thumbnails: UInt8[np.ndarray, "n side side"]
    """Some frames in grey, by which copies are found."""


def write(clips: Path, maps: Maps, out: Path) -> ClipPreview:
    """Writes FILE into `out`. `clips` is the folder of the clip's frames."""
    clip = _sampled_clip(clips, maps)
    scale = min(1, LONG_SIDE / max(clip.row["width"], clip.row["height"]))
    size = [max(2, 2 * round(scale * clip.row[side] / 2)) for side in ("width", "height")]
    pictures = {"video": clip.read("rgb")} | {name: clip.pictures(name) for name in clip.controls}
    panels = {name: np.stack([_shrink(rgb, size) for rgb in own]) for name, own in pictures.items()}
    rate = clip.rate / clip.times.step
    with writing_video(out / FILE, frames_per_second=rate, crf=CRF, generated=False, fast=True) as append:
        for rgb in np.concatenate(list(panels.values()), axis=2):
            append(rgb)
    # People and faces that are missing have findings of their own.
    judged = [kind for kind in maps.kind if kind.title and not kind.shows_person]
    flat = [kind.stage for kind in judged if flat_controls.is_flat(kind, _evenly_spaced(panels[kind.stage], 3))]
    return ClipPreview(
        list(panels), flat, np.stack([_thumbnail(rgb) for rgb in _evenly_spaced(panels["video"], NUM_THUMBNAILS)])
    )


def _sampled_clip(clips: Path, maps: Maps) -> ExportClip:
    """Returns the clip with only the frames of the preview."""
    frames = arrays.reading(clips / "frames.zip")
    num_frames, height, width, _ = frames["rgb"].shape
    rate = Fraction(frames.attributes["frames_per_second"])
    step = max(round(rate / FRAMES_PER_SECOND), ceil(num_frames / MOST_FRAMES))
    row = {"clip": clips.name, "frames_per_second": rate, "width": width, "height": height}
    clip = ExportClip(row, range(0, num_frames, step), clips, maps, for_diffusion=True)
    return replace(clip, skeleton=clip.usual_skeleton)


def _shrink(rgb: Picture, size: list[int]) -> Picture:
    """Scales to this width and height. Halving is several times as fast as averaging by another factor."""
    while rgb.shape[1] >= 2 * size[0] and rgb.shape[0] >= 2 * size[1]:
        rgb = cv2.resize(rgb, (rgb.shape[1] // 2, rgb.shape[0] // 2), interpolation=cv2.INTER_AREA)
    return cv2.resize(rgb, size, interpolation=cv2.INTER_LINEAR)


def _evenly_spaced(frames: UInt8[np.ndarray, "t h w 3"], count: int) -> list[Picture]:
    """Returns up to `count` frames, from the first to the last."""
    return [frames[t] for t in np.linspace(0, len(frames) - 1, min(count, len(frames)), dtype=int)]


def _thumbnail(rgb: Picture) -> UInt8[np.ndarray, "side side"]:
    grey = cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY)
    return cv2.resize(grey, (THUMBNAIL_SIDE, THUMBNAIL_SIDE), interpolation=cv2.INTER_AREA)
