"""Keeps the picture of each logo that is placed on the edit page, so that it can be moved later without a loss.

Its picture is also kept, so that it can be moved later without a loss.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Annotated

import cv2
import numpy as np
from pydantic import Base64Bytes, BaseModel, Field, TypeAdapter, ValidationError

from pipeline.io.images.pixels import encode_png, round_to_uint8
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Mask
from vid2vid_apps.edit.keyframes.strokes import Strokes
from vid2vid_apps.edit.page import drawing
from vid2vid_apps.edit.page.drawing import Point

LOGOS = ".logos"
"""This folder among the keyframes has a JSON file for each frame with logos. Only the page reads it."""

Corners = tuple[Point, Point, Point, Point]
Opacity = Annotated[float, Field(gt=0, le=1)]


class Logo(BaseModel, frozen=True):
    png: Base64Bytes
    corners: Corners
    """Clockwise from the top left."""
    opacity: Opacity

    @classmethod
    def from_picture(cls, picture: Strokes, corners: Corners, opacity: float = 1.0) -> Logo:
        return cls.model_construct(png=encode_png(picture), corners=corners, opacity=opacity)

    def placed(self, size: tuple[int, int]) -> Strokes:
        picture = cv2.cvtColor(
            np.asarray(cv2.imdecode(np.frombuffer(self.png, np.uint8), cv2.IMREAD_UNCHANGED)), cv2.COLOR_BGRA2RGBA
        )
        strokes = drawing.placed(picture, self.corners, size)
        strokes[..., 3] = round_to_uint8(strokes[..., 3] * self.opacity)
        return strokes


def read_logos(file: Path) -> list[Logo]:
    """Returns the logos of a frame. Without a readable file there are none, and they are moved like other paint."""
    try:
        return TypeAdapter(list[Logo]).validate_json(file.read_bytes())
    except FileNotFoundError, ValidationError:
        return []


def as_json(logos: Sequence[Logo]) -> bytes | None:
    return TypeAdapter(list[Logo]).dump_json([*logos]) if logos else None


def logo_at(region: Mask, strokes: Strokes, logos: Sequence[Logo]) -> tuple[Logo, Mask]:
    """Returns the logo in a painted region, and its pixels.

    If the logo has been erased or painted over, the region as it is now is the logo.
    """
    for logo in reversed(logos):
        placed = logo.placed(region.shape[::-1])
        inside = placed[..., 3] > 0
        if region[inside].any() and np.abs(placed[inside].astype(int) - strokes[inside]).max() <= 1:
            return logo, inside * np.uint8(255)
    box = Box.around_mask(region)
    # the outer edges of the box lie half a pixel from the centres of its pixels
    left, top = box.left - 0.5, box.top - 0.5
    right, bottom = box.left + box.width - 0.5, box.top + box.height - 0.5
    corners = (left, top), (right, top), (right, bottom), (left, bottom)
    return Logo.from_picture(drawing.erased(strokes, ~region)[box.slices], corners), region
