"""Short commands of `vid2vid`. Others are functions of the module that does the work: see pipeline/__main__.py."""

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

from pipeline import paths, weights
from pipeline.clips import clip_table, raw_files
from pipeline.clips.sources import find_sequences
from pipeline.engine import duplicates, file_roles, preflight, split_leaks, store_admin
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError
from pipeline.params.file import load, load_or_released
from pipeline.progress import notice_all
from pipeline.project import for_diffusion, frame_bytes, machine, new_dataset, new_from_footage, recipes
from pipeline.project.choices import Choices, parse_maps, parse_packing, parse_pattern, parse_size
from pipeline.project.create import create_if_missing

OF_THE_PAPER = ("cityscapes", "apolloscape", "faceforensics", "dance")


def fetch(names: list[str], dataset: str | None, packaged: bool) -> None:
    if packaged:
        names = [entry.name for entry in weights.table().values() if entry.comes_when_needed]
    if dataset:
        names = preflight.names_of_weights(dataset, load(paths.PARAMS))
        print(f"{dataset} uses {', '.join(names) or 'no weights that have a name'}")
    weights.fetch(names)


def scan(datasets: list[str]) -> None:
    for dataset in datasets or load(paths.PARAMS).datasets():
        files = store_admin.scan(dataset)
        print(f"{dataset}: {len(files)} files, {sum(file['bytes'] for file in files) / 1e6:.1f} MB")


def describe(dataset: str) -> None:
    load(paths.PARAMS).require(dataset)
    print(clip_table.described(dataset))


def catalog() -> None:
    all_params = load_or_released()
    for name in all_params.catalog():
        state = "added" if name in all_params.datasets() else all_params.command_to_add(name)
        print(f"{name:16}{all_params.entry(name).source.kind:15}{state}")


def new(
    name: str,
    path: Path | None,
    task: Any,
    like: str | None,
    quick: bool,
    weights_from: str | None,
    edited: Path | None = None,
    frames: str = "",
    labels: str = "",
    palette: str = "",
    packing: str = "",
    size: str = "",
    clip_frames: int | None = None,
    frames_per_second: float | None = None,
    trainer: str | None = None,
    footage: Sequence[str] = (),
    maps: Sequence[str] = (),
    **masks: list[Path],
) -> None:
    """`masks`: the files of --remove, --cut-out and --blur."""
    person_masks = masks.pop("cut_out", []) if task == "person" else []
    if any(masks.values()) and task != "edit":
        raise InputError(
            "--remove, --cut-out and --blur only work with --task edit, and --cut-out also with --task person"
        )
    if len(person_masks) > 1 or not all(file.is_file() for file in person_masks):
        raise InputError(
            f"--cut-out {person_masks[-1]}: --task person takes one file, with a mask of the person in one frame"
        )
    if (edited and task != "edit") or (weights_from and task in ("edit", "portrait")):
        raise InputError("--edited only works with --task edit, and --weights-from only with --task street or --like")
    if (frames or labels or packing or (palette and not like)) and task in (None, "edit", "portrait"):
        raise InputError(
            "--frames, --labels and --packing only work with --task street, person, edges or depth, "
            "and --palette also with --like"
        )
    if (footage or maps) and (task in (None, "edit", "portrait") or not (path and path.expanduser().is_dir())):
        raise InputError("--footage and --map need a folder as PATH, and --task street, person, face, edges or depth")
    if like and quick:
        raise InputError("--quick only works with --task: with --like, train.step_share shortens the training")
    choices = Choices(
        frames=frames,
        labels=labels,
        footage=[parse_pattern("--footage", pattern, path) for pattern in footage],
        maps=parse_maps(maps, path),
        palette=palette,
        packing=parse_packing(packing),
        size=parse_size(size),
        clip_frames=clip_frames,
        frames_per_second=frames_per_second,
        for_diffusion=trainer == "diffusion",
    )
    if choices.keeps_all and (task in (None, "edit", "portrait") or person_masks):
        raise InputError(
            "--for, --size, --clip-frames and --frames-per-second only work with --task street, person, face, edges or "
            "depth, without a mask"
        )
    if frames.isdecimal() and path and not (path / frames).is_dir():
        raise InputError(
            f"--frames names the folder of the frames: for the length of a clip, use --clip-frames {frames}"
        )
    create_if_missing()
    if like:
        gpus = machine.count_gpus() if like in OF_THE_PAPER else 0
        chosen = load(paths.PARAMS).machine
        if gpus and chosen.device == "cuda" and chosen.devices > 1:
            gpus = chosen.devices
        new_dataset.run(name, path, like, weights_from, palette, gpus)
        machine.use_gpus(replace_single_gpu=gpus > 1)
        print(f"{paths.PARAMS} has {name} now.")
        if like in OF_THE_PAPER:
            _say_how_long(name)
        all_params = load(paths.PARAMS)
        if recipes.is_worth_a_trial(all_params.entry(name), 0, all_params.machine):
            print(f"First rehearse the run in minutes, to find faults, time and memory: vid2vid run {name} --trial")
    elif path and task:
        given: dict[str, Any] = {"edited": edited, "weights_from": weights_from, "mask": next(iter(person_masks), None)}
        given |= {"choices": choices} if choices != Choices() else {}
        options = {option: value for option, value in given.items() if value} | (
            {"masks": masks} if any(masks.values()) else {}
        )
        for_others = for_diffusion.run if choices.for_diffusion else new_from_footage.run
        add = partial(for_others, task=task) if choices.keeps_all else new_from_footage.of_task(task)
        add(name, path, quick=quick, **options)
        if task == "face" and not choices.keeps_all:
            print("For the video of one person, --task portrait is faster, and has the size of the footage.")
    else:
        raise InputError("--task needs the path of a video, or of a folder of videos")
    _say_what_is_next(name, choices)


