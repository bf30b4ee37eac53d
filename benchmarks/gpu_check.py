"""Time and GPU memory per frame at the paper's sizes, for training and for synthesis, in float32 compared with
bfloat16.

Networks and training steps are those of `cityscapes` in the catalog.
Each step is a late one, which needs the most memory.
Frames are blank, and weights random.
"""

import argparse
import sys
from collections.abc import Callable, Iterator
from functools import partial
from itertools import islice

import torch

from benchmarks.measure import PARAMS, median_seconds, print_table
from benchmarks.training_step import training_step
from models.video_generator import VideoGenerator
from pipeline import params
from pipeline.errors import InputError, is_out_of_memory
from pipeline.io import palettes
from pipeline.params import yaml_file
from pipeline.params.file import CATALOG, Params
from pipeline.preprocessing.conditions.instances import InstanceCondition
from pipeline.preprocessing.conditions.labels import LabelCondition
from pipeline.preprocessing.conditions.maps import MapKind
from pipeline.preprocessing.conditions.tensors import tensor_to_frames
from pipeline.runtime import gpu_checks

MAPS = MapKind(LabelCondition(palettes.load("cityscapes")), InstanceCondition())


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.gpu_check", description=__doc__)
    parser.add_argument(
        "--small",
        action="store_true",
        help="try it on the CPU: the smallest size, with sides and networks divided by 16",
    )
    small = parser.parse_args().small
    if not small:
        try:
            gpu_checks.require_gpus(1)
        except InputError as problem:
            sys.exit(f"error: {problem}")
    rows = islice(measured("cpu", 16), 2) if small else measured("cuda", 1)
    print_table(["frames", "precision", "training", "memory", "synthesis", "memory"], rows)


def measured(device: str, divisor: int) -> Iterator[list[str]]:
    """Rows of the table, for the last phase of each size.

    Sides of frames and widths of networks are divided by `divisor`.
    """
    section, size = cityscapes(divisor), (2048 // divisor, 1024 // divisor)
    last = {phase.scales: number for number, phase in enumerate(section.phases())}
    for number, phase in enumerate(section.phases()):
        if number == last[phase.scales]:
            halvings = section.generator.scales - phase.scales
            width, height = (side >> halvings for side in size)
            for precision in ("float32", "bfloat16"):
                p = section.model_copy(update={"precision": precision})
                training = cells(partial(training_step, p, MAPS, size, device, number), phase.window_frames)
                yield [
                    f"{width}x{height}",
                    precision,
                    *training,
                    *cells(partial(synthesis, p, phase.scales, width, height, device), 1),
                ]


def cityscapes(divisor: int) -> params.Train:
    """The training settings of `cityscapes` in the catalog."""
    catalog = yaml_file.read(CATALOG)["catalog"]
    for network in ("generator", "image_discriminator", "video_discriminator"):
        catalog["cityscapes"]["train"][network]["width"] //= divisor
    if divisor > 1:
        catalog["cityscapes"]["train"]["vgg_weights"] = None  # creating VGG19 takes seconds
    return Params({**yaml_file.read(PARAMS), "datasets": catalog}, PARAMS).entry("cityscapes").train


def synthesis(p: params.Train, scales: int, width: int, height: int, device: str) -> Callable[[], object]:
    """A function that generates one frame and copies it to the CPU."""
    generator = VideoGenerator(**{**p.generator.arguments(), "scales": scales}, map_channels=MAPS.channels)
    generator.to(device, memory_format=torch.channels_last)  # type: ignore[call-overload]
    past = p.generator.past_frames
    maps, foreground, before = (
        torch.rand(1, t, c, height, width, device=device)
        for t, c in ((past + 1, MAPS.channels), (past + 1, 1), (past, 3))
    )

    @torch.inference_mode()
    def generate() -> object:
        with torch.autocast(device, torch.bfloat16, enabled=p.precision == "bfloat16"):
            return tensor_to_frames(generator(maps, foreground, before).image)

    return generate


def cells(build: Callable[[], Callable[[], object]], frames: int) -> tuple[str, str]:
    """Time per frame and peak GPU memory, as cells of the table.

    `build` returns the function to time, which makes `frames` frames.
    """
    try:
        step = build()
        if torch.cuda.is_available():  # for each new shape, cuDNN's autotuning takes all memory that is free
            step()
            step()  # the first call of a training step has other shapes
            torch.cuda.reset_peak_memory_stats()
        seconds = median_seconds({"": step}, 3)[""]
    except Exception as error:
        if not is_out_of_memory(error):
            raise
        return "out of memory", ""
    return f"{1000 * seconds / frames:.0f} ms", f"{torch.cuda.max_memory_allocated() / 1e9:.1f} GB"


if __name__ == "__main__":
    main()
