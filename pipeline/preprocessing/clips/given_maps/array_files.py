"""Reads the numbers in a .npy, .npz, PFM, EXR or image file. Looks at their shape before it loads them."""

import re
from contextlib import suppress
from math import prod
from pathlib import Path
from typing import Any
from zipfile import ZipFile

import cv2
import numpy as np
import OpenEXR
from numpy.lib.format import read_array_header_1_0, read_array_header_2_0, read_magic

from pipeline.errors import BadFootage, InputError, as_input_error, format_names, is_out_of_memory
from pipeline.io import images
from pipeline.io.images.headers import require_within_limit
from pipeline.io.video_tables import MAP_NAMES
from pipeline.params import DEPTH_MAPS
from pipeline.params.extra_maps import INPUT
from pipeline.runtime.progress import as_bytes

ARRAYS = (".npy", ".npz")
"""These hold one frame, or all."""
FLOAT_IMAGES = (".pfm", ".exr")

CAMERA_SIDE = 4
"""The matrices of a camera, which are often saved with its maps, have at most this many rows and columns."""
LARGEST_NPZ = 32 * 10**9
"""In bytes, unpacked. Such a file is loaded whole. This is 3,800 frames of 1920x1080 in float32."""
PFM_HEADER = re.compile(rb"P([Ff])\s+(\d+)\s+(\d+)\s+(\S+)(?:[ \t]*\r?\n| )")
EXR_CHANNELS = ("XYZ", "XY", "Z", "Y", "RGB", "UV")
"""A layer shows the first of these that it has: a direction, motion, depth, grey, colours or texture coordinates."""
MAIN_LAYER = "rgba"
"""The name for the channels that belong to no layer, as in Nuke."""


class NoMap(InputError):
    """The file is whole, but its numbers have no height and width."""


def _is_in_colours(map_name: str) -> bool:
    """Returns whether this is the usual name of a map other than depth, such as `normals`."""
    is_usual = map_name == INPUT or re.search(MAP_NAMES, map_name)
    return bool(is_usual) and not any(word in map_name for word in DEPTH_MAPS)


def read(file: Path, *, name: str | None = "", layer: str | None = None) -> np.ndarray:
    """Returns colours as RGB. In PFM and EXR, infinity means unknown, and becomes NaN.

    `name`: that of the map, which chooses the layer of an EXR file. None = any channel, if only the size is needed.
    `layer`: the layer, part or channel of an EXR file, whatever the name.
    """
    ending = file.suffix.lower()
    readers = {".npy": _read_npy, ".npz": _read_npz, ".pfm": _read_pfm}
    try:
        with as_input_error(f"{file}: is damaged, or not a map"):
            values = _read_exr(file, name, layer) if ending == ".exr" else readers.get(ending, _read_image)(file)
    except Exception as error:
        if not is_out_of_memory(error):
            raise
        raise InputError(f"{file}: does not fit into the memory: save a file for each frame, or one .npy") from None
    return np.where(np.isinf(values), np.nan, values) if ending in FLOAT_IMAGES else values


def _read_image(file: Path) -> np.ndarray:
    with suppress(BadFootage):  # OpenCV reads some files that Pillow does not
        images.read_size(file)  # refuses one with too many pixels
    image = cv2.imdecode(np.fromfile(file, np.uint8), cv2.IMREAD_ANYDEPTH | cv2.IMREAD_ANYCOLOR)
    if image is None:
        raise ValueError("OpenCV cannot read it")
    return image[..., ::-1] if image.ndim == 3 else image


def _read_npy(file: Path) -> np.ndarray:
    return np.load(file, mmap_mode="r")


def _read_npz(file: Path) -> np.ndarray:
    """Returns the only array with a height and a width."""
    sizes = {}
    with ZipFile(file) as archive:
        for member in (name for name in archive.namelist() if name.endswith(".npy")):
            with archive.open(member) as array:
                read_header = read_array_header_1_0 if read_magic(array) == (1, 0) else read_array_header_2_0
                shape, _, dtype = read_header(array)
            if sum(side > CAMERA_SIDE for side in shape) >= 2 and not dtype.hasobject:  # a pickle is never loaded
                sizes[member.removesuffix(".npy")] = prod(shape) * dtype.itemsize
    if not sizes:
        raise NoMap(f"{file}: has no array with a height and a width: save the map with numpy.savez")
    name, size = next(iter(sizes.items()))
    if len(sizes) > 1:
        raise InputError(
            f"{file}: has several arrays that could be the map ({format_names([*sizes])}): "
            f"save the right one alone, as in numpy.savez(NEW_FILE, numpy.load(FILE)[{name!r}])"
        )
    if size > LARGEST_NPZ:
        raise InputError(
            f"{file}: needs {as_bytes(size)} of memory, more than {as_bytes(LARGEST_NPZ)}: save it as .npy"
        )
    with np.load(file) as arrays:
        return arrays[name]


