"""Finds training videos that are a test video encoded again, at any size, such as the sub stream of a camera."""

from collections.abc import Collection, Sequence
from contextlib import suppress
from fractions import Fraction
from functools import cache, partial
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
SIDE, TIMES = 16, np.arange(0, 10, 1 / 30)
"""Videos that are alike in both ways are compared with this side in pixels, at these times in seconds."""
MOST_DELAY = 3
"""In steps of TIMES. A conversion of the frame rate delays a video by up to this much."""
SAME_MOTION = 0.9
"""The least correlation of what changes in both. The background of a fixed camera does not count."""
NOISE = 0.5
"""In grey levels. Smaller changes are no motion."""
CANDIDATES = 3
"""A fixed camera makes all videos alike, so only the test videos with the most similar motion are compared."""


def find(sequences: Sequence[SourceSequence], root: Path, *, kept: Collection[str]) -> dict[str, str]:
    """Returns the test video that each copy shows, by their names. The `kept` sequences never count as copies."""
    tested = [sequence.name for sequence in sequences if sequence.parameters["test_frames"] == "all"]
    skipped = set(kept) - set(tested)
    videos = {sequence.name: root / sequence.files[0] for sequence in sequences if sequence.name not in skipped}
    if not 0 < len(tested) < len(videos):
        return {}
    settings = {"videos": [*videos], "tested": tested}
    return raw_files.read_cached(partial(_compare, videos, tested), [*videos.values()], settings)


def _compare(videos: dict[str, Path], tested: list[str]) -> dict[str, str]:
    """Decodes the start of a video at most once, and compares a training video with at most CANDIDATES others."""
    probes = {name: raw_files.read_cached(partial(_probe, path), [path], "copies") for name, path in videos.items()}
    training = sorted(name for name in probes.keys() - set(tested) if probes[name])
    tested = [name for name in tested if probes[name]]
    seconds = np.array([probes[name]["seconds"] for name in tested])
    levels = np.array([probes[name]["levels"] for name in tested]).reshape(-1, FIRST_SIDE**2)

    @cache
    def thumbnails(name: str) -> np.ndarray:
        motion = raw_files.read_cached(partial(_motion, videos[name], probes[name]["rate"]), [videos[name]], len(TIMES))
        return np.array(motion["thumbnails"], np.uint8)

    def is_copy(name: str, test: str) -> bool:
        delays = [(thumbnails(name)[t:], thumbnails(test)) for t in range(MOST_DELAY + 1)]
        delays += [(thumbnails(name), thumbnails(test)[t:]) for t in range(1, MOST_DELAY + 1)]
        has_same_size = probes[name]["size"] == probes[test]["size"]
        return any(_move_alike(*pair) and (not has_same_size or _middles_agree(*pair)) for pair in delays)

    signatures = np.zeros((len(tested), len(TIMES) * FIRST_SIDE**2), np.float32)
    is_decoded = np.zeros(len(tested), bool)
    originals = {}
    for name in training:
        is_alike = abs(seconds - probes[name]["seconds"]) < SAME_SECONDS
        is_alike &= np.linalg.norm(levels - probes[name]["levels"], axis=1) < SAME_LEVELS * FIRST_SIDE
        for row in np.flatnonzero(is_alike & ~is_decoded):
            signatures[row], is_decoded[row] = _signature(thumbnails(tested[row])), True
        if len(rows := np.flatnonzero(is_alike)):
            nearest = rows[np.argsort(-(signatures @ _signature(thumbnails(name)))[rows])[:CANDIDATES]]
            if original := next((tested[row] for row in nearest if is_copy(name, tested[row])), None):
                originals[name] = original
    return originals


def _signature(thumbnails: np.ndarray) -> np.ndarray:
    """Returns the coarse motion of a video as a unit vector, whose length is the same for all videos."""
    coarse = np.array([resized(frame, (FIRST_SIDE, FIRST_SIDE)) for frame in thumbnails], np.float32)
    motion = np.zeros(len(TIMES) * FIRST_SIDE**2, np.float32)
    motion[: coarse.size] = (coarse - coarse.mean(axis=0)).ravel()
    return motion / max(float(np.linalg.norm(motion)), NOISE)


def _middles_agree(first: np.ndarray, second: np.ndarray) -> bool:
    """Returns whether the middle halves move alike, or are both still. Takes of one camera may share their fades."""
    count = min(len(first), len(second))
    middles = [frames[count // 4 : count - count // 4] for frames in (first, second)]
    return _move_alike(*middles) or all((frames - frames.mean(axis=0)).std() < NOISE for frames in middles)


def _move_alike(first: np.ndarray, second: np.ndarray) -> bool:
    if not (count := min(len(first), len(second))):
        return False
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
