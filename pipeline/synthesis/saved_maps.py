"""Reads the maps that the page of `vid2vid play` saves: see web/static/map-file.js.

The PNG shows the classes.
After its end come the instances (int32) and, if the model has them, the edges (uint8), compressed by zlib.
"""

import zlib
from contextlib import suppress
from pathlib import Path

import numpy as np
from PIL import Image

from pipeline.errors import unreadable
from pipeline.io.images import read_layer, read_size
from pipeline.io.palettes import VOID, Palette

PNG_END = b"IEND\xaeB`\x82"

SLIGHT = 2
"""Some browsers change the colours by up to this much, so that pages cannot recognize a visitor."""


def is_saved(file: Path) -> bool:
    return bool(_after_image(file))


def _after_image(file: Path) -> bytes:
    with unreadable(f"{file}: cannot be read"):
        return file.read_bytes().partition(PNG_END)[2]


def unpacked(files: list[str], palette: Palette, out: Path) -> dict[str, list[str]]:
    """Writes labels, instances and edges as images to the folder `out`, and returns these files by their kind.

    Returns nothing unless the page has saved all files. Other programs drop the end of a file.
    """
    found: dict[str, list[str]] = {}
    for t, file in enumerate(files):
        if not (images := _images(Path(file), palette)):
            return {}
        for kind, values in images.items():
            found.setdefault(kind, []).append(str(out / f"{kind}-{t}.png"))
            Image.fromarray(values).save(found[kind][-1])
    return {kind: written for kind, written in found.items() if len(written) == len(files)}


def _images(file: Path, palette: Palette) -> dict[str, np.ndarray]:
    (width, height), more = read_size(file), b""
    with suppress(zlib.error):
        more = zlib.decompressobj().decompress(_after_image(file), 5 * width * height + 1)
    if len(more) not in (4 * width * height, 5 * width * height):
        return {}
    colours, place = np.unique(read_layer(file)[0].reshape(-1, 3), axis=0, return_inverse=True)
    ids = np.array([*palette.names(), VOID], np.uint8)
    distance = np.abs(colours[:, None].astype(int) - palette.paint(ids[None])).max(axis=-1)
    if distance.min(axis=1).max() > SLIGHT:  # the map of another model
        return {}
    instance = np.frombuffer(more, "<i4", width * height)
    images = {
        "labels": ids[distance.argmin(axis=1)][place],
        "instances": np.unique(np.append(instance, 0), return_inverse=True)[1][:-1].astype(np.uint16),  # 0 stays 0
        "edges": np.frombuffer(more, np.uint8, offset=instance.nbytes),
    }
    return {kind: values.reshape(height, width) for kind, values in images.items() if values.size}
