"""Adds an edit to frames in the format of their video.

Only the change is converted from RGB, so other pixels stay as they were decoded.
A round trip through 8-bit RGB would lose bit depth, values beyond white and fine chroma.

A frame has three planes: luma, and two planes of chroma, which may be smaller. Here they are floats in levels of 255,
whatever the depth and range of the video: luma from 0 for black to 255 for white, and chroma around 0.
"""

from dataclasses import dataclass, replace
from typing import Any

import av
import cv2
import numpy as np
from av.video.reformatter import ColorRange
from jaxtyping import Bool, Float32

from pipeline.io.images.deep import to_16_bits
from pipeline.io.images.pixels import Levels, Picture, painted_share, resized, with_change
from pipeline.io.images.stored import StoredImage, hidden_opacity, unpremultiply
from pipeline.io.video.display import BT709, UNKNOWN, DisplayProperties, is_yuv, to_full_range

Plane = Float32[np.ndarray, "_ _"]
Hidden = Bool[np.ndarray, "_ _"] | None
"""Where nothing of the footage may stay."""

UNSPECIFIED = 2
"""The number with which a video file names no colour standard (ITU-T H.273)."""
BT601 = 6
"""The number with which a video file names the standard BT.601."""

RED_AND_BLUE = {
    BT709: (0.2126, 0.0722),
    4: (0.3, 0.11),
    5: (0.299, 0.114),
    BT601: (0.299, 0.114),
    7: (0.212, 0.087),
    9: (0.2627, 0.0593),
}
"""Number of a matrix -> the weights of red and blue in luma."""

SUBSAMPLING = {(1, 1): "444", (2, 1): "422", (2, 2): "420"}
"""How many columns and rows of luma share their chroma -> the name of that."""

ROUNDING = 0.6
"""In levels.
A plane differs by at most this much from the same frame in 8-bit RGB, unless that has clipped or interpolated it."""

STRIPE = 32
"""In rows.
Most edits leave most stripes of a frame as they are, and the floats of one stripe fit into the processor's cache."""


@dataclass(frozen=True)
class Format:
    """How a video stores its frames."""

    bits: int = 8
    subsampling: str | None = "420"
    """A value of SUBSAMPLING. None = the frames have no planes that a result could keep: they are RGB, grey or HDR."""
    has_alpha: bool = False
    is_full_range: bool = False
    matrix: int = BT709
    primaries: int = BT709
    transfer: int = BT709
    """Numbers of standards. Players guess if one is unspecified."""
    display: DisplayProperties | None = None
    """The orientation and the shape of the pixels; None = upright and square."""

    @classmethod
    def from_stream(cls, frame: Any, stream: Any, display: DisplayProperties) -> Format:
        if display.curve:  # HDR is read as BT.709
            return cls(subsampling=None)
        # A frame of ProRes has 0 if only the container says it.
        primaries = frame.color_primaries or stream.codec_context.color_primaries or UNSPECIFIED
        transfer = frame.color_trc or stream.codec_context.color_trc or UNSPECIFIED
        rgb = cls(frame.format.components[0].bits, None, display.has_alpha, primaries=primaries, transfer=transfer)
        if not is_yuv(frame):
            return rgb
        luma, chroma = frame.format.components[:2]
        shared = round(luma.width / chroma.width), round(luma.height / chroma.height)
        return replace(
            rgb,
            subsampling=SUBSAMPLING.get(shared, "422"),
            is_full_range=frame.color_range == ColorRange.JPEG or frame.format.name.startswith("yuvj"),
            matrix=UNSPECIFIED if frame.colorspace in UNKNOWN else frame.colorspace,
            display=display,
        )

    def as_h264(self) -> Format:
        """Returns this format with 8 bits and 4:2:0, which all players and browsers show."""
        return replace(self, bits=8, subsampling="420", has_alpha=False)

    def as_prores(self) -> Format:
        """Returns ProRes 4444 if that keeps more, and otherwise ProRes 422 HQ. Neither has the full range."""
        needs_4444 = self.has_alpha or self.subsampling in ("444", None)
        return replace(self, bits=10, subsampling="444" if needs_4444 else "422", is_full_range=False)

    @property
    def is_prores(self) -> bool:
        """Whether a result in this format is written as ProRes."""
        return self.bits == 10

    @property
    def has_full_chroma(self) -> bool:
        return self.subsampling == "444"

    @property
    def pixels(self) -> str:
        """FFmpeg's name for the layout of the planes."""
        alpha = "a" if self.has_alpha else ""
        depth = f"{self.bits}le" if self.bits > 8 else ""
        return f"yuv{alpha}{self.subsampling}p{depth}"

    def from_rgb(self) -> Float32[np.ndarray, "3 3"]:
        """Returns the matrix that converts RGB to luma and chroma."""
        guessed = self.display.colours if self.display else None
        red, blue = RED_AND_BLUE.get(guessed or self.matrix, RED_AND_BLUE[BT601])
        luma = np.array([red, 1 - red - blue, blue])
        return np.array([luma, ((0, 0, 1) - luma) / (2 - 2 * blue), ((1, 0, 0) - luma) / (2 - 2 * red)], np.float32)

    def codes(self) -> list[tuple[float, float]]:
        """Returns for each plane the stored number that stands for 0, and the step that is one level.

        That of alpha goes from 0 to 1.
        """
        scale, highest = 2 ** (self.bits - 8), 2**self.bits - 1
        if self.is_full_range:
            luma, chroma = (0, highest / 255), (128 * scale, highest / 255)
        else:
            luma, chroma = (16 * scale, 219 * scale / 255), (128 * scale, 224 * scale / 255)
        return [luma, chroma, chroma, (0, highest)] if self.has_alpha else [luma, chroma, chroma]


