"""The work of `vid2vid new`: adds a dataset to params.yaml, and tells what to do next."""

import logging
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any

from pipeline import params, paths
from pipeline.engine import absent_footage, raw_scan, run_log
from pipeline.engine.checks import duplicates, file_roles, preflight, sequence_checks, split_leaks
from pipeline.engine.stages import STAGES, has_own_model
from pipeline.engine.targets import all_up_to
from pipeline.engine.workers import pool
from pipeline.errors import InputError, with_unit
from pipeline.io import outputs, video
from pipeline.io.images import read_size
from pipeline.params.clips import MOST_ENLARGED
from pipeline.params.extra_maps import INPUT
from pipeline.params.file import GPU_ENTRIES, load
from pipeline.params.sources import has_stills, is_sampled
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import SourceSequence, find_sequences
from pipeline.preprocessing.clips.sources.dispatch import say_published_count
from pipeline.project import (
    check_data,
    create,
    edit_params,
    estimates,
    for_diffusion,
    machine,
    new_dataset,
    new_from_footage,
    new_from_pairs,
    stage_files,
    storage,
    typed_entries,
)
from pipeline.project.choices import Choices
from pipeline.project.raw_data import sequence_table
from pipeline.runtime import log
from pipeline.runtime.hashing import key_of
from pipeline.runtime.machine_variables import setting_name
from pipeline.runtime.progress import notice, notice_all
from pipeline.tasks import Task


@contextmanager
def repeatable(name: str, command: str) -> Iterator[bool]:
    """Yields whether the same command has added the dataset before, but has not come to its end."""
    marker = Path(f"{outputs.UNFINISHED}new-{key_of({'command': command})[:16]}")
    exists = name in load(paths.PARAMS).datasets()
    new_tables = [table for table in (paths.sequences(name), paths.palette(name)) if not table.exists()]
    if not exists:
        marker.touch()
    try:
        yield exists and marker.exists()
    except InputError:
        if name not in load(paths.PARAMS).datasets():
            for file in filter(Path.is_file, (marker, *new_tables)):
                file.unlink()
        raise
    marker.unlink(missing_ok=True)


def complete(name: str, wanted_gpus: int | None, *, quick: bool) -> None:
    """Does what follows the writing of an entry."""
    stage_files.declare_datasets()
    create.ignore_footage(load(paths.PARAMS).entry(name).source)
    if not quick:
        machine.use_gpus(wanted=wanted_gpus)
    log.say(f"{paths.PARAMS} has {name} now.")


def copy_entry(
    name: str,
    path: Path | None,
    like: str,
    weights_from: str | None,
    palette: str,
    wanted_gpus: int | None = None,
    *,
    quick: bool = False,
    ignore_splits: Sequence[str] = (),
) -> None:
    """Adds a dataset with the settings of the entry `like`. GPU_ENTRIES are adapted to the number of GPUs."""
    gpus = machine.training_gpus(replace_single_gpu=True) if like in GPU_ENTRIES else 0
    if like in load(paths.PARAMS).incomplete():
        typed_entries.register(like)
    all_params = load(paths.PARAMS)
    if path and not path.expanduser().exists():
        raise InputError(f"{path}: no such folder or file")
    if not path and like in all_params.datasets():
        _require_footage(like, all_params.entry(like))
    if like not in (*all_params.datasets(), *all_params.catalog()) and Path(like, "generator.json").is_file():
        new_dataset.add_from_model(name, path, Path(like))
    else:
        new_dataset.run(
            name, path, like, weights_from, palette, wanted_gpus or gpus, quick=quick, ignore_splits=ignore_splits
        )
    machine.use_gpus(replace_single_gpu=gpus > 1, wanted=wanted_gpus)
    log.say(f"{paths.PARAMS} has {name} now.")
    if like in GPU_ENTRIES and not quick:
        _print_training_length(name)


