"""Opens a pretrained segmentation model: whole, or limited to the classes that occur in a dataset."""

import json
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path, PurePath

import torch

from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.io.palettes import VOID, Class, Palette, colours
from pipeline.preprocessing.segmenter.network import Segmenter
from pipeline.preprocessing.segmenter.patch_model import sample_frame_pairs
from pipeline.preprocessing.segmenter.pretrained_network import PretrainedNetwork
from pipeline.runtime.progress import track
from pipeline.weights import hub, path_of

FRAMES = 60
"""The number of frames, evenly spread, in which classes are looked for."""

SMALLEST = 0.001
"""Classes with a smaller share of all pixels are left out. Their pixels get the most likely one of the others."""


@torch.inference_mode()
def from_frames(name: str, clips: Path, device: str) -> Segmenter:
    """Returns the pretrained model, limited to the classes that it finds in the training clips.

    `name`: see `segmentation_model.pretrained_weights`.
    """
    network, frames = PretrainedNetwork(path_of(name)).to(device), sample_frame_pairs(clips, FRAMES)
    share = torch.zeros(len(network.names))
    for rgb, _ in track(frames, "looking for the classes that occur", len(frames)):
        predicted = network(rgb[None]).argmax(dim=1).flatten().cpu()
        share += torch.bincount(predicted, minlength=len(share)) / len(predicted) / len(frames)
    network.channels = (share >= SMALLEST).nonzero().flatten().tolist()
    palette = make_palette(PurePath(name.partition("@")[0]).name, [network.names[n] for n in network.channels])
    return Segmenter(network, palette, "transformers", enlarge=1.0)


def load_whole(folder: Path, device: str) -> Segmenter:
    """Returns the pretrained model in a folder, with all its classes."""
    return Segmenter(PretrainedNetwork(folder).to(device), whole_palette(folder), "transformers", enlarge=1.0)


def whole_palette(folder: Path) -> Palette:
    names = json.loads((folder / hub.SETTINGS[0]).read_bytes()).get("id2label", {})
    if not 0 < len(names) < VOID:
        raise InputError(f"{folder} names {len(names)} classes, but a segmenter needs 1 to {VOID - 1}: choose another")
    return make_palette(folder.name, [names[id_] for id_ in sorted(names, key=int)])


def make_palette(model: str, names: Sequence[str]) -> Palette:
    """Returns a palette with these classes. Those of Cityscapes keep their colours, and are countable as there."""
    short = [name.partition(",")[0] for name in names]  # ADE20K has `car, auto, automobile`
    known = {class_.name: class_ for class_ in palettes.load("cityscapes_train").classes if class_.name in short}
    new = iter(colours.distinct_colours(len(short), [class_.colour for class_ in known.values()]))
    classes = [
        replace(known[name], id=n) if name in known else Class(n, name, next(new)) for n, name in enumerate(short)
    ]
    return Palette(model, tuple(classes), (VOID,))
