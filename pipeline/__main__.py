"""The command `vid2vid`, which is the same as `python -m pipeline`."""

import argparse
import os
import sys
from functools import cache
from importlib import import_module
from importlib.metadata import version
from pathlib import Path
from typing import Any

from pipeline import launch
from pipeline.errors import InputError, storage_problem

DESCRIPTION = """\
From raw video to a trained, evaluated vid2vid model in one reproducible pipeline.

  vid2vid run smoke          run a tiny example up to its report; an empty folder becomes a project
  vid2vid run smoke --dry    tell what a run would compute, and why
  vid2vid new --help         add your own footage"""
TASKS = ("edit", "portrait", "face", "person", "street", "edges", "depth")
GROUPS = {
    "Run the pipeline": ("new", "run", "server", "check", "describe", "catalog", "label"),
    "Use a data set elsewhere": ("get-dataset", "export-dataset"),
    "Use a model": ("synthesize", "play", "predict", "export", "import"),
    "Compare videos": ("score", "grid", "study"),
    "Edit a video": ("edit", "keys"),
    "Try an example": ("demo", "demo-street", "demo-remove", "demo-edit", "demo-portrait", "demo-face", "demo-person"),
    "Manage a project": ("update", "store", "weights", "scan", "stage"),
}
"""How `--help` lists the commands."""

PALETTE_HELP = (
    "what the ids of the label images mean: cityscapes, cityscapes_train, carla, camvid, ..., or a file; default: "
    "look at them"
)


def main(arguments: list[str] | None = None) -> None:
    """`arguments` are those of the command line by default."""
    if sys.platform == "win32":
        sys.exit("error: vid2vid runs on Linux and macOS; on Windows, install it in WSL")
    # Threads wait by keeping a core busy.
    # If they do that for long, training takes several times as long beside another busy program.
    os.environ.setdefault("GOMP_SPINCOUNT", "20000")
    asked = vars(_parser().parse_args(arguments))
    run = asked.pop("run")
    try:
        status = run(**asked)
        sys.stdout.flush()
    except InputError as error:
        sys.exit(f"error: {error}")
    except BrokenPipeError:  # the reader has seen enough: `vid2vid catalog | head`
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())  # Python writes the rest at its end
        sys.exit(1)
    except OSError as error:
        if problem := storage_problem(error):
            sys.exit(f"error: {problem}")
        raise
    except KeyboardInterrupt:
        sys.exit(130)
    if status:
        sys.exit(status)


@cache
def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="vid2vid",
        usage="%(prog)s COMMAND ...",
        description=DESCRIPTION,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--version", action="version", version=f"%(prog)s {version('vid2vid-pipeline')}")
    commands = parser.add_subparsers(required=True, metavar="COMMAND", prog="vid2vid", help=argparse.SUPPRESS)
    _add_pipeline(commands)
    _add_data_sets(commands)
    _add_new(commands)
    _add_videos(commands)
    _add_models(commands)
    _add_study(commands)
    _add_files(commands)
    groups = (
        "\n".join([f"{title}:", *(f"  {name:16}{commands.choices[name].description}" for name in names)])
        for title, names in GROUPS.items()
    )
    parser.epilog = "\n\n".join([*groups, "`vid2vid COMMAND --help` shows its options."])
    return parser