def keep_for_testing(name: str, like: str | None) -> None:
    """Turns a new entry into one of only test clips. Labels that are not given come from the model of `like`."""
    all_params = load(paths.PARAMS)
    source, segmentation = all_params.entry(name).source, all_params.entry(name).segmentation
    if not isinstance(source, params.Frames | params.VideoFiles):
        raise InputError(f"{name} is added with the fixed split of its source: --test-only needs your own footage")
    changes: dict[str, Any] = {"source.test_only": True, "clips.max_test_frames": None}
    if isinstance(source, params.Frames) and params.has_labels(source) and source.labels_cover == "all":
        changes |= {"segmentation.backend": "given", "segmentation.options": {}} if segmentation.backend else {}
        changes |= {"segmentation.weights_from": name, "segmentation_model.architecture": None}
    elif segmentation.weights_from == name and like in all_params.datasets():
        changes["segmentation.weights_from"] = all_params.entry(like).segmentation.weights_from
    if source.sequences:
        sequence_table.remove_limits(name, source.sequences)
    with edit_params.editing() as content:
        for setting, value in changes.items():
            edit_params.put(content, ["datasets", name, *setting.split(".")], value)
    clips = all_params.entry(name).clips
    log.say(f"All footage of {name} is for testing, at {clips.width}x{clips.height}.")


def add_from_catalog(name: str, path: Path | None, *, quick: bool = False) -> None:
    """Adds an entry under its own name, for `run --path` and the deployments. Only GPU_ENTRIES change `machine`."""
    if name in GPU_ENTRIES and (path or quick):
        # Probing a GPU leaves a CUDA context, which would keep its memory during the run, or lock the workers out.
        with pool.borrowed_worker(None, (), is_reusable=False) as worker:
            worker.submit(partial(copy_entry, quick=quick), name, path, name, None, "").result()
        run_log.collect()
    else:
        new_dataset.run(name, path, like=name)
        log.say(f"{paths.PARAMS} has {name} now.")
    if path:
        with suppress(InputError):  # the run reports it
            _say_what_was_found(load(paths.PARAMS).entry(name), path.expanduser())


def warn_of_cpu(name: str, like: str | None = None) -> None:
    """Warns if the full form of one of GPU_ENTRIES would run on the CPU, or a copy of `like`."""
    all_params = load(paths.PARAMS)
    if all_params.machine.device == "cpu" and all_params.is_for_gpus(like or name):
        notice(
            f"The recipe of {name} is made for GPUs, but {setting_name('device')} is cpu: set it to cuda on a machine "
            "with a GPU. For a small run on a CPU, add --quick (with Prefect: --param quick=true).",
            logging.WARNING,
        )


def _say_what_was_found(entry: params.Entry, path: Path) -> None:
    """Counts the sequences, and compares the size of the first one with that of the clips."""
    sequences = find_sequences(entry.source, files := raw_files.names(path))
    videos = [sequence for sequence in sequences if sequence.is_video and sequence.files]
    images = f" and {with_unit(len(sequences) - len(videos), 'labelled image')}" if videos != sequences else ""
    log.say(f"{path} has {with_unit(len(videos), 'video')}{images}.")
    say_published_count(entry.source, files)
    if videos:
        clips, (width, height) = entry.clips, _frame_size(entry, path, videos[0])
        if max(clips.width / width, clips.height / height) > MOST_ENLARGED:
            notice(
                f"warning: {videos[0].name} has frames of {width}x{height}, but the recipe is for "
                f"{clips.width}x{clips.height}, so they are upscaled: `vid2vid new {path}` writes one for their size"
            )


def _frame_size(entry: params.Entry, path: Path, sequence: SourceSequence) -> tuple[int, int]:
    first = raw_files.root(path) / sequence.files[0]
    header = video.estimate_properties(first) if isinstance(entry.source, params.VideoFiles) else None
    return (header.width, header.height) if header else read_size(first)


def _require_footage(like: str, entry: params.Entry) -> None:
    path = params.raw_path(entry.source)
    if path and (not path.exists() or absent_footage.is_absent(like, entry)):
        raise InputError(f"--like {like} needs the footage, but {path} has none: run this on a machine that has it")


def from_footage(name: str, path: Path, task: Task, choices: Choices, *, quick: bool = False, **given: Any) -> None:
    """Adds a dataset with settings that suit the footage. The task's function gets the `given` options."""
    if choices != Choices():
        given["choices"] = choices
    if task.learns_from_pairs:
        new_from_pairs.run(name, path, quick=quick, **given)
    elif choices.for_diffusion:
        for_diffusion.run(name, path, task=task.name, quick=quick, **given)
    elif (
        choices.keeps_all or choices.test_only or choices.resolution or choices.reference or choices.storage == "video"
    ):
        new_from_footage.run(name, path, task=task.name, quick=quick, **given)
    else:
        new_from_footage.function_for_task(task)(name, path, quick=quick, **given)
        if task.advice:
            log.say(task.advice)
        if task.takes("footage") and (task.application or task.crops_face) and "mask" not in given:
            _print_other_resolution(name, path.expanduser(), task)
    if choices.size and not choices.for_diffusion:
        log.say(
            "--size is for other trainers. To train here at a high resolution, with a test split, use --resolution."
        )


