"""`synthesize --maps` for extra maps: FOLDER/depth/, FOLDER/depth.npy or FOLDER/depth.mp4.

If a model sees only one map, its file or its own folder is enough.
"""

from collections.abc import Iterator, Sequence
from pathlib import Path

import numpy as np

from pipeline.clips.fit import fit_map
from pipeline.clips.given_maps import array_files, finding
from pipeline.clips.given_maps.reading import MapFiles, Values
from pipeline.conditions.extra import ExtraMapCondition
from pipeline.conditions.maps import MapKind, Maps
from pipeline.errors import InputError
from pipeline.extraction import extra_maps
from pipeline.io import folders
from pipeline.io.file_order import sort_by_number
from pipeline.io.images.files import IMAGES
from pipeline.io.video.files import VIDEOS
from pipeline.params.extra_maps import INPUT
from pipeline.progress import notice
from pipeline.trained.input_video import fit_input
from pipeline.vision.boxes import Box

Size = Sequence[int] | None


def add(
    stored: Maps,
    kinds: Sequence[ExtraMapCondition],
    given: Path,
    out: Path,
    *,
    size: Size,
    full_size: Size,
    layers: dict[str, str | None],
) -> Maps:
    """Writes these maps to `out`, and returns them together with those that are `stored` already."""
    for kind in kinds:
        files = MapFiles(
            _find(given, kind.name, is_alone=len(kinds) == 1 and not stored.folders), layers.get(kind.name)
        )
        if stored.folders:
            size = stored.picture(0).shape[1::-1]
            if len(files) != len(stored):
                raise InputError(f"{given}: has {len(files)} {kind.title}, but {len(stored)} of the other maps")
        extra_maps.write(out, kind.name, _read(files, kind, size, full_size), {})
        stored = Maps(**stored.folders, **{kind.name: out})
    return stored


def find_video(given: Path, kinds: MapKind) -> Path | None:
    """Returns the first video among the given maps."""
    extra = [kind.name for kind in kinds if isinstance(kind, ExtraMapCondition)]
    files = (_find(given, name, is_alone=bool(kinds.only))[0] for name in extra)
    return next((file for file in files if file.name.lower().endswith(VIDEOS)), None)


def _find(given: Path, name: str, *, is_alone: bool) -> list[Path]:
    if given.is_file() and is_alone:
        return [given]
    files = folders.list_files(given) if given.is_dir() else []
    names = finding.find_by_name(name, {"": "video.mp4"}, files).get("")
    if is_alone and not names:
        endings = (*IMAGES, *array_files.ARRAYS, *array_files.FLOAT_IMAGES)
        names = sort_by_number([file for file in files if "/" not in file and file.lower().endswith(endings)])
    if not names:
        raise InputError(f"{given}: has no {name} maps: put them into {name}/, {name}.npy or {name}.mp4")
    return [given / file for file in names]


def _read(files: MapFiles, kind: ExtraMapCondition, size: Size, full_size: Size) -> Iterator[Values]:
    for values in files.read(range(len(files)), grey=kind.channels == 1, name=kind.name):
        own = values.shape[1::-1]
        width, height = size or own
        if kind.name == INPUT:
            yield fit_input(values, kind, width, height)
            continue
        if values.dtype == np.uint8 and kind.dtype != "uint8":  # a control video, as exports draw it
            values = kind.values(values[..., : max(kind.channels, 2)] / 255)
        elif values.dtype.kind != np.dtype(kind.dtype).kind:
            notice(
                f"warning: {files.files[0]} has {values.dtype}, but the model has learned {kind.dtype} "
                f"from {kind.low:g} to {kind.high:g}: check the unit"
            )
        yield fit_map(values, Box(0, 0, *own), width, height, None if own == (width, height) else full_size)
