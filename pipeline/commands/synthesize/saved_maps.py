"""Reads the maps that the page of `vid2vid play` saves: see web/static/map-file.js.

The PNG shows the classes.
After its end come the instances (int32) and, if the model has them, the edges (uint8), compressed by zlib.
"""

import zlib
from contextlib import suppress
from pathlib import Path

import numpy as np
from PIL import Image

from pipeline.errors import as_input_error
from pipeline.io.images import read_layer, read_size
from pipeline.io.palettes import VOID, Palette

PNG_END = b"IEND\xaeB`\x82"

COLOUR_TOLERANCE = 2
"""Some browsers change the colours by up to this much, so that pages cannot recognize a visitor."""


def is_saved(file: Path) -> bool:
    """Returns whether the page has saved this image: it then has data after its end."""
    return bool(_trailing_bytes(file))


def _trailing_bytes(file: Path) -> bytes:
    with as_input_error(f"{file}: cannot be read"):
        return file.read_bytes().partition(PNG_END)[2]


def unpack(files: list[str], palette: Palette, out: Path) -> dict[str, list[str]]:
    """Writes labels, instances and edges as images to the folder `out`, and returns these files by their kind.

    Returns nothing unless the page has saved all files. Other programs drop the end of a file.
    """
    by_kind: dict[str, list[str]] = {}
    for t, file in enumerate(files):
        if not is_saved(Path(file)) or not (images := _decode_maps(Path(file), palette)):
            return {}
        for kind, values in images.items():
            by_kind.setdefault(kind, []).append(str(out / f"{kind}-{t}.png"))
            Image.fromarray(values).save(by_kind[kind][-1])
    return {kind: written for kind, written in by_kind.items() if len(written) == len(files)}


def _decode_maps(file: Path, palette: Palette) -> dict[str, np.ndarray]:
    width, height = read_size(file)
    payload = b""
    with suppress(zlib.error):
        payload = zlib.decompressobj().decompress(_trailing_bytes(file), 5 * width * height + 1)
    if len(payload) not in (4 * width * height, 5 * width * height):
        return {}
    colours, place = np.unique(read_layer(file)[0].reshape(-1, 3), axis=0, return_inverse=True)
    ids = np.array([*palette.names(), VOID], np.uint8)
    distance = np.abs(colours[:, None].astype(int) - palette.paint(ids[None])).max(axis=-1)
    if distance.min(axis=1).max() > COLOUR_TOLERANCE:  # the map of another model
        return {}
    instance = np.frombuffer(payload, "<i4", width * height)
    images = {
        "labels": ids[distance.argmin(axis=1)][place],
        "instances": np.unique(np.pad(instance.ravel(), (0, 1)), return_inverse=True)[1][:-1].astype(
            np.uint16
        ),  # 0 stays 0
        "edges": np.frombuffer(payload, np.uint8, offset=instance.nbytes),
    }
    return {kind: values.reshape(height, width) for kind, values in images.items() if values.size}
