"""`vid2vid new --resolution`: chooses the resolution of a new dataset."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import islice
from math import ceil
from statistics import median_low

from pipeline import params
from pipeline.preprocessing.clips.sources import Footage
from pipeline.project.recipes import Budget

LOW = "low"
SOURCE = "source"
"""The values of --resolution, besides a shorter side such as 720p."""

LEAST_GAIN = 1.25
"""Frames need a refiner if they are this many times as wide as those that the generator learns."""
SMALLEST_SIDE = 32
"""Smaller footage is upscaled, because the generator halves its frames three times."""

LARGE_SIDE = 240
"""The shorter side from which frames count as large."""

FACE_VIDEOS = 5
FACE_FRAMES = 100
"""The size of a face is measured in this many videos, and in this many frames of each."""


@dataclass(frozen=True)
class Resolution:
    size: tuple[int, int]
    """The width and height of the clips."""
    coarse_side: int | None
    """The shorter side of the generator's frames, or None if it learns at `size`."""

    @property
    def pixels(self) -> int:
        return self.size[0] * self.size[1]


def default_for(task: str, budget: Budget, *, has_published_split: bool = False) -> str:
    """A published test split shows other streets, for which the place application would have no pixels."""
    if task == "street" and (budget.name == "gpu" or has_published_split):
        return budget.resolution
    return {"pairs": SOURCE, "edges": budget.resolution, "face": "480p"}.get(task, LOW)


def face_crop_size(footage: Sequence[Footage], source: params.FaceForensics) -> tuple[int, int]:
    """Estimates the size of the square around the face, from the first frames of a few videos."""
    from pipeline.preprocessing.clips.sources.faceforensics import crop_boxes  # slow to import
    from pipeline.vision import face_tracking

    sides = []
    for video in footage[:: ceil(len(footage) / FACE_VIDEOS)]:
        frames = range(min(video.num_frames, FACE_FRAMES))
        height, width = next(video.pictures()).shape[:2]
        faces = face_tracking.detect_faces(islice(video.pictures(), len(frames)), source.face_every)
        if track := face_tracking.main_track(faces):
            sides.append(crop_boxes(track, frames, source.face_follow, source.face_enlarge, height, width)[0].width)
    side = median_low(sides or [min(height, width)]) // 2 * 2
    return side, side


def choose(wanted: str, footage: tuple[int, int], low: tuple[int, int]) -> Resolution:
    """Takes the value of --resolution, and the width and height of the footage and of the resolution `low`."""
    if wanted == LOW or min(footage) < SMALLEST_SIDE:
        return Resolution(low, None)
    size = footage
    if wanted != SOURCE and (side := int(wanted.removesuffix("p"))) < min(footage):
        longer = 2 * round(max(footage) * side / min(footage) / 2)
        size = (longer, side) if footage[0] > footage[1] else (side, longer)
    gain = min(size) / min(low)
    if gain < LEAST_GAIN:
        return Resolution(size, None)
    return Resolution(size, round(min(size) / max(2, round(gain))))


def within_budget(budget: Budget, resolution: Resolution) -> Budget:
    """Returns the budget with fewer training frames, if large ones would exceed its limit of pixels."""
    if budget.train_pixels is None:
        return budget
    return replace(budget, train_frames=max(1, min(budget.train_frames, budget.train_pixels // resolution.pixels)))