def _add_pipeline(commands: Any) -> None:
    """Commands that run stages."""
    for name, dataset, help in (
        ("demo", "sample-street", "run the whole pipeline on rendered streets, in minutes"),
        (
            "demo-street",
            "demo-street",
            "make a highway from labels, at the size of its real video, in a quarter of an hour",
        ),
        ("demo-edit", "demo-edit", "colour a grey video from three coloured frames, in minutes"),
        ("demo-remove", "demo-remove", "remove a walking woman from a video, with one mask"),
        ("demo-portrait", "demo-portrait", "make a portrait, at the size of its real video, in minutes"),
        ("demo-face", "demo-face", "learn a face from a real video, in minutes"),
        ("demo-person", "demo-person", "learn a walking person from a real video, in minutes"),
    ):
        _add(commands, name, "flows.run:run", help).set_defaults(dataset=dataset)
    run = _add(commands, "run", "flows.run:run", "run the stages of a data set that are out of date, up to its report")
    run.add_argument("dataset")
    instead = run.add_mutually_exclusive_group()
    instead.add_argument("--dry", action="store_true", help="only tell what would be computed, and why")
    instead.add_argument(
        "--trial", action="store_true", help="only rehearse the run on a few clips: find faults, time, memory and disk"
    )
    run.add_argument(
        "--stage", default="report", help="the last stage to run, such as train or tables; default: report"
    )
    run.add_argument(
        "--path",
        type=Path,
        help="folder of the raw files; needed once, to add a data set of the catalog, such as cityscapes",
    )
    server = _add(
        commands, "server", "flows.server:serve", "run a Prefect server, its UI and the deployments of this project"
    )
    server.add_argument(
        "--port", type=int, default=4200, help="port of Prefect, default: 4200; the reports use the next port"
    )
    server.add_argument(
        "--host", default="127.0.0.1", help="default: 127.0.0.1; use 0.0.0.0 to allow access from other machines"
    )
    server.add_argument(
        "--existing", action="store_true", help="serve the deployments on the server that Prefect's settings name"
    )
    server.add_argument(
        "--prefix", default="", help="put this before the names of the deployments, if several projects share a server"
    )
    _add(commands, "update", "flows.update:run", "bring this project to the installed release; results are kept")
    stage = _add(
        commands, "stage", "flows.stage:run_command", "run one stage of one data set; the stages in dvc.yaml call it"
    )
    stage.add_argument("stage")
    stage.add_argument("--dataset", required=True)


def _add_data_sets(commands: Any) -> None:
    scan = _add(commands, "scan", "pipeline.commands:scan", "list the raw files for DVC; every run does that first")
    scan.add_argument("datasets", nargs="*", metavar="DATASET", help="default: all data sets in params.yaml")
    check = _add(
        commands,
        "check",
        "pipeline.engine.check_data:run",
        "look for files and settings that the first stages would refuse",
    )
    check.add_argument("dataset")
    check.add_argument(
        "--backends",
        action="store_true",
        help="also try each back-end on a few frames: maps, time and memory on a page",
    )
    export = _add(
        commands, "export-dataset", "pipeline.dataset.export:run", "write frames and maps as files, for other trainers"
    )
    export.add_argument("dataset")
    export.add_argument("folder", type=Path, help="new folder")
    layout = export.add_mutually_exclusive_group()
    layout.add_argument(
        "--videos", action="store_true", help="a video for each clip and map; default: folders of images"
    )
    layout.add_argument(
        "--for", dest="trainer", choices=["nvidia", "diffusion"], help="write a trainer's layout, and print its options"
    )
    export.add_argument(
        "--control", metavar="MAP", help="with --for: the map that the trainer learns from, such as pose or depth"
    )
    export.add_argument(
        "--skeleton",
        choices=["openpose", "dwpose"],
        help="how videos draw poses; diffusion models have learned dwpose; default: pose.skeleton",
    )
    get = _add(
        commands,
        "get-dataset",
        "flows.get_dataset:run",
        "fetch a version of a data set from another repository, through DVC",
    )
    get.add_argument("repository", help="address or folder of the project's git repository")
    get.add_argument("dataset")
    get.add_argument("--rev", default="HEAD", help="a tag, branch or commit; default: the last commit")
    get.add_argument("--out", type=Path, metavar="FOLDER", help="default: data/DATASET")
    get.add_argument("--remote", help="name, address or folder of the DVC remote; default: that of the project")
    get.add_argument("--subfolder", default="", help="the project's folder in the repository, if it has several")
    describe = _add(
        commands, "describe", "pipeline.commands:describe", "show the number of clips, frames and seconds of a data set"
    )
    describe.add_argument("dataset")
    _add(commands, "catalog", "pipeline.commands:catalog", "list the data sets that `new --like` can add")
    label = _add(
        commands,
        "label",
        "flows.label:run",
        "open a web page to name and correct the labels that were found in your footage",
    )
    label.add_argument("dataset")
    _add_page_options(label)
    edit = _add(
        commands,
        "edit",
        "pipeline.apps.edit.page.command:run",
        "open a web page to paint, and remove, cut out, blur or colour things",
    )
    edit.add_argument(
        "footage", metavar="VIDEO", help="a video, a folder of its frames, or the name of an edit to go on with"
    )
    _add_page_options(edit)
    keys = _add(
        commands, "keys", "pipeline.apps.edit.new:keys", "list the keyframes of an edit, or write more frames to edit"
    )
    keys.add_argument("dataset")
    keys.add_argument(
        "--add", type=int, default=0, metavar="N", help="write the N frames that the keyframes cover worst"
    )
    keys.add_argument(
        "--frame", dest="frames", type=int, action="append", default=[], metavar="NUMBER", help="write this frame"
    )


