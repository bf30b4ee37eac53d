"""What the report of an edit has about things: their masks, their outlines, a video with alpha, and what to check."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import cycle
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from pipeline.clips.edit_parts import StoredPart
from pipeline.editing.things import warnings
from pipeline.editing.things.following.outlines import Mask
from pipeline.editing.things.pixels import mixed
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture, resized

OUTLINE_COLOURS = (255, 214, 10), (10, 214, 255), (255, 90, 200), (120, 255, 90)
SQUARES, SQUARE_GREYS = 48, (200, 150)
"""What is transparent shows a chessboard with this many squares along the longer side."""


def mattes(parts: Sequence[StoredPart], made: Sequence[arrays.Clip]) -> Iterator[dict[str, Mask]]:
    """Yields the matte of each thing, for each frame. `made` are the results of the parts."""
    for part, file in zip(parts, made, strict=True):
        names = [thing["name"] for thing in part.attributes.get("things", [])]
        for t in range(len(part.frames)):
            yield {name: file[f"matte_{n}"][t] for n, name in enumerate(names)}


def save_masks(folder: Path, number: int, found: Mapping[str, Mask]) -> None:
    for name, matte in found.items():
        (folder / name).mkdir(parents=True, exist_ok=True)
        (folder / name / f"frame_{number:04d}.png").write_bytes(cv2.imencode(".png", matte)[1].tobytes())


def outlined(rgb: Picture, found: Mapping[str, Mask]) -> Picture:
    """The picture may be smaller than the mattes."""
    rgb = rgb.copy() if found else rgb
    for matte, colour in zip(found.values(), cycle(OUTLINE_COLOURS), strict=False):
        inside = (resized(matte, rgb.shape[1::-1]) > 127).astype(np.uint8)
        cv2.drawContours(rgb, cv2.findContours(inside, cv2.RETR_LIST, cv2.CHAIN_APPROX_SIMPLE)[0], -1, colour, 2, cv2.LINE_AA)
    return rgb


def on_chessboard(rgba: np.ndarray) -> Picture:
    height, width = rgba.shape[:2]
    side = max(max(height, width) // SQUARES, 4)
    squares = np.array(SQUARE_GREYS, np.uint8)[(np.arange(height)[:, None] // side + np.arange(width) // side) % 2]
    return mixed(cv2.merge([squares] * 3), rgba[..., :3], rgba[..., 3])


def summary(parts: Sequence[StoredPart], made: Sequence[arrays.Clip], numbers: Sequence[int], dataset: str) -> dict[str, Any]:
    """Returns the values for the page."""
    things = []
    for n, of_parts in enumerate(zip(*(part.attributes.get("things", []) for part in parts), strict=True)):
        colour = "#{:02x}{:02x}{:02x}".format(*OUTLINE_COLOURS[n % len(OUTLINE_COLOURS)])
        marked = [t for one in of_parts for t in one["masks"]]
        things.append({"name": of_parts[0]["name"], **of_parts[0]["settings"], "colour": colour, "marked": marked})
    lines = [line for file in made for line in file.attributes.get("warnings", [])]
    if any(thing["do"] == "blur" for thing in things):
        lines.append(warnings.ORIGINALS.format(dataset=dataset))
    shares = np.array([share for file in made for share in file.attributes.get("invented", [])])
    invented = {"mean": shares.mean(), "most": shares.max(), "number": numbers[int(shares.argmax())]} if shares.any() else None
    return {"things": things, "warnings": lines, "invented": invented}