def _read_pfm(file: Path) -> np.ndarray:
    """Reads rows from the bottom up. OpenCV divides by the scale, of which only the sign counts: the byte order."""
    with file.open("rb") as opened:
        header = PFM_HEADER.match(opened.read(256))
    if not header:
        raise ValueError("it has no header of PFM")
    width, height = int(header[2]), int(header[3])
    shape = (height, width, 3) if header[1] == b"F" else (height, width)
    if file.stat().st_size < header.end() + 4 * prod(shape):
        raise ValueError(f"it is too short for the {width}x{height} pixels in its header")
    require_within_limit(file, width, height)
    values = np.fromfile(file, "<f4" if float(header[4]) < 0 else ">f4", prod(shape), offset=header.end())
    return values.reshape(shape)[::-1].astype(np.float32)


def _read_exr(file: Path, map_name: str | None, layer: str | None) -> np.ndarray:
    """Returns the channels of the map in the display window. Pixels outside of the data window are 0."""
    headers = [dict(part.header) for part in OpenEXR.File(str(file), header_only=True).parts]
    for first, last in (header[window] for header in headers for window in ("dataWindow", "displayWindow")):
        require_within_limit(file, *(last.astype(int) - first + 1).tolist())
    parts = OpenEXR.File(str(file), separate_channels=True).parts
    if len(parts) < len(headers):  # the library leaves out what it cannot read
        raise ValueError("some of its pixels are missing")
    all_names = [name for part in parts for name in part.channels]
    pixels, header_of = {}, {}
    for part in parts:
        for name, channel in part.channels.items():
            needs_part = len(parts) > 1 and ("." not in name or all_names.count(name) > 1)
            full_name = f"{part.name()}.{name}" if needs_part else name
            pixels[full_name], header_of[full_name] = channel.pixels, part.header
    names = [min(pixels)] if map_name is None else _choose_channels(file, [*pixels], map_name, layer)
    return _in_display_window(np.dstack([pixels[name] for name in names]), header_of[names[0]])


def _choose_channels(file: Path, names: list[str], map_name: str, layer: str | None) -> list[str]:
    """Returns the channels of `layer`, or else those of the only layer that matches the name of the map."""
    layers: dict[str, list[str]] = {}
    for name in names:
        layers.setdefault(name.rpartition(".")[0] or MAIN_LAYER, []).append(name)
    listed = ", ".join(layers)
    if layer and layer not in layers:
        if layer in names:
            return [layer]
        raise InputError(f"{file}: has no layer {layer}: choose one of {listed}")
    matches = [layer] if layer else _matching_layers(layers, map_name)
    if len(matches) != 1:
        raise InputError(
            f"{file}: cannot tell which of the layers {listed} is {map_name or 'the map'}: give `new` the option "
            f"--exr-layer {map_name or 'NAME'}=LAYER, or set the option `layer` of this map in extra_maps"
        )
    channels = layers[matches[0]]
    colours = [name for name in channels if name.rpartition(".")[2] in {*"RGB"}]
    return _map_channels(file, colours if len(colours) == 3 and (layer or _is_in_colours(map_name)) else channels)


def _matching_layers(layers: dict[str, list[str]], map_name: str) -> list[str]:
    """Returns the layers that match the name of a map best: ViewLayer.Normal or WorldNormal for `normals`."""
    if len(layers) == 1:
        return [*layers]
    wanted = "combined" if map_name == INPUT else map_name.removeprefix("given_").removesuffix("s") or "depth"
    words = "(?i:" + ".?".join(map(re.escape, wanted.split("_"))) + "s?)$"
    patterns = [rf"(^|\.){words}", rf"([_ ]|(?<=[a-z])(?=[A-Z])){words}"]
    patterns += {"normal": ["^N$|(?i:normal)"], "combined": ["(?i)^rgba?$"]}.get(wanted, [])
    for pattern in patterns:
        if matches := [layer for layer in layers if re.search(pattern, layer)]:
            return matches
    if not any(word in wanted for word in DEPTH_MAPS):
        with_three_channels = [layer for layer, channels in layers.items() if len(channels) >= 3]
        return with_three_channels if with_three_channels == [MAIN_LAYER] else []
    named = [layer for layer, channels in layers.items() if "depth" in " ".join(channels).lower()]
    letters = {layer: {name.rpartition(".")[2] for name in channels} for layer, channels in layers.items()}
    return named or [layer for layer in layers if letters[layer] & {*"XYZ"} in ({"Z"}, {"Y"})]


def _map_channels(file: Path, names: list[str]) -> list[str]:
    """Chooses among the channels of a layer: depth, or the only one, or else the first of EXR_CHANNELS."""
    names = [name for name in names if "depth" in name.lower()] or names
    if len(without_alpha := [name for name in names if name.rpartition(".")[2] != "A"] or names) == 1:
        return without_alpha
    name_of = {name.rpartition(".")[2]: name for name in names}
    for letters in EXR_CHANNELS:
        if name_of.keys() >= {*letters}:
            return [name_of[letter] for letter in letters]
    raise InputError(f"{file}: cannot tell which of the channels {format_names(names, 8)} are the map: save it alone")


def _in_display_window(values: np.ndarray, header: dict[str, Any]) -> np.ndarray:
    (data_first, _), (first, last) = header["dataWindow"], header["displayWindow"]
    width, height = last - first + 1
    left, top = data_first - first
    shown = np.zeros((height, width, values.shape[2]), values.dtype)
    inside = values[max(0, -top) : max(0, height - top), max(0, -left) : max(0, width - left)]
    shown[max(0, top) :, max(0, left) :][: inside.shape[0], : inside.shape[1]] = inside
    return shown
