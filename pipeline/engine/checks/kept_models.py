"""Stops a run that would replace a model only because another release has been installed."""

from pipeline import paths
from pipeline.engine.cache import adopted, stage_outputs
from pipeline.engine.cache.records import RunRecord
from pipeline.engine.plan import StagePlan
from pipeline.engine.stages import STAGES, TRAININGS
from pipeline.errors import format_names
from pipeline.runtime.graphs import reachable
from pipeline.runtime.hashing import key_of


def refusal(plan: StagePlan, missing: list[str], *, has_new_inputs: bool = False) -> str:
    """Returns why the stage must not run, or an empty string. `missing`: the jobs without a result."""
    stage, dataset = plan.keys.stage, plan.keys.dataset
    if stage.name not in reachable(TRAININGS & STAGES.keys(), lambda name: STAGES[name].reads()):
        return ""
    if plan.keys.in_use & adopted.unproven(dataset):
        problem = _unproven(plan) if missing else ""
    else:
        problem = _lost(plan, missing) or ("" if has_new_inputs else _outdated_by_release(plan))
    if not problem:
        return ""
    return (
        f"{stage.name}@{dataset} {problem}. To recompute it, which replaces the model, run "
        f"`vid2vid run {dataset} --recompute {stage.name}`; `vid2vid export` saves the model first"
    )


def _unproven(plan: StagePlan) -> str:
    keys = plan.keys
    is_asked_for = any(map(keys.entry.recompute.get, reachable([keys.stage.name], lambda name: STAGES[name].reads())))
    has_model = keys.stage.is_shared or paths.manifest(paths.stage(keys.dataset, "train")).is_file()
    if is_asked_for or not has_model:
        return ""
    return (
        "is of an earlier release, and nothing shows that it has the settings in params.yaml. "
        "If you have changed them, restore them, and run `vid2vid update`"
    )


def _lost(plan: StagePlan, missing: list[str]) -> str:
    keys = plan.keys
    stored = {row.key: row.stored_key for row in adopted.read(keys.dataset)}
    unusable = stage_outputs.unusable_sequences(paths.stage(keys.dataset, keys.stage.name))
    inputs = (plan.inputs[name] for name in missing if plan.chosen[name] not in unusable)
    is_lost = any(stored.get(key_of(keys.for_job(one).key_fields(one))) for one in inputs)
    return "lacks results of an earlier release: run `dvc pull`" if is_lost and not keys.stage.is_index else ""


def _outdated_by_release(plan: StagePlan) -> str:
    keys, chosen = plan.keys, {*plan.chosen.values()}
    stage, dataset, entry = keys.stage, keys.dataset, keys.entry
    last = RunRecord.last(stage, dataset, keys.store) if chosen != keys.in_use else None
    if not last or last.versions.items() >= keys.versions.items():
        return ""
    if stage.per != "sequence" and last.inputs is None and not stage_outputs.lock_entry(stage, dataset):
        return ""  # it is not known whether the user has changed something
    before = entry.model_copy(update=last.sections(entry))
    settings = ([one.key_fields() for one in stage.settings_of(either).values()] for either in (before, entry))
    if next(settings) != next(settings) or last.recompute != entry.recompute.get(stage.name, 0):
        return ""
    if stage.per == "sequence":
        rows = adopted.read(dataset)
        if keys.in_use and keys.in_use.isdisjoint(row.stored_key for row in rows):
            return "is of an earlier release: run `vid2vid update`"
        dropped = {row.sequence for row in rows if not row.key and row.stored_key in keys.in_use}
        if before.source == entry.source and (names := dropped | {row.sequence for row in rows if row.key in chosen}):
            return f"would change, because this release reads or splits {format_names(sorted(names))} differently"
    has_model = paths.manifest(paths.stage(dataset, "train")).is_file() or stage_outputs.lock_entry(
        STAGES["train"], dataset
    )
    is_unchanged = last.has_same_files_and_code(plan) and last.has_same_inputs(plan)
    if not (chosen and is_unchanged and (has_model or stage.is_shared)) or before.extra_maps != entry.extra_maps:
        return ""
    if "cache_keys" in last.versions:
        return "gives other results in this release"
    return "" if stage.per == "sequence" else "is of an earlier release: run `dvc pull`, and then `vid2vid update`"