def _say_how_long(name: str) -> None:
    entry = load(paths.PARAMS).entry(name)
    train, image = entry.train, entry.train_image_generator
    of_image = f", and its model for the first frames {image.of(train).total_steps:,}" if image.enabled else ""
    print(f"vid2vid takes {train.total_steps:,} steps{of_image}.")
    print(f"For a hundredth of them, set datasets.{name}.train.step_share to {train.step_share / 100:g}.")
    labeller = entry.segmentation_model
    if entry.segmentation.backend == "trained" and entry.segmentation.weights_from == name and labeller.needs_labels:
        print(
            f"Before that, the segmentation model takes {labeller.steps:,} steps: lower segmentation_model.steps, too."
        )


def _say_what_is_next(name: str, choices: Choices) -> None:
    only_dataset, hashes_later = choices.keeps_all, choices.for_diffusion
    all_params, command = load(paths.PARAMS), f"vid2vid run {name}" + " --stage dataset" * only_dataset
    # the segmentation model may be that of another data set
    for dataset in {name, all_params.entry(name).segmentation.weights_from}:
        store_admin.scan(dataset, hashes_later=hashes_later and dataset == name)
    source, hashes = all_params.entry(name).source, raw_files.read(paths.files_table(name))
    if all_params.entry(name).has_maps:
        with suppress(InputError):  # the check below reports it
            sequences = find_sequences(source, sorted(hashes))
            copies = duplicates.find(name, source, sequences, None if hashes_later else hashes)
            file_roles.show(all_params.entry(name), copies.used, sorted(hashes), with_options=not choices.footage)
            notice_all(copies.notices(name) if hashes_later else ())
            notice_all(split_leaks.warnings(name, source, sequences, hashes))
            notice_all(frame_bytes.notices(name, all_params.entry(name), sequences))
    try:
        preflight.check(STAGES["clips"], name, all_params, ["dataset"] if only_dataset else STAGES)
        print(f"Next: {command}")
        if choices.for_diffusion:
            print(f"Then: vid2vid export-dataset {name} FOLDER --for diffusion")
    except InputError as missing:
        print(f"Before it can run: {missing}\nThen: {command}")


def store(action: str, unfinished: bool) -> None:
    if unfinished and action != "prune":
        raise InputError("--unfinished needs the action prune: vid2vid store prune --unfinished")
    if action == "prune":
        load(paths.PARAMS)  # in another folder, every result would seem unused
        store_admin.prune(unfinished)
    else:
        store_admin.show_size()
