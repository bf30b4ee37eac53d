"""Formats the result of a dry run: a line for each stage, and why it runs again."""

from pipeline import applications, params, paths
from pipeline.engine.cache.training_keys import TrainingKeys
from pipeline.engine.checkpoints import resuming
from pipeline.engine.dry_run.placeholders import PLACEHOLDER
from pipeline.engine.dry_run.steps import StageForecast
from pipeline.engine.job_kinds import job_kind
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target
from pipeline.engine.unused_stages import is_unused
from pipeline.errors import format_names, one_line, with_unit
from pipeline.params.file import Params
from pipeline.runtime import log
from pipeline.runtime.text import aligned

MOST_CAUSES = 5


def lines(steps: list[StageForecast]) -> list[str]:
    """Returns a line for each stage that is used: its name, what it would do, and why."""
    return aligned([(str(step.target), _describe_work(step), why(step)) for step in steps if step.is_used])


def show(steps: list[StageForecast], target: Target, all_params: Params) -> None:
    """Prints what a run up to this target would do, and which stages it leaves out."""
    log.say("\n".join([*lines(steps), *lost_steps(steps)]))
    if is_unused(*target, all_params):
        log.say(f"{target} is not used: see {paths.PARAMS}")
    listed = {step.target.stage for step in steps}
    others = [name for name, stage in STAGES.items() if name not in listed and stage.dvc_file == paths.DVC_YAML]
    if used := [name for name in others if not is_unused(name, target.dataset, all_params)]:
        log.say(f"Not part of this run: {', '.join(used)}; see `vid2vid run --stage`")


def lost_steps(steps: list[StageForecast]) -> list[str]:
    """Returns a text for each training that cannot reuse some steps of an earlier one."""
    texts = []
    for step in steps:
        if isinstance(step.keys, TrainingKeys) and step.missing and step.keys.stage.caches_phases:
            (inputs,) = step.missing.values()
            if text := resuming.lost_steps(step.keys, inputs):
                texts.append(f"{step.target}: {text}")
    return texts


def rerun_message(step: StageForecast) -> str:
    """Returns a sentence if the stage has had results before and computes new ones, or else an empty string.

    New footage may turn out to have no clips, so the stages after `clips` only "may" run again.
    """
    if not (step.missing and step.record):
        return ""
    verb = "may run again" if step.is_guess else "runs again"
    return f"{step.target} {verb}, because {why(step)}"


def why(step: StageForecast) -> str:
    """Returns the causes for running the stage, or a remark on one that is up to date."""
    if step.problem and not step.is_outdated:
        return one_line(step.problem)
    causes = step.causes[:MOST_CAUSES]
    if len(step.causes) > MOST_CAUSES:
        causes.append(f"and {len(step.causes) - MOST_CAUSES} more")
    return "; ".join(causes) or step.remark


def _describe_work(step: StageForecast) -> str:
    if step.problem:
        return "cannot run" if step.is_outdated else "not checked"
    if not step.is_outdated:
        return "up to date"
    if step.rows is None:
        return "unknown"
    if not step.missing:
        return "taken from the store"
    stage = STAGES[step.target.stage]
    if step.is_doubtful:
        return "may be computed"
    if stage.per == "dataset":
        return _describe_training(step) if stage.has_checkpoints else "computed"
    if stage.per == "sequence":
        return _describe_clips(step)
    count = f"{len(step.missing)} of {with_unit(len(step.rows), job_kind(stage).unit)}"
    if stage.per == "method":
        return count + _begun_methods(step)
    return f"up to {count}" if step.is_guess else count


def _describe_clips(step: StageForecast) -> str:
    assert step.keys and step.rows is not None
    missing = {step.keys.choose(inputs) for inputs in step.missing.values()}
    clips = [row for row in step.rows if row["item_key"] in missing]
    sequences = with_unit(len(step.missing), "sequence")
    if not applications.traits(step.keys.entry.application).has_predictable_clips:
        return f"the clips of {sequences}"
    up_to = "up to " if any(row.get(PLACEHOLDER) for row in clips) else ""
    return f"{up_to}{len(clips)} of {with_unit(len(step.rows), 'clip')}, from {sequences}"


def _describe_training(step: StageForecast) -> str:
    assert isinstance(step.keys, TrainingKeys)
    (inputs,) = step.missing.values()
    done, p = resuming.steps_done(step.keys, inputs), step.keys.sections.get("p")
    of_all = f" of {p.last_step}" if isinstance(p, params.Train) else ""
    if isinstance(p, params.Train) and done == p.early_stop:
        return f"stop_at takes the saved step {done}"
    if done:
        return f"resumes after step {done}{of_all}"
    return f"trained from step 1{of_all}" if of_all else "computed"


def _begun_methods(step: StageForecast) -> str:
    assert isinstance(step.keys, TrainingKeys)
    done = {name: resuming.steps_done(step.keys, inputs) for name, inputs in step.missing.items()}
    begun = [f"{name} resumes after step {number}" for name, number in done.items() if number]
    return f"; {format_names(begun)}" if begun else ""
