"""The table of the options of `vid2vid new`. new_command.py applies it: see "Add an option" in CONTRIBUTING.md."""

from argparse import BooleanOptionalAction
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from pipeline.cli.command import PALETTE_HELP, Commands, add_command
from pipeline.tasks import TASKS, OptionGroup

LIKE = "--like"


@dataclass(frozen=True)
class Conflict:
    flags: tuple[str, ...]
    reason: str
    unless: tuple[str, ...] = ()
    """Any of these options lifts the conflict."""


@dataclass(frozen=True)
class Option:
    flag: str
    group: OptionGroup
    """The tasks that list this group take the option."""
    help: str
    argparse: dict[str, Any] = field(default_factory=dict)
    """Further arguments of `add_argument`, except `default`: that belongs to the code that takes the value."""
    parse: str = ""
    """The `module:function` in pipeline/project/ that converts the value. It is a name, so that --help stays fast."""
    parse_takes_path: bool = False
    needs_folder: bool = False
    remedy: str = ""
    """Ends the error message for any other task."""
    conflicts: tuple[Conflict, ...] = ()
    """Only one of two conflicting options lists the other."""
    aliases: tuple[str, ...] = ()
    works_with_like: bool = False

    @property
    def dest(self) -> str:
        return str(self.argparse.get("dest", self.flag.removeprefix("--").replace("-", "_")))


SWITCH = {"action": "store_true"}
MASKS = {"type": Path, "action": "append", "metavar": "MASK"}
MASK_HELP = "for an edit: {} the thing in this mask, or folder of masks; may be repeated"
PAIRS_HELP = "for pairs: the folder, video or pattern in PATH with the {0}s; default: train_{1}, train{1} or {1}"
FOLDER_HELP = "the folder of the {} in PATH, if there is a choice"
PAIRS_REMEDY = "pairs take --input and --target"
TRAINS_HERE = Conflict(("--for", "--size"), "--for and --size are for other trainers, so choose one")
NEEDS_RESOLUTION = Conflict(
    ("--clip-frames", "--frames-per-second"), "add --resolution", ("--resolution", "--generator")
)

