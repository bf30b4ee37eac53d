"""`vid2vid run --recompute STAGE`: gives the stage a new number in its entry, and so new keys. Nothing is deleted.

The number is the time. A counter would come back after `git checkout`, or in another entry, and find stored results.
"""

import os
from datetime import UTC, datetime

from flows import driver
from pipeline import paths
from pipeline.engine.targets import Target, with_upstream
from pipeline.engine.unused_stages import is_unused
from pipeline.errors import InputError
from pipeline.params.file import Params, load
from pipeline.project import edit_params, migration
from pipeline.runtime.progress import notice


def with_request(stage: str | None, targets: list[Target], time: datetime | None = None) -> Params:
    """Returns the settings with which a run of these targets recomputes the stage, if one is given."""
    all_params, dataset = load(paths.PARAMS), targets[0].dataset
    if not stage:
        return all_params
    if is_unused(stage, dataset, all_params):
        raise InputError(f"--recompute {stage}: {dataset} does not use this stage")
    if Target(stage, dataset) not in with_upstream(targets, all_params):
        raise InputError(f"--recompute {stage}: this stage is not part of the run: add --stage {stage}")
    entry = all_params.entry(dataset)
    now = _as_number(time or datetime.now(UTC))
    numbers = entry.recompute | {stage: max(now, entry.recompute.get(stage, 0) + 1)}
    return all_params.with_entry(dataset, entry.model_copy(update={"recompute": numbers}))


def save_request(
    stage: str, targets: list[Target], *, allow_training: bool = True, time: datetime | None = None
) -> None:
    """Writes the number to params.yaml. Raises InputError first if the run would be refused."""
    if int(os.environ.get("SLURM_RESTART_COUNT") or 0):
        notice("Slurm has requeued this job, so it resumes the stages that --recompute has begun")
        return
    requested, dataset = with_request(stage, targets, time), targets[0].dataset
    driver.require_runnable(driver.dry_run(targets, requested), requested, allow_training=allow_training)
    numbers = requested.entry(dataset).recompute
    with edit_params.editing() as content:
        edit_params.put(content, ["datasets", dataset, "recompute"], numbers)
        if stage == "clips":
            migration.drop_old_values(content, ["datasets", dataset])


def is_saved(stage: str, dataset: str, time: datetime) -> bool:
    """Returns whether params.yaml has the request of this time, or a later one."""
    return load(paths.PARAMS).entry(dataset).recompute.get(stage, 0) >= _as_number(time)


def _as_number(time: datetime) -> int:
    return int(time.astimezone(UTC).strftime("%Y%m%d%H%M%S"))
