"""The commands that generate videos with a trained model, and export or import one."""

import argparse
from pathlib import Path
from typing import Any

from pipeline.cli.command import PALETTE_HELP, Commands, add_command, add_page_options

TITLE = "Use a model"


class _OneReference(argparse.Action):
    def __call__(self, parser: argparse.ArgumentParser, namespace: argparse.Namespace, path: Any, *_: Any) -> None:
        if namespace.reference:
            parser.error("--reference is given twice: put the images into one folder, named like frame_0050.png")
        namespace.reference = path


def add_commands(commands: Commands) -> None:
    _add_synthesize(commands)
    _add_play(commands)
    _add_predict(commands)
    _add_export(commands)
    _add_import(commands)


def _add_synthesize(commands: Commands) -> None:
    video = add_command(
        commands, "synthesize", "pipeline.commands.synthesize.command:run", "generate a video with a trained model"
    )
    video.add_argument(
        "--model",
        required=True,
        help="NAME of a dataset, NAME@latest, NAME@STEP, folder of a model, or hf:OWNER/MODEL on the Hugging Face hub",
    )
    what = video.add_mutually_exclusive_group(required=True)
    what.add_argument("--video", type=Path, help="a video, a folder of its frames, or a folder of videos")
    what.add_argument("--clip", help="name of a clip of the dataset, to use its maps")
    what.add_argument("--maps", type=Path, help="a map, or a folder of maps: see docs/guide/inference.md")
    video.add_argument("--palette", default="", help=f"for --maps: {PALETTE_HELP}")
    video.add_argument(
        "--scale-maps", action="store_true", help="scale and crop --maps to exactly the training resolution"
    )
    video.add_argument(
        "--stills", action="store_true", help="the --maps are unrelated: write one image for each to the folder --out"
    )
    video.add_argument(
        "--out",
        type=Path,
        required=True,
        help=".mp4 file to write, .mov for ProRes, or a folder for a result per video",
    )
    video.add_argument("--format", choices=["mp4", "mov"], help="of the results, if --out is a folder; default: mp4")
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
    first.add_argument(
        "--reference",
        action=_OneReference,
        type=Path,
        metavar="IMAGE",
        help="for a model of `new --reference`: a photograph of the person; or how the first frame looks; "
        "or a folder of images, numbered by frame",
    )
    video.add_argument(
        "--no-reference-check",
        dest="reference_check",
        action="store_false",
        help="also generate shots whose reference is missing, or seems not to fit",
    )
    video.add_argument(
        "--frames-per-second",
        type=float,
        metavar="RATE",
        help="play all frames at this rate; required for a folder of maps",
    )
    video.add_argument(
        "--face", type=int, metavar="N", help="track the Nth face from the left in --video; default: the largest"
    )
    video.add_argument(
        "--whole-frame", action="store_true", help="for a portrait: put the face into the whole image of its footage"
    )
    video.add_argument(
        "--looks",
        type=int,
        metavar="N",
        help="write N videos in which objects look different: OUT-1.mp4, OUT-2.mp4, ...",
    )
    video.add_argument(
        "--seed",
        type=int,
        default=0,
        help="random seed for the look of objects, or of a custom generator; default: 0",
    )
    video.add_argument(
        "--generator", type=Path, metavar="FILE", help="the Python file of an exported custom generator, which is run"
    )
    video.add_argument("--device", help="cpu, cuda, or cuda:N for one GPU; default: machine.device in params.yaml")


def _add_play(commands: Commands) -> None:
    play = add_command(
        commands,
        "play",
        "pipeline.web.play.play:play",
        "open a web page on which a trained model follows your drawing or camera",
    )
    play.add_argument(
        "model",
        nargs="?",
        default="pretrained/street-live",
        help="dataset, folder of a model, or hf:OWNER/MODEL; default: an included street",
    )
    play.add_argument(
        "--size",
        metavar="WIDTHxHEIGHT",
        help="resolution, if the model is a folder; default: 256x128, for faces 256x256",
    )
    add_page_options(play)


def _add_predict(commands: Commands) -> None:
    predict = add_command(commands, "predict", "pipeline.commands.predict:run", "predict the next frames of a video")
    predict.add_argument("--model", required=True, help="name of the dataset whose models to use")
    predict.add_argument("--video", dest="seen", type=Path, required=True, help="video to continue")
    predict.add_argument(
        "--frames", dest="num_frames", type=int, default=30, help="number of frames to predict; default: 30"
    )
    predict.add_argument("--out", type=Path, required=True, help="mp4 file to write")


def _add_export(commands: Commands) -> None:
    export = add_command(
        commands,
        "export",
        "pipeline.commands.export_model:export",
        "copy a trained model, to share it or to run it elsewhere",
    )
    export.add_argument("model", help="NAME of a dataset, NAME@latest, NAME@STEP, or the folder of a model")
    export.add_argument("folder", type=Path)
    export.add_argument(
        "--onnx", action="store_true", help="write ONNX files, run_model.py, and a web page that runs them"
    )
    export.add_argument("--size", metavar="WIDTHxHEIGHT", help="with --onnx: that of the maps; default: as in training")
    export.add_argument("--palette", default="", help=f"with --onnx, for the labels that it will get: {PALETTE_HELP}")
    export.add_argument("--no-page", action="store_true", help="with --onnx: write no web page and no example maps")
    export.add_argument(
        "--licence", "--license", help="what others may do with the model, for its card: cc-by-4.0, apache-2.0, ..."
    )


def _add_import(commands: Commands) -> None:
    published = add_command(
        commands, "import", "pipeline.commands.nvidia_import:run", "use a published generator of NVIDIA/vid2vid"
    )
    published.add_argument("folder", type=Path, help="folder with latest_net_G0.pth, and the files of finer scales")
    published.add_argument("out", type=Path, metavar="name", help="new folder for the model")
    published.add_argument(
        "--palette", default="cityscapes", help="classes of a model that was trained on labels; default: cityscapes"
    )
