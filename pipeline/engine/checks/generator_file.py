"""Runs a custom generator on random maps, so that its mistakes show before any stage runs."""

from collections.abc import Collection, Iterator
from copy import deepcopy
from typing import TYPE_CHECKING

from pipeline import params
from pipeline.engine.checks.expected_maps import expected_kind
from pipeline.errors import InputError, format_names, is_out_of_memory
from pipeline.params.file import Params
from pipeline.preprocessing.backends import _own_files
from pipeline.runtime.progress import notice

if TYPE_CHECKING:
    from pipeline.inference.custom_generator import CustomGenerator

BATCH_SIZE = 2
"""With 1, a state would pass whose first axis is not the batch."""
STAND_IN_CHANNELS = 3
"""For maps whose channels are only known once they are extracted."""
TOLERANCE = 1e-3
"""A frame may exceed [-1, 1] by this much, through rounding."""


def problems(dataset: str, all_params: Params, stages: Collection[str]) -> Iterator[str]:
    """Yields why the custom generator cannot be trained. `stages`: those that will run."""
    entry, kind = all_params.entry(dataset), expected_kind(dataset, all_params, stages)
    width, height = entry.train.augmentation.crop or (entry.clips.width, entry.clips.height)
    try:
        _run(entry.train, (kind.channels if kind else STAND_IN_CHANNELS, height, width), all_params.machine.device)
    except Exception as error:
        if isinstance(error, InputError):
            yield f"a generator that works: {error}"
        elif not is_out_of_memory(error):  # the training may have a smaller batch
            raise


def _run(p: params.Train, shape: tuple[int, int, int], device: str) -> None:
    """`shape`: channels, height and width of the maps."""
    import torch  # it takes seconds

    from pipeline.inference.custom_generator import CustomGenerator, seeded

    file, device = p.generator.path, device if torch.cuda.is_available() else "cpu"
    assert file
    with seeded(torch.device(device), p.seed):
        generator = CustomGenerator(file, shape[0], p.generator.options).to(device)
        if generator.has_objective and p.own_terms():
            raise InputError(f"{file} has its own loss, which replaces train.losses: move those terms there")
        if generator.has_optimizer:
            _warn_of_untrained(generator)
        with _own_files.naming_the_line(file):
            deepcopy(generator if p.ema_decay else None)  # as for the averaged weights
        maps = torch.rand(BATCH_SIZE, max(2, p.window_frames), *shape, device=device)
        with torch.no_grad():
            largest = float(generator(maps[:, :2], None, None).image.abs().max())  # the second frame gets a state
        if not largest <= 1 + TOLERANCE:
            raise InputError(f"{file}: forward must return values in [-1, 1], not {largest:.3g}: end it with tanh")
        if generator.has_objective:
            window = maps[:, : min(phase.window_frames for phase in p.phases())]
            generator.loss(window, torch.rand(*window.shape[:2], 3, *shape[1:], device=device) * 2 - 1)
        else:
            generator(maps[:, :1], None, None)
    notice(f"{file} works on random maps of {shape[2]}x{shape[1]}")
    if modules := _own_files.imported_siblings(file):
        notice(f"warning: {file} imports {format_names(modules)}: edits there retrain nothing, so also edit this file")


def _warn_of_untrained(generator: "CustomGenerator") -> None:
    trained = {parameter for group in generator.optimizer().param_groups for parameter in group["params"]}
    parameters = generator.module.named_parameters()
    if names := [name for name, parameter in parameters if parameter.requires_grad and parameter not in trained]:
        notice(f"warning: {generator.file}: the optimizer lacks {format_names(names)}: add them, or freeze them")
