"""Lets an unfinished training go on with another device or number of threads, and tells where it would go on."""

import shutil
from contextlib import suppress

from pipeline import params, paths
from pipeline.engine.job_kinds import Inputs
from pipeline.engine.keys import StageKeys
from pipeline.io.store import InUse
from pipeline.progress import notice
from pipeline.training.phase_cache import OTHER_MACHINE, PhaseCache, saved_step


def adopt_checkpoint(keys: StageKeys, inputs: Inputs, key: str) -> None:
    """Moves the saved state and the curves of the same training on another machine to `key`."""
    old, store = keys.unfinished_key(inputs), keys.store
    if old in (None, key):
        return
    assert old
    with suppress(InUse), store.locked(old, wait_seconds=0.0), store.locked(key, wait_seconds=0.0):
        shutil.rmtree(store.work(key))
        store.work_path(old).rename(store.work_path(key))
        with suppress(OSError):  # they may be in another project
            paths.watch(keys.dataset, keys.stage.name, old).rename(paths.watch(keys.dataset, keys.stage.name, key))
        notice(f"{keys.stage.name}@{keys.dataset}: {OTHER_MACHINE}")


def steps_done(keys: StageKeys, inputs: Inputs) -> int:
    """Returns the step after which a training would go on, or 0."""
    key = keys.unfinished_key(inputs)
    own_step = saved_step(keys.store.work_path(key)) if key else 0
    p = keys.sections.get("p")
    if not (keys.stage.takes("phases") and isinstance(p, params.Train)):
        return own_step
    return max(own_step, PhaseCache(keys.phases(inputs), p, machine={}).latest_step())
