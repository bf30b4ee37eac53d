"""`vid2vid new`: checks the options that new.py declares. pipeline/project/add_dataset.py does the work."""

import re
from argparse import Namespace
from pathlib import Path
from typing import Any

from pipeline.errors import InputError
from pipeline.project import add_dataset, choices
from pipeline.project.create import create_if_missing
from pipeline.project.generator_choice import GeneratorChoice
from pipeline.project.resolution import LOW

WITHOUT_CHOICES = (None, "edit", "portrait")
"""The values of --task that take no options about frames, labels and clips. None stands for --like."""


def new(**arguments: Any) -> None:
    args = Namespace(**arguments)
    masks = {"remove": args.remove, "cut_out": args.cut_out, "blur": args.blur}
    _reject_url(args.path)
    person_mask = _person_mask(args.task, masks)
    _check_file_options(args, args.task, args.path)
    _check_recipe_options(args, args.task)
    chosen = _parse_choices(args)
    _check_choices(args, chosen, person_mask)
    create_if_missing()
    if args.like:
        add_dataset.copy_entry(args.name, args.path, args.like, args.weights_from, args.palette, args.gpus)
    elif args.path and args.task:
        options: dict[str, Any] = {"edited": args.edited, "weights_from": args.weights_from, "mask": person_mask}
        options |= {"inputs": args.inputs, "targets": args.targets}
        if args.task == "edit" and any(masks.values()):
            options["masks"] = masks
        add_dataset.from_footage(args.name, args.path, args.task, chosen, quick=args.quick, options=options)
    else:
        raise InputError("--task needs the path of a video, or of a folder of videos")
    add_dataset.print_next_steps(args.name, chosen, is_copy=bool(args.like))


def _check_file_options(args: Namespace, task: str | None, path: Path | None) -> None:
    if (args.edited and task != "edit") or (args.weights_from and task in ("edit", "portrait")):
        raise InputError("--edited only works with --task edit, and --weights-from only with --task street or --like")
    if (args.frames or args.labels or args.packing or (args.palette and not args.like)) and task in WITHOUT_CHOICES:
        raise InputError(
            "--frames, --labels and --packing only work with --task street, person, edges or depth, "
            "and --palette also with --like"
        )
    if (args.footage or args.maps) and (task in WITHOUT_CHOICES or not (path and path.expanduser().is_dir())):
        raise InputError("--footage and --map need a folder as PATH, and --task street, person, face, edges or depth")
    if (args.inputs or args.targets) and task != "pairs":
        raise InputError("--input and --target only work with --task pairs")
    if task == "pairs" and not path:
        raise InputError("--task pairs needs the folder that holds inputs and targets: vid2vid new FOLDER --task pairs")
    if task == "pairs" and any((args.footage, args.maps, args.frames, args.labels, args.trainer, args.weights_from)):
        raise InputError(
            "--task pairs takes --input and --target, not --footage, --map, --frames, --labels, --for or --weights-from"
        )
    if args.stills and task != "street":
        raise InputError("--stills only works with --task street; for Cityscapes, use --like cityscapes-fast")
    if args.edges is not None and task != "street":
        raise InputError("--edges and --no-edges only work with --task street")
    if args.exr_layers and task in WITHOUT_CHOICES:
        raise InputError("--exr-layer only works with --task street, person, face, edges, depth or pairs")


