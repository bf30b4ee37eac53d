"""The command `vid2vid run`, and the demos: all stages up to a target, one after the other."""

import subprocess
import sys
from itertools import groupby
from pathlib import Path

from flows import driver, dvc_commands, environment
from pipeline import paths, progress
from pipeline.engine.dry_run import table
from pipeline.engine.stages import STAGES, Target, is_unused, require_stage
from pipeline.io import outputs
from pipeline.older_releases.projects import warn_of_older_blur
from pipeline.params.file import load


def run(dataset: str, stage: str = "report", path: Path | None = None, dry: bool = False, trial: bool = False) -> int:
    """Runs a stage after all stages that it depends on, if they are out of date. Returns the exit status.

    A data set that is an example of the catalog is added to params.yaml first.
    """
    require_stage(stage)
    target = Target(stage, dataset)
    if dry or trial:
        driver.require_added(dataset, path, "--dry" if dry else "--trial")
    if dry:
        return _show_dry_run(target)
    if trial:
        from pipeline.engine.trial import command  # a run with nothing to do must not wait for its imports

        return command.run(dataset, [stage]).show()
    driver.add_missing(dataset, path)
    prepared = driver.prepare([target])
    status = _repro(prepared) if prepared.steps else 0
    if is_unused(*target, prepared.all_params):
        print(f"{target} is not used: see {paths.PARAMS}")
    elif status == 0 and not prepared.outdated:
        print(f"{target} is up to date")
    if status == 0 and (target.folder / "index.html").is_file():
        _show_result(target)
    return status


def _show_dry_run(target: Target) -> int:
    all_params = load(paths.PARAMS)
    steps = driver.dry_run([target], count_clips=True)
    print(*table.lines(steps), sep="\n")
    if not steps[-1].is_used:
        print(f"{target} is not used: see {paths.PARAMS}")
    listed = {step.target.stage for step in steps}
    others = [name for name, stage in STAGES.items() if name not in listed and stage.dvc_file == paths.DVC_YAML]
    if used := [name for name in others if not is_unused(name, target.dataset, all_params)]:
        print(f"Not part of this run: {', '.join(used)}; see --stage")
    sys.stdout.flush()  # before an error
    driver.require_runnable(steps, all_params)
    return 0


def _repro(prepared: driver.Run) -> int:
    """Returns the exit status. All stages that will be started are forced, so that they can share a call of DVC."""
    for line in prepared.repetitions():
        print(line)
    sys.stdout.flush()  # before the stages print
    variables = prepared.variables() | _without_unusable_server()
    for force, stages in groupby([*prepared.unaffected, *prepared.affected], lambda stage: stage in prepared.starting):
        if status := run_to_end(dvc_commands.repro_command(stages, force=force), **variables):
            return status
    prepared.succeeded()
    return 0


def _show_result(target: Target) -> None:
    page = target.folder / "index.html"
    if target.stage == "report" and load(paths.PARAMS).entry(target.dataset).segmentation.backend:
        print(f"\nTo draw on the labels: vid2vid play {target.dataset}", end="")
    if (warnings := paths.warnings(target.folder)).is_file():
        print("\nPlease check:", *warnings.read_text(encoding="utf-8").splitlines(), sep="\n  ")
    if target.stage == "report":
        warn_of_older_blur(target.dataset, STAGES[target.stage].version)
    if result := next(filter(Path.is_file, map(page.with_name, ("result.mov", "result.mp4"))), None):
        print(f"\nThe result is {result}", end="")
    print(f"\nOpen this page in a browser: {page.absolute().as_uri()}")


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
