"""Reads the numbers in a .npy, .npz, PFM, EXR or image file."""

import re
from contextlib import suppress
from pathlib import Path
from typing import Any

import av
import cv2
import numpy as np

from pipeline.errors import InputError, as_input_error, format_names

ARRAYS = (".npy", ".npz")
"""These hold one frame, or all."""
FLOAT_IMAGES = (".pfm", ".exr")

CAMERA_SIDE = 4
"""The matrices of a camera, which are often saved with its maps, have at most this many rows and columns."""
ONLY_CHANNEL = re.compile(rb"channels\0chlist\0.{4}([^\0]+)\0.{16}\0", re.DOTALL)
"""Finds the name in the header of an EXR file with one channel."""
DWA = re.compile(rb"compression\0compression\0.{4}[\x08\x09]", re.DOTALL)
"""Finds the compressions DWAA and DWAB, of which FFmpeg decodes only colours. It returns zeros for depth."""


def read(file: Path) -> np.ndarray:
    """Returns colours as RGB. In PFM and EXR, infinity means unknown, and becomes NaN."""
    ending = file.suffix.lower()
    with as_input_error(f"{file}: is damaged, or not a map"):
        if ending == ".npy":
            return np.load(file, mmap_mode="r")
        if ending == ".npz":
            return _read_npz(file)
        values = _read_exr(file) if ending == ".exr" else _read_image(file)
    return np.where(np.isinf(values), np.nan, values) if ending in FLOAT_IMAGES else values


def _read_image(file: Path) -> np.ndarray:
    image = cv2.imdecode(np.fromfile(file, np.uint8), cv2.IMREAD_ANYDEPTH | cv2.IMREAD_ANYCOLOR)
    if image is None:
        raise ValueError("OpenCV cannot read it")
    return image[..., ::-1] if image.ndim == 3 else image


def _read_npz(file: Path) -> np.ndarray:
    """Returns the only array with a height and a width."""
    maps = {}
    with np.load(file) as archive:
        for name in archive:
            with suppress(ValueError):  # pickled objects are never loaded
                values = archive[name]
                if sum(side > CAMERA_SIDE for side in np.shape(values)) >= 2:
                    maps[name] = values
    if not maps:
        raise InputError(f"{file}: has no array with a height and a width: save the map with numpy.savez")
    if len(maps) > 1:
        raise InputError(
            f"{file}: has several arrays that could be the map ({format_names([*maps])}): "
            f"save the right one alone, as in numpy.savez(NEW_FILE, numpy.load(FILE)[{next(iter(maps))!r}])"
        )
    return maps.popitem()[1]


def _read_exr(file: Path) -> np.ndarray:
    """Returns the only channel, or else R, G and B."""
    content, decoder = bytearray(file.read_bytes()), av.CodecContext.create("exr", "r")
    unsupported = InputError(
        f"{file}: has channels or a compression that FFmpeg cannot read: "
        "save the map alone, as EXR with ZIP compression or as .npy"
    )
    if DWA.search(content):
        raise unsupported
    if only := ONLY_CHANNEL.search(content):
        # Depth is mostly named Z, but FFmpeg needs Y or LAYER.Y. The header must keep its length.
        layer = "_" * (len(only[1]) - 2)
        content[only.start(1) : only.end(1)] = f"{layer}.Y"[-len(only[1]) :].encode()
        decoder.options = {"layer": layer}
    try:
        frame: Any = decoder.decode(av.Packet(bytes(content)))[0]
    except av.error.PatchWelcomeError:
        raise unsupported from None
    if not (floats := re.search(r"f(16|32)", frame.format.name)):
        raise InputError(f"{file}: has whole numbers, which FFmpeg would round: save the map as floats, or as .npy")
    # PyAV cannot convert floats of 16 bits.
    dtype = f"float{floats[1]}"
    planes = [np.frombuffer(plane, dtype).reshape(frame.height, -1) for plane in frame.planes]
    values = planes[0] if len(planes) < 3 else np.dstack([planes[2], planes[0], planes[1]])  # from G, B, R
    return values[:, : frame.width]
