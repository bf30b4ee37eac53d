"""Keyframes: frames that somebody has edited.

Separates the edit from what reading and saving have done to the rest of the frame.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum
from itertools import product
from typing import Any, NamedTuple

import cv2
import numpy as np
from jaxtyping import Bool, Float32, UInt8

from pipeline.io.images.pixels import Picture, change_strength, painted_share, resized, round_to_uint8, with_change
from vid2vid_apps.edit.keyframes.strokes import Strokes

NOISE = 9.0
"""In levels of 255. Compression and scaling change single pixels of a plain surface by less."""
TINT = 2.0
"""In levels. Compression and scaling change the colour of an area by less."""
PIXEL_BLUR = 2
"""In pixels: the Gaussian over which the change of single pixels is measured."""
AREA_BLUR = 6
"""In pixels: the Gaussian over which the colour of an area is measured."""
PIXEL_TEXTURE = 1 / 2
"""At edges, this share of `texture` is added to NOISE."""
AREA_TEXTURE = 1 / 16
"""At edges, this share of `texture` is added to TINT."""
CLEAR = 1.7
"""An edit is this many times as strong as NOISE or TINT somewhere. Strong compression can exceed them a little."""
GLOBAL_EDIT_SHARE = 0.4
"""If a larger share of a frame has changed, all of it counts as edited."""
MARGIN = 3
"""In pixels. This much around a change belongs to the edit."""

ROUNDING = 0.8
"""In levels.
Two programs that read the same frame differ by less: in the brightness of a pixel, and in the colour of an area."""
RESAMPLED_TINT = 1.5
"""In levels. Scaling, or a colour profile with 8 bits, changes the colour of an area by less."""
OUTLIERS = 0.02
"""This share of the pixels may exceed those limits."""
READER_ERROR = 3.0
"""In levels. The inaccurate reader of release 0.2 made a plain surface darker by at most this much."""

TO_709 = np.array([[1.0864, -0.0723, -0.0141], [0.0965, 0.8451, 0.0584], [-0.0141, -0.0277, 1.0418]], np.float32)
"""Turns the colours of a video that was read as BT.601 into those of BT.709. Programs often take one for the other."""
MATRICES = np.eye(3, dtype=np.float32), TO_709, np.linalg.inv(TO_709)


class SavedAs(Enum):
    """What has happened to the pixels of a keyframe, besides the edit."""

    LOSSLESS = "lossless"
    RESAMPLED = "scaled, aligned, or converted from a colour profile"
    COMPRESSED = "compressed with a loss"


class Limit(NamedTuple):
    """Shows a painted region of a keyframe only in some frames."""

    x: float
    y: float
    """A point in the region, as shares of the frame's width and height."""
    start: int
    stop: int
    """Counted from the keyframe."""
    is_stroke: bool


@dataclass(frozen=True)
class Keyframe:
    source: Picture
    """The frame as it was filmed."""
    edited: Picture
    changed: UInt8[np.ndarray, "h w"]
    """255 in and near the edit, 0 elsewhere."""
    carry: str = "look"
    """How the edit is carried to other frames: auto, grade, paint or look. See edit.py."""
    shot: int = -1
    """The first frame of its shot, if the keyframes of that shot are different layers.
    A model then knows which belong together."""
    strokes: Strokes | None = None
    """Paint over `edited`: see strokes.py."""
    limits: tuple[Limit, ...] = ()

    @classmethod
    def unedited(cls, source: Picture) -> Keyframe:
        """Returns a keyframe that changes nothing, for a frame that has only strokes."""
        return cls(source, source, np.zeros(source.shape[:2], np.uint8), "paint")

    @classmethod
    def from_saved(
        cls, source: Picture, saved: Picture, how: SavedAs = SavedAs.LOSSLESS, other_readings: Sequence[Picture] = ()
    ) -> Keyframe:
        """Keeps the edit in `saved`, and nothing else. `other_readings`: the same frame, as other readers return it.

        A lossless keyframe is used as it is, unless a known conversion explains how the rest of it differs from the
        frame.
        """
        readings = [source, *other_readings]
        as_saved = cls(source, saved, np.full(source.shape[:2], 255, np.uint8))
        if how is not SavedAs.COMPRESSED:
            reading = max(readings, key=lambda candidate: equal_share(saved, candidate))
            if equal_share(saved, reading) > 0.5:
                as_saved = cls(
                    source, transfer_change(source, reading, saved), with_margin((saved != reading).any(axis=-1))
                )
                if not _looks_like_rounding(saved, reading, as_saved.changed):
                    return as_saved
        difference = saved - _as_converted(readings, saved, how)
        excess = above_noise(difference, source)
        changed = (excess > 1) & (excess.max() > CLEAR)
        near = with_margin(changed)
        if changed.mean() > GLOBAL_EDIT_SHARE or not _is_explained(difference, source, near == 0, how):
            return as_saved
        return cls(source, np.where(near[..., None] > 0, round_to_uint8(source + difference), source), near)

    def transferred_to(self, frame: Picture) -> Keyframe:
        """Returns the same change of a copy of `source`, which may be compressed, scaled, or read more accurately."""
        if frame.shape == self.source.shape:
            return replace(self, source=frame, edited=transfer_change(frame, self.source, self.edited))
        size = frame.shape[1::-1]
        change = resized(self.edited.astype(np.float32) - self.source, size)
        strokes = None if self.strokes is None else resized(self.strokes, size)
        return replace(
            self,
            source=frame,
            edited=round_to_uint8(frame + change),
            changed=resized(self.changed, size),
            strokes=strokes,
        )


