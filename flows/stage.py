"""`python -m flows.stage NAME --dataset D`, which is the same as `vid2vid stage`: the command of every DVC stage.

If a Prefect server answers, it shows the stage as a flow run and its clips as tasks. The work is the same without one.
"""

import json
import os
import sys
from collections.abc import Callable
from contextlib import suppress
from itertools import pairwise
from pathlib import Path

import psutil  # type: ignore[import-untyped]

from flows import environment
from pipeline import launch, paths
from pipeline.engine.stages import STAGES, require_stage, skip_if_unused
from pipeline.errors import InputError
from pipeline.params.file import load

MODULE = "flows.stage"
"""The module that torchrun runs. Tests run another one."""


def run_command(stage: str, dataset: str) -> int:
    """Runs the stage and prints its summary. Returns the exit status: 1 if any clip failed."""
    abandoned = watch_dvc()
    try:
        require_stage(stage)
        process = launch.this_process()
        if process.rank > 0:  # started by torchrun; only process 0 writes results
            from pipeline.engine import runner

            runner.take_part(stage, dataset)  # computes this process's part of each training batch
            return 0
        if skip_if_unused(stage, dataset):
            if "DVC_STAGE" not in os.environ:  # DVC runs all stages, so this would be a line for each unused one
                print(f"{stage}@{dataset}: not used, see {paths.PARAMS}")
            return 0
        if STAGES[stage].distributed and process.world_size == 1:
            from pipeline.engine import preflight

            if (processes := preflight.training_processes(stage, dataset, load(paths.PARAMS))) > 1:
                launch.terminate_when(abandoned)
                threads = load(paths.PARAMS).machine.threads
                return 0 if launch.torchrun(processes, threads, ["-m", MODULE, stage, "--dataset", dataset]) else 1
        # Prefect and the runner are imported only when they are needed, because that takes seconds.
        if url := environment.url_for_display():
            environment.keep_quiet()
            with launch.fast_imports():
                from flows import stage_flow

            summary = stage_flow.run(stage, dataset, url, abandoned)
        else:
            with launch.fast_imports():
                from pipeline.engine import runner

            launch.terminate_when(abandoned)
            summary = runner.run(stage, dataset)
    except InputError as error:
        print(error, file=sys.stderr)
        _tell_flow(stage, dataset, errors=str(error))
        return 1
    except KeyboardInterrupt:
        print(f"{stage}@{dataset}: interrupted; finished work is kept", file=sys.stderr)
        return 130
    print(summary, flush=True)
    page = paths.stage(dataset, stage) / "index.html"
    if page.is_file():
        print(f"open {page}", flush=True)
    for outcome in summary.bad_footage:
        print(f"left out: {outcome.problem}", file=sys.stderr)
    if summary.failed:
        print(summary.errors(), file=sys.stderr)
    _tell_flow(stage, dataset, summary.counts(), summary.errors())
    return 1 if summary.failed else 0


def watch_dvc() -> Callable[[], bool]:
    """Returns a function that tells whether DVC, or the flow run that started it, has ended since this call."""
    stage = psutil.Process()
    parents = stage.parents() if "DVC_STAGE" in os.environ else []
    in_shell = bool(parents) and parents[0].cmdline()[-2:-1] == ["-c"]  # DVC may run `sh -c COMMAND`
    family = [stage, *parents[: 1 + in_shell + (environment.PARENT_FLOW_RUN in os.environ)]]
    # When a process ends, its children get another parent.
    return lambda: any(child.ppid() != parent.pid for child, parent in pairwise(family))


def _tell_flow(stage: str, dataset: str, counts: str = "", errors: str = "") -> None:
    if file := os.environ.get(environment.RESULT_FILE):
        with suppress(OSError), Path(file).open("a") as results:  # the disk may be full
            print(json.dumps({"target": [stage, dataset], "counts": counts, "errors": errors}), file=results)


if __name__ == "__main__":
    from pipeline.__main__ import main

    main(["stage", *sys.argv[1:]])
