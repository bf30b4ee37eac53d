"""The commands `vid2vid run`, `demo`, `demo-face` and `demo-person`: `dvc repro` up to a stage with a web page."""

import subprocess
import sys
from pathlib import Path

from flows import dvc_commands, environment
from flows.last_run import LastRun
from pipeline import fingerprint, paths, progress
from pipeline.engine import preflight, store_admin
from pipeline.engine.stages import STAGES, require_stage
from pipeline.io import outputs
from pipeline.older_releases.projects import warn_of_older_blur
from pipeline.params.file import load
from pipeline.project import demos, new_dataset
from pipeline.project.create import create_if_missing, write_stages


def run(dataset: str, stage: str = "report", path: Path | None = None) -> int:
    """Runs a stage after all stages that it depends on, if they are out of date. Returns the exit status.

    A data set that is an example of the catalog is added to params.yaml first.
    """
    require_stage(stage)
    examples = load(paths.release("params.yaml"))
    if dataset in {*demos.DEMOS, *examples.datasets(), *examples.catalog()}:  # others exist only in a project
        create_if_missing()
    if dataset in demos.DEMOS:
        demos.add_missing(dataset)
    else:
        new_dataset.add_missing(dataset, path)
    labelled_by = load(paths.PARAMS).entry(dataset).segmentation.weights_from  # has the segmentation model
    status = _repro(stage, dataset, {dataset, labelled_by})
    page = paths.stage(dataset, stage) / "index.html"
    if status == 0 and page.is_file():
        if stage == "report" and load(paths.PARAMS).entry(dataset).segmentation.backend:
            print(f"\nTo draw on the labels: vid2vid play {dataset}", end="")
        if (warnings := paths.warnings(page.parent)).is_file():
            print("\nPlease check:", *warnings.read_text(encoding="utf-8").splitlines(), sep="\n  ")
        if stage == "report":
            warn_of_older_blur(dataset, STAGES[stage].version)
        if result := next(filter(Path.is_file, map(page.with_name, ("result.mov", "result.mp4"))), None):
            print(f"\nThe result is {result}", end="")
        print(f"\nOpen this page in a browser: {page.absolute().as_uri()}")
    return status


def _repro(stage: str, dataset: str, datasets: set[str]) -> int:
    """`datasets`: all whose stages may run."""
    target, file = f"{stage}@{dataset}", ""
    # they compare methods, which a plain `dvc repro` should not do, so they have their own file
    if stage in ("methods", "tables"):
        file = f"{paths.TABLES_DVC_YAML}:"
        if not paths.TABLES_DVC_YAML.exists():
            write_stages(paths.TABLES_DVC_YAML)
    for name in datasets:
        store_admin.list_raw_files(name)
    last_run = LastRun(target, datasets)
    is_edited = bool(fingerprint.edited(fingerprint.all_modules()))
    has_new_backend = any(any(store_admin.own_backends(name).values()) for name in datasets)
    if not is_edited and not has_new_backend and last_run.is_current():
        print(f"{target} is up to date")
        return 0

    for name in datasets:
        store_admin.adopt_outputs(name)
    options = dvc_commands.options_to_heal(datasets)
    if is_edited and Path.cwd() != paths.CHECKOUT:  # there, dvc.yaml lists the code
        options.append("--force")  # each stage then computes only what its code has changed
    command = [*dvc_commands.QUIET_DVC, *dvc_commands.REPRO, *options, f"{file}{target}"]  # the stages still print
    sys.stdout.flush()  # before they do
    dvc_commands.allow_drives_without_locks()
    status = run_to_end(command, **{preflight.TARGETS: target}, **_without_unusable_server())
    earlier = preflight.upstream(STAGES[stage]) - {"segmentation_model"}  # that may belong to another data set
    has_outputs = all(paths.manifest(paths.stage(dataset, name)).is_file() for name in earlier)
    # somebody may have deleted some meanwhile
    if status == 0 and not is_edited and has_outputs and not store_admin.incomplete(dataset):
        last_run.remember()
    return status


def _without_unusable_server() -> dict[str, str]:
    """Returns variables that keep the stages from a Prefect server that cannot be used.

    Otherwise, each of them would say so.
    """
    if url := environment.url_for_display():
        environment.keep_quiet()
        from flows import connection  # imports Prefect

        if problem := connection.check(url):
            progress.notice(f"{problem}: the run goes on without it")
            return {environment.API_URL: ""}
    return {}


def run_to_end(command: list[str], **variables: str) -> int:
    """Returns the exit status.

    After Ctrl-C or SIGTERM, waits until the stage has saved its work and DVC has released its locks.
    """
    with outputs.cleaning_up(), subprocess.Popen(command, env=environment.variables(**variables)) as dvc:
        try:
            return dvc.wait()
        except (KeyboardInterrupt, SystemExit) as stopped:
            # Ctrl-C reaches all processes of the terminal, but SIGTERM only this one
            if isinstance(stopped, SystemExit):
                dvc.terminate()
            dvc.wait()
            print("To continue, run the same command again.", file=progress.STDERR)
            raise


if __name__ == "__main__":
    from pipeline.__main__ import main

    main(["run", *sys.argv[1:]])
