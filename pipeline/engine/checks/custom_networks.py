"""Tries a custom generator or discriminator before any stage runs. The rehearsals are in training/."""

from collections.abc import Callable, Collection, Iterator
from concurrent.futures.process import BrokenProcessPool
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from pipeline import params, paths
from pipeline.engine.checks.expected_maps import expected_kind
from pipeline.engine.workers.worker_process import Worker
from pipeline.errors import InputError, is_out_of_memory
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.params import yaml_file
from pipeline.params.file import Params
from pipeline.runtime import determinism, torchrun, user_code
from pipeline.runtime.progress import notice_all, waiting

STAND_INS = [MapKind(ExtraMapCondition("stand_in", channels)) for channels in (3, 1)]
"""For maps whose channels are only known once they are extracted."""


def problems(dataset: str, all_params: Params, stages: Collection[str]) -> Iterator[str]:
    """Yields why the custom generator or discriminator cannot be trained. `stages`: those that will run."""
    if torchrun.this_process().rank:  # all processes would use the first GPU
        return
    entry = all_params.entry(dataset)
    p, discriminator = entry.train, entry.train.custom_discriminator
    checks = {"generator": (p.generator.file, check)} if p.generator.file else {}
    checks |= {"discriminator": (discriminator.file, check_discriminator)} if discriminator else {}
    for network, (file, function) in checks.items():
        kind = expected_kind(dataset, all_params, stages)
        width, height = p.augmentation.crop or (entry.clips.width, entry.clips.height)
        try:
            arguments = function, p, kind, (width, height), all_params.machine
            notice_all(in_own_process(file, _check_reproducibly, *arguments))
        except InputError as error:
            guessed = f". Its maps are not known yet: `vid2vid run {dataset} --stage dataset` extracts them"
            yield f"a {network} that works: {error}{'' if kind else guessed}"


def in_own_process[T](file: object, function: Callable[..., T], *arguments: Any) -> T:
    """Calls a function that runs the user's file. The process ends, and so frees the GPU, before this returns."""
    with closing(Worker(None, Path.cwd())) as worker, waiting(f"trying {file} on random maps"):
        try:
            return worker.submit(function, *arguments).result()
        except BrokenProcessPool:
            raise InputError(f"{file}: the process that tried it was killed (out of memory?)") from None


def with_possible_maps[T](function: Callable[[MapKind], T], kind: MapKind | None) -> T:
    """Calls the function with `kind`, or with one stand-in after the other until it raises no InputError."""
    errors = []
    for possible in [kind] if kind else STAND_INS:
        try:
            return function(possible)
        except InputError as error:
            errors.append(InputError(str(error)))
    raise errors[0]


def untracked_files(p: params.Generator) -> list[str]:
    """Returns the files that the generator has imported in this process, but that `code` lacks."""
    assert p.path
    tracked = {file.resolve() for file in p.own_files().values()}
    imported = (file for file in user_code.imported_files(p.path) if file.resolve() not in tracked)
    return [paths.as_setting(file).as_posix() for file in imported]


def _check_reproducibly(
    function: Callable[..., list[str]], p: params.Train, kind: MapKind | None, size: tuple[int, int], m: params.Machine
) -> list[str]:
    import torch  # it takes seconds

    device = m.device if torch.cuda.is_available() else "cpu"
    if device == "cpu":  # it has no float16, and may be very slow in bfloat16
        p = p.model_copy(update={"precision": "float32"})
    determinism.make_reproducible(device, m.threads)
    try:
        return function(p, kind, size, device)
    except Exception as error:
        if not is_out_of_memory(error):
            raise
        return [f"warning: your code is not checked, because the {device} has too little free memory"]


def check_discriminator(p: params.Train, kind: MapKind | None, size: tuple[int, int], device: str) -> list[str]:
    from pipeline.training.discriminator_check import rehearse  # it imports torch

    return with_possible_maps(lambda maps: rehearse(p, maps, size, device), kind)


def check(p: params.Train, kind: MapKind | None, size: tuple[int, int], device: str) -> list[str]:
    """Returns the lines to print, or raises InputError. `size`: the width and height of the training windows."""
    from pipeline.training.generator_check import rehearse  # it imports torch

    file = p.generator.file
    try:
        lines = with_possible_maps(lambda maps: rehearse(p, maps, size, device), kind)
    except InputError as error:
        raise InputError(f"{error}{_advice_on_size(p, kind, size)}") from None
    if missing := untracked_files(p.generator):  # their edits would leave an outdated model up to date
        raise InputError(
            f"{file} imports files that train.generator.code lacks: add {yaml_file.in_one_line(missing)} there"
        )
    return lines


def _advice_on_size(p: params.Train, kind: MapKind | None, size: tuple[int, int]) -> str:
    """Returns the end of an error message if the generator fails on frames of this size, but takes padded ones."""
    from pipeline.inference.size_multiple import find_multiple, takes_size  # these import torch
    from pipeline.training.networks import custom_generator

    with suppress(InputError):
        generator = custom_generator(p, kind or STAND_INS[0])
        if not takes_size(generator, p.generator.multiple, size) and (multiple := find_multiple(generator, size)):
            return f"; it fails on {size[0]}x{size[1]} pixels, so set train.generator.multiple to {multiple}"
    return ""
