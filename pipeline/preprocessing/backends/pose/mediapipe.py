"""Keypoints of body, hands and face by MediaPipe's networks."""

from collections.abc import Callable, Iterable, Iterator
from fractions import Fraction
from functools import partial
from itertools import chain
from pathlib import Path

from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.io.recording import DEFAULT_RATE
from pipeline.preprocessing.backends.pose import Person, Poses, _hand_tracking
from pipeline.preprocessing.clips import scene_cuts
from pipeline.vision.body_tracking import People

WEIGHTS = ("mediapipe-*",)


def build(clips: Path | None = None) -> Poses:
    """Returns the poses of a clip. A camera has no `clips`, so its hands cannot be tracked backwards."""
    if clips:
        return read_ahead(clips, with_tracked_hands)
    people = People()
    return Poses(lambda batch: [_find(people, rgb) for rgb in batch], keypoints=True, surface=False)


def in_shot(frames: Iterable[Picture]) -> Iterator[list[Person]]:
    """Yields the people in each frame of a shot."""
    return map(partial(_find, People()), frames)


def with_tracked_hands(frames: Iterable[Picture], frames_per_second: float) -> Iterator[list[Person]]:
    return _hand_tracking.track_hands(frames, in_shot, frames_per_second)


def _find(people: People, rgb: Picture) -> list[Person]:
    return [Person(points, None, score) for points, score in people.find(rgb)]


def read_ahead(clips: Path, find_in_shot: Callable[..., Iterator[list[Person]]]) -> Poses:
    """Returns poses that are found in whole shots of the clip, and not in the batches that they are asked for."""
    frames = arrays.reading(clips / "frames.zip")
    rgb, rate = frames["rgb"], float(Fraction(frames.attributes.get("frames_per_second", DEFAULT_RATE)))
    shots = scene_cuts.shots_of_clip(frames)
    people = chain.from_iterable(find_in_shot((rgb[t] for t in shot), frames_per_second=rate) for shot in shots)
    return Poses(lambda batch: [next(people) for _ in batch], keypoints=True, surface=False)