Keyframes = Mapping[int, Keyframe]
"""By their frame."""
ARRAY_FIELDS = ("source", "edited", "changed")
"""The fields of a keyframe, which are stored under these names."""


def as_arrays(keyframes: Keyframes) -> dict[str, np.ndarray]:
    """Returns keyframes as a model stores them: their frames, and each field of all keyframes in one array."""
    if not keyframes:
        return {}
    fields = {
        name: np.stack([getattr(keyframe, name) for keyframe in keyframes.values()])
        for name in (*ARRAY_FIELDS, "carry", "shot")
    }
    return {
        "frames": np.array([*keyframes]),
        **fields,
        **{name: np.stack(rows) for name, rows in paint_arrays(keyframes).items()},
    }


def paint_arrays(keyframes: Keyframes) -> dict[str, list[np.ndarray]]:
    """Returns the strokes and the limits, which only some keyframes have.

    Each row of `limits` begins with the frame of its keyframe.
    """
    by_name = {
        "strokes": [keyframe.strokes for keyframe in keyframes.values() if keyframe.strokes is not None],
        "stroke_frames": [np.array([t]) for t, keyframe in keyframes.items() if keyframe.strokes is not None],
        "limits": [np.array([t, *limit]) for t, keyframe in keyframes.items() for limit in keyframe.limits],
    }
    return {name: rows for name, rows in by_name.items() if rows}


def with_paint_arrays(keyframes: Keyframes, stored: Mapping[str, Any]) -> dict[int, Keyframe]:
    """Returns the keyframes with the strokes and limits that `paint_arrays` has stored."""
    strokes = {
        int(t): layer for (t,), layer in zip(stored.get("stroke_frames", ()), stored.get("strokes", ()), strict=True)
    }
    limits = [
        (int(t), Limit(float(x), float(y), int(start), int(stop), bool(is_stroke)))
        for t, x, y, start, stop, is_stroke in stored.get("limits", ())
    ]
    return {
        t: replace(keyframe, strokes=strokes.get(t), limits=tuple(limit for frame, limit in limits if frame == t))
        for t, keyframe in keyframes.items()
    }


def from_arrays(stored: Mapping[str, np.ndarray]) -> dict[int, Keyframe]:
    """Returns the keyframes that `as_arrays` has stored.

    Keyframes of older models are all carried as a look.
    """
    frames = [int(t) for t in stored.get("frames", ())]
    carry = stored.get("carry", ["look"] * len(frames))
    shot = stored.get("shot", [-1] * len(frames))
    keyframes = {
        t: Keyframe(stored["source"][n], stored["edited"][n], stored["changed"][n], str(carry[n]), int(shot[n]))
        for n, t in enumerate(frames)
    }
    return with_paint_arrays(keyframes, stored)


def transfer_change(frame: Picture, before: Picture, after: Picture) -> Picture:
    """Adds the change from `before` to `after` to another reading of the same frame."""
    frame, before, after = (rgb.astype(np.float32) for rgb in (frame, before, after))
    return round_to_uint8(with_change(frame, before, after, painted_share(after - before)[..., None], READER_ERROR))


def equal_share(first: Picture, second: Picture) -> float:
    """Returns the share of the pixels that are exactly equal."""
    return float(cv2.inRange(cv2.absdiff(first, second), np.zeros(3), np.zeros(3)).mean() / 255)


def with_margin(changed: Bool[np.ndarray, "h w"]) -> UInt8[np.ndarray, "h w"]:
    """Returns 255 at the changed pixels and within MARGIN of them, and 0 elsewhere."""
    side = 2 * MARGIN + 1
    return cv2.dilate(255 * changed.astype(np.uint8), np.ones((side, side), np.uint8))


