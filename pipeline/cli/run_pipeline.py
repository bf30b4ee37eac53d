"""The commands that add a dataset, check it and run its stages."""

import argparse
from pathlib import Path
from typing import Any

from pipeline import paths
from pipeline.cli.command import Commands, add_command, add_device_option, add_page_options
from pipeline.cli.new import add_new

TITLE = "Run the pipeline"


class _OnlyOnce(argparse.Action):
    """For --stage: somebody who names two stages expects both to run."""

    def __call__(
        self,
        parser: argparse.ArgumentParser,
        namespace: argparse.Namespace,
        values: Any,
        option_string: str | None = None,
    ) -> None:
        if getattr(namespace, self.dest) is not None:
            raise argparse.ArgumentError(self, "name only the last stage; those that it depends on run before it")
        setattr(namespace, self.dest, values)


def add_commands(commands: Commands) -> None:
    add_new(commands)
    _add_run(commands)
    _add_server(commands)
    _add_dask_config(commands)
    _add_check(commands)
    _add_describe(commands)
    _add_catalog(commands)
    _add_label(commands)


def _add_run(commands: Commands) -> None:
    run = add_command(
        commands, "run", "flows.run:run", "run the outdated stages of a dataset, up to its report and its quality page"
    )
    run.add_argument("dataset")
    instead = run.add_mutually_exclusive_group()
    instead.add_argument("--dry", action="store_true", help="only tell what would be computed, and why")
    instead.add_argument(
        "--trial", action="store_true", help="only rehearse the run on a few clips: find faults, time, memory and disk"
    )
    run.add_argument(
        "--stage",
        action=_OnlyOnce,
        help="the last stage to run, such as train or tables; default: all stages up to the report",
    )
    run.add_argument("--recompute", metavar="STAGE", help="recompute this stage and the later ones; it deletes nothing")
    run.add_argument(
        "--fine-tune",
        action="store_true",
        help="if the model is out of date, continue it in a quarter of the steps, instead of training a new one",
    )
    run.add_argument(
        "--sync", action="store_true", help="pull with git and DVC before the run; commit and push its results"
    )
    run.add_argument(
        "--no-training", dest="allow_training", action="store_false", help="fail if the model is out of date"
    )
    run.add_argument(
        "--path",
        type=Path,
        help="folder of the raw files; needed once, to add a dataset of the catalog, such as cityscapes",
    )
    run.add_argument("--quick", action="store_true", help="add an entry of the paper as a small run for a CPU")
    add_device_option(run)


def _add_server(commands: Commands) -> None:
    server = add_command(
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
    server.add_argument("--only", metavar="NAME", help="serve only the deployments of this dataset")


def _add_dask_config(commands: Commands) -> None:
    function = "pipeline.engine.workers.cluster:write_config"
    add_command(commands, "dask-config", function, "write a certificate for a Dask cluster, and print the file's path")


def _add_check(commands: Commands) -> None:
    check = add_command(
        commands,
        "check",
        "pipeline.project.check_data:run",
        "look for files and settings that the stages would refuse",
    )
    check.add_argument("dataset")
    check.add_argument(
        "--backends",
        action="store_true",
        help="also try each backend on a few frames: maps, time and memory on a page",
    )


def _add_describe(commands: Commands) -> None:
    describe = add_command(
        commands,
        "describe",
        "pipeline.cli.run_pipeline:describe",
        "show the clips, frames and seconds of a dataset, and the saved steps of its training",
    )
    describe.add_argument("dataset")


def _add_catalog(commands: Commands) -> None:
    add_command(commands, "catalog", "pipeline.cli.run_pipeline:catalog", "list the datasets that `new --like` can add")


def _add_label(commands: Commands) -> None:
    label = add_command(
        commands,
        "label",
        "flows.label:run",
        "open a web page to name and correct the labels that were predicted for your footage",
    )
    label.add_argument("dataset")
    add_page_options(label)


def describe(dataset: str) -> None:
    from pipeline.engine.checkpoints import saved_models
    from pipeline.params.file import load
    from pipeline.preprocessing.clips import clip_table

    load(paths.PARAMS).require(dataset)
    print(*filter(None, [clip_table.describe(dataset), saved_models.describe(dataset)]), sep="\n\n")


def catalog() -> None:
    from pipeline.params.file import load_or_released

    all_params = load_or_released()
    for name in all_params.catalog():
        state = "added" if name in all_params.datasets() else all_params.command_to_add(name)
        print(f"{name:16}{all_params.entry(name).source.kind:15}{state}")
