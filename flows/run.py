"""The command `vid2vid run`, and the demos: all stages up to a target, one after the other."""

import json
import logging
import sys
from pathlib import Path

from flows import driver, environment, recomputing, stage_locks
from flows.logged_run import SUPERSEDED, RunEnding, logged
from pipeline import paths
from pipeline.engine.dry_run import table
from pipeline.engine.runner import StageSummary
from pipeline.engine.stages import STAGES, require_stage
from pipeline.engine.targets import Target, all_up_to
from pipeline.engine.unused_stages import is_unused
from pipeline.errors import InputError, with_unit
from pipeline.io import outputs
from pipeline.older_releases.projects import warn_of_older_blur
from pipeline.params import metrics
from pipeline.params.file import Params, load
from pipeline.preprocessing.dataset.page_address import quality_page_hint
from pipeline.runtime import log, progress
from pipeline.runtime.machine_variables import using_device

SAME_COMMAND = "the same command again"


def run(
    dataset: str,
    stage: str | None = None,
    path: Path | None = None,
    dry: bool = False,
    trial: bool = False,
    recompute: str | None = None,
    sync: bool = False,
    allow_training: bool = True,
    device: str | None = None,
) -> int:
    """Runs a stage after all stages that it depends on, if they are out of date. Returns the exit status.

    Without `stage`, it runs all stages of dvc.yaml.
    A data set that is an example of the catalog is added to params.yaml first.
    """
    for name in filter(None, (stage, recompute)):
        require_stage(name)
    stages = [stage] if stage else all_up_to("report")
    targets = [Target(name, dataset) for name in stages]
    if dry or trial:
        driver.require_added(dataset, path, "--dry" if dry else "--trial")
        if sync:
            progress.notice("--dry and --trial pull nothing, so they show the state of this clone")
    if dry:
        with using_device(device):
            all_params = recomputing.with_request(recompute, targets) if recompute else load(paths.PARAMS)
            return _show_dry_run(targets, all_params, allow_training=allow_training)
    if trial:
        if recompute:
            raise InputError("--trial recomputes its sample anyway: leave out --recompute")
        from pipeline.engine.trial import command  # a run with nothing to do must not wait for its imports

        with using_device(device):
            return command.run(dataset, stages).show()
    if sync and (recompute or path):
        raise InputError("--sync needs committed settings, but --recompute and --path change them: omit --sync")
    with logged(dataset) as ending:
        if not sync:
            driver.add_missing(dataset, path)  # what it writes must not depend on --device
        to_continue = SAME_COMMAND
        with using_device(device):
            if recompute:
                recomputing.save_request(recompute, targets, allow_training=allow_training)
                options = "".join(
                    f" --{name} {value}" for name, value in [("stage", stage), ("device", device)] if value
                )
                to_continue = f"`vid2vid run {dataset}{options}`, without --recompute"
            if sync:
                status = _run_synced(targets, ending, allow_training=allow_training)
            else:
                status = _run_up_to(targets, to_continue, allow_training=allow_training)
        if status:
            ending.result = "Failed"
    return status


def _run_synced(targets: list[Target], ending: RunEnding, *, allow_training: bool) -> int:
    from flows.sync.synced_run import synced  # it imports DVC

    with synced(targets) as synced_run:
        status = _run_up_to(targets, SAME_COMMAND, allow_training=allow_training)
        synced_run.result = "failed" if status else "succeeded"
    if synced_run.is_superseded:
        ending.result = SUPERSEDED
    return status


def _run_up_to(targets: list[Target], to_continue: str, *, allow_training: bool) -> int:
    """Runs the targets, and shows the result of the first. `to_continue`: what to run after an interruption."""
    target = targets[0]
    stage, dataset = target
    with stage_locks.using_workspace():
        prepared = driver.prepare(targets, allow_training=allow_training)
        summaries = _run_stages(prepared, to_continue) if prepared.steps else []
    status = 1 if any(summary.failed for summary in summaries) else 0
    if is_unused(*target, prepared.all_params):
        print(f"{target} is not used: see {paths.PARAMS}")
    elif status == 0 and not any(step.is_outdated for step in prepared.steps):
        print(f"{target} is up to date")
    if status == 0 and (target.folder / "index.html").is_file():
        _show_result(target)
    if status == 0 and stage == "dataset" and not is_unused("quality_page", dataset, prepared.all_params):
        print(quality_page_hint(dataset))
    return status


