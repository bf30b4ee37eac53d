"""Crops and scales a frame together with its ground truth."""

from collections.abc import Sequence

import cv2
import numpy as np
from jaxtyping import Bool, Float, Float32, UInt8

from pipeline.errors import InputError
from pipeline.io.images.pixels import resize_channels
from pipeline.preprocessing.clips.sources import Bars, SourceFrame
from pipeline.runtime.progress import notice
from pipeline.vision.boxes import Box

SAME_ASPECT = 0.01
"""Aspect ratios that differ by at most this share differ only by rounding."""


def fit(frame: SourceFrame, box: Box, width: int, height: int, full_size: Sequence[int] | None = None) -> SourceFrame:
    """Crops a frame to `box`, scales it until it covers `width` x `height`, and cuts off the rest evenly on both sides.

    With `full_size`, the result shows what a frame of that width and height would show, squeezed if its shape differs.
    Cropping instead of squeezing would leave the border of the footage without maps.
    """
    scale = max(width / box.width, height / box.height)
    box, size = _crop_and_size(box, width, height, full_size)
    ratio = np.array([size[0] / box.width, size[1] / box.height], np.float32)
    left, top = (size[0] - width) // 2, (size[1] - height) // 2

    def image(pixels: np.ndarray, interpolation: int = cv2.INTER_NEAREST_EXACT) -> np.ndarray:
        return _scale_and_crop(pixels[box.slices], size, width, height, interpolation)

    def points(places: np.ndarray) -> np.ndarray:
        """Moves coordinates with the image. Whole numbers are pixel centres, so 0.5 is added before scaling."""
        moved: np.ndarray = (places - (box.left, box.top) + 0.5) * ratio - 0.5 - (left, top)
        return moved.astype(np.float32)

    # Vectors are in pixels, so they grow with the image.
    optical_flow = {k: image(flow) * ratio for k, flow in frame.optical_flow.items()}
    return SourceFrame(
        rgb=image(frame.rgb, cv2.INTER_AREA if scale < 1 else cv2.INTER_CUBIC),
        label=None if frame.label is None else image(frame.label),
        instance=None if frame.instance is None else image(frame.instance),
        optical_flow=optical_flow,
        visible={
            k: image(v.astype(np.uint8)).astype(bool) & _leads_inside(optical_flow[k]) for k, v in frame.visible.items()
        },
        landmarks=None if frame.landmarks is None else points(frame.landmarks),
        irises=None if frame.irises is None else points(frame.irises),
        keypoints=None
        if frame.keypoints is None
        else _replace_coordinates(frame.keypoints, points(frame.keypoints[..., :2])),
        iuv=None if frame.iuv is None else image(frame.iuv),
    )


def fit_map(
    values: np.ndarray, box: Box, width: int, height: int, full_size: Sequence[int] | None, *, smooth: bool = False
) -> np.ndarray:
    """Crops and scales any array `h w c` as `fit` does.

    Unless `smooth`, the values of neighbouring pixels are never mixed.
    """
    box, size = _crop_and_size(box, width, height, full_size)
    interpolation = cv2.INTER_AREA if smooth else cv2.INTER_NEAREST_EXACT
    return np.atleast_3d(_scale_and_crop(values[box.slices], size, width, height, interpolation))


def fit_smoothly(values: np.ndarray, width: int, height: int, *, bicubic: bool) -> np.ndarray:
    """Scales a whole map `h w c` in one step, and crops it as `fit` does. Downscaling averages the pixels."""
    if values.shape[0] < height:
        size = covering_size(Box(0, 0, *values.shape[1::-1]), width, height)
        values = cv2.resize(values, size, interpolation=cv2.INTER_CUBIC if bicubic else cv2.INTER_LINEAR)
    return fit_map(values, Box(0, 0, *values.shape[1::-1]), width, height, None, smooth=True)


