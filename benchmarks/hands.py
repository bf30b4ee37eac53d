"""The rows of `python -m benchmarks.extraction hands`, on takes of sign language in FOLDER/signers/PERSON/."""

import time
from collections.abc import Iterable, Iterator
from pathlib import Path
from unittest.mock import patch

import numpy as np
from jaxtyping import Float32

from pipeline.io import video
from pipeline.io.images.pixels import Picture
from pipeline.preprocessing.backends.pose import Person, _hand_tracking, detr_mediapipe, mediapipe
from pipeline.preprocessing.backends.pose._hand_tracking import HANDS, WRISTS
from pipeline.runtime.progress import track
from pipeline.vision.body_tracking import MIN_SCORE

OPTIONS = {"without tracking hands": False, "with it": True}
RAISED = 5 / 6
"""A wrist above this share of the frame's height is raised."""
HIDDEN_FRAMES = 1, 3, 6

Take = Float32[np.ndarray, "t 137 3"]


def rows(data: Path) -> Iterator[list[str]]:
    """Yields the name of each measure, and its value for each of OPTIONS."""
    for backend in ("detr_mediapipe", "mediapipe"):
        yield from ([f"{backend}: {name}", *values] for name, *values in _rows_of_backend(data, backend))


def _rows_of_backend(data: Path, backend: str) -> Iterator[list[str]]:
    files = sorted((data / "signers").glob("*/*.mkv"))
    _find(backend, [next(video.frames(files[0]))], 1, tracks_hands=False)  # loading the networks is not timed
    takes: dict[bool, list[Take]] = {False: [], True: []}
    seconds = dict.fromkeys(takes, 0.0)
    for file in track(files, "takes", len(files)):
        frames, rate = [*video.frames(file)], float(video.Video(file).frames_per_second)
        for tracks_hands in takes:
            start = time.process_time()
            takes[tracks_hands].append(_find(backend, frames, rate, tracks_hands=tracks_hands))
            seconds[tracks_hands] += time.process_time() - start
    scores = [_scores_of_raised(np.concatenate(own), len(frames[0])) for own in takes.values()]
    yield ["raised hands with measured keypoints", *(f"{np.mean(s >= MIN_SCORE):.1%} of {len(s)}" for s in scores)]
    yield ["the same, with bridged ones", *(f"{np.mean(s > 0):.1%}" for s in scores)]
    yield ["CPU time", *(f"{own:.0f} s ({own / seconds[False]:.2f})" for own in seconds.values())]
    for length in HIDDEN_FRAMES:
        errors = np.concatenate([[*_bridging_errors(take, length, rate, len(frames[0]))] for take in takes[True]])
        yield [
            f"error of bridging {length}: median, 90 %",
            "",
            "{:.1f}, {:.1f} px".format(*np.quantile(errors, [0.5, 0.9])),
        ]


def _find(backend: str, frames: list[Picture], rate: float, *, tracks_hands: bool) -> Take:
    """Returns the keypoints of the first person."""
    module, options = (mediapipe, {}) if backend == "mediapipe" else (detr_mediapipe, {"device": "cpu"})
    found = module.with_tracked_hands(frames, rate, **options) if tracks_hands else module.in_shot(frames, **options)
    return np.array([people[0].keypoints if people else np.zeros((137, 3)) for people in found], np.float32)


def _is_raised(take: Take, wrist: int, height: int) -> np.ndarray:
    return np.asarray((take[:, wrist, 2] >= MIN_SCORE) & (take[:, wrist, 1] < RAISED * height))


def _scores_of_raised(take: Take, height: int) -> np.ndarray:
    sides = zip(HANDS, WRISTS, strict=True)
    return np.concatenate([take[_is_raised(take, wrist, height), hand.start, 2] for hand, wrist in sides])


def _bridging_errors(take: Take, length: int, rate: float, height: int) -> Iterator[float]:
    """Hides measured hands in this many successive frames. Yields the mean error of the points of each bridged one."""
    for hand, wrist in zip(HANDS, WRISTS, strict=True):
        is_known = _is_raised(take, wrist, height) & (take[:, hand.start, 2] >= MIN_SCORE)
        for start in range(0, len(take) - length - 1, length + 1):
            if is_known[start : start + length + 2].all():
                truth = take[start : start + length + 2]
                hidden = truth.copy()
                hidden[1:-1, hand] = 0
                _bridge_only(hidden, rate)
                errors = np.linalg.norm(hidden[1:-1, hand, :2] - truth[1:-1, hand, :2], axis=-1).mean(axis=1)
                yield from errors[hidden[1:-1, hand.start, 2] > 0]


def _bridge_only(take: Take, rate: float) -> None:
    def find(frames: Iterable[Picture]) -> Iterator[list[Person]]:
        return ([Person(points, None, 1.0)] for _, points in zip(frames, take, strict=True))

    with patch.object(_hand_tracking, "_search", return_value=False):
        list(_hand_tracking.track_hands(np.broadcast_to(np.uint8(0), (len(take), 4096, 4096, 3)), find, rate))
