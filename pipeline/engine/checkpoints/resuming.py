"""Lets unfinished training resume with another device or number of threads, and tells where it would resume."""

import shutil
from contextlib import suppress

from pipeline import params, paths
from pipeline.engine.cache.training_keys import TrainingKeys
from pipeline.engine.job_interface import Inputs
from pipeline.io.store import InUse
from pipeline.runtime.progress import notice
from pipeline.training.phase_cache import OTHER_MACHINE, PhaseCache, saved_step
from pipeline.training.saved_steps import find_saved_steps


def adopt_checkpoint(keys: TrainingKeys, inputs: Inputs, key: str) -> None:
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


def steps_done(keys: TrainingKeys, inputs: Inputs) -> int:
    """Returns the step after which training would resume, or 0."""
    key = keys.unfinished_key(inputs)
    own_step = saved_step(keys.store.work_path(key)) if key else 0
    p, cache = keys.sections.get("p"), _phase_cache(keys, inputs)
    if not isinstance(p, params.Train):
        return own_step
    saved = find_saved_steps(cache, keys.unstopped(inputs))
    usable = [step for step in saved if step == p.early_stop or (step <= p.last_step and not saved[step].generator)]
    return max([own_step, *usable])


def lost_steps(keys: TrainingKeys, inputs: Inputs) -> str:
    """Returns how many steps of an earlier training cannot be reused, and why. Empty if there are none."""
    cache = _phase_cache(keys, inputs)
    if not cache or keys.unfinished_key(inputs) or steps_done(keys, inputs) > cache.latest_step():
        return ""
    return cache.explain_lost_steps(keys.stage.name)


def _phase_cache(keys: TrainingKeys, inputs: Inputs) -> PhaseCache | None:
    p = keys.sections.get("p")
    if keys.stage.caches_phases and isinstance(p, params.Train):
        return PhaseCache(keys.phases(inputs), p, machine={})
    return None
