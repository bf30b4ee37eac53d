"""Crops and scales a frame together with its ground truth."""

from collections.abc import Sequence

import cv2
import numpy as np
from jaxtyping import Bool, Float, Float32, UInt8

from pipeline.preprocessing.clips.sources import Bars, SourceFrame
from pipeline.vision.boxes import Box
from pipeline.vision.fitting import crop_and_size, scale_and_crop


def fit(frame: SourceFrame, box: Box, width: int, height: int, full_size: Sequence[int] | None = None) -> SourceFrame:
    """Crops a frame to `box`, scales it until it covers `width` x `height`, and cuts off the rest evenly on both sides.

    With `full_size`, the result shows what a frame of that width and height would show, squeezed if its shape differs.
    Cropping instead of squeezing would leave the border of the footage without maps.
    """
    scale = max(width / box.width, height / box.height)
    box, size = crop_and_size(box, width, height, full_size)
    ratio = np.array([size[0] / box.width, size[1] / box.height], np.float32)
    left, top = (size[0] - width) // 2, (size[1] - height) // 2

    def image(pixels: np.ndarray, interpolation: int = cv2.INTER_NEAREST_EXACT) -> np.ndarray:
        return scale_and_crop(pixels[box.slices], size, width, height, interpolation)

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
