"""The command `vid2vid run`, and the demos: all stages up to a target."""

import logging
from pathlib import Path

from flows import driver, environment, recomputing, run_queue, stage_locks
from flows import fine_tune as fine_tuning
from flows.logged_run import SUPERSEDED, RunEnding, logged
from flows.scheduler import Scheduler
from pipeline import paths
from pipeline.engine.stages import require_stage
from pipeline.engine.targets import Target, all_up_to
from pipeline.engine.unused_stages import is_unused
from pipeline.io import outputs
from pipeline.runtime import allocator, log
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
    quick: bool = False,
    fine_tune: bool = False,
) -> int:
    """Runs a stage after all stages that it depends on, if they are out of date. Returns the exit status.

    Without `stage`, it runs all stages of dvc.yaml.
    A dataset that is an example of the catalog is added to params.yaml first.
    """
    if stage:
        require_stage(stage)
    stages = [stage] if stage else all_up_to("report")
    targets = [Target(name, dataset) for name in stages]
    driver.check_options(dataset, path, recompute, dry=dry, trial=trial, sync=sync, quick=quick)
    if fine_tune:
        fine_tuning.check_options(recompute=recompute, trial=trial, allow_training=allow_training)
    if dry:
        with using_device(device):
            requested = fine_tuning.with_request(targets) if fine_tune else recomputing.with_request(recompute, targets)
            driver.show_dry_run(targets, requested, allow_training=allow_training, suggests=not fine_tune)
        return 0
    if trial:
        from pipeline.engine.trial import command  # a run with nothing to do must not wait for its imports

        with using_device(device), run_queue.registered(dataset, "vid2vid run --trial"):
            return command.run(dataset, stages).show()
    with logged(dataset) as ending:
        if not sync:
            driver.add_missing(dataset, path, quick=quick)  # what it writes must not depend on --device
        to_continue = SAME_COMMAND
        with using_device(device), run_queue.registered(dataset, "vid2vid run"):
            if recompute:
                recomputing.save_request(recompute, targets, allow_training=allow_training)
                options = (f" --stage {stage}" if stage else "") + (f" --device {device}" if device else "")
                to_continue = f"`vid2vid run {dataset}{options}`, without --recompute"
            if sync:
                status = _run_synced(targets, ending, allow_training=allow_training, fine_tune=fine_tune)
            else:
                if fine_tune:
                    with stage_locks.using_workspace(), outputs.clean_up_on_signals():
                        fine_tuning.save_request(targets)
                status = _run_up_to(targets, to_continue, allow_training=allow_training)
        if status:
            ending.result = "Failed"
    return status


def _run_synced(targets: list[Target], ending: RunEnding, *, allow_training: bool, fine_tune: bool) -> int:
    from flows.sync.synced_run import synced  # it imports DVC

    with synced(targets, fine_tune=fine_tune) as synced_run:
        status = _run_up_to(targets, SAME_COMMAND, allow_training=allow_training)
        synced_run.result = "failed" if status else "succeeded"
    if synced_run.is_superseded:
        ending.result = SUPERSEDED
    return status


def _run_up_to(targets: list[Target], to_continue: str, *, allow_training: bool) -> int:
    """Runs the targets, and shows the result of the first. `to_continue`: what to run after an interruption."""
    with stage_locks.using_workspace():
        prepared = driver.prepare(targets, allow_training=allow_training)
        scheduler, has_work = Scheduler(prepared), any(step.is_outdated for step in prepared.steps)
        try:
            with outputs.clean_up_on_signals():
                if has_work and environment.select_server():
                    environment.disable_telemetry()
                    with allocator.fast_imports():
                        from flows import command_runs  # imports Prefect

                    command_runs.run_stages(scheduler)
                else:
                    scheduler.run()
        except KeyboardInterrupt, SystemExit:
            log.write(logging.INFO, f"Interrupted; finished work is kept. To continue, run {to_continue}.", "stderr")
            raise
    is_test_only = prepared.all_params.entry(targets[0].dataset).is_test_only
    if scheduler.has_succeeded and is_unused(*targets[0], prepared.all_params) and not is_test_only:
        log.say(f"{targets[0]} is not used: see {paths.PARAMS}")
    elif scheduler.has_succeeded and not has_work:
        log.say(f"{targets[0]} is up to date")
    scheduler.show_result()
    return 0 if scheduler.has_succeeded else 1