def texture(rgb: Picture, blur: float) -> Float32[np.ndarray, "h w"]:
    """Returns how much the colours change from pixel to pixel, in levels, smoothed by a Gaussian of `blur` pixels."""
    along_x = change_strength(cv2.Sobel(rgb, cv2.CV_32F, 1, 0))
    along_y = change_strength(cv2.Sobel(rgb, cv2.CV_32F, 0, 1))
    return cv2.GaussianBlur(np.hypot(along_y, along_x) / 4, (0, 0), blur)


def _looks_like_rounding(saved: Picture, reading: Picture, near: UInt8[np.ndarray, "h w"]) -> bool:
    """Returns whether the pixels that differ are spread over the frame, and most of them differ very little."""
    differences = cv2.absdiff(saved, reading).max(axis=-1)
    return bool((near > 0).mean() > GLOBAL_EDIT_SHARE and np.median(differences[differences > 0]) <= READER_ERROR)


def _as_converted(readings: list[Picture], saved: Picture, how: SavedAs) -> Float32[np.ndarray, "h w 3"]:
    """Returns the frame in the colours that the program which wrote `saved` has read from the video."""

    def error(reading: Picture, matrix: np.ndarray) -> Float32[np.ndarray, "n 3"]:
        return _sample_pixels(saved) - _sample_pixels(reading) @ matrix.T

    def spread(errors: np.ndarray) -> float:
        return float(np.abs(errors - np.median(errors, axis=0)).clip(max=NOISE).mean())

    reading, matrix = min(product(readings, MATRICES), key=lambda pair: np.abs(error(*pair)).clip(max=NOISE).mean())
    converted = cv2.transform(reading.astype(np.float32), matrix)
    # Other converters also round in their own ways.
    # But in a lossless keyframe with the right matrix, an offset is an edit.
    has_other_matrix = spread(error(reading, matrix)) < 0.7 * spread(error(reading, MATRICES[0]))
    if has_other_matrix or how is SavedAs.COMPRESSED:
        converted += np.median(error(reading, matrix), axis=0).clip(-TINT, TINT)
    return converted.clip(0, 255)


def _sample_pixels(image: np.ndarray) -> Float32[np.ndarray, "n 3"]:
    return image[::8, ::8].reshape(-1, 3).astype(np.float32)


def above_noise(difference: Float32[np.ndarray, "h w 3"], source: Picture) -> Float32[np.ndarray, "h w"]:
    """Returns the difference as a multiple of what compression can cause."""
    of_pixels = cv2.GaussianBlur(change_strength(difference), (0, 0), PIXEL_BLUR)
    of_areas = change_strength(cv2.GaussianBlur(difference, (0, 0), AREA_BLUR))
    pixel_limit = NOISE + PIXEL_TEXTURE * texture(source, PIXEL_BLUR)
    area_limit = TINT + AREA_TEXTURE * texture(source, AREA_BLUR)
    return np.maximum(of_pixels / pixel_limit, of_areas / area_limit)


def _is_explained(
    difference: Float32[np.ndarray, "h w 3"], source: Picture, dropped: Bool[np.ndarray, "h w"], how: SavedAs
) -> bool:
    """Returns whether the difference that would be `dropped` comes from reading and saving alone.

    Otherwise, it is a gentle edit.
    """
    if how is SavedAs.COMPRESSED:
        return True
    difference = difference * dropped[..., None]
    limit = RESAMPLED_TINT if how is SavedAs.RESAMPLED else ROUNDING
    # Noise does not depend on the colour of a pixel. A grade does.
    colours = np.pad(_sample_pixels(source), ((0, 0), (0, 1)), constant_values=1)
    graded = colours @ np.linalg.lstsq(colours, _sample_pixels(difference))[0]
    if np.abs(graded).max(axis=1).mean() > limit:
        return False
    tint = change_strength(cv2.GaussianBlur(difference, (0, 0), AREA_BLUR)) - AREA_TEXTURE * texture(source, AREA_BLUR)
    if how is SavedAs.RESAMPLED:
        return bool((tint > limit).mean() < OUTLIERS)
    # Programs interpolate colours in their own ways, which also changes the brightness a little where the colour
    # changes.
    brightness = np.abs(cv2.cvtColor(difference, cv2.COLOR_RGB2GRAY)) - change_strength(difference) / 4
    return bool((np.maximum(tint, brightness) > limit).mean() < OUTLIERS)
