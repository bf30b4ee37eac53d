"""The options of `vid2vid new`. new_command.py checks them."""

from argparse import BooleanOptionalAction
from pathlib import Path

from pipeline.cli.command import PALETTE_HELP, Commands, add_command

TASKS = ("edit", "portrait", "face", "person", "street", "edges", "depth", "pairs")


def add_new(commands: Commands) -> None:
    new = add_command(
        commands, "new", "pipeline.cli.new_command:new", "add a video or a folder as a dataset to params.yaml"
    )
    new.add_argument("path", type=Path, nargs="?", help="a video, or a folder with the raw files")
    new.add_argument("--name", required=True, help="name of the new dataset")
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
        help="copy the settings of a dataset, of an exported model, or of an entry of the `catalog`",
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
    new.add_argument(
        "--stills",
        action="store_true",
        help="for a street: the labelled images are not a video; each becomes a clip with a simulated camera move",
    )
    new.add_argument(
        "--edges",
        action=BooleanOptionalAction,
        help="for a street: whether the model also sees the Canny edges of the real frames; "
        "default: yes, except for stills and published test splits",
    )
    new.add_argument("--caption", action="store_true", help="let a model write a caption for each clip that has none")
    new.add_argument("--quick", action="store_true", help="train only briefly, for a first result")
    new.add_argument(
        "--resolution",
        default="",
        metavar="480p|720p|source|low",
        help="the shorter side of the generated video, in any number of pixels, but at most that of the footage; "
        "`low` is small and fast, without a refiner; "
        "with this option, a street or person gets a plain model instead of an application; "
        "the default depends on the task: see docs/guide/tasks.md",
    )
    new.add_argument(
        "--generator",
        type=Path,
        metavar="FILE",
        help="train the custom generator in this file, with --resolution low: see docs/guide/custom-code.md",
    )
    new.add_argument(
        "--max-frames",
        default="",
        metavar="N|all",
        help="train on about this many frames, from all groups; default: 600 with --quick, 3,000 on a CPU, "
        "and on GPUs as many as the training reads",
    )
    new.add_argument(
        "--group-by",
        default="",
        metavar="PATTERN",
        help="hold out whole groups of videos for testing, as in '*/{group}' for the second folder or '{group}_*'; "
        "default: the first folder that tells videos apart, or else the file, if that gives at least ten groups",
    )
    new.add_argument(
        "--storage",
        default="",
        choices=["lossless", "video"],
        help="`video` stores the training clips as H.264, and their optical flow as small as it is computed, "
        "and gives a street or person a plain model; default: `video` for videos whose frames would exceed 1 GB",
    )
    new.add_argument(
        "--gpus",
        type=int,
        metavar="N",
        help="write the recipe for N GPUs, even if this machine has none; with --quick, train briefly on them",
    )
    new.add_argument(
        "--weights-from",
        metavar="MODEL",
        help=(
            "what labels a street: "
            "a dataset with its own model, a segmentation model on the Hugging Face hub (OWNER/MODEL), or a folder"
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
