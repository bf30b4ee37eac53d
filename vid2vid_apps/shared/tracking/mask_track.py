"""The outline of an object in each frame of a shot, from masks in one or more frames.

From each mask, one sweep goes forwards and one backwards.
A sweep ends halfway to the next mask, or at the end of the shot.
An empty mask says that the object is not in its frame.
It starts no sweep, and the sweep of its neighbour goes all the way up to it.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from importlib import import_module
from typing import Any

import numpy as np
from jaxtyping import Bool

from pipeline import weights
from pipeline.io.images.pixels import Picture
from pipeline.runtime.hashing import key_of
from pipeline.vision.masks import Mask
from vid2vid_apps.shared.shots import CHUNK, LOST, Shot, edited_code_fields, load_arrays, pixel_hash, save_arrays
from vid2vid_apps.shared.tracking.coarse_mask import CoarseMask, pack_masks, unpack_masks
from vid2vid_apps.shared.tracking.matte import matte

TRACK_VERSION = 1
"""Rises when following gives other results, so that stored tracks are not used any more."""
TRACKER = "vid2vid_apps.shared.tracking.tracker"
"""The module of the tracker, which is imported only when it is needed."""
WEIGHTS = "sam2.1-hiera-tiny"
"""The name of the tracker's weights."""

DROPPED = 0.25
"""The coverage of a frame in which something was seen, but left out because an empty mask is near."""


@dataclass
class Sweep:
    """The tracking from one mask in one direction, and how far it has come."""

    marked: int
    """The frame of its mask."""
    frames: range
    """Away from the mask, without the mask's own frame."""
    nearest: int
    """How many of the frames are nearest to this mask. The others are nearer to an empty one."""
    masks: list[CoarseMask] = field(default_factory=list)
    is_unbroken: bool = True
    """Whether the object has been visible and sure in all frames so far."""
    tracker: Any = None
    steps: int = 0
    """How many frames the tracker has seen."""

    @property
    def is_finished(self) -> bool:
        return len(self.masks) == len(self.frames)


