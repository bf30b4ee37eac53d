"""`vid2vid import`: turns the published generators of NVIDIA/vid2vid into a model of this project.

The folder of a published model has one file for each scale: latest_net_G0.pth, latest_net_G1.pth, ... The names and
shapes of their weights tell how the networks are built.
"""

import re
from pathlib import Path
from typing import Any

from torch import Tensor

from models.nvidia_checkpoint import Weights, video_generator_weights
from models.video_generator import VideoGenerator
from pipeline.errors import InputError, as_input_error
from pipeline.inference.generator import save_generator
from pipeline.inference.initial_weights import with_more_channels
from pipeline.io import outputs, palettes
from pipeline.io.torch_files import read_weights
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.instances import InstanceCondition
from pipeline.maps.conditions.labels import LabelCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.pose import PoseCondition

POSES = PoseCondition(layers=2)
"""The published networks see a surface and keypoints, but no positions."""


@outputs.clean_up_on_signals()
def run(folder: Path, out: Path, palette: str) -> None:
    """Converts the published weights in `folder` to a model in `out`. `palette`: the classes of a model of labels."""
    outputs.require_new_folder("NAME", out)
    published = [read_weights(path) for path in _files(folder)]
    with as_input_error(f"{folder}: these are not generators of NVIDIA/vid2vid"):
        arguments, weights = describe(published), video_generator_weights(published)
        kind = _kind(arguments["map_channels"], palette, folder)
        if kind.has(PoseCondition):
            weights = {name: _add_position_channels(weight, arguments, kind) for name, weight in weights.items()}
            arguments["map_channels"] = kind.channels
        generator = VideoGenerator(**arguments)
        generator.load_state_dict(weights)
    with outputs.writing_folder(out) as unfinished:
        save_generator(unfinished, generator, arguments, kind)
    first_frames = "" if kind.has(PoseCondition) else " --first-frames IMAGES"
    print(
        f"{out} has the model now. It turns {kind} into video: "
        f"`vid2vid synthesize --model {out} --maps FOLDER{first_frames} ...`"
    )
    if first_frames:
        print(
            "It needs real first frames, "
            "because the published models of streets and faces never saw a video begin with nothing."
        )


def describe(published: list[Weights]) -> dict[str, Any]:
    """Returns the arguments of VideoGenerator. `published` has the weights of each scale, the coarsest first."""
    coarsest = published[0]
    first, past = coarsest["model_down_seg.1.weight"], coarsest["model_down_img.1.weight"]
    past_frames = past.shape[1] // 3
    convolutions = sum(
        weight.ndim == 4 for name, weight in coarsest.items() if re.match(r"model_down_seg\.\d+\.weight", name)
    )
    return {
        "map_channels": first.shape[1] // (past_frames + 1),
        "width": first.shape[0],
        "downsamplings": convolutions - 1,  # the first one keeps the size
        "blocks": _count_blocks(coarsest, "model_down_seg") + _count_blocks(coarsest, "model_res_img"),
        "fine_blocks": _count_blocks(published[1], "model_up_img") if len(published) > 1 else 0,
        "scales": len(published),
        "past_frames": past_frames,
        "foreground": any(name.startswith("indv_") for name in coarsest),
        "warping": any(name.startswith("model_final_flow") for name in coarsest),
        "norm": "batch" if "model_down_seg.2.weight" in coarsest else "instance",
        "skips_empty_past": False,
    }


def _count_blocks(weights: Weights, module: str) -> int:
    return len({name.split(".")[1] for name in weights if name.startswith(f"{module}.") and "conv_block" in name})


def _files(folder: Path) -> list[Path]:
    files = sorted(folder.glob("latest_net_G[0-9].pth"))
    if [path.name for path in files] != [f"latest_net_G{scale}.pth" for scale in range(len(files))] or not files:
        have = ", ".join(path.name for path in files) or "none of these"
        raise InputError(
            f"{folder}: needs latest_net_G0.pth, and the files of finer scales without a gap; it has {have}"
        )
    return files


def _kind(channels: int, palette: str, folder: Path) -> MapKind:
    """Returns the kind of maps that a published model sees.

    The published files do not say what they see, so only the number of channels can tell.
    """
    labels = palettes.load(palette)
    # first: labels can have as many channels as faces or poses
    if channels in (labels.num_labels, labels.num_labels + 1):
        return MapKind(LabelCondition(labels), InstanceCondition() if channels > labels.num_labels else None)
    if channels == FaceCondition().channels:
        return MapKind(FaceCondition())
    if channels == POSES.body_channels:
        return MapKind(POSES)
    raise InputError(
        f"{folder}: this model was trained on maps of {channels} channels, "
        f"but the palette {palette} has {labels.num_labels} labels: "
        "name the right one with --palette"
    )


def _add_position_channels(weight: Tensor, arguments: dict[str, Any], kind: MapKind) -> Tensor:
    """Adds zeros for the channels of positions, if this is the weight of a layer that sees poses."""
    frames = arguments["past_frames"] + 1
    if weight.ndim != 4 or weight.shape[1] != frames * arguments["map_channels"]:
        return weight
    return with_more_channels(weight, frames, kind.channels - arguments["map_channels"])