def _check_recipe_options(args: Namespace, task: str | None) -> None:
    if args.caption and task in WITHOUT_CHOICES:
        raise InputError("--caption only works with --task street, person, face, edges or depth")
    if args.like and args.quick:
        raise InputError("--quick only works with --task: with --like, train.step_share shortens the training")
    if args.resolution and task in WITHOUT_CHOICES:
        raise InputError("--resolution only works with --task street, person, face, edges, depth or pairs")
    if (args.max_frames or args.group_by) and task in WITHOUT_CHOICES:
        raise InputError(
            "--max-frames and --group-by only work with --task street, person, face, edges, depth or pairs"
        )
    if args.generator and (task in WITHOUT_CHOICES or args.cut_out or args.trainer or args.size):
        raise InputError(
            "--generator only works with --task street, person, face, edges, depth or pairs, "
            "without --cut-out, --for and --size; with --like, set train.generator.file afterwards"
        )
    if args.generator and choices.parse_resolution(args.resolution) not in ("", LOW):
        raise InputError(
            f"--resolution {args.resolution} needs a refiner, which does not work with --generator: "
            "leave it out, and raise clips.width and clips.height in params.yaml instead"
        )
    if args.group_by and args.stills:
        raise InputError("--group-by does not work with --stills, which are split one by one: leave it out")
    if args.resolution and args.cut_out:
        raise InputError("--resolution generates whole frames, and --cut-out reuses real pixels: choose one")
    if args.storage and (task in WITHOUT_CHOICES or args.cut_out):
        raise InputError("--storage only works with --task street, person, face, edges, depth or pairs, without a mask")
    if args.gpus is not None and task in WITHOUT_CHOICES and args.like not in add_dataset.GPU_ENTRIES:
        raise InputError(
            "--gpus only works with --task street, person, face, edges, depth or pairs, "
            f"and with --like {', '.join(add_dataset.GPU_ENTRIES)}"
        )


def _parse_choices(args: Namespace) -> choices.Choices:
    return choices.Choices(
        frames=args.frames,
        labels=args.labels,
        footage=[choices.parse_pattern("--footage", pattern, args.path) for pattern in args.footage],
        maps=choices.parse_maps(args.maps, args.path),
        exr_layers=choices.parse_exr_layers(args.exr_layers),
        palette=args.palette,
        packing=choices.parse_packing(args.packing),
        size=choices.parse_size(args.size),
        clip_frames=args.clip_frames,
        frames_per_second=args.frames_per_second,
        for_diffusion=args.trainer == "diffusion",
        caption=args.caption,
        estimate_depth=args.estimate_depth,
        resolution=LOW if args.generator else choices.parse_resolution(args.resolution),
        generator=GeneratorChoice.read(args.generator) if args.generator else None,
        gpus=args.gpus,
        stills=args.stills,
        edges=args.edges,
        storage=args.storage,
        max_frames=choices.parse_max_frames(args.max_frames),
        groups=choices.parse_groups(args.group_by, args.path),
    )


def _check_choices(args: Namespace, chosen: choices.Choices, person_mask: Path | None) -> None:
    if args.estimate_depth and (args.task != "depth" or "depth" in chosen.maps):
        raise InputError("--estimate-depth only works with --task depth, and without --map depth=PATTERN")
    if chosen.keeps_all and (args.task in WITHOUT_CHOICES or person_mask):
        raise InputError(
            "--for, --size, --clip-frames and --frames-per-second only work with --task street, person, face, edges or "
            "depth, without a mask"
        )
    if args.frames.isdecimal() and args.path and not (args.path / args.frames).is_dir():
        raise InputError(
            f"--frames names the folder of the frames: for the length of a clip, use --clip-frames {args.frames}"
        )


def _reject_url(path: Path | None) -> None:
    if path and re.match(r"\w{2,}:/", str(path)) and not path.exists():
        url = str(path).replace(":/", "://", 1)  # Path drops the second slash
        raise InputError(
            f"{url} is not a local path: run `dvc import-url {url} raw`, then `vid2vid new raw`; "
            "see S3 in docs/guide/projects.md"
        )


def _person_mask(task: str | None, masks: dict[str, list[Path]]) -> Path | None:
    """Returns the file of --cut-out if the task is `person`. Raises InputError if the task does not take the masks."""
    person_masks = masks.get("cut_out", []) if task == "person" else []
    if task != "edit" and sum(map(len, masks.values())) > len(person_masks):
        raise InputError(
            "--remove, --cut-out and --blur only work with --task edit, and --cut-out also with --task person"
        )
    if len(person_masks) > 1 or not all(file.is_file() for file in person_masks):
        raise InputError(
            f"--cut-out {person_masks[-1]}: --task person takes one file, with a mask of the person in one frame"
        )
    return person_masks[0] if person_masks else None
