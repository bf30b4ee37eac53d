"""Use a trained generator from Python, and export it to share it."""

import shutil
from collections.abc import Sequence
from pathlib import Path

import numpy as np
from jaxtyping import Integer, UInt8
from safetensors.torch import load_file, save_file

from pipeline.errors import InputError
from pipeline.io import outputs
from pipeline.trained.folder import FIRST_FRAMES, ModelFolder
from pipeline.trained.generator import TrainedGenerator, TrainedImageGenerator
from pipeline.trained.loading import load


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
    maps: dict[str, Sequence[np.ndarray]] = {"label": labels}
    if instances is not None:
        maps["instance"] = [instance.astype(np.uint16) for instance in instances]
    return np.stack(list(load(model, device).generate(maps, seed=seed)))


@outputs.clean_up_on_signals()
def export(train: str | Path | ModelFolder, folder: Path) -> None:
    """Copies the generator from `train`, the output folder of a training, to `folder`, with weights as float16.

    It adds what is needed to compute the generator's input maps from a new video, such as the segmentation model.

    The generator of the stage train_image_generator makes single frames, and has files with other names.
    """
    model = train if isinstance(train, ModelFolder) else ModelFolder.find(train)
    networks = model.networks
    makes_single_frames = (networks / "image_generator.json").is_file()
    stem = "image_generator" if makes_single_frames else "generator"
    generator_class = TrainedImageGenerator if makes_single_frames else TrainedGenerator
    kind = generator_class(networks, "cpu").kind
    if folder.exists() and folder.samefile(networks):
        raise InputError(f"{folder} is the trained model itself: choose another folder")
    with (
        outputs.replacing(folder / f"{stem}.json") as description_file,
        outputs.replacing(folder / f"{stem}.safetensors") as weights_file,
    ):
        shutil.copyfile(networks / f"{stem}.json", description_file)
        weights = load_file(networks / f"{stem}.safetensors")
        save_file({name: weight.half() for name, weight in weights.items()}, weights_file)
        shutil.copymode(description_file, weights_file)  # safetensors lets only the owner read the file
        if not makes_single_frames:
            if model.first_frames:
                export(model.first_frames, folder / FIRST_FRAMES)
            else:
                for file in (folder / FIRST_FRAMES).glob("image_generator.*"):  # of another model
                    file.unlink()
            model.complete(kind, folder)
