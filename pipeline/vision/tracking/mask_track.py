"""The outline of an object in each frame of a shot, from masks in one or more frames.

From each mask, one run goes forwards and one backwards. A run ends halfway to the next mask, or at the end of the shot.
An empty mask says that the object is not there. It starts no run, and the run of its neighbour goes all the way up to it.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from importlib import import_module
from typing import Any

import numpy as np
from jaxtyping import Bool

from pipeline import weights
from pipeline.fingerprint import key_of
from pipeline.io.images.pixels import Picture
from pipeline.vision.masks import Mask
from pipeline.vision.shots import CHUNK, LOST, Shot, code_of, load_track, pixel_hash, save_track
from pipeline.vision.tracking.coarse_mask import CoarseMask, packed, unpacked
from pipeline.vision.tracking.matte import matte

TRACK_VERSION = 1
"""Rises when following gives other results, so that stored tracks are not used any more."""
TRACKER, WEIGHTS = "pipeline.vision.tracking.tracker", "sam2.1-hiera-tiny"

DROPPED = 0.25
"""The coverage of a frame in which something was seen, but left out because an empty mask is near."""


@dataclass
class Propagation:
    marked: int
    """The frame of its mask."""
    frames: range
    """Away from the mask, without the mask's own frame."""
    own: int
    """How many of the frames are nearest to this mask. The others are nearer to an empty one."""
    found: list[CoarseMask] = field(default_factory=list)
    is_unbroken: bool = True
    """Whether the object has been visible and sure in all frames so far."""
    tracker: Any = None
    steps: int = 0
    """How many frames the tracker has seen."""

    @property
    def is_finished(self) -> bool:
        return len(self.found) == len(self.frames)


class MaskTrack:
    def __init__(self, masks: Mapping[int, Mask], shot: Shot, *, still: bool = False) -> None:
        """`masks` are by frame, counted from the start of the footage. With `still`, each frame has its nearest mask as it is."""
        assert masks and all(t in shot.frames for t in masks)
        self._masks = dict(sorted(masks.items()))
        self._shot = shot
        self._shape = next(iter(masks.values())).shape
        self._runs = [] if still else _plan(self._masks, shot.frames)
        followed = {t for run in self._runs for t in run.frames}
        self._known: dict[int, Mask | CoarseMask] = {t: self._masks[self._nearest(t)] for t in shot.frames if t not in followed}

    def follow(self) -> Iterator[int]:
        """Yields each frame of the shot once it is known: first those that need no work, then outwards from the masks.

        It can be abandoned at any time. The next call goes on from there.
        """
        for run in self._runs:
            if not run.is_finished:
                self._load(run)
        yield from sorted(self._known, key=lambda t: abs(t - self._nearest(t)))
        while unfinished := [run for run in self._runs if not run.is_finished]:
            for run in unfinished:
                yield from self._advance(run)

    def __contains__(self, t: int) -> bool:
        return t in self._known

    def mask(self, t: int) -> Mask:
        """0 or 255."""
        known = self._known[t]
        pixels = known.pixels(self._shape) if isinstance(known, CoarseMask) else _inside(known)
        return pixels * np.uint8(255)

    def coverage(self, t: int) -> float:
        """How sure the outline is, from 0 to 1. Below LOST, somebody should check the frame."""
        known = self._known[t]
        return known.coverage if isinstance(known, CoarseMask) else 1.0

    def matte(self, t: int, rgb: Picture) -> Mask:
        """Returns the mask with soft edges. `rgb` is frame t."""
        known = self._known[t]
        return matte(rgb, known) if isinstance(known, CoarseMask) else known.copy()

    def _nearest(self, t: int) -> int:
        return min(self._masks, key=lambda marked: abs(marked - t))

    def _advance(self, run: Propagation) -> Iterator[int]:
        """Follows the next chunk of a run. The run is in a valid state whenever this reads a frame or yields."""
        if run.tracker is None:
            run.tracker = start_tracker(self._shot.frame(run.marked), _inside(self._masks[run.marked]), self._shot.device)
        chunk = run.frames[run.steps : run.steps + CHUNK]
        for _, rgb in zip(chunk, self._shot.in_order(chunk), strict=True):
            found = run.tracker.step(rgb)
            run.steps += 1
            if run.steps == len(run.frames):
                found += run.tracker.finish()
            frames = self._add(run, found)
            if run.is_finished:
                save_track(self._shot.store, next(self._keys(run)), packed(run.found))
            yield from frames

    def _add(self, run: Propagation, found: list[CoarseMask]) -> range:
        """Appends to a run, and returns the frames that are known by that."""
        frames = run.frames[len(run.found) :][: len(found)]
        for t, coarse in zip(frames, found, strict=True):
            run.found.append(coarse)
            run.is_unbroken &= coarse.is_visible and coarse.coverage >= LOST
            if len(run.found) <= run.own or run.is_unbroken:
                self._known[t] = coarse
            else:
                self._known[t] = CoarseMask.absent(DROPPED if coarse.is_visible else 1.0)
        if run.is_finished:
            run.tracker = None
        return frames

    def _keys(self, run: Propagation) -> Iterator[str]:
        """Yields the key of this run, and then those of all longer runs from its mask."""
        shot = self._shot
        start = {
            "footage": shot.content,
            "mask": pixel_hash(self._masks[run.marked]),
            "frame": run.marked - shot.frames.start,
            "weights": weights.named(WEIGHTS).sha256,
            "code": [code_of(__name__), code_of(TRACKER)],
        }
        for length in range(len(run.frames), len(shot.frames)):
            yield key_of({**start, "direction": run.frames.step, "length": length, "outlines": TRACK_VERSION})

    def _load(self, run: Propagation) -> None:
        """Takes the start of a longer run only if following would give the same.

        An object that is found again is followed backwards, and is unsure there. A run that ends in these frames would not have found it.
        """
        tracks = (load_track(self._shot.store, key) for key in self._keys(run))
        if self._shot.store and (track := next(filter(None, tracks), None)):
            found = unpacked(track)
            last = found[len(run.frames) - 1]
            if len(found) == len(run.frames) or not last.is_visible or last.coverage >= LOST:
                self._add(run, found[len(run.found) : len(run.frames)])


def start_tracker(rgb: Picture, pixels: Bool[np.ndarray, "h w"], device: str) -> Any:
    """The module is imported by its name, like a back-end. So PyTorch and the device only count in the keys of data sets with objects."""
    return import_module(TRACKER).Tracker(rgb, pixels, device)


def _inside(mask: Mask) -> Bool[np.ndarray, "h w"]:
    return np.asarray(mask > mask.max() // 2)


def _plan(masks: dict[int, Mask], frames: range) -> list[Propagation]:
    """A frame halfway between two masks belongs to the earlier one."""
    runs = []
    for marked in (t for t, mask in masks.items() if mask.any()):
        for step, end in ((1, frames.stop), (-1, frames.start - 1)):
            away = range(marked + step, end, step)
            neighbour = next((t for t in away if t in masks), None)
            if neighbour is None:
                runs.append(Propagation(marked, away, own=len(away)))
                continue
            between = range(marked + step, neighbour, step)
            own = (len(between) + (step == 1)) // 2
            runs.append(Propagation(marked, between[:own] if masks[neighbour].any() else between, own))
    return [run for run in runs if run.frames]