def _add_new(commands: Any) -> None:
    new = _add(commands, "new", "pipeline.commands:new", "add a video or a folder as a data set to params.yaml")
    new.add_argument("path", type=Path, nargs="?", help="a video, or a folder with the raw files")
    new.add_argument("--name", required=True, help="name of the new data set")
    what = new.add_mutually_exclusive_group(required=True)
    what.add_argument(
        "--task",
        choices=TASKS,
        help="`edit`: carry edited frames through a video. The others say what the videos show; "
        "`street`: a drive, or any place that the camera shows for a while; `edges`, `depth`: anything",
    )
    what.add_argument("--like", metavar="ENTRY", help="copy the settings of this entry of params.yaml: see `catalog`")
    new.add_argument(
        "--edited", type=Path, metavar="PATH", help="for an edit: a folder of edited frames, or the whole edited video"
    )
    for option, what_is_done in (("--remove", "remove"), ("--cut-out", "cut out"), ("--blur", "blur")):
        about = f"for an edit: {what_is_done} the thing in this mask, or folder of masks; may be repeated"
        about += ". For a person: their mask in one frame, if it is not found from the pose" * (option == "--cut-out")
        new.add_argument(option, type=Path, action="append", default=[], metavar="MASK", help=about)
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
        "--frames", default="", metavar="FOLDER", help="the folder of the frames in PATH, if there is a choice"
    )
    new.add_argument(
        "--labels", default="", metavar="FOLDER", help="the folder of the label images in PATH, if there is a choice"
    )
    new.add_argument("--palette", default="", help=PALETTE_HELP)
    new.add_argument(
        "--packing", default="", help="where label images have classes and objects, as in red:green,blue or grey:1000"
    )
    new.add_argument("--quick", action="store_true", help="train only briefly, for a first result")
    new.add_argument(
        "--weights-from",
        metavar="MODEL",
        help=(
            "what labels a street: "
            "a data set with its own model, a segmentation model on the Hugging Face hub (OWNER/MODEL), or a folder"
        ),
    )
    clips = new.add_argument_group(
        "clips for another trainer", "With any of these, all footage is kept, and none is set aside for a test."
    )
    clips.add_argument(
        "--for",
        dest="trainer",
        choices=["diffusion"],
        help="only what that export needs, stored as video; default: 81 frames of 832x480 at 16 frames per second",
    )
    clips.add_argument(
        "--size", default="", metavar="WIDTHxHEIGHT", help="such as 832x480; default: that of the footage"
    )
    clips.add_argument("--clip-frames", type=int, metavar="N", help="the length of a clip, such as 81")
    clips.add_argument(
        "--frames-per-second",
        "--fps",
        type=float,
        metavar="RATE",
        help="convert videos to this rate; for images, their own rate",
    )


