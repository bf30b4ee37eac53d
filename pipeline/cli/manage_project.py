"""The commands that update a project, and manage its store and weights. Also those that DVC calls."""

from pathlib import Path

from pipeline import paths
from pipeline.cli.command import Commands, add_command
from pipeline.errors import InputError

TITLE = "Manage a project"


def add_commands(commands: Commands) -> None:
    _add_update(commands)
    _add_store(commands)
    _add_weights(commands)
    _add_scan(commands)
    _add_stage(commands)


def _add_update(commands: Commands) -> None:
    add_command(commands, "update", "flows.update:run", "migrate this project to this release, without retraining")


def _add_store(commands: Commands) -> None:
    store = add_command(
        commands, "store", "pipeline.cli.manage_project:store", "show the size of stored results, or remove unused ones"
    )
    store.add_argument("action", nargs="?", choices=["size", "prune"], default="size")
    store.add_argument(
        "--unfinished",
        action="store_true",
        help="prune: also remove what interrupted stages and training runs have finished",
    )


def _add_weights(commands: Commands) -> None:
    weights = commands.add_parser("weights", description="manage pretrained weights")
    actions = weights.add_subparsers(required=True, metavar="ACTION")
    add_command(actions, "list", "pipeline.weights:show", "list all names and whether the files have been downloaded")
    fetch = add_command(actions, "fetch", "pipeline.cli.manage_project:fetch_weights", "download weights")
    what = fetch.add_mutually_exclusive_group(required=True)
    what.add_argument("names", nargs="*", default=[], metavar="NAME")
    what.add_argument("--for", dest="dataset", help="all weights that this dataset needs")
    what.add_argument("--packaged", action="store_true", help="all that are otherwise downloaded on first use")
    verify = add_command(actions, "verify", "pipeline.weights:verify", "check the hashes of downloaded files")
    verify.add_argument("names", nargs="*", metavar="NAME", help="default: all downloaded files")
    add = add_command(actions, "add", "pipeline.weights:add", "use a file that you have already downloaded")
    add.add_argument("name")
    add.add_argument("file", type=Path)


def _add_scan(commands: Commands) -> None:
    scan = add_command(
        commands, "scan", "pipeline.cli.manage_project:scan", "list the raw files for DVC; every run does that first"
    )
    scan.add_argument("datasets", nargs="*", metavar="DATASET", help="default: all datasets in params.yaml")


def _add_stage(commands: Commands) -> None:
    stage = add_command(
        commands, "stage", "flows.stage:run_command", "run one stage of one dataset; the stages in dvc.yaml call it"
    )
    stage.add_argument("stage")
    stage.add_argument("--dataset", required=True)


def store(action: str, unfinished: bool) -> None:
    from pipeline.engine.cache import store_admin
    from pipeline.params.file import load

    if unfinished and action != "prune":
        raise InputError("--unfinished needs the action prune: vid2vid store prune --unfinished")
    if action == "prune":
        load(paths.PARAMS)  # in another folder, every result would seem unused
        store_admin.prune(unfinished)
    else:
        store_admin.show_size()


def fetch_weights(names: list[str], dataset: str | None, packaged: bool) -> None:
    from pipeline import weights
    from pipeline.engine import needed_weights
    from pipeline.params.file import load

    if packaged:
        names = [entry.name for entry in weights.table().values() if entry.comes_when_needed]
    if dataset:
        names = needed_weights.names_of_weights(dataset, load(paths.PARAMS))
        print(f"{dataset} uses {', '.join(names) or 'no weights that have a name'}")
    weights.fetch(names)


def scan(datasets: list[str]) -> None:
    from pipeline.engine import raw_scan
    from pipeline.params.file import load

    for dataset in datasets or load(paths.PARAMS).datasets():
        files = raw_scan.scan(dataset)
        print(f"{dataset}: {len(files)} files, {sum(file['bytes'] for file in files) / 1e6:.1f} MB")