GENERAL_OPTIONS = (
    Option(
        "--edited",
        "edit",
        "for an edit: a folder of edited frames, or the whole edited video",
        {"type": Path, "metavar": "PATH"},
    ),
    Option("--remove", "edit", MASK_HELP.format("remove"), MASKS),
    Option(
        "--cut-out",
        "cut_out",
        MASK_HELP.format("cut out") + ". For a person: their mask in one frame, if it is not found from the pose",
        MASKS,
        conflicts=(
            Conflict(("--resolution", "--generator", "--storage"), "a cut-out reuses real pixels, so choose one"),
            Conflict(("--for", "--size", "--clip-frames", "--frames-per-second"), "other trainers get whole frames"),
        ),
    ),
    Option("--blur", "edit", MASK_HELP.format("blur"), MASKS),
    Option(
        "--footage",
        "maps",
        "the footage in PATH, as in '{name}_src.mp4' or '{name}/rgb/{frame}.png'; * is anything, "
        "and ! in front leaves files out; may be repeated",
        {"action": "append", "metavar": "PATTERN"},
        parse="choices:parse_footage",
        parse_takes_path=True,
        needs_folder=True,
        remedy=PAIRS_REMEDY,
    ),
    Option(
        "--map",
        "maps",
        "the files of a map in PATH, as in 'depth={name}_depths.npz'; may be repeated",
        {"dest": "maps", "action": "append", "metavar": "NAME=PATTERN"},
        parse="choices:parse_maps",
        parse_takes_path=True,
        needs_folder=True,
        remedy=PAIRS_REMEDY,
    ),
    Option(
        "--ignore-split",
        "footage",
        "a table or list in PATH whose split is not used, as in folds.csv; may be repeated",
        {"dest": "ignore_splits", "action": "append", "metavar": "FILE"},
        needs_folder=True,
        works_with_like=True,
    ),
    Option(
        "--exr-layer",
        "footage",
        "the layer or part of a map's EXR files; the input of pairs is named input_video; may be repeated",
        {"dest": "exr_layers", "action": "append", "metavar": "NAME=LAYER"},
        parse="choices:parse_exr_layers",
    ),
    Option("--input", "pairs", PAIRS_HELP.format("input", "A"), {"dest": "inputs", "metavar": "FILES"}),
    Option("--target", "pairs", PAIRS_HELP.format("target", "B"), {"dest": "targets", "metavar": "FILES"}),
    Option("--estimate-depth", "estimate_depth", "use a model, even if files in PATH look like depth", SWITCH),
    Option("--frames", "maps", FOLDER_HELP.format("frames"), {"metavar": "FOLDER"}, remedy=PAIRS_REMEDY),
    Option("--labels", "maps", FOLDER_HELP.format("label images"), {"metavar": "FOLDER"}, remedy=PAIRS_REMEDY),
    Option("--palette", "footage", PALETTE_HELP, works_with_like=True),
    Option(
        "--packing",
        "footage",
        "where label images have classes and objects, as in red:green,blue or grey:1000",
        parse="choices:parse_packing",
    ),
    Option(
        "--stills",
        "labels",
        "for a street: the labelled images are not a video; each becomes a clip with a simulated camera move",
        SWITCH,
        remedy="for Cityscapes, use --like cityscapes-fast",
        conflicts=(
            Conflict(("--group-by",), "stills are split one by one, so leave it out"),
            Conflict(("--for", "--size"), "stills are only for training here"),
            NEEDS_RESOLUTION,
        ),
    ),
    Option(
        "--edges",
        "labels",
        "for a street: whether the model also sees the Canny edges of the real frames; "
        "default: yes, except for stills and published test splits",
        {"action": BooleanOptionalAction},
    ),
    Option("--caption", "footage", "let a model write a caption for each clip that has none", SWITCH),
    Option(
        "--quick",
        "all",
        "train only briefly, for a first result; an entry of the paper gets small networks and a few clips",
        SWITCH,
        works_with_like=True,
    ),
    Option(
        "--resolution",
        "footage",
        "the shorter side of the generated video, in any number of pixels, but at most that of the footage; "
        "`low` is small and fast, without a refiner; "
        "with this option, a street or person gets a plain model instead of an application; "
        "the default depends on the task: see docs/guide/tasks.md",
        {"metavar": "480p|720p|source|low"},
        parse="choices:parse_resolution",
        conflicts=(TRAINS_HERE,),
    ),
    Option(
        "--generator",
        "footage",
        "train the custom generator in this file, without a refiner, at --resolution, which is then `low` by default: "
        "see docs/guide/custom-code.md",
        {"type": Path, "metavar": "FILE"},
        parse="generator_choice:GeneratorChoice.read",
        remedy="with --like, set train.generator.file afterwards",
        conflicts=(TRAINS_HERE,),
    ),
    Option(
        "--reference",
        "reference",
        "train a model that also takes one real frame, and so can generate scenes and people that it was not trained "
        "on: see docs/guide/reference-frame.md",
        SWITCH,
        remedy="it warps a frame to the edges, depth, labels or keypoints of another",
        conflicts=(TRAINS_HERE, NEEDS_RESOLUTION),
    ),
    Option(
        "--max-frames",
        "footage",
        "train on about this many frames, from all groups; default: up to 600 with --quick and 3,000 on a CPU, "
        "fewer at high resolutions, and on GPUs as many as the training reads",
        {"metavar": "N|all"},
        parse="choices:parse_max_frames",
    ),
    Option(
        "--test-frames",
        "footage",
        "score about this many frames, or all that are held out; default: 60 with --quick, 150 on a CPU, "
        "and on GPUs enough for FVD, within 10 GB",
        {"metavar": "N|all"},
        parse="choices:parse_test_frames",
    ),
    Option(
        "--test-only",
        "footage",
        "use all footage for testing, and train nothing: a dataset for `vid2vid compare --on`",
        SWITCH,
        conflicts=(Conflict(("--for", "--size", "--max-frames", "--test-frames"), "it keeps all frames for testing"),),
        works_with_like=True,
    ),
    Option(
        "--group-by",
        "footage",
        "hold out whole groups of videos for testing, as in '*/{group}' for the second folder or '{group}_*'; "
        "default: the first folder that tells videos apart, if there are four, or else the file, if there are ten",
        {"dest": "groups", "metavar": "PATTERN"},
        parse="choices:parse_groups",
        parse_takes_path=True,
    ),
    Option(
        "--storage",
        "footage",
        "`video` stores the training clips as H.264, and their optical flow as small as it is computed, "
        "and gives a street or person a plain model; default: `video` for videos whose frames would exceed 1 GB",
        {"choices": ["lossless", "video"]},
    ),
    Option(
        "--gpus",
        "footage",
        "write the recipe for N GPUs, even if this machine has none; with --quick, train briefly on them",
        {"type": int, "metavar": "N"},
        works_with_like=True,
    ),
    Option(
        "--weights-from",
        "maps",
        "what labels a street: "
        "a dataset with its own model, a segmentation model on the Hugging Face hub (OWNER/MODEL), or a folder",
        {"metavar": "MODEL"},
        remedy="it chooses the model that labels a street",
        works_with_like=True,
    ),
)
CLIP_OPTIONS = (
    Option(
        "--for",
        "maps",
        "only what that export needs, stored as video; default: 81 frames of 832x480 at 16 frames per second",
        {"dest": "trainer", "choices": ["diffusion"]},
    ),
    Option(
        "--size",
        "footage",
        "such as 832x480; default: that of the footage. To train here, use --resolution",
        {"metavar": "WIDTHxHEIGHT"},
        parse="choices:parse_size",
    ),
    Option("--clip-frames", "footage", "the length of a clip, such as 81", {"type": int, "metavar": "N"}),
    Option(
        "--frames-per-second",
        "footage",
        "convert videos to this rate; for images, their own rate",
        {"type": float, "metavar": "RATE"},
        aliases=("--fps",),
    ),
)
OPTIONS = (*GENERAL_OPTIONS, *CLIP_OPTIONS)


def add_new(commands: Commands) -> None:
    new = add_command(
        commands, "new", "pipeline.cli.new_command:new", "add a video or a folder as a dataset to params.yaml"
    )
    new.add_argument("path", type=Path, nargs="?", help="a video, or a folder with the raw files")
    new.add_argument("--name", help="name of the new dataset; default with --like: that of the entry")
    what = new.add_mutually_exclusive_group(required=True)
    what.add_argument(
        "--task",
        choices=TASKS,
        help="`edit`: carry edited frames through a video. `pairs`: learn to turn one video into another. "
        "The others say what the videos show; "
        "`street`: a drive, or any place that the camera shows for a while; `edges`, `depth`: anything",
    )
    like_help = "copy the settings of a dataset, of an exported model, or of an entry of the `catalog`"
    what.add_argument(LIKE, metavar="ENTRY", help=like_help)
    clips = new.add_argument_group(
        "clips for another trainer",
        "With any of these, all footage is kept, and none is set aside for a test, unless --resolution is given.",
    )
    for option in OPTIONS:
        group = clips if option in CLIP_OPTIONS else new
        group.add_argument(option.flag, *option.aliases, help=option.help, default=None, **option.argparse)