def _print_other_resolution(name: str, path: Path, task: Task) -> None:
    entry = load(paths.PARAMS).entry(name)
    if entry.train.refiner:
        log.say("For a small and faster model without a refiner, add --resolution low.")
    elif entry.application:
        log.say("For a model that generates large frames itself, and holds no photographs, add --resolution 480p.")
    elif not task.crops_face and (side := min(entry.clips.width, entry.clips.height)) < 480:
        with suppress(InputError, IndexError):  # the first sequence may be one that is left out
            if min(_frame_size(entry, path, find_sequences(entry.source, raw_files.names(path))[0])) > side:
                log.say("For larger frames, add --resolution 480p.")


def _print_training_length(name: str) -> None:
    entry = load(paths.PARAMS).entry(name)
    train, image = entry.train, entry.train_image_generator
    image_steps = f", and its model for the first frames {image.apply_to(train).total_steps:,}" if image.enabled else ""
    log.say(f"vid2vid takes {train.total_steps:,} steps{image_steps}.")
    log.say(f"For a hundredth of them, set datasets.{name}.train.step_share to {train.step_share / 100:g}.")
    labeller = entry.segmentation_model
    if entry.segmentation.backend == "trained" and entry.segmentation.weights_from == name and labeller.needs_labels:
        log.say(
            f"Before that, the segmentation model takes {labeller.steps:,} steps: lower segmentation_model.steps, too."
        )


def print_next_steps(name: str, choices: Choices, *, is_copy: bool = False) -> None:
    """Scans the raw files, and prints their roles, what is still missing, and the next command.

    `is_copy`: the entry is from `--like`, which has not opened the files, and so has not named bad ones.
    """
    all_params = load(paths.PARAMS)
    entry = all_params.entry(name)
    only_dataset = choices.keeps_all
    hashes_later = choices.for_diffusion or (is_sampled(entry.source) and not is_copy)
    # the segmentation model may be that of another dataset
    if entry.segmentation.weights_from != name:
        raw_scan.scan(entry.segmentation.weights_from)
    sizes = {row["path"]: row["bytes"] for row in raw_scan.scan(name, hashes_later=hashes_later)}
    hashes = raw_files.read(paths.files_table(name))
    sequences = []
    if entry.has_maps:
        with suppress(InputError):  # the check below reports it
            sequences = find_sequences(entry.source, sorted(hashes))
            copies = duplicates.find(name, entry.source, sequences, None if hashes_later else hashes)
            file_roles.show(
                entry, copies.used, sorted(hashes), with_options=not (choices.footage or INPUT in entry.extra_maps)
            )
            if hashes_later:
                notice_all(copies.notices(name))
            notice_all(split_leaks.warnings(name, entry.source, sequences, hashes))
            if not (choices.storage or hashes_later):
                notice_all(storage.notices(name, entry, sequences))
            sequences = copies.used
            say_published_count(entry.source, sorted(hashes))
            if is_copy:
                notice_all(check_data.file_warnings(entry, sequences, sizes))
            notice_all(check_data.split_warnings(name, entry, sequences, list(sizes), needs_tests=not only_dataset))
    command = f"vid2vid run {name} --stage dataset" if only_dataset else f"vid2vid run {name}"
    try:
        sequence_checks.check_sequences(sequences, name, all_params)
        preflight.check(STAGES["clips"], name, all_params, ["dataset"] if only_dataset else all_up_to("report"))
        log.say(f"Next: {command}")
        if entry.is_test_only:
            log.say(f"Then: vid2vid compare MODEL... --on {name}")
        elif has_stills(entry.source) and has_own_model(entry, name):
            log.say(f"For only its segmentation model, without a generator: {command} --stage segmentation_model")
        if choices.for_diffusion:
            log.say(f"Then: vid2vid export-dataset {name} FOLDER --for diffusion")
    except InputError as missing:
        log.say(f"Before it can run: {missing}\nThen: {command}")
    if is_copy and not entry.is_test_only and estimates.is_worth_a_trial(entry, 0, all_params.machine):
        log.say(f"To rehearse the run first, and find faults, time and memory: vid2vid run {name} --trial")
