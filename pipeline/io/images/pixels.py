"""Small operations on pictures in memory: scaling, rounding, adding an edit, and encoding as PNG or JPEG."""

import cv2
import numpy as np
from jaxtyping import Bool, Float32, Real, UInt8

LUMA = np.array([0.2126, 0.7152, 0.0722])
JPEG = [cv2.IMWRITE_JPEG_QUALITY, 97, cv2.IMWRITE_JPEG_SAMPLING_FACTOR, cv2.IMWRITE_JPEG_SAMPLING_FACTOR_444]

Picture = UInt8[np.ndarray, "_ _ 3"]
Levels = Real[np.ndarray, "_ _ 3"]
"""A Picture, or the same as floats that have not been rounded."""

Region = tuple[slice, slice]
"""The rows and the columns of a part of a picture."""

REPLACED = 32.0
"""In levels of 255. A pixel that changes this much has been painted over."""


class HidingFrame(np.ndarray):  # type: ignore[misc]
    """An edited frame that says where the footage is blurred, removed or cut away.

    A result is the footage plus its change, so it keeps detail that 8-bit RGB lacks, such as text in an over-exposed
    screen. Where a frame is `hidden`, it is written without the footage.
    """

    hidden: Bool[np.ndarray, "_ _"] | None = None


def with_hidden(rgb: np.ndarray, hidden: Bool[np.ndarray, "h w"] | None) -> np.ndarray:
    """Attaches the mask for the writer. The pixels stay as they are."""
    if hidden is None:
        return rgb
    frame = rgb.view(HidingFrame)
    frame.hidden = hidden
    return frame


def hidden_mask(frame: np.ndarray) -> Bool[np.ndarray, "h w"] | None:
    """Returns where nothing of the footage may stay. In RGBA, that includes all that is not opaque."""
    hidden = getattr(frame, "hidden", None)
    if frame.shape[2] == 4:
        is_cut = np.asarray(frame[..., 3] < 255)
        return is_cut if hidden is None else is_cut | hidden
    return hidden


def fitting_size(size: tuple[int, ...], longest: int) -> tuple[int, int]:
    """Shrinks width and height until none is above `longest`."""
    scale = min(1, longest / max(size))
    return max(16, round(size[0] * scale)), max(16, round(size[1] * scale))


def resized(image: np.ndarray, size: tuple[int, ...]) -> np.ndarray:
    """Scales an image to `size`, which is width and height."""
    if image.shape[1::-1] == size:
        return image.reshape(image.shape[:2]) if image.shape[2:] == (1,) else image  # as OpenCV would
    return resize_channels(image, size, cv2.INTER_AREA if size[0] < image.shape[1] else cv2.INTER_LINEAR)


def resize_channels(image: np.ndarray, size: tuple[int, ...], interpolation: int) -> np.ndarray:
    """Does what `cv2.resize` does, for any number of channels. Its INTER_AREA takes at most four."""
    if image.ndim < 3 or image.shape[2] <= 4:
        return cv2.resize(image, size, interpolation=interpolation)
    return np.dstack([resize_channels(image[..., n : n + 4], size, interpolation) for n in range(0, image.shape[2], 4)])


def round_to_uint8(values: np.ndarray) -> np.ndarray:
    return cv2.convertScaleAbs(np.maximum(values, 0))  # it rounds, and ends at 255


def composite_on_black(rgb: UInt8[np.ndarray, "h w 3"], alpha: UInt8[np.ndarray, "h w"]) -> UInt8[np.ndarray, "h w 3"]:
    """Returns a transparent image before a black background."""
    return (rgb * (alpha[..., None] / np.float32(255))).round().astype(np.uint8)


def change_strength(change: np.ndarray) -> Float32[np.ndarray, "h w"]:
    """Returns the largest change of a colour channel."""
    red, green, blue = cv2.split(np.abs(change))
    return cv2.max(cv2.max(red, green), blue)


def with_change(
    original: np.ndarray, before: np.ndarray, after: np.ndarray, painted: np.ndarray, rounding: float
) -> np.ndarray:
    """Adds the change `after - before` to `original`, of which `before` is a less exact copy.

    All are floats, in levels of 255.

    The copy may lack more than `rounding`, for example in clipped highlights.
    That excess would show through paint, so it is removed:

        result = original + (after - before) - painted * excess

    `painted` is from 0 to 1: see `painted_share`.
    """
    error = original - before
    excess = error - error.clip(-rounding, rounding)
    return original + (after - before) - painted * excess


def painted_share(change: np.ndarray) -> Float32[np.ndarray, "h w"]:
    """Returns 0 for pixels that have not changed, up to 1 for those that have been painted over."""
    return np.minimum(change_strength(change) / np.float32(REPLACED), 1)


def encode_png(image: np.ndarray) -> bytes:
    """Encodes a mask, RGB or RGBA."""
    ordered = image if image.ndim == 2 else image[..., [2, 1, 0, 3][: image.shape[2]]]
    return cv2.imencode(".png", ordered)[1].tobytes()


def encode_jpeg(picture: Picture) -> np.ndarray:
    return cv2.imencode(".jpg", picture[..., ::-1], JPEG)[1]


def decode_jpeg(jpeg: np.ndarray) -> Picture:
    picture = cv2.imdecode(jpeg, cv2.IMREAD_COLOR_RGB)
    if picture is None:
        raise ValueError("an image is not a JPEG")
    return picture
