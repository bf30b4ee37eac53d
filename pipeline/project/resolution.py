"""`vid2vid new --resolution`: chooses the resolution of a new dataset."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import chain, islice
from math import ceil, sqrt
from statistics import median_low

from pipeline import params
from pipeline.io.images.pixels import Picture
from pipeline.preprocessing.clips.sources import Footage
from pipeline.project.recipes import Budget
from pipeline.tasks import LOW, OF_BUDGET, SOURCE, Task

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
    """The shorter side of the built-in generator's frames, or None if it learns at `size`, as a custom one does."""

    @property
    def pixels(self) -> int:
        return self.size[0] * self.size[1]


def default_for(task: Task, budget: Budget, *, has_test_split: bool = False) -> str:
    """Returns the default of --resolution.

    A test split of whole videos shows other streets, for which the place application would have no pixels.
    """
    is_plain_street = task.learns_from_labels and (budget.name == "gpu" or has_test_split)
    return budget.resolution if task.resolution == OF_BUDGET or is_plain_street else task.resolution


def face_crop_size(footage: Sequence[Footage], source: params.FaceForensics) -> tuple[int, int]:
    """Estimates the size of the square around the face, from the first frames of a few videos."""
    sample = footage[:: ceil(len(footage) / FACE_VIDEOS)]
    sides = [face_side(video.pictures(), min(video.num_frames, FACE_FRAMES), source) for video in sample]
    side = median_low([*filter(None, sides)] or [min(next(sample[-1].pictures()).shape[:2])]) // 2 * 2
    return side, side


def face_side(pictures: Iterable[Picture], count: int, source: params.FaceForensics) -> int | None:
    """Returns the side of the square around the face in the first `count` pictures, or None if there is no face."""
    from pipeline.preprocessing.clips.sources.faceforensics import crop_boxes  # slow to import
    from pipeline.vision import face_tracking

    first = next(pictures := iter(pictures))
    faces = face_tracking.detect_faces(islice(chain([first], pictures), count), source.face_every)
    if not (track := face_tracking.main_track(faces)):
        return None
    return crop_boxes(track, range(count), source.face_follow, source.face_enlarge, *first.shape[:2])[0].width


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


def frame_size(aspect_ratio: float, pixels: int) -> tuple[int, int]:
    """Returns width and height with about this many pixels.

    Both are multiples of 8, because the generator halves frames three times.
    """
    height = sqrt(pixels / aspect_ratio)
    return 8 * max(4, round(height * aspect_ratio / 8)), 8 * max(4, round(height / 8))
