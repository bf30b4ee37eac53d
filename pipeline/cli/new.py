"""The options of `vid2vid new`, and which of them go together. pipeline/project/add_dataset.py does the work."""

import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from pipeline.cli.command import PALETTE_HELP, Commands, add_command
from pipeline.errors import InputError

TASKS = ("edit", "portrait", "face", "person", "street", "edges", "depth", "pairs")
WITHOUT_CHOICES = (None, "edit", "portrait")
"""The values of --task that take no options about frames, labels and clips. None stands for --like."""


def add_new(commands: Commands) -> None:
    new = add_command(commands, "new", "pipeline.cli.new:new", "add a video or a folder as a data set to params.yaml")
    new.add_argument("path", type=Path, nargs="?", help="a video, or a folder with the raw files")
    new.add_argument("--name", required=True, help="name of the new data set")
    what = new.add_mutually_exclusive_group(required=True)
    what.add_argument(
        "--task",
        choices=TASKS,
        help="`edit`: carry edited frames through a video. `pairs`: learn to turn one video into another. "
        "The others say what the videos show; "
        "`street`: a drive, or any place that the camera shows for a while; `edges`, `depth`: anything",
    )
    what.add_argument(
        "--like",
        metavar="ENTRY",
        help="copy the settings of a data set, of an exported model, or of an entry of the `catalog`",
    )
    new.add_argument(
        "--edited", type=Path, metavar="PATH", help="for an edit: a folder of edited frames, or the whole edited video"
    )
    for option, what_is_done in (("--remove", "remove"), ("--cut-out", "cut out"), ("--blur", "blur")):
        help_text = f"for an edit: {what_is_done} the thing in this mask, or folder of masks; may be repeated"
        if option == "--cut-out":
            help_text += ". For a person: their mask in one frame, if it is not found from the pose"
        new.add_argument(option, type=Path, action="append", default=[], metavar="MASK", help=help_text)
    new.add_argument(
        "--footage",
        action="append",
        default=[],
        metavar="PATTERN",
        help="the footage in PATH, as in '{name}_src.mp4' or '{name}/rgb/{frame}.png'; * is anything, "
        "and ! in front leaves files out; may be repeated",
    )
    new.add_argument(
        "--map",
        dest="maps",
        action="append",
        default=[],
        metavar="NAME=PATTERN",
        help="the files of a map in PATH, as in 'depth={name}_depths.npz'; may be repeated",
    )
    new.add_argument(
        "--exr-layer",
        dest="exr_layers",
        action="append",
        default=[],
        metavar="NAME=LAYER",
        help="the layer or part of a map's EXR files; the input of pairs is named input_video; may be repeated",
    )
    for option, usual in (("input", "train_A, trainA or A"), ("target", "train_B, trainB or B")):
        help_text = f"for pairs: the folder, video or pattern in PATH with the {option}s; default: {usual}"
        new.add_argument(f"--{option}", dest=f"{option}s", default="", metavar="FILES", help=help_text)
    new.add_argument("--estimate-depth", action="store_true", help="use a model, even if files in PATH look like depth")
    new.add_argument(
        "--frames", default="", metavar="FOLDER", help="the folder of the frames in PATH, if there is a choice"
    )
    new.add_argument(
        "--labels", default="", metavar="FOLDER", help="the folder of the label images in PATH, if there is a choice"
    )
    new.add_argument("--palette", default="", help=PALETTE_HELP)
    new.add_argument(
        "--packing", default="", help="where label images have classes and objects, as in red:green,blue or grey:1000"
    )
    new.add_argument("--caption", action="store_true", help="let a model write a caption for each clip that has none")
    new.add_argument("--quick", action="store_true", help="train only briefly, for a first result")
    new.add_argument(
        "--resolution",
        default="",
        metavar="720p|source|low",
        help="for edges, pairs and depth: the shorter side of the generated video, but at most that of the footage; "
        "`low` is small and fast, without a refiner; default: source for pairs, low for depth, and for edges 480p with "
        "--quick, 720p without it, and 1080p on a GPU",
    )
    new.add_argument("--gpus", type=int, metavar="N", help="write the recipe for N GPUs, even if this machine has none")
    new.add_argument(
        "--weights-from",
        metavar="MODEL",
        help=(
            "what labels a street: "
            "a data set with its own model, a segmentation model on the Hugging Face hub (OWNER/MODEL), or a folder"
        ),
    )
    clips = new.add_argument_group(
        "clips for another trainer",
        "With any of these, all footage is kept, and none is set aside for a test, unless --resolution is given.",
    )
    clips.add_argument(
        "--for",
        dest="trainer",
        choices=["diffusion"],
        help="only what that export needs, stored as video; default: 81 frames of 832x480 at 16 frames per second",
    )
    clips.add_argument(
        "--size",
        default="",
        metavar="WIDTHxHEIGHT",
        help="such as 832x480; default: that of the footage. To train here, use --resolution",
    )
    clips.add_argument("--clip-frames", type=int, metavar="N", help="the length of a clip, such as 81")
    clips.add_argument(
        "--frames-per-second",
        "--fps",
        type=float,
        metavar="RATE",
        help="convert videos to this rate; for images, their own rate",
    )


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
    exr_layers: Sequence[str] = (),
    size: str = "",
    clip_frames: int | None = None,
    frames_per_second: float | None = None,
    trainer: str | None = None,
    footage: Sequence[str] = (),
    maps: Sequence[str] = (),
    caption: bool = False,
    estimate_depth: bool = False,
    inputs: str = "",
    targets: str = "",
    resolution: str = "",
    gpus: int | None = None,
    **masks: list[Path],
) -> None:
    """Checks the options, and adds the data set. `masks`: the files of --remove, --cut-out and --blur."""
    from pipeline.project import add_dataset
    from pipeline.project.choices import (
        Choices,
        parse_exr_layers,
        parse_maps,
        parse_packing,
        parse_pattern,
        parse_resolution,
        parse_size,
    )
    from pipeline.project.create import create_if_missing

    _reject_url(path)
    person_mask = _person_mask(task, masks)
    if (edited and task != "edit") or (weights_from and task in ("edit", "portrait")):
        raise InputError("--edited only works with --task edit, and --weights-from only with --task street or --like")
    if (frames or labels or packing or (palette and not like)) and task in WITHOUT_CHOICES:
        raise InputError(
            "--frames, --labels and --packing only work with --task street, person, edges or depth, "
            "and --palette also with --like"
        )
    if (footage or maps) and (task in WITHOUT_CHOICES or not (path and path.expanduser().is_dir())):
        raise InputError("--footage and --map need a folder as PATH, and --task street, person, face, edges or depth")
    if (inputs or targets) and task != "pairs":
        raise InputError("--input and --target only work with --task pairs")
    if task == "pairs" and not path:
        raise InputError("--task pairs needs the folder that holds inputs and targets: vid2vid new FOLDER --task pairs")
    if task == "pairs" and any((footage, maps, frames, labels, trainer, weights_from)):
        raise InputError(
            "--task pairs takes --input and --target, not --footage, --map, --frames, --labels, --for or --weights-from"
        )
    if exr_layers and task in WITHOUT_CHOICES:
        raise InputError("--exr-layer only works with --task street, person, face, edges, depth or pairs")
    if caption and task in WITHOUT_CHOICES:
        raise InputError("--caption only works with --task street, person, face, edges or depth")
    if like and quick:
        raise InputError("--quick only works with --task: with --like, train.step_share shortens the training")
    if resolution and task not in ("edges", "pairs", "depth"):
        raise InputError("--resolution only works with --task edges, pairs or depth")
    if gpus is not None and (quick or task in WITHOUT_CHOICES):
        raise InputError("--gpus only works with --task street, person, face, edges, depth or pairs, without --quick")
    choices = Choices(
        frames=frames,
        labels=labels,
        footage=[parse_pattern("--footage", pattern, path) for pattern in footage],
        maps=parse_maps(maps, path),
        exr_layers=parse_exr_layers(exr_layers),
        palette=palette,
        packing=parse_packing(packing),
        size=parse_size(size),
        clip_frames=clip_frames,
        frames_per_second=frames_per_second,
        for_diffusion=trainer == "diffusion",
        caption=caption,
        estimate_depth=estimate_depth,
        resolution=parse_resolution(resolution),
        gpus=gpus,
    )
    if estimate_depth and (task != "depth" or "depth" in choices.maps):
        raise InputError("--estimate-depth only works with --task depth, and without --map depth=PATTERN")
    if choices.keeps_all and (task in WITHOUT_CHOICES or person_mask):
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
        add_dataset.copy_entry(name, path, like, weights_from, palette)
    elif path and task:
        options: dict[str, Any] = {"edited": edited, "weights_from": weights_from, "mask": person_mask}
        options |= {"inputs": inputs, "targets": targets}
        if task == "edit" and any(masks.values()):
            options["masks"] = masks
        add_dataset.from_footage(name, path, task, choices, quick=quick, options=options)
    else:
        raise InputError("--task needs the path of a video, or of a folder of videos")
    add_dataset.print_next_steps(name, choices, is_copy=bool(like))


def _reject_url(path: Path | None) -> None:
    if path and re.match(r"\w{2,}:/", str(path)) and not path.exists():
        url = str(path).replace(":/", "://", 1)  # Path drops the second slash
        raise InputError(
            f"{url} is not a local path: run `dvc import-url {url} raw`, then `vid2vid new raw`; "
            "see docs/guide/several-machines.md"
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