class MaskTrack:
    def __init__(self, masks: Mapping[int, Mask], shot: Shot, *, still: bool = False) -> None:
        """Plans the sweeps. `masks` are by frame, counted from the start of the footage.

        With `still`, each frame has its nearest mask as it is.
        """
        assert masks and all(t in shot.frames for t in masks)
        self._masks = dict(sorted(masks.items()))
        self._shot = shot
        self._shape = next(iter(masks.values())).shape
        self._sweeps = [] if still else _plan_sweeps(self._masks, shot.frames)
        followed = {t for sweep in self._sweeps for t in sweep.frames}
        nearest = {t: self._nearest(t) for t in shot.frames if t not in followed}
        self._known: dict[int, Mask | CoarseMask] = {t: self._masks[marked] for t, marked in nearest.items()}
        visible = {t for t, mask in masks.items() if mask.any()}
        self._sure = {t for t, marked in nearest.items() if t == marked or marked in visible}

    def follow(self) -> Iterator[int]:
        """Yields each frame of the shot once it is known: first those that need no work, then outwards from the masks.

        It can be abandoned at any time. The next call resumes from there.
        """
        for sweep in self._sweeps:
            if not sweep.is_finished:
                self._load(sweep)
        yield from sorted(self._known, key=lambda t: abs(t - self._nearest(t)))
        while unfinished := [sweep for sweep in self._sweeps if not sweep.is_finished]:
            for sweep in unfinished:
                yield from self._advance(sweep)

    def __contains__(self, t: int) -> bool:
        return t in self._known

    def mask(self, t: int) -> Mask:
        """Returns the hard mask of frame t, with the values 0 and 255."""
        known = self._known[t]
        pixels = known.pixels(self._shape) if isinstance(known, CoarseMask) else _inside(known)
        return pixels * np.uint8(255)

    def coverage(self, t: int) -> float:
        """Returns how sure the outline is, from 0 to 1. Below LOST, somebody should check the frame."""
        known = self._known[t]
        return known.coverage if isinstance(known, CoarseMask) else 1.0

    def is_sure(self, t: int) -> bool:
        """Returns whether frame t has a given mask, or the object was tracked there without a gap or a doubt.

        After either, the tracker may be on another object, however confident it is.
        """
        return t in self._sure

    def matte(self, t: int, rgb: Picture) -> Mask:
        """Returns the mask with soft edges. `rgb` is frame t."""
        known = self._known[t]
        return matte(rgb, known) if isinstance(known, CoarseMask) else known.copy()

    def _nearest(self, t: int) -> int:
        return min(self._masks, key=lambda marked: abs(marked - t))

    def _advance(self, sweep: Sweep) -> Iterator[int]:
        """Follows the next chunk of a sweep. The sweep is in a valid state whenever this reads a frame or yields."""
        if sweep.tracker is None:
            sweep.tracker = start_tracker(
                self._shot.frame(sweep.marked), _inside(self._masks[sweep.marked]), self._shot.device
            )
        chunk = sweep.frames[sweep.steps : sweep.steps + CHUNK]
        for _, rgb in zip(chunk, self._shot.read_any_direction(chunk), strict=True):
            masks = sweep.tracker.step(rgb)
            sweep.steps += 1
            if sweep.steps == len(sweep.frames):
                masks += sweep.tracker.finish()
            frames = self._add(sweep, masks)
            if sweep.is_finished:
                save_arrays(self._shot.store, next(self._keys(sweep)), pack_masks(sweep.masks))
            yield from frames

    def _add(self, sweep: Sweep, masks: list[CoarseMask]) -> range:
        """Appends to a sweep, and returns the newly known frames."""
        frames = sweep.frames[len(sweep.masks) :][: len(masks)]
        for t, coarse in zip(frames, masks, strict=True):
            sweep.masks.append(coarse)
            sweep.is_unbroken &= coarse.is_visible and coarse.coverage >= LOST
            if sweep.is_unbroken:
                self._sure.add(t)
            if len(sweep.masks) <= sweep.nearest or sweep.is_unbroken:
                self._known[t] = coarse
            else:
                self._known[t] = CoarseMask.absent(DROPPED if coarse.is_visible else 1.0)
        if sweep.is_finished:
            sweep.tracker = None
        return frames

    def _keys(self, sweep: Sweep) -> Iterator[str]:
        """Yields the key of this sweep, and then those of all longer sweeps from its mask."""
        shot = self._shot
        start = {
            "footage": shot.content,
            "mask": pixel_hash(self._masks[sweep.marked]),
            "frame": sweep.marked - shot.frames.start,
            "weights": weights.named(WEIGHTS).sha256,
            "code": [edited_code_fields(__name__), edited_code_fields(TRACKER)],
        }
        for length in range(len(sweep.frames), len(shot.frames)):
            yield key_of({**start, "direction": sweep.frames.step, "length": length, "outlines": TRACK_VERSION})

    def _load(self, sweep: Sweep) -> None:
        """Loads a stored sweep, or the start of a longer one.

        The longer one is not used if our last frame is visible but unsure: it may come from tracking backwards after a
        redetection.
        """
        tracks = (load_arrays(self._shot.store, key) for key in self._keys(sweep))
        if self._shot.store and (track := next(filter(None, tracks), None)):
            masks = unpack_masks(track)
            last = masks[len(sweep.frames) - 1]
            if len(masks) == len(sweep.frames) or not last.is_visible or last.coverage >= LOST:
                self._add(sweep, masks[len(sweep.masks) : len(sweep.frames)])


def start_tracker(rgb: Picture, pixels: Bool[np.ndarray, "h w"], device: str) -> Any:
    """Returns a `MaskTracker` for the object at these pixels.

    Its module is imported by its name, like a backend. So PyTorch and the device only count in the keys of datasets
    with things.
    """
    return import_module(TRACKER).MaskTracker(rgb, pixels, device)


def _inside(mask: Mask) -> Bool[np.ndarray, "h w"]:
    return np.asarray(mask > mask.max() // 2)


def _plan_sweeps(masks: dict[int, Mask], frames: range) -> list[Sweep]:
    """Returns the sweeps from all masks. A frame halfway between two masks belongs to the earlier one."""
    sweeps = []
    for marked in (t for t, mask in masks.items() if mask.any()):
        for step, end in ((1, frames.stop), (-1, frames.start - 1)):
            away = range(marked + step, end, step)
            neighbour = next((t for t in away if t in masks), None)
            if neighbour is None:
                sweeps.append(Sweep(marked, away, nearest=len(away)))
                continue
            between = range(marked + step, neighbour, step)
            own = (len(between) + 1) // 2 if step == 1 else len(between) // 2
            sweeps.append(Sweep(marked, between[:own] if masks[neighbour].any() else between, own))
    return [sweep for sweep in sweeps if sweep.frames]