def _show_dry_run(targets: list[Target], all_params: Params, *, allow_training: bool) -> int:
    target, steps = targets[0], driver.dry_run(targets, all_params, count_clips=True)
    print(*table.lines(steps), *table.lost_steps(steps), sep="\n")
    if is_unused(*target, all_params):
        print(f"{target} is not used: see {paths.PARAMS}")
    listed = {step.target.stage for step in steps}
    others = [name for name, stage in STAGES.items() if name not in listed and stage.dvc_file == paths.DVC_YAML]
    if used := [name for name in others if not is_unused(name, target.dataset, all_params)]:
        print(f"Not part of this run: {', '.join(used)}; see --stage")
    sys.stdout.flush()  # before an error
    driver.require_runnable(steps, all_params)
    if not allow_training:
        driver.require_trained(steps)
    return 0


def _run_stages(prepared: driver.PreparedRun, to_continue: str) -> list[StageSummary]:
    """Runs one stage after the other, until one fails. Returns the summaries of those that were not up to date.

    After Ctrl-C or SIGTERM, a training first saves its state.
    """
    for line in prepared.rerun_messages():
        log.say(line)
    server, summaries = _usable_server(), []
    try:
        with outputs.clean_up_on_signals(), prepared.running():
            for step in prepared.steps:
                if summary := prepared.run_stage(step, server):
                    summaries.append(summary)
                    if summary.failed:
                        return summaries
    except (KeyboardInterrupt, SystemExit):
        log.write(logging.INFO, f"Interrupted; finished work is kept. To continue, run {to_continue}.", "stderr")
        raise
    prepared.remember_success()
    return summaries


def _show_result(target: Target) -> None:
    page = target.folder / "index.html"
    if target.stage == "report":
        _show_main_scores(target.dataset)
    if target.stage == "report" and load(paths.PARAMS).entry(target.dataset).segmentation.backend:
        print(f"\nTo draw on the labels: vid2vid play {target.dataset}", end="")
    if (warnings := paths.warnings(target.folder)).is_file():
        print("\nPlease check:")
        for line in warnings.read_text(encoding="utf-8").splitlines():
            log.write(logging.WARNING, f"  {line}", "stdout")
    if target.stage == "report":
        warn_of_older_blur(target.dataset, STAGES[target.stage].version)
    if result := next(filter(Path.is_file, map(page.with_name, ("result.mov", "result.mp4"))), None):
        print(f"\nThe result is {result}", end="")
    log.say(f"\nOpen this page in a browser: {page.absolute().as_uri()}")


def _show_main_scores(dataset: str) -> None:
    """Prints the main scores of the model beside those of a baseline."""
    file = paths.stage(dataset, "evaluate") / "metrics.json"
    if not file.is_file():  # as after a `dvc pull` of the report alone
        return
    scores = json.loads(file.read_text())
    methods = [method for method in metrics.METHOD_LABELS if method in scores][:2]
    main = [metric for metric in metrics.METRICS if metric.is_main]
    title = f"Scores on {with_unit(scores['test']['frames'], 'test frame')} (arrows point to the better values):"
    log.say(f"\n{title}\n{metrics.format_table(scores, methods, main)}")


def _usable_server() -> str:
    """Returns the address of the Prefect server that shows the stages, or an empty string."""
    if url := environment.url_for_display():
        environment.disable_telemetry()
        from flows import connection  # imports Prefect

        if problem := connection.check(url):
            progress.notice(f"{problem}: the run continues without it", logging.WARNING)
            return ""
    return url


if __name__ == "__main__":
    from pipeline.__main__ import main

    main(["run", *sys.argv[1:]])
