"""The commands that score videos, show them side by side, and ask people about them."""

from argparse import ArgumentParser
from pathlib import Path

from pipeline.cli.command import Commands, add_command

TITLE = "Compare videos"


def add_commands(commands: Commands) -> None:
    _add_compare(commands)
    _add_score(commands)
    _add_grid(commands)
    _add_study(commands)


def _add_compare(commands: Commands) -> None:
    compare = add_command(
        commands, "compare", "flows.compare:run", "compare models, experiments and other methods in one table"
    )
    compare.add_argument(
        "names",
        nargs="+",
        metavar="NAME",
        help="a dataset, a DVC experiment or git revision, both (REVISION:NAME), "
        "or LABEL=FOLDER with the videos of another method; with --on, also NAME@STEP, the folder of a model, "
        "or hf:OWNER/MODEL",
    )
    compare.add_argument(
        "--on", metavar="DATASET", help="generate and score the test clips of this dataset with all models"
    )
    compare.add_argument(
        "--segmenter",
        metavar="MODEL",
        help="judge how well videos follow their labels: a dataset, a folder, or OWNER/MODEL on the Hugging Face hub",
    )
    compare.add_argument(
        "--fail-if-worse",
        nargs="?",
        const="resnet_distance",
        metavar="METRIC[:MARGIN]",
        help="exit with status 3 if the first model is worse than another; default: resnet_distance:0.01",
    )
    compare.add_argument(
        "--generator", type=Path, metavar="FILE", help="with --on: the code of the models with a custom generator"
    )
    compare.add_argument("--out", type=Path, metavar="FOLDER", help="default: reports/NAME.compare")
    compare.add_argument(
        "--given-frames", type=int, metavar="N", help="skip the first N frames for all; default: given and copied ones"
    )
    _add_common_frames(compare)
    compare.add_argument("--baselines", action="store_true", help="add the trivial methods of the report")
    pairing = compare.add_argument_group("pairing", "As for `score`, but for one method. Repeat an option for others.")
    for flag, value, help_text in (
        ("--pair-by", "RULE", "number (default), time, or a step: 0.5 = twice the frame rate"),
        ("--offset", "N", "the real frame that its first frame belongs to; default: 0"),
        ("--fit", "FIT", "how its frames got their shape: squeeze (default), crop, middle or corner"),
    ):
        pairing.add_argument(flag, action="append", default=[], metavar=f"LABEL={value}", help=help_text)


def _add_common_frames(command: ArgumentParser) -> None:
    command.add_argument(
        "--common-frames", action="store_true", help="accept short or missing videos, and score only what all have"
    )


def _add_score(commands: Commands) -> None:
    score = add_command(
        commands, "score", "pipeline.commands.score.score_videos:run", "compare videos with the real ones"
    )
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
    score.add_argument(
        "--given-frames", type=int, metavar="N", help="leave out the first N frames; default: copied real frames"
    )
    _add_common_frames(score)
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


def _add_grid(commands: Commands) -> None:
    grid = add_command(commands, "grid", "pipeline.commands.grid:run", "show videos side by side, in one video or GIF")
    grid.add_argument("videos", type=Path, nargs="+", metavar="VIDEO")
    grid.add_argument("--columns", type=int, default=2, help="videos in each row; default: 2")
    grid.add_argument("--out", type=Path, required=True, help=".mp4, .gif or .webp file to write")


def _add_study(commands: Commands) -> None:
    study = commands.add_parser("study", description="ask people which of two methods looks more real")
    actions = study.add_subparsers(required=True, metavar="ACTION")
    make = add_command(
        actions,
        "make",
        "pipeline.commands.study:make",
        "write a web page that shows videos of both methods side by side",
    )
    make.add_argument(
        "folders",
        type=Path,
        nargs=2,
        metavar="FOLDER",
        help="videos of one method, for example data/NAME/synthesize",
    )
    make.add_argument("--out", type=Path, required=True, help="new folder")
    make.add_argument("--seed", type=int, default=0, help="for the order and the sides of the videos")
    make.add_argument(
        "--mturk",
        metavar="URL",
        help="also write files for Amazon Mechanical Turk; URL: where you will upload the page",
    )
    read = add_command(actions, "read", "pipeline.commands.study:show", "show which method people prefer")
    read.add_argument(
        "files", type=Path, nargs="+", metavar="FILE", help="pairs.csv of the study, and the files with answers"
    )
