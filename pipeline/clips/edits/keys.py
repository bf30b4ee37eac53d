"""Keys: frames that somebody has edited. Reads them, and finds what they change."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.clips.edits.recording import Recording, last_number
from pipeline.errors import InputError
from pipeline.io import images
from pipeline.io.images.pixels import Picture, as_levels, fitting_size, resized

NOISE, TINT = 9.0, 2.0
"""In levels of 255. Compression and scaling change single pixels by less than NOISE, and the colour of an area by less than TINT."""
CLEAR = 1.7
"""An edit is this many times as strong somewhere. Strong compression can exceed NOISE and TINT a little."""
MOSTLY = 0.4
"""If more of a frame has changed, all of it counts as edited."""
TO_709 = np.array([[1.0864, -0.0723, -0.0141], [0.0965, 0.8451, 0.0584], [-0.0141, -0.0277, 1.0418]], np.float32)
"""Turns the colours of a video that was read as BT.601 into those of BT.709. Programs often take one for the other."""
SEARCHED = 3
"""A key is also compared with this many frames on each side."""
COMPARED_SIDE = 480
"""Keys are compared with frames at this size."""
UNLIKE = 0.15
"""A key fits no frame if its `_likeness` is below UNLIKE."""


@dataclass(frozen=True)
class Key:
    source: Picture
    """The frame as it was filmed."""
    edited: Picture
    changed: UInt8[np.ndarray, "h w"]
    """255 in and near the edit, 0 elsewhere."""

    @classmethod
    def of(cls, source: Picture, saved: Picture, *, is_lossy: bool = False) -> "Key":
        """Keeps the edit in `saved`, but not the noise and the slightly different colours that other programs add to the rest."""
        if not is_lossy and (saved == source).all(axis=-1).mean() > 0.5:
            changed = (saved != source).any(axis=-1)
        else:
            difference = saved - _as_converted(source, saved)
            noise = cv2.GaussianBlur(strength(difference), (0, 0), 2) / (NOISE + texture(source) / 2)
            excess = np.maximum(noise, strength(cv2.GaussianBlur(difference, (0, 0), 6)) / (TINT + texture(source, blur=6) / 16))
            changed = (excess > 1) & (excess.max() > CLEAR)
            if changed.mean() > MOSTLY:
                return cls(source, saved, np.full(changed.shape, 255, np.uint8))
            saved = as_levels(source + difference)
        near = _near(changed)
        return cls(source, np.where(near[..., None] > 0, saved, source), near)

    def on(self, frame: Picture) -> "Key":
        """Returns the same change of a copy of `source`, which may be compressed or scaled."""
        size = frame.shape[1::-1]
        edited = as_levels(frame + resized(self.edited.astype(np.float32) - self.source, size))
        return Key(frame, edited, resized(self.changed, size))


def read_keys(folder: Path, names: Sequence[str], recording: Recording) -> tuple[dict[int, Path], list[str]]:
    """Returns the files of edited keys by their frame, and notices about the others and about keys that seem to have a wrong number."""
    numbers, found, notices, unchanged = recording.numbers(), dict[int, Path](), [], []
    for name in names:
        if (number := last_number(name)) not in numbers:
            notices.append(f"{name} is left out: the last number in its name must be a frame, {numbers[0]} to {numbers[-1]}")
            continue
        t = numbers.index(number)
        around = range(max(t - SEARCHED, 0), min(t + SEARCHED + 1, len(recording)))
        frames = dict(zip(around, recording.read(around), strict=True))
        key = read_key(folder / name, frames[t])
        if not key.changed.any():
            unchanged.append(name)
            continue
        if t in found:
            raise InputError(f"{found[t]} and {folder / name} are both edits of frame {number}: remove one")
        found[t], likeness = folder / name, {other: _likeness(key.edited, rgb) for other, rgb in frames.items()}
        best = max(likeness, key=lambda other: likeness[other])
        if likeness[best] < UNLIKE:
            notices.append(f"{name} does not look like frame {number}: if it shows another frame, give it that number")
        elif likeness[best] - likeness[t] > 0.001 + min(0.4 * (1 - likeness[t]), 0.01 + 0.08 * likeness[t]):
            notices.append(f"{name} fits frame {numbers[best]} better than {number}: rename it (the first frame is {numbers[0]})")
    return found, [*([f"left out, because they are not edited: {', '.join(unchanged)}"] if unchanged else []), *notices]


def read_key(path: Path, source: Picture) -> Key:
    """The file may have another size than the frame, and may be a transparent layer over it."""
    (rgb, alpha), (height, width) = images.read_layer(path), source.shape[:2]
    if abs(rgb.shape[1] * height / (rgb.shape[0] * width) - 1) > 0.01:
        raise InputError(f"{path} is {rgb.shape[1]}x{rgb.shape[0]}, but the frames are {width}x{height}: save it without cropping it")
    if alpha is not None and alpha.min() < 255:
        opacity = alpha[..., None] / np.float32(255)
        edited = resized(rgb * opacity, (width, height)) + source * resized(1 - opacity, (width, height))[..., None]
        return Key(source, as_levels(edited), _near((as_levels(edited) != source).any(axis=-1)))
    if rgb.shape[1] < width:  # the frame keeps its detail
        return Key.of(resized(source, rgb.shape[1::-1]), rgb, is_lossy=True).on(source)
    return Key.of(source, resized(rgb, (width, height)), is_lossy=rgb.shape != source.shape or images.is_lossy(path))


def _near(changed: np.ndarray) -> UInt8[np.ndarray, "h w"]:
    return cv2.dilate(255 * changed.astype(np.uint8), np.ones((7, 7), np.uint8))


def _as_converted(source: Picture, saved: Picture) -> Float32[np.ndarray, "h w 3"]:
    """Returns `source` in the colours that the program which wrote `saved` has read from the video."""
    some, wanted = source[::8, ::8].reshape(-1, 3).astype(np.float32), saved[::8, ::8].reshape(-1, 3)
    matrices = np.eye(3, dtype=np.float32), TO_709, np.linalg.inv(TO_709)
    matrix = min(matrices, key=lambda one: np.abs(wanted - some @ one.T).clip(max=NOISE).mean())
    offset = np.median(wanted - some @ matrix.T, axis=0).clip(-TINT, TINT)  # converters round in different ways
    return (cv2.transform(source.astype(np.float32), matrix) + offset.astype(np.float32)).clip(0, 255)


def strength(change: np.ndarray) -> Float32[np.ndarray, "h w"]:
    """The largest change of a colour channel."""
    red, green, blue = cv2.split(np.abs(change))
    return cv2.max(cv2.max(red, green), blue)


def _likeness(edited: Picture, frame: Picture) -> float:
    """The correlation of the strength of edges, which colours and strokes change little."""
    size = fitting_size(frame.shape[1::-1], COMPARED_SIDE)
    one, other = (np.sqrt(texture(resized(rgb, size), blur=0.7)).ravel() for rgb in (edited, frame))
    return float(np.corrcoef(one, other)[0, 1]) if one.std() and other.std() else 1.0


def texture(rgb: Picture, blur: float = 2.0) -> Float32[np.ndarray, "h w"]:
    """How much the colours change from pixel to pixel."""
    return cv2.GaussianBlur(np.hypot(*(strength(cv2.Sobel(rgb, cv2.CV_32F, dx, 1 - dx)) for dx in (0, 1))) / 4, (0, 0), blur)