def _add_videos(commands: Any) -> None:
    """Commands that read or write videos, and need no stage."""
    video = _add(commands, "synthesize", "pipeline.synthesis.standalone:run", "generate a video with a trained model")
    video.add_argument(
        "--model",
        required=True,
        help="name of a data set, folder of a trained model, or hf:OWNER/MODEL on the Hugging Face hub",
    )
    what = video.add_mutually_exclusive_group(required=True)
    what.add_argument(
        "--video", dest="seen", type=Path, help="a video, or a folder of its frames, to edit or to take the maps from"
    )
    what.add_argument("--clip", help="name of a clip of the data set, to use its maps")
    what.add_argument(
        "--maps", type=Path, help="a map that `play` has saved, or a folder of maps: see docs/reference/command-line.md"
    )
    video.add_argument("--palette", default="", help=f"for --maps: {PALETTE_HELP}")
    video.add_argument("--out", type=Path, required=True, help=".mp4 file to write, or .mov for ProRes")
    video.add_argument(
        "--lossless", type=Path, metavar="FOLDER", help="also save the frames as PNG images in this new folder"
    )
    first = video.add_mutually_exclusive_group()
    first.add_argument(
        "--image-generator",
        type=Path,
        metavar="FOLDER",
        help="model for the first frames: data/NAME/train_image_generator",
    )
    first.add_argument("--first-frames", type=Path, metavar="FOLDER", help="images of the first frames")
    video.add_argument(
        "--frames-per-second",
        type=float,
        metavar="RATE",
        help="play all frames at this rate; required for a folder of maps",
    )
    video.add_argument(
        "--face", type=int, metavar="N", help="follow the Nth face from the left in --video; default: the largest"
    )
    video.add_argument(
        "--whole-frame", action="store_true", help="for a portrait: put the face into the whole picture of its footage"
    )
    video.add_argument(
        "--looks",
        type=int,
        metavar="N",
        help="write N videos in which objects look different: OUT-1.mp4, OUT-2.mp4, ...",
    )
    video.add_argument("--seed", type=int, default=0, help="random seed for the appearance of objects; default: 0")
    video.add_argument("--device", choices=["cpu", "cuda"], help="default: machine.device in params.yaml")

    predict = _add(commands, "predict", "pipeline.synthesis.predict_video:run", "predict the next frames of a video")
    predict.add_argument("--model", required=True, help="name of the data set whose models to use")
    predict.add_argument("--video", dest="seen", type=Path, required=True, help="video to continue")
    predict.add_argument(
        "--frames", dest="num_frames", type=int, default=30, help="number of frames to predict; default: 30"
    )
    predict.add_argument("--out", type=Path, required=True, help="mp4 file to write")

    score = _add(commands, "score", "pipeline.report.score_videos:run", "compare videos with the real ones")
    score.add_argument("real", type=Path, help="a video, an animation or a folder of images, or a folder of these")
    score.add_argument("fake", type=Path, help="the same with generated frames; videos are paired by their names")
    score.add_argument(
        "--out", type=Path, metavar="FOLDER", help="also write metrics.json and a web page with the videos"
    )
    score.add_argument(
        "--fid", action="store_true", help="also compare thousands of frames as a whole, by their Fréchet distance"
    )
    score.add_argument(
        "--metrics", default="", metavar="NAMES", help="further scores, such as ssim,lpips,fvd,edge_f1,pck"
    )
    score.add_argument(
        "--only", default="", metavar="NAMES", help="compute just these scores, such as ssim,psnr or fvd"
    )
    score.add_argument(
        "--unpaired", action="store_true", help="compare two sets, whatever their names; for fvd and --fid"
    )
    pairing = score.add_argument_group("pairing", "`score` stops if frames fit clearly better in another way.")
    pairing.add_argument(
        "--pair-by", metavar="RULE", help="number, time, length, name, or a step: 2 = every second real frame"
    )
    pairing.add_argument(
        "--offset", type=float, metavar="N", help="the real frame that the first fake frame belongs to"
    )
    pairing.add_argument(
        "--fit", choices=["crop", "squeeze", "middle", "corner"], help="how the fake frames got their shape"
    )

    grid = _add(commands, "grid", "pipeline.report.grid:run", "show videos side by side, in one video or GIF")
    grid.add_argument("videos", type=Path, nargs="+", metavar="VIDEO")
    grid.add_argument("--columns", type=int, default=2, help="videos in each row; default: 2")
    grid.add_argument("--out", type=Path, required=True, help=".mp4, .gif or .webp file to write")


