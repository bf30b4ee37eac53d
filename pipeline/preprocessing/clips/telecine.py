"""Finds the frames that a conversion to a higher frame rate has added to a video, so that clips leave them out.

3:2 pulldown spreads four frames of film over the fields of five video frames. Padding repeats whole frames.
A sample of each video is searched for both. Only a video that shows one of them is measured whole.
"""

from collections.abc import Iterator
from contextlib import suppress
from fractions import Fraction
from functools import lru_cache, partial
from itertools import islice, pairwise
from pathlib import Path
from typing import Any

import av
import cv2
import numpy as np

from pipeline.errors import BadFootage, InputError
from pipeline.io import arrays, folders, video
from pipeline.io.video import decoding
from pipeline.io.video.frame_rate import Cadence
from pipeline.io.video.reformatting import reformat
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.repeats import Grey
from pipeline.runtime import fingerprint

CYCLE = 5
"""Each field repeats once in this many frames."""
FEWEST_CYCLES, MOST_CYCLES = 4, 8
REPEAT_RATIO = 0.6
"""A repeated field changes by less than this share of the change of the other field."""
NOISE = 0.05
"""In grey levels. It is added to all changes, so that a still image has the ratio 1."""
LONG_SECONDS = 20
"""A longer video is sampled in its middle, because films begin with black frames and titles."""

INTERVALS = [Fraction(text) for text in ("60/15", "30/10", "60/24", "60/25", "30/15", "30/20", "30/24", "30/25")]
"""The usual numbers of frames for each image of a padded video, from the largest."""
PADDING_FRAMES = 75
"""The search for padding reads at most this many."""
PADDING_PERIOD = 7
"""A padded video has an image and its repeat within this many changes."""
PADDING_RATIO = 0.5
"""An encoder changes a repeat by less than this share of the change between the images around it."""
MOTION = 0.8
"""In grey levels. Smaller mean changes may be an encoder's noise."""
REGULAR_SHARE = 0.8
"""If a smaller share of the cycles has repeats, parts of the video have the full rate."""


def is_undone_in(clip: arrays.ArrayFile) -> bool:
    """Returns False for the frames.zip of an earlier release, whose frame numbers count the repeats."""
    return bool(clip.attributes.get("versions", {}).get("stage", 1) >= 3)


def find_cadence(path: Path) -> Cadence | None:
    """Returns the regular repeats of a video. None if it has none, or cannot be read: its readers report that."""
    with suppress(InputError, OSError):
        return _find_cached(path.absolute(), folders.file_version(path))
    return None


@lru_cache(maxsize=256)
def _find_cached(path: Path, version: object) -> Cadence | None:
    found = raw_files.read_cached(partial(_measure, path), [path], fingerprint.module_hash(__name__))
    return Cadence(Fraction(found["interval"]), tuple(found["originals"]), found["pulldown"]) if found else None


def _measure(path: Path) -> dict[str, Any]:
    """Returns the fields of the Cadence for JSON, or none."""
    pulldown = field_order(path)
    if not (pulldown or _seems_padded(path)):
        return {}
    changes = list(_changes(map(_grey, video.Video(path, pulldown=pulldown).decoded())))
    intervals = [Fraction(CYCLE, CYCLE - 1)] if pulldown else INTERVALS
    interval = max(intervals, key=partial(_regularity, changes))
    if _regularity(changes, interval) < REGULAR_SHARE:
        return {"interval": "1", "originals": list(range(len(changes) + 1)), "pulldown": pulldown}
    return {"interval": str(interval), "originals": _originals(changes, interval), "pulldown": pulldown}


def _changes(greys: Iterator[Grey]) -> Iterator[float]:
    """Yields the mean change from each frame to the next, in grey levels."""
    return (cv2.norm(before, after, cv2.NORM_L1) / after.size for before, after in pairwise(greys))


