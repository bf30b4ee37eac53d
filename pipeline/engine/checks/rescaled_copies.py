"""Finds training videos that show a test video in another resolution, such as the sub stream of a camera."""

from collections.abc import Sequence
from contextlib import suppress
from fractions import Fraction
from functools import cache, partial
from math import dist
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from pipeline.errors import InputError
from pipeline.io import video
from pipeline.io.images.pixels import resized
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import SourceSequence

SAME_SECONDS = 2.0
"""The two streams of a recording end at most this far apart."""
FIRST_SIDE, SAME_LEVELS = 4, 12
"""With this side in pixels, their first frames differ by less than this many grey levels (RMS)."""
SIDE, TIMES = 16, np.arange(0, 10, 0.2)
"""Videos that are alike in both ways are compared with this side in pixels, at these times in seconds."""
SAME_MOTION = 0.9
"""The least correlation of what changes in both. The background of a fixed camera does not count."""
NOISE = 0.5
"""In grey levels. Smaller changes are no motion."""


def find(sequences: Sequence[SourceSequence], root: Path) -> dict[str, str]:
    """Returns the test video that each copy shows, by their names."""
    videos = {sequence.name: root / sequence.files[0] for sequence in sequences}
    tested = [sequence.name for sequence in sequences if sequence.parameters["test_frames"] == "all"]
    if not 0 < len(tested) < len(videos):
        return {}
    return raw_files.read_cached(partial(_compare, videos, tested), [*videos.values()], [[*videos], tested])


def _compare(videos: dict[str, Path], tested: list[str]) -> dict[str, str]:
    probes = {name: raw_files.read_cached(partial(_probe, path), [path], "copies") for name, path in videos.items()}
    training = sorted(probes.keys() - set(tested))

    def motion(name: str) -> dict[str, Any]:
        return raw_files.read_cached(partial(_motion, videos[name], probes[name]["rate"]), [videos[name]], "motion")

    thumbnails = cache(lambda name: np.array(motion(name)["thumbnails"], np.uint8))
    pairs = ((name, test) for test in tested for name in training if _are_alike(probes[name], probes[test]))
    return {name: test for name, test in pairs if _move_alike(thumbnails(name), thumbnails(test))}


def _are_alike(first: dict[str, Any], second: dict[str, Any]) -> bool:
    if not (first and second) or first["size"] == second["size"]:
        return False
    is_as_long = abs(first["seconds"] - second["seconds"]) < SAME_SECONDS
    return is_as_long and dist(first["levels"], second["levels"]) < SAME_LEVELS * FIRST_SIDE


def _move_alike(first: np.ndarray, second: np.ndarray) -> bool:
    count = min(len(first), len(second))
    one, other = (frames[:count] - frames[:count].mean(axis=0) for frames in (first, second))
    return bool((one * other).mean() > SAME_MOTION * max(one.std() * other.std(), NOISE**2))


def _probe(path: Path) -> dict[str, Any]:
    """Returns what the header and the first frame say. Empty for a damaged video, which its job reports."""
    with suppress(InputError):
        found = video.estimate_properties(path)
        rate, size = float(Fraction(found.frames_per_second)), [found.width, found.height]
        if levels := _thumbnails(path, 1, FIRST_SIDE).ravel().tolist():
            return {"size": size, "rate": rate, "seconds": found.num_frames / rate, "levels": levels}
    return {}


def _motion(path: Path, rate: float) -> dict[str, Any]:
    numbers = np.round(TIMES * rate).astype(int)
    frames = _thumbnails(path, int(numbers[-1]) + 1, SIDE)
    return {"thumbnails": frames[numbers[numbers < len(frames)]].tolist()}


def _thumbnails(path: Path, count: int, side: int) -> np.ndarray:
    greys = (cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY) for rgb in video.excerpt(path, 0, count))
    return np.array([resized(grey, (side, side)) for grey in greys])