H264 = Format()
PRORES = H264.as_prores()


def edited_frame(
    frame: Any, before: Picture, after: Levels, source: Format, result: Format, hidden: Hidden = None
) -> Any:
    """Returns a decoded frame plus the change from `before` to `after`, in the format `result`.

    `before` is the frame as it was read.
    """
    assert source.display
    before, after = source.display.as_stored(before), source.display.as_stored(after)
    hidden = None if hidden is None else source.display.as_stored(hidden.view(np.uint8)) > 0
    is_same_format = (source.pixels, source.codes()) == (result.pixels, result.codes())
    if is_same_format and not result.has_alpha and frame.width % 2 == frame.height % 2 == 0:
        return _edit_in_stripes(_to_planar(frame, source), before, after, result, hidden)
    return _edit_planes(_read_planes(frame, source), before, after, result, hidden)


def _edit_in_stripes(frame: Any, before: Picture, after: Levels, format: Format, hidden: Hidden = None) -> Any:
    """Does the same as `_edit_planes` for a frame that keeps its format, but faster.

    It copies the frame, and converts only the stripes that have changed.
    """
    edited = av.VideoFrame(frame.width, frame.height, format.pixels)
    stored = [plane_array(plane, format) for plane in edited.planes]
    for numbers, plane in zip(stored, frame.planes, strict=True):
        numbers[:] = plane_array(plane, format)
    for top in range(0, frame.height, STRIPE):
        rows = slice(top, top + STRIPE)
        hidden_here = hidden[rows] if hidden is not None and hidden[rows].any() else None
        if hidden_here is not None or not np.array_equal(before[rows], after[rows]):
            stripes = [
                numbers[rows.start * len(numbers) // frame.height : rows.stop * len(numbers) // frame.height]
                for numbers in stored
            ]
            _store_edited(stripes, _to_levels(stripes, format), before[rows], after[rows], format, hidden_here)
    return edited


def edited_image(image: StoredImage, before: Picture, after: Levels, result: Format, hidden: Hidden = None) -> Any:
    """Returns an image of RGB footage plus the change from `before` to `after`, as a frame in the format `result`."""
    planes = list(cv2.split(cv2.transform(image.colours(), result.from_rgb())))
    if (opacity := image.opacity()) is not None:
        planes.append(opacity)
    return _edit_planes(planes, before, after, result, hidden)


def with_opacity(frame: Any, levels: np.ndarray, format: Format) -> Any:
    """Multiplies the alpha channel of a frame by an image of the shown size, in levels of 255."""
    stored = plane_array(frame.planes[3], format)
    levels = format.display.as_stored(levels) if format.display else levels
    stored[:] = np.rint(stored * (with_even_size(levels) / np.float32(255)))
    return frame


def _edit_planes(planes: list[Plane], before: Picture, after: Levels, result: Format, hidden: Hidden = None) -> Any:
    height, width = before.shape[:2]
    if result.has_alpha and len(planes) == 3:
        planes = [*planes, np.ones((height, width), np.float32)]
    frame = av.VideoFrame(width + width % 2, height + height % 2, result.pixels)
    _store_edited([plane_array(plane, result) for plane in frame.planes], planes, before, after, result, hidden)
    return frame


def _store_edited(
    out: list[np.ndarray], planes: list[Plane], before: Picture, after: Levels, result: Format, hidden: Hidden
) -> None:
    """Writes `planes` plus the change to `out`, which has the numbers of each plane in the format `result`."""
    alpha = planes[3] if result.has_alpha else None
    if alpha is not None:
        planes = [*planes[:3], hidden_opacity(alpha, after, hidden)]
    old = with_even_size(unpremultiply(before, alpha))
    new = with_even_size(unpremultiply(after, None if alpha is None else planes[3]))
    painted = painted_share(new - old)
    old_planes, new_planes = (cv2.split(cv2.transform(rgb, result.from_rgb())) for rgb in (old, new))
    for number, (zero, step) in enumerate(result.codes()):
        stored = out[number]
        size = stored.shape[::-1]
        is_full_size = planes[number].shape == before.shape[:2]
        plane = resized(with_even_size(planes[number]) if is_full_size else planes[number], size)
        if number < 3:
            new_plane = resized(new_planes[number], size)
            plane = with_change(plane, resized(old_planes[number], size), new_plane, resized(painted, size), ROUNDING)
            if hidden is not None:
                np.copyto(plane, new_plane, where=resized(with_even_size(hidden.astype(np.float32)), size) > 0)
        stored[:] = np.rint(plane * step + zero).clip(0, 2**result.bits - 1)


def as_image(frame: Any, rgb: Picture, display: DisplayProperties, source: Format) -> StoredImage:
    """Returns a decoded frame as it is shown, with its alpha channel, and with 16 bits if it has more than 8.

    `rgb`: as it was read.
    """
    if source.bits <= 8 and not source.has_alpha:
        return StoredImage.from_array(rgb)
    if source.subsampling:
        planes = _read_planes(frame, replace(source, subsampling="444"))
        colours = cv2.transform(cv2.merge(planes[:3]), np.linalg.inv(source.from_rgb())) / 255
        channels = np.rint(65535 * np.dstack([colours, *planes[3:]]).clip(0, 1)).astype(np.uint16)
    else:
        channels = to_16_bits(frame)[..., : 4 if source.has_alpha else 3]
        channels = np.dstack([to_full_range(channels[..., :3], frame), channels[..., 3:]])
    shown = display.upright(resized(channels, (display.stretched or display.width, display.height)))
    return StoredImage.from_array(shown if source.bits > 8 else np.rint(shown / 257).astype(np.uint8))


def with_even_size(image: np.ndarray) -> np.ndarray:
    """Repeats the last row or column if their number is odd, because video needs even sizes."""
    height, width = image.shape[:2]
    if height % 2 or width % 2:
        return cv2.copyMakeBorder(image, 0, height % 2, 0, width % 2, cv2.BORDER_REPLICATE)
    return image


def _read_planes(frame: Any, format: Format) -> list[Plane]:
    return _to_levels([plane_array(plane, format) for plane in _to_planar(frame, format).planes], format)


def _to_planar(frame: Any, format: Format) -> Any:
    return frame if frame.format.name.replace("yuvj", "yuv") == format.pixels else frame.reformat(format=format.pixels)


def _to_levels(stored: list[np.ndarray], format: Format) -> list[Plane]:
    return [
        (numbers.astype(np.float32) - zero) / step for numbers, (zero, step) in zip(stored, format.codes(), strict=True)
    ]


def plane_array(plane: Any, format: Format) -> np.ndarray:
    """Returns the memory of a plane of PyAV as an array, without the padding of its rows."""
    rows = np.frombuffer(plane, np.dtype("<u2" if format.bits > 8 else "u1")).reshape(plane.height, -1)
    return rows[:, : plane.width]
