"""Tells where an unfinished training would resume."""

from pipeline import params
from pipeline.engine.cache.training_keys import TrainingKeys
from pipeline.engine.job_interface import Inputs
from pipeline.training.phase_cache import PhaseCache, saved_step
from pipeline.training.saved_steps import find_saved_steps


def steps_done(keys: TrainingKeys, inputs: Inputs) -> int:
    """Returns the step after which training would resume, or 0."""
    own_step = saved_step(keys.store.work_path(keys.choose(inputs)))
    p, cache = keys.sections.get("p"), _phase_cache(keys, inputs)
    if not isinstance(p, params.Train):
        return own_step
    saved = find_saved_steps(cache, keys.unstopped(inputs))
    usable = [step for step in saved if step == p.early_stop or (step <= p.last_step and not saved[step].generator)]
    return max([own_step, *usable])


def lost_steps(keys: TrainingKeys, inputs: Inputs) -> str:
    """Returns how many steps of an earlier training cannot be reused, and why. Empty if there are none."""
    cache = _phase_cache(keys, inputs)
    if not cache or keys.choose(inputs) in keys.store.unfinished() or steps_done(keys, inputs) > cache.latest_step():
        return ""
    return cache.explain_lost_steps(keys.stage.name)


def _phase_cache(keys: TrainingKeys, inputs: Inputs) -> PhaseCache | None:
    p = keys.sections.get("p")
    if keys.stage.caches_phases and isinstance(p, params.Train):
        return PhaseCache(keys.phases(inputs), p, machine={})
    return None
