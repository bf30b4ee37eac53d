"""`synthesize --maps` for extra maps: FOLDER/depth/, FOLDER/depth.npy or FOLDER/depth.mp4.

If a model sees only one map, its file or its own folder is enough.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np

from pipeline.errors import InputError
from pipeline.inference.input_video import read_values
from pipeline.io import folders
from pipeline.io.file_order import sort_by_number
from pipeline.io.images.files import IMAGES
from pipeline.io.video.files import VIDEOS
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.params.extra_maps import INPUT
from pipeline.preprocessing.clips.given_maps import array_files, finding
from pipeline.preprocessing.clips.given_maps.reading import MapFiles, Values


def open_maps(kind: ExtraMapCondition, given: Path, *, is_alone: bool, options: dict[str, Any]) -> MapFiles:
    """Opens the files of one map. `options` are those of its backend in training."""
    return MapFiles(_find(given, kind.name, is_alone=is_alone), options.get("layer"))


def is_edge_video(given: Path, kinds: MapKind) -> bool:
    return isinstance(kinds.only, EdgeCondition) and given.is_file() and given.name.lower().endswith(VIDEOS)


def find_videos(given: Path, kinds: MapKind) -> list[Path]:
    """Returns the videos among the given maps."""
    if is_edge_video(given, kinds):
        return [given]
    extra = [kind.name for kind in kinds if isinstance(kind, ExtraMapCondition)]
    files = (_find(given, name, is_alone=bool(kinds.only))[0] for name in extra)
    return [file for file in files if file.name.lower().endswith(VIDEOS)]


def _find(given: Path, name: str, *, is_alone: bool) -> list[Path]:
    if not given.exists():
        raise InputError(f"{given}: no such folder or file")
    if given.is_file() and is_alone:
        return [given]
    files = folders.list_files(given) if given.is_dir() else []
    names = finding.find_by_name(name, {"": "video.mp4"}, files).get("")
    endings = (*IMAGES, *array_files.ARRAYS, *array_files.FLOAT_IMAGES)
    frames = [file for file in files if file.lower().endswith(endings)]
    for folder in [name, ""] if is_alone else [name]:
        names = names or sort_by_number([file for file in frames if file.rpartition("/")[0] == folder])
    if not names:
        raise InputError(f"{given}: has no {name} maps: put them into {name}/, {name}.npy or {name}.mp4")
    return [given / file for file in names]


def read(files: MapFiles, kind: ExtraMapCondition, options: dict[str, Any]) -> Iterator[Values]:
    """Decodes the maps. Those of 8 bits for measured values are a control video, as exports draw it."""
    if kind.name == INPUT:
        yield from read_values(files, kind, options)
        return
    for values in files.read(range(len(files)), grey=kind.channels == 1, name=kind.name):
        is_drawn = values.dtype == np.uint8 and kind.dtype != "uint8"
        yield kind.values(values[..., : max(kind.channels, 2)] / 255) if is_drawn else values
