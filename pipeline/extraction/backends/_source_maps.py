"""Reads the maps that come with the raw data. The stage `clips` stores them beside the frames."""

from pathlib import Path

from pipeline.errors import InputError
from pipeline.io import arrays


def read(clip: Path, modality: str) -> arrays.ArrayFile:
    """Opens the maps of a clip. Raises InputError if the clip, or one of its frames, has none."""
    name, path = modality.replace("_", " "), clip / f"{modality}.zip"
    if not path.is_file():
        raise InputError(f"{clip.name}: the source has no {name} for this clip: choose another {modality}.backend")
    maps = arrays.reading(path)
    num_frames = len(maps[maps.names()[0]])
    # without this attribute, all frames have a map
    labelled = maps.attributes.get("labelled_frames", range(num_frames))
    if missing := sorted({*range(num_frames)} - {*labelled, *maps.attributes.get("blank_frames", ())}):
        raise InputError(
            f"{clip.name}: the source has no {name} for frame {missing[0]} ({len(missing)} frames have none): "
            f"choose another {modality}.backend"
        )
    return maps
