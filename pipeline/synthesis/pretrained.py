"""Use a trained generator from Python, and export it to share it."""

import shutil
from collections.abc import Sequence
from pathlib import Path

import numpy as np
from jaxtyping import Integer, UInt8
from safetensors.torch import load_file, save_file

from pipeline import paths, weights
from pipeline.errors import InputError
from pipeline.io import outputs
from pipeline.trained.generate import generate, with_looks
from pipeline.trained.generator import TrainedGenerator, TrainedImageGenerator
from pipeline.trained.looks import Looks
from pipeline.weights import hub


def synthesize(
    model: str | Path,
    labels: Sequence[UInt8[np.ndarray, "h w"]],
    instances: Sequence[Integer[np.ndarray, "h w"]] | None = None,
    device: str = "cpu",
    seed: int = 0,
) -> UInt8[np.ndarray, "t h w 3"]:
    """Generates one frame for each label map.

    `model` is the folder of a trained generator. The generator.json in it lists the label ids and their classes.
    `instances` has a different number on each object. Leave it out if the generator was trained without instances.
    `seed` changes how the instances look, if the generator was trained with `train.appearance`.
    """
    generator = TrainedGenerator(networks_in(model), device)
    kind, looks = generator.kind, None
    if not kind.palette or kind.edges or kind.pose or kind.instances != (instances is not None):
        raise InputError(f"{model} was trained on {kind}: give it exactly these maps")
    if generator.mixtures and instances is not None:
        looks = Looks.sample(generator.mixtures, zip(labels, instances, strict=True), seed)

    given = {"label": labels} if instances is None else {"label": labels, "instance": [one.astype(np.uint16) for one in instances]}
    maps = (with_looks({name: values[t][None] for name, values in given.items()}, looks) for t in range(len(labels)))
    return np.stack(list(generate(generator, maps, device)))


def networks_in(model: str | Path) -> Path:
    """Returns the folder with the weights.

    `model`: the output of a training, a copy of its folder `networks`, pretrained/street, or hf:OWNER/MODEL on the Hugging Face hub.
    """
    folder = weights.newest_shared(model) if isinstance(model, str) and model.startswith(hub.SHARED) else paths.here_or_included(model)
    inside = paths.networks(folder)
    return inside if inside.is_dir() else folder


@outputs.cleaning_up()
def export(train: Path, folder: Path) -> None:
    """Copies the generator from `train`, the output folder of a training. Stores the weights as float16.

    That of the stage train_image_generator makes single frames, and has files with other names.
    """
    networks = networks_in(train)
    name = "image_generator" if (networks / "image_generator.json").is_file() else "generator"
    (TrainedImageGenerator if name == "image_generator" else TrainedGenerator)(networks, "cpu")  # raises an error if there is none
    if folder.exists() and folder.samefile(networks):
        raise InputError(f"{folder} is the trained model itself: choose another folder")
    with outputs.replacing(folder / f"{name}.json") as about, outputs.replacing(folder / f"{name}.safetensors") as smaller:
        shutil.copyfile(networks / f"{name}.json", about)
        whole = load_file(networks / f"{name}.safetensors")
        save_file({name: weight.half() for name, weight in whole.items()}, smaller)
