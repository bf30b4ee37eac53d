"""`python -m flows.stage NAME --dataset D`, which is the same as `vid2vid stage`: the command of every DVC stage.

If a Prefect server answers, it shows the stage as a flow run and its clips as tasks. The work is the same without one.
Most modules are imported only when they are needed: DVC also starts the stages that a data set does not use.
"""

import os
import sys
from collections.abc import Callable
from itertools import pairwise
from typing import TYPE_CHECKING
from uuid import UUID

import psutil  # type: ignore[import-untyped]

from flows import environment
from pipeline import params, paths
from pipeline.engine.stages import SCAN, STAGES, require_stage
from pipeline.engine.targets import Target, with_upstream
from pipeline.engine.unused_stages import skip_if_unused
from pipeline.errors import InputError, one_line
from pipeline.params.file import load
from pipeline.runtime import allocator, subprocesses, torchrun

if TYPE_CHECKING:
    from pipeline.engine.runner import StageSummary


def run_command(stage: str, dataset: str) -> int:
    """Runs the stage and prints its summary. Returns the exit status: 1 if any clip failed."""
    target, is_under_dvc = Target(stage, dataset), "DVC_STAGE" in os.environ
    abandoned = watch_dvc()
    try:
        if stage == SCAN:
            return _scan(dataset)
        require_stage(stage)
        if torchrun.this_process().rank > 0:  # started by torchrun; only process 0 writes results
            from pipeline.engine import runner

            runner.take_part(stage, dataset)  # computes this process's part of each training batch
            return 0
        if skip_if_unused(stage, dataset):
            if not is_under_dvc:  # DVC runs all stages, so this would be a line for each unused one
                print(f"{target}: not used, see {paths.PARAMS}")
            return 0
        if not run_and_report(target, environment.url_for_display(), abandoned=abandoned).failed:
            return 0
        problem = ""
    except InputError as error:
        problem = str(error)
    except KeyboardInterrupt:
        restore = f"; `dvc checkout {_dvc_name(target)}` brings the earlier output back" if is_under_dvc else ""
        print(f"{target}: interrupted; finished work is kept{restore}", file=sys.stderr)
        return 130
    if is_under_dvc and stage in STAGES and _restore_output(target) and problem and is_still_right(target):
        print(f"{target} keeps its output, which cannot be checked here: {one_line(problem)}", file=sys.stderr)
        return 0
    if problem:
        print(problem, file=sys.stderr)
    return 1


def run_and_report(
    target: Target,
    server: str,
    *,
    flow_run: UUID | None = None,
    is_checked: bool = False,
    abandoned: Callable[[], bool] | None = None,
) -> "StageSummary":
    """Runs a stage, and prints its summary and its errors. `server`: the address of a Prefect server that shows it.

    With `abandoned`, this process belongs to the stage, and ends when that is true or the stage is cancelled.
    """
    with allocator.fast_imports():
        from pipeline.engine import runner
    if server:
        environment.disable_telemetry()
        with allocator.fast_imports():
            from flows import stage_flow

        with stage_flow.open_display(target, server, flow_run) as display:
            if abandoned:
                subprocesses.terminate_when(lambda: abandoned() or display.is_cancelled())
            summary = display.summary = runner.run(*target, display, is_checked=is_checked)
    else:
        if abandoned:
            subprocesses.terminate_when(abandoned)
        summary = runner.run(*target, is_checked=is_checked)
    print(summary, flush=True)
    if not summary.failed and (page := target.folder / "index.html").is_file():
        print(f"open {page}", flush=True)
    for outcome in summary.bad_footage:
        print(f"left out: {outcome.problem}", file=sys.stderr)
    if summary.failed:
        print(summary.errors(), file=sys.stderr)
    return summary


def _scan(dataset: str) -> int:
    """Lists what DVC cannot see by itself. Without the footage, the list of raw files stays as it is."""
    with allocator.fast_imports():
        from pipeline.engine import file_hashes, raw_scan, stage_outputs

    all_params = load(paths.PARAMS)
    all_params.require(dataset)
    path = params.raw_path(all_params.entry(dataset).source)
    lacks_footage = path is not None and not (path.is_file() or (path.is_dir() and any(path.iterdir())))
    stage_outputs.adopt_outputs(dataset)  # before DVC removes any that was pulled
    if lacks_footage and paths.files_table(dataset).is_file():
        print(f"{path} has no footage, so {paths.files_table(dataset)} stays as it is", file=sys.stderr)
    else:
        raw_scan.list_raw_files(dataset)
    file_hashes.write(dataset, all_params.entry(dataset))
    return 0


def _restore_output(target: Target) -> bool:
    """Takes back the output that DVC has removed before it started the stage. Returns whether there is one now."""
    from flows.dvc_records import Recorder
    from pipeline.clips import clip_table

    try:
        Recorder().restore(target)
    except InputError as error:
        advice = f"`dvc pull {_dvc_name(target)}` may bring it back"
        print(f"DVC has removed {target.folder}, and its cache lacks it: {advice} ({error})", file=sys.stderr)
    has_output = paths.manifest(target.folder).is_file()
    if has_output and target.stage == "clips":  # DVC does not cache this list
        clip_table.write(target.dataset)
    return has_output


def is_still_right(target: Target) -> bool:
    """Returns whether the stage only lacks weights or a back-end, and has an output for these settings and inputs."""
    from pipeline.clips import raw_files
    from pipeline.engine.dry_run import DryRun

    try:
        all_params = load(paths.PARAMS)
        stages = with_upstream([target], all_params)
        files = {stage.dataset: raw_files.last_scan(stage.dataset) for stage in stages}
        step = DryRun(all_params, files).steps(stages)[-1]
    except InputError:
        return False
    return bool(step.problem) and not step.is_outdated


def _dvc_name(target: Target) -> str:
    is_of_tables = target.stage in STAGES and STAGES[target.stage].dvc_file == paths.TABLES_DVC_YAML
    return f"{paths.TABLES_DVC_YAML}:{target}" if is_of_tables else str(target)


def watch_dvc() -> Callable[[], bool]:
    """Returns a function that tells whether DVC has ended since this call."""
    stage = psutil.Process()
    parents = stage.parents() if "DVC_STAGE" in os.environ else []
    in_shell = bool(parents) and parents[0].cmdline()[-2:-1] == ["-c"]  # DVC may run `sh -c COMMAND`
    family = [stage, *parents[: 1 + in_shell]]
    # When a process ends, its children get another parent.
    return lambda: any(child.ppid() != parent.pid for child, parent in pairwise(family))


if __name__ == "__main__":
    from pipeline.__main__ import main

    main(["stage", *sys.argv[1:]])
