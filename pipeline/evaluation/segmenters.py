"""Finds the segmentation model that `evaluate.segmenter` or `compare --segmenter` names, and matches its classes."""

import re
from pathlib import Path

import numpy as np
from jaxtyping import UInt8

from pipeline import paths, weights
from pipeline.errors import InputError, did_you_mean
from pipeline.inference.folder import LABELLER, find_networks, project_datasets
from pipeline.io.palettes import VOID, Palette
from pipeline.io.palettes.class_names import closest_class
from pipeline.params.file import load
from pipeline.weights import hub

NETWORK = Path(LABELLER).name


def locate(name: str) -> str:
    """Returns the name or path of its weights, for `weights.path_of`. They may be missing."""
    if name in project_datasets(required=False):
        return str(paths.DATA / load(paths.PARAMS).entry(name).segmentation.weights_from / LABELLER)
    folder = Path(name).expanduser()
    return str(next(filter(Path.is_file, [folder / LABELLER, folder / NETWORK]), name))


def find(name: str) -> Path:
    """Returns the folder with network.safetensors, or with a model of transformers. Downloads a model of the hub."""
    located, datasets = locate(name), project_datasets(required=False)
    if name in datasets and not Path(located).is_file():
        raise InputError(
            f"{name} has no segmentation model: if it has labels, `vid2vid run {name} --stage segmentation_model` "
            "trains one"
        )
    if "/" not in located and not Path(located).exists():
        raise InputError(
            f"the segmenter {name} is no dataset, folder or model of the hub{did_you_mean(name, datasets)}"
        )
    path = weights.path_of(located)
    for folder in (path.parent if path.name == NETWORK else path, (path / LABELLER).parent):
        if (folder / NETWORK).is_file():
            return folder
    if (path / "generator.json").is_file():
        raise InputError(f"{name} is a generator without a segmentation model: name another segmenter")
    hub.read_architecture(path)
    return path


def with_commit(name: str) -> str:
    """Returns the name for `find`: a model of the hub gets its newest commit."""
    if hub.is_pinned(name) or Path(name).expanduser().exists() or not re.fullmatch(rf"{hub.NAME}(@.+)?", name):
        return name
    return str(find_networks(name)) if name.startswith(hub.SHARED) else hub.find(name).name


def class_table(own: Palette, labels: Palette) -> UInt8[np.ndarray, " 256"]:
    """Returns the id in `labels` for each id that a model with the palette `own` predicts, or else VOID.

    The classes `part N`, which are found without labels, mean other things in each model.
    """
    table = np.full(256, VOID, np.uint8)
    for id_ in own.learned:
        name = own.names()[id_]
        if own == labels:
            table[id_] = id_
        elif not re.fullmatch(r"part \d+", name) and (match := closest_class(name, labels)):
            table[id_] = match.id
    return labels.learned_labels(table[None])[0]
