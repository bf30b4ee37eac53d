"""Edits the frames of a part. As in equation 4 of the paper, a generated picture is combined with a warped one, here a real key:

    result = frame + the network's change + trust * warp(what the network missed in the key)

The network and the optical flow work on smaller frames. What it missed has the full size, and so keeps all detail of the key.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

import cv2
import numpy as np
import torch
from jaxtyping import Float32

from models.edit_network import EditNetwork
from pipeline.conditions.tensors import frames_to_tensor
from pipeline.editing import motion
from pipeline.editing.keys import Key
from pipeline.editing.motion import Flow, Grey, Share, warped
from pipeline.editing.parts import Part
from pipeline.io.images.pixels import Picture, as_levels, fitting_size, resized, strength
from pipeline.progress import track

Change = Float32[np.ndarray, "_ _ 3"]
"""What is added to a frame, in levels of 255."""
KEPT = 0.7
"""Where the footage stays the same, this much of the change comes from the frame before. It keeps the network from flickering."""
LEAST_CHANGE = 0.75
"""In levels. Smaller changes of the network are dropped, so that the footage around a local edit stays as it is."""
DECIDED = 8
"""Fine detail comes almost only from the better key, because a mixture of two would blur strokes: the weights get this exponent."""


@dataclass(frozen=True)
class Look:
    """The trained network."""

    network: EditNetwork
    side: int
    """The longer side of its training frames. Larger ones are shrunk."""

    @torch.inference_mode()
    def change(self, rgb: Picture) -> Change:
        small = np.array(resized(rgb, fitting_size(rgb.shape[1::-1], self.side)))
        image = frames_to_tensor(small)[None].to(next(self.network.parameters()).device)
        change = (127.5 * ((image + self.network.change(image)).clamp(-1, 1) - image))[0].movedim(0, -1).contiguous().cpu().numpy()
        return _times(change, np.clip(cv2.blur(strength(change), (5, 5)) / LEAST_CHANGE - 1, 0, 1))


@dataclass(frozen=True)
class Missed:
    """What the network misses in a key."""

    coarse: Change
    """At the size of the optical flow."""
    fine: np.ndarray
    """The rest, at the size of the footage, as int16, which is faster to warp."""
    untouched: Share
    """1 far from the edit."""

    @classmethod
    def of(cls, key: Key, look: Look) -> "Missed":
        size, small = key.source.shape[1::-1], motion.grey(key.source).shape[::-1]
        missed = key.edited.astype(np.float32) - key.source - resized(look.change(key.source), size)
        coarse = cv2.GaussianBlur(resized(missed, small), (0, 0), 2)
        near = cv2.dilate(resized(key.changed, small), np.ones((9, 9), np.uint8)) > 0
        return cls(coarse, np.rint(missed - resized(coarse, size)).astype(np.int16), cv2.blur(1 - near.astype(np.float32), (5, 5)))


@dataclass(frozen=True)
class Reach:
    """How a key reaches a frame."""

    missed: Missed
    to_key: Flow
    trust: Share
    nearness: float
    """1 at the key, and 0 at the other one."""


def render(part: Part, read: Callable[[range], Iterable[Picture]], look: Look, bar: str = "") -> Iterator[tuple[Picture, float]]:
    """Yields each frame of a part, and how much of its change the keys cover, from 0 to 1. `read` returns frames of the footage."""
    if part.stays:
        yield from ((rgb, 0.0) for rgb in read(part.frames))
        return
    first, following = (key and Missed.of(key, look) for key in (part.first, part.following))
    with TemporaryDirectory(prefix="vid2vid-") as temporary:
        folder, length = Path(temporary), len(part.frames)
        if part.following:
            _follow_backwards(track(read(part.frames), bar and f"{bar}, reading", length), part.following, folder, bar)
        before, path, change = None, None, None
        for t, rgb in enumerate(track(read(part.frames), bar, length)):
            grey, stored = motion.grey(rgb), _take(folder / f"{t}.npz") if following else {}
            if before is None or change is None:
                change, path = look.change(rgb), motion.Path.at(grey) if first else None
            else:
                back = stored["back"] if stored else motion.flow(grey, before)
                same = KEPT * motion.similarity(warped(before, back), grey, blur=1.5, levels=6)
                change = _mixed(look.change(rgb), warped(change, back, cv2.INTER_CUBIC), same)
                path = path and path.extended(grey, back, stored["forth"] if stored else motion.flow(before, grey))
            reaches = [Reach(first, path.to_key, path.trust, 1 - t / length)] if first and path else []
            reaches += [Reach(following, stored["to_key"], stored["trust"], t / length if first else 1)] if following else []
            yield (part.first.edited, 1.0) if t == 0 and part.first else _composed(rgb, change, reaches)
            before = grey


def _follow_backwards(frames: Iterable[Picture], key: Key, folder: Path, bar: str) -> None:
    """Writes a file for each frame: its path to the key after the last frame, and the flows between it and the frame before."""
    length = 0
    for length, rgb in enumerate(frames, start=1):
        np.savez(folder / f"{length - 1}.npz", grey=motion.grey(rgb))
    later: Grey = motion.grey(key.source)
    path = motion.Path.at(later)
    for t in track(reversed(range(length)), bar and f"{bar}, following the key", length):
        grey = _take(folder / f"{t}.npz")["grey"]
        forth, back = motion.flow(grey, later), motion.flow(later, grey)
        _store(folder / f"{t + 1}.npz", to_key=path.to_key, trust=path.trust, back=back, forth=forth)
        path, later = path.extended(grey, forth, back), grey
    _store(folder / "0.npz", to_key=path.to_key, trust=path.trust)


def _store(file: Path, **values: np.ndarray) -> None:
    np.savez(file, allow_pickle=False, **{name: one if name == "to_key" else one.astype(np.float16) for name, one in values.items()})


def _take(file: Path) -> dict[str, np.ndarray]:
    with np.load(file) as stored:
        values = {name: one.astype(np.float32) if one.dtype == np.float16 else one for name, one in stored.items()}
    file.unlink()
    return values


def _composed(rgb: Picture, change: Change, reaches: list[Reach]) -> tuple[Picture, float]:
    size = rgb.shape[1::-1]
    if not reaches:
        return as_levels(rgb + resized(change, size)), 0.0
    weights = np.stack([np.square(one.nearness * one.trust) + 1e-9 for one in reaches])
    weights /= weights.sum(axis=0)
    trust = np.minimum(1.5 * np.max([one.trust for one in reaches], axis=0), 1)
    touched = 1 - trust * sum(weight * warped(one.missed.untouched, one.to_key) for weight, one in zip(weights, reaches, strict=True))
    coarse = sum(_times(warped(one.missed.coarse, one.to_key), trust * weight) for weight, one in zip(weights, reaches, strict=True))
    smooth = _times(change + resized(np.asarray(coarse), change.shape[1::-1]), touched)
    result = cv2.add(resized(smooth, size), rgb, dtype=cv2.CV_32F)
    intact = np.stack([one.trust * motion.unstretched(one.to_key) for one in reaches])
    decided = (np.array([one.nearness for one in reaches])[:, None, None] * intact + 1e-4) ** DECIDED
    for weight, one in zip((decided / decided.sum(axis=0) * np.minimum(3 * intact, 1)).astype(np.float32), reaches, strict=True):
        if (share := weight * touched).max() > 0.02:
            result += _times(warped(one.missed.fine, one.to_key, cv2.INTER_CUBIC), share)
    counted = np.minimum(resized(strength(smooth), trust.shape[::-1]) / 4, 1) + 1e-3  # what is not edited needs no key
    return as_levels(result), float(np.average(trust, weights=counted))


def _times(image: np.ndarray, share: Share) -> Change:
    """`share` may be smaller than the image. OpenCV is several times as fast as NumPy's broadcasting."""
    return cv2.multiply(image, cv2.merge([resized(share, image.shape[1::-1])] * 3), dtype=cv2.CV_32F)


def _mixed(one: Change, other: Change, share: Share) -> Change:
    """`share` is that of `other`."""
    share = resized(share, one.shape[1::-1])
    return cv2.blendLinear(one, other, 1 - share, share)