def _add_models(commands: Any) -> None:
    play = _add(
        commands,
        "play",
        "pipeline.web.play.play:play",
        "open a web page on which a trained model follows your drawing or camera",
    )
    play.add_argument(
        "model",
        nargs="?",
        default="pretrained/street-live",
        help="data set, folder of a model, or hf:OWNER/MODEL; default: an included street",
    )
    play.add_argument(
        "--size",
        metavar="WIDTHxHEIGHT",
        help="size of the frames, if the model is a folder; default: 256x128, for faces 256x256",
    )
    _add_page_options(play)

    export = _add(
        commands, "export", "pipeline.web.play.play:export", "copy a trained model, to share it or to run it elsewhere"
    )
    export.add_argument("model", help="data/NAME/train, or NAME")
    export.add_argument("folder", type=Path)
    export.add_argument(
        "--onnx", action="store_true", help="write ONNX files, and a web page that runs the model in the browser"
    )
    export.add_argument("--size", metavar="WIDTHxHEIGHT", help="with --onnx: see `play`")
    export.add_argument(
        "--licence", "--license", help="what others may do with the model, for its card: cc-by-4.0, apache-2.0, ..."
    )

    published = _add(
        commands, "import", "pipeline.trained.nvidia_import:run", "use a published generator of NVIDIA/vid2vid"
    )
    published.add_argument("folder", type=Path, help="folder with latest_net_G0.pth, and the files of finer scales")
    published.add_argument("out", type=Path, metavar="name", help="new folder for the model")
    published.add_argument(
        "--palette", default="cityscapes", help="classes of a model that was trained on labels; default: cityscapes"
    )


def _add_study(commands: Any) -> None:
    study = commands.add_parser("study", description="ask people which of two methods looks more real")
    actions = study.add_subparsers(required=True, metavar="ACTION")
    make = _add(
        actions, "make", "pipeline.report.study:make", "write a web page that shows videos of both methods side by side"
    )
    make.add_argument(
        "folders",
        type=Path,
        nargs=2,
        metavar="FOLDER",
        help="mp4 files of one method, for example data/NAME/synthesize",
    )
    make.add_argument("--out", type=Path, required=True, help="new folder")
    make.add_argument("--seed", type=int, default=0, help="for the order and the sides of the videos")
    make.add_argument(
        "--mturk",
        metavar="URL",
        help="also write files for Amazon Mechanical Turk; URL: where you will upload the page",
    )
    read = _add(actions, "read", "pipeline.report.study:show", "show which method people prefer")
    read.add_argument(
        "files", type=Path, nargs="+", metavar="FILE", help="pairs.csv of the study, and the files with answers"
    )


def _add_files(commands: Any) -> None:
    """Commands for what this machine keeps."""
    store = _add(commands, "store", "pipeline.commands:store", "show the size of stored results, or remove unused ones")
    store.add_argument("action", nargs="?", choices=["size", "prune"], default="size")
    store.add_argument(
        "--unfinished",
        action="store_true",
        help="prune: also remove what interrupted stages and trainings have finished",
    )

    actions = commands.add_parser("weights", description="manage pretrained weights").add_subparsers(
        required=True, metavar="ACTION"
    )
    _add(actions, "list", "pipeline.weights:show", "list all names and whether the files have been downloaded")
    what = _add(actions, "fetch", "pipeline.commands:fetch", "download weights").add_mutually_exclusive_group(
        required=True
    )
    what.add_argument("names", nargs="*", default=[], metavar="NAME")
    what.add_argument("--for", dest="dataset", help="all weights that this data set needs")
    what.add_argument("--packaged", action="store_true", help="all that are otherwise downloaded on first use")
    verify = _add(actions, "verify", "pipeline.weights:verify", "check the hashes of downloaded files")
    verify.add_argument("names", nargs="*", metavar="NAME", help="default: all downloaded files")
    add = _add(actions, "add", "pipeline.weights:add", "use a file that you have already downloaded")
    add.add_argument("name")
    add.add_argument("file", type=Path)


def _add_page_options(command: argparse.ArgumentParser) -> None:
    command.add_argument("--port", type=int, help="default: 4210, or any other if that is in use")
    command.add_argument(
        "--no-browser", dest="browser", action="store_false", help="only print the address of the page"
    )


def _add(commands: Any, name: str, function: str, help: str) -> argparse.ArgumentParser:
    """Adds a command that calls `module:function` with its arguments.

    The module is imported only then, because that can take seconds.
    """

    def run(**arguments: Any) -> int | None:
        module, called = function.split(":")
        with launch.fast_imports():
            imported = import_module(module)
        status: int | None = getattr(imported, called)(**arguments)
        return status

    command: argparse.ArgumentParser = commands.add_parser(name, help=help, description=help)
    command.set_defaults(run=run)
    return command


if __name__ == "__main__":
    main()