def cropped_share(size: Sequence[int], other: Sequence[int]) -> float:
    """Returns the share of a frame that is cropped to give it another aspect ratio. Sizes are width and height."""
    ratio = (size[0] * other[1]) / (size[1] * other[0])
    return 1 - min(ratio, 1 / ratio)


def notice_crop(what: str, size: Sequence[int], other: Sequence[int]) -> None:
    if (share := cropped_share(size, other)) > SAME_ASPECT:
        side = "width" if size[0] * other[1] > size[1] * other[0] else "height"
        notice(f"{share:.0%} of the {side} of {what} is cropped, to match the aspect ratio of the training clips")


def _crop_and_size(box: Box, width: int, height: int, full_size: Sequence[int] | None) -> tuple[Box, tuple[int, int]]:
    """Returns what is taken of a frame, and the size that it is scaled to."""
    if not full_size:
        return box, covering_size(box, width, height)
    shown = np.multiply(full_size, min(box.size / full_size))
    return Box.around(box.size / 2, shown, (box.height, box.width)).moved(box.left, box.top), (width, height)


def _scale_and_crop(
    image: np.ndarray, size: tuple[int, int], width: int, height: int, interpolation: int
) -> np.ndarray:
    """Scales an image to `size`, and returns its middle."""
    if size != image.shape[1::-1]:
        image = resize_channels(image, size, interpolation)
    left, top = (size[0] - width) // 2, (size[1] - height) // 2
    return np.ascontiguousarray(image[top : top + height, left : left + width])


def crop_box(width: int, height: int, crop: list[int] | None, name: str) -> Box:
    """Returns what the setting `clips.crop` keeps of a frame of `width` x `height` pixels."""
    if crop is None:
        return Box(0, 0, width, height)
    box = Box(*crop) if len(crop) == 4 else Box((width - crop[0]) // 2, (height - crop[1]) // 2, *crop)
    if max(0, box.left) + box.width > width or max(0, box.top) + box.height > height:
        wanted = f"{box.width}x{box.height}" + (f" at ({box.left}, {box.top})" if len(crop) == 4 else "")
        raise InputError(f"{name}: clips.crop is {wanted}, but the frames are only {width}x{height}")
    return box


def covering_size(box: Box, width: int, height: int) -> tuple[int, int]:
    """Returns the smallest size with the shape of the box that covers `width` x `height`."""
    scale = max(width / box.width, height / box.height)
    return max(width, round(box.width * scale)), max(height, round(box.height * scale))


def fit_picture(
    rgb: UInt8[np.ndarray, "h w 3"], width: int, height: int, full_size: Sequence[int] | None = None
) -> UInt8[np.ndarray, "height width 3"]:
    """Scales a whole picture to this size, as `fit` does."""
    return fit(SourceFrame(rgb), Box(0, 0, rgb.shape[1], rgb.shape[0]), width, height, full_size).rgb


def with_bars(rgb: UInt8[np.ndarray, "h w 3"], bars: Bars) -> UInt8[np.ndarray, "height width 3"]:
    if not bars:
        return rgb
    top, bottom, left, right = bars
    return np.pad(rgb, ((top, bottom), (left, right), (0, 0)))


def _replace_coordinates(
    keypoints: Float32[np.ndarray, "person 137 3"], to: Float[np.ndarray, "person 137 2"]
) -> Float32[np.ndarray, "person 137 3"]:
    """Replaces the coordinates of points that were found. Others stay 0."""
    score = keypoints[..., 2:]
    return np.concatenate([np.where(score > 0, to, 0), score], axis=-1).astype(np.float32)


def _leads_inside(optical_flow: Float32[np.ndarray, "h w 2"]) -> Bool[np.ndarray, "h w"]:
    """Returns which flow vectors end inside the frame, up to rounding."""
    height, width = optical_flow.shape[:2]
    y, x = np.mgrid[:height, :width]
    x, y = x + optical_flow[..., 0], y + optical_flow[..., 1]
    return (x > -0.01) & (x < width - 0.99) & (y > -0.01) & (y < height - 0.99)