def _cycles(changes: list[float], cycle: int) -> tuple[np.ndarray, np.ndarray]:
    """Returns the changes with a row for each cycle, and their median over three cycles.

    An encoder changes a repeat as much as motion does, if it makes it a keyframe. The median ignores that.
    """
    of_frames = [changes[cycle - 1], *changes]  # frames without a change of their own get that of the nearest cycle
    cycles = np.reshape(of_frames + of_frames[-cycle:][: -len(of_frames) % cycle], (-1, cycle))
    padded = np.pad(cycles, ((1,), (0,)), mode="reflect")
    return cycles, np.median([padded[:-2], cycles, padded[2:]], axis=0)


def _regularity(changes: list[float], interval: Fraction) -> float:
    """Returns the share of the cycles with motion that have as many repeats as this interval needs."""
    cycle, num_originals = interval.as_integer_ratio()
    if len(changes) < FEWEST_CYCLES * cycle:
        return 0.0
    cycles, medians = _cycles(changes, cycle)
    ranked = np.sort(cycles[np.sort(medians)[:, -num_originals] > MOTION])
    has_repeats = ranked[:, -num_originals - 1] < PADDING_RATIO * ranked[:, -num_originals]
    return float(has_repeats.mean()) if len(has_repeats) >= FEWEST_CYCLES else 0.0


def _originals(changes: list[float], interval: Fraction) -> list[int]:
    """Returns the frames that change most in each cycle.

    FFmpeg's filter decimate chooses in the same way. But it drops only one frame of a cycle, and does not say which,
    so maps could not be paired with the rest.
    """
    cycle, num_originals = interval.as_integer_ratio()
    _, medians = _cycles(changes, cycle)
    largest = np.argsort(-medians, kind="stable")[:, :num_originals]
    numbers = np.sort(largest + cycle * np.arange(len(medians))[:, None], axis=None)
    return numbers[numbers <= len(changes)].tolist()


def _seems_padded(path: Path) -> bool:
    """Looks for regular repeats in a sample. For most other videos, it decodes only a few frames."""
    changes: list[float] = []
    for change in _changes(_sample(path, PADDING_FRAMES)):
        changes.append(change)
        recent = np.array(changes[-PADDING_PERIOD:])
        has_repeat = any(recent[1:] <= PADDING_RATIO * recent[:-1])
        if len(recent) == PADDING_PERIOD and recent.max() > MOTION and not has_repeat:
            return False
    return any(_regularity(changes, interval) >= REGULAR_SHARE for interval in INTERVALS)


def field_order(path: Path) -> str | None:
    """Returns FFmpeg's name for the field order of the pulldown, or None if there is no pulldown."""
    changes = _field_changes(path)
    cycles = len(changes) // CYCLE
    if cycles < FEWEST_CYCLES:
        return None
    top, bottom = np.transpose(changes[: cycles * CYCLE]) + NOISE
    ratios = np.median((top / bottom).reshape(cycles, CYCLE), axis=0)
    if max(ratios.min(), 1 / ratios.max()) > REPEAT_RATIO:
        return None
    # The second field repeats two frames after the first.
    return {2: "tff", 3: "bff"}.get(int(ratios.argmax() - ratios.argmin()) % CYCLE)


def _field_changes(path: Path) -> list[tuple[float, float]]:
    """Returns the mean change of the even and of the odd lines between some successive frames of an NTSC video."""
    with decoding.open_video(path) as (_, stream):
        if all(round(float(rate or 0)) != 30 for rate in (stream.average_rate, stream.guessed_rate)):
            return []
    changes = (cv2.absdiff(before, after) for before, after in pairwise(_sample(path, MOST_CYCLES * CYCLE + 1)))
    return [(cv2.mean(change[::2])[0], cv2.mean(change[1::2])[0]) for change in changes]


def _sample(path: Path, length: int) -> Iterator[Grey]:
    """Yields successive frames as they are stored."""
    with suppress(BadFootage), decoding.open_video(path) as (container, stream):  # some files cannot seek
        if (container.duration or 0) > LONG_SECONDS * av.time_base:
            container.seek((container.start_time or 0) + container.duration // 2)
        yield from map(_grey, islice(decoding.decode(container, stream), length))


def _grey(frame: Any) -> Grey:
    grey: Grey = reformat(frame, "gray").to_ndarray()
    return grey
