"""The commands that bring a finished dataset to another project or trainer."""

from pathlib import Path

from pipeline.cli.command import Commands, add_command

TITLE = "Use a dataset elsewhere"


def add_commands(commands: Commands) -> None:
    _add_get_dataset(commands)
    _add_export_dataset(commands)


def _add_get_dataset(commands: Commands) -> None:
    get = add_command(
        commands,
        "get-dataset",
        "flows.get_dataset:run",
        "fetch a version of a dataset from another repository, through DVC",
    )
    get.add_argument("repository", help="address or folder of the project's git repository")
    get.add_argument("dataset")
    get.add_argument("--rev", default="HEAD", help="a tag, branch or commit; default: the last commit")
    get.add_argument("--out", type=Path, metavar="FOLDER", help="default: data/DATASET")
    get.add_argument("--remote", help="name, address or folder of the DVC remote; default: that of the project")
    get.add_argument("--subfolder", default="", help="the project's folder in the repository, if it has several")


def _add_export_dataset(commands: Commands) -> None:
    export = add_command(
        commands,
        "export-dataset",
        "pipeline.commands.export_dataset:run",
        "write frames and maps as files, for other trainers",
    )
    export.add_argument("dataset")
    export.add_argument("folder", type=Path, help="new folder")
    export.add_argument("--split", choices=["train", "test"], help="export only this split; default: both")
    export.add_argument(
        "--optical-flow", action="store_true", help="also write the optical flow as .flo files, with its confidence"
    )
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
