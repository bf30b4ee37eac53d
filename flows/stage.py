"""`python -m flows.stage NAME --dataset D`, which is the same as `vid2vid stage`: the command of every DVC stage.

If a Prefect server answers, the stage is a flow run. The work is the same without one.
Most modules are imported only when they are needed: DVC also starts the stages that a dataset does not use.
"""

import logging
import os
import signal
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from itertools import pairwise

import psutil  # type: ignore[import-untyped]

from flows import environment, run_queue, stage_locks
from pipeline import paths
from pipeline.engine import main_scores
from pipeline.engine.stages import SCAN, STAGES, require_stage
from pipeline.engine.targets import Target
from pipeline.engine.unused_stages import skip_if_unused
from pipeline.errors import InputError, one_line
from pipeline.io import outputs
from pipeline.io.store import WAIT_SECONDS, Store
from pipeline.params.file import load
from pipeline.runtime import allocator, log, subprocesses, torchrun, watchdog


def run_command(stage: str, dataset: str) -> int:
    """Runs the stage and prints its summary. Returns the exit status: 1 if any clip failed."""
    target, parents = Target(stage, dataset), _processes_of_dvc()
    abandoned = watch_dvc()
    try:
        if stage == SCAN:
            with (
                _registered(dataset),
                stage_locks.file_lock(paths.files_table(dataset), WAIT_SECONDS) if parents else nullcontext(),
            ):
                return _scan(dataset)
        require_stage(stage)
        if target.is_frozen:
            print(f"{target} is frozen, so it stays as it is")
            return 0
        if torchrun.this_process().rank > 0:  # started by torchrun; only process 0 writes results
            from pipeline.engine import runner

            with _ending_together():
                runner.take_part(stage, dataset)  # computes this process's part of each training batch
            return 0
        if skip_if_unused(stage, dataset):
            print(f"{target}: not used by this dataset")
            _finish(target)
            return 0
    except InputError as error:
        print(error, file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130

    from flows.logged_run import SIGNAL_OF_STATUS, logged

    try:
        with logged("dvc", leader=parents[-1]) if parents else logged(f"{stage}-{dataset}") as ending:
            ending.prefix = f"{target}: "
            if status := _run_stage(target, abandoned, is_under_dvc=bool(parents)):
                ending.result = "Failed"
            else:
                _finish(target)
    except KeyboardInterrupt:
        return 130
    except SystemExit as stop:  # DVC and torchrun must see which signal has ended it
        if number := SIGNAL_OF_STATUS.get(stop.code):
            signal.raise_signal(number)
        raise
    return status


def _run_stage(target: Target, abandoned: Callable[[], bool], *, is_under_dvc: bool) -> int:
    """Runs a stage that is used. Under DVC, one that fails gets its earlier output back."""
    problem = ""
    try:
        with outputs.clean_up_on_signals(), _ending_together(), _holding_locks(target, is_under_dvc=is_under_dvc):
            if _update_output(target, abandoned, is_under_dvc=is_under_dvc):
                return 0
    except InputError as error:
        problem = str(error)
    except KeyboardInterrupt, SystemExit:
        restore = f"; `dvc checkout {_dvc_name(target)}` brings the earlier output back" if is_under_dvc else ""
        log.write(logging.INFO, f"{target}: interrupted; finished work is kept{restore}", "stderr")
        raise
    is_restored = is_under_dvc and _restore_output(target)
    if is_restored and problem:
        from flows.driver import forecast

        if forecast(target).is_kept:
            log.warn(f"{target} keeps its output, which cannot be checked here: {one_line(problem)}")
            return 0
    if problem:
        log.error(problem)
    return 1


def _update_output(target: Target, abandoned: Callable[[], bool], *, is_under_dvc: bool) -> bool:
    """Computes the output, or keeps it if its footage is absent. Returns False if any clip failed."""
    with allocator.fast_imports():
        from pipeline.engine import versions

    all_params = load(paths.PARAMS)
    versions.require_updated(all_params, [target.dataset])
    if is_under_dvc and STAGES[target.stage].per == "sequence" and all_params.entry(target.dataset).clips.keep_older:
        _restore_output(target)  # DVC has removed the clips of an older release, which the stage needs to reuse them
    if _is_kept_without_footage(target, is_under_dvc=is_under_dvc):
        return True
    subprocesses.terminate_when(abandoned)
    if not (has_succeeded := _run_in_flow(target)):
        torchrun.report_failure(Store(paths.store()).temporary, f"{target} has failed")
    return has_succeeded


def _finish(target: Target) -> None:
    """Updates the files that describe the output."""
    main_scores.update(target.dataset, target.stage)
    if "DVC_STAGE" in os.environ:
        from pipeline.engine.cache import file_hashes

        main_scores.restore(target.dataset, finished=target.stage)
        # DVC records the hashes next. After `-s` or `--downstream`, no scan has updated them.
        file_hashes.write(target.dataset, load(paths.PARAMS).entry(target.dataset))


@contextmanager
def _holding_locks(target: Target, *, is_under_dvc: bool) -> Iterator[None]:
    """Keeps deployments and synced runs waiting. Under DVC, it also locks the files of the stage."""
    with _registered(target.dataset), ExitStack() as locks:
        if stage_locks.DVC_TMP.parent.is_dir():
            locks.enter_context(stage_locks.using_workspace())
        if is_under_dvc:
            locks.enter_context(_locking_files(target))
        yield


@contextmanager
def _locking_files(target: Target) -> Iterator[None]:
    with stage_locks.file_lock(target.folder, WAIT_SECONDS):
        from flows.dvc_records import Recorder

        with (recorder := Recorder()).claiming(target, has_lock=True):
            yield
            recorder.hash_outputs(target)


@contextmanager
def _ending_together() -> Iterator[None]:
    """Under torchrun, ends this process if another one fails, or if the training hangs."""
    with torchrun.failing_together(Store(paths.store()).temporary):  # also if this process rejects its settings
        stall_seconds = load(paths.PARAMS).machine.stall_seconds if torchrun.this_process().world_size > 1 else None
        with watchdog.watching(stall_seconds, log.error):
            yield


def _run_in_flow(target: Target) -> bool:
    """Runs the stage, as a flow run if a server answers. Returns False if any clip failed."""
    if not environment.select_server():
        from flows import driver

        return not driver.run_and_report(target).failed
    environment.disable_telemetry()
    with allocator.fast_imports():
        from flows import command_runs

    own_tags = [f"dataset:{target.dataset}"]
    if experiment := os.environ.get("DVC_EXP_NAME"):
        own_tags.append(f"experiment:{experiment}")
    elif parents := _processes_of_dvc():  # the stages of one DVC command share a tag
        own_tags.append(f"repro:{time.strftime('%Y%m%d-%H%M%S', time.localtime(parents[-1].create_time()))}")
    return command_runs.run_stage(target, own_tags).has_output


def _is_kept_without_footage(target: Target, *, is_under_dvc: bool) -> bool:
    """Returns whether the stage lacks its footage, and its output stays. Raises InputError if that is out of date."""
    with allocator.fast_imports():
        from flows.driver import forecast
        from pipeline.engine import absent_footage

    entry = load(paths.PARAMS).entry(target.dataset)
    if not (absent_footage.is_read_by(STAGES[target.stage], entry) and absent_footage.is_absent(target.dataset, entry)):
        return False
    if is_under_dvc:
        _restore_output(target)
    step = forecast(target)
    if step.needs_footage:
        raise InputError(step.problem)
    return step.is_kept


def _scan(dataset: str) -> int:
    """Lists what DVC cannot see by itself."""
    with allocator.fast_imports():
        from pipeline.engine import raw_scan, versions
        from pipeline.engine.cache import file_hashes

    versions.require_updated(load(paths.PARAMS), [dataset])
    if baseline := os.environ.get("DVC_EXP_BASELINE_REV"):
        from flows import overrides

        overrides.require_effect(baseline, _processes_of_dvc()[-1].cmdline())
    raw_scan.scan(dataset)  # it also stores pulled results, before DVC removes any
    file_hashes.write(dataset, load(paths.PARAMS).entry(dataset))
    main_scores.restore(dataset)
    return 0


def _restore_output(target: Target) -> bool:
    """Takes back the output that DVC has removed before it started the stage. Returns whether there is one now."""
    from flows.dvc_records import Recorder
    from pipeline.preprocessing.clips import clip_table

    try:
        Recorder().restore(target)
    except InputError as error:
        advice = f"`dvc pull {_dvc_name(target)}` may bring it back"
        log.warn(f"DVC has removed {target.folder}, and its cache lacks it: {advice} ({one_line(error)})")
    has_output = paths.manifest(target.folder).is_file()
    if has_output and STAGES[target.stage].per == "sequence":  # DVC does not cache this list
        clip_table.write(target.dataset)
    return has_output


def _dvc_name(target: Target) -> str:
    is_of_tables = target.stage in STAGES and STAGES[target.stage].dvc_file == paths.TABLES_DVC_YAML
    return f"{paths.TABLES_DVC_YAML}:{target}" if is_of_tables else str(target)


def _processes_of_dvc() -> list[psutil.Process]:
    """Returns the parents of this process up to DVC, if that has started it."""
    parents = psutil.Process().parents() if "DVC_STAGE" in os.environ else []
    in_shell = bool(parents) and parents[0].cmdline()[-2:-1] == ["-c"]  # DVC may run `sh -c COMMAND`
    return list(parents[: 1 + in_shell])


def _registered(dataset: str) -> AbstractContextManager[object]:
    """Makes deployments wait for this command. Under DVC, they also wait for its later stages."""
    parents = _processes_of_dvc()
    return run_queue.registered(dataset, "vid2vid stage", dvc=parents[-1] if parents else None)


def watch_dvc() -> Callable[[], bool]:
    """Returns a function that tells whether DVC has ended since this call."""
    family = [psutil.Process(), *_processes_of_dvc()]
    # When a process ends, its children get another parent.
    return lambda: any(child.ppid() != parent.pid for child, parent in pairwise(family))


if __name__ == "__main__":
    from pipeline.__main__ import main

    main(["stage", *sys.argv[1:]])
