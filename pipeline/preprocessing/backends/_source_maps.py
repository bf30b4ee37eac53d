"""Reads the maps that come with the raw data. The stage `clips` stores them beside the frames."""

from pathlib import Path

from pipeline import params
from pipeline.errors import InputError
from pipeline.io import arrays, manifest


def read(clip: Path, modality: str) -> arrays.ArrayFile:
    """Opens the maps of a clip. Raises InputError if the clip, or one of its frames, has none."""
    name, path = modality.replace("_", " "), clip / f"{modality}.zip"
    if not path.is_file():
        raise InputError(f"{clip.name}: the source has no {name} for this clip: choose another {modality}.backend")
    maps = arrays.reading(path)
    if missing := _frames_without_map(maps):
        raise InputError(
            f"{clip.name}: the source has no {name} for frame {missing[0]} ({len(missing)} frames have none): "
            f"choose another {modality}.backend"
        )
    return maps


def settings_for_clip[Settings: (params.Segmentation, params.Instances)](p: Settings, clip: Path) -> Settings:
    """Chooses the backend `given` if `prefer_given` applies to the clip. Test images are always predicted."""
    path = clip / f"{params.section_name(type(p))}.zip"
    if not (p.prefer_given and path.is_file()):
        return p
    maps = arrays.reading(path)
    if _frames_without_map(maps) or maps.attributes.get("split") == manifest.TEST_IMAGE:
        return p
    return p.model_copy(update={"backend": "given", "options": {}})


def _frames_without_map(maps: arrays.ArrayFile) -> list[int]:
    frames = range(len(maps[maps.names()[0]]))
    labelled = maps.attributes.get("labelled_frames", frames)  # without this attribute, all frames have a map
    return sorted({*frames} - {*labelled, *maps.attributes.get("blank_frames", ())})
