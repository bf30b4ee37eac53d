"""`vid2vid run NAME --trial`: rehearses all stages up to a target, at their true sizes, on a few clips."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from pipeline import params, paths
from pipeline.engine import absent_footage, raw_scan
from pipeline.engine.checks import duplicates, preflight, sequence_checks
from pipeline.engine.dry_run import DryRun
from pipeline.engine.targets import Target, all_up_to, with_upstream
from pipeline.engine.trial import stored_sample
from pipeline.engine.trial.sample import GROWTH, samples
from pipeline.engine.trial.trial import Trial, workspace
from pipeline.engine.unused_stages import is_unused
from pipeline.errors import InputError, prefix_name
from pipeline.evaluation.report.trial_page import Findings, StageResult
from pipeline.io import manifest
from pipeline.params.file import Params, load
from pipeline.params.model_types import has_ability
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.clip_count import PlannedSequence, plan_sequences
from pipeline.preprocessing.clips.sources import find_sequences
from pipeline.runtime.costs import CostEstimate
from pipeline.runtime.progress import notice, notice_all


def run(dataset: str, stages: list[str], say: Callable[[str], None] = lambda line: None) -> Findings:
    """Tries these stages and all that they need, and writes the page. `say` gets a line as each begins, for a log."""
    all_params = load(paths.PARAMS)
    all_params.require(dataset)
    entry = all_params.entry(dataset)
    if entry.application:
        advice = f": `vid2vid check {dataset} --backends` tries its backends"
        has_backends = advice if has_ability(entry.model_type, "backends") else ""
        raise InputError(f"--trial is not for the application {entry.application}, which {dataset} uses{has_backends}")
    targets = with_upstream([Target(stage, dataset) for stage in stages], all_params)
    subject = f"a run up to {stages[0]}"
    if absent_footage.is_absent(dataset, entry):
        return _run_on_stored_clips(dataset, all_params, targets, subject, say)
    path = params.raw_path(entry.source)
    files = raw_files.names(path) if path else []
    plans, bad_footage = _plan_usable_sequences(dataset, all_params, files)
    in_order = [target.stage for target in targets if target.dataset == dataset]

    for attempt, sequences in enumerate(samples(plans, entry), start=1):
        with workspace(all_params.machine) as folder:
            trial = Trial(dataset, all_params, files=files, plans=plans, sample=sequences, folder=folder)
            _fit_settings_to_sample(trial, plans)
            results = list(bad_footage)
            for stage in in_order:
                if not is_unused(stage, dataset, trial.all_params):
                    say(f"trying {stage}")
                results += trial.run(stage)
                lacks_clips = _lacks_clips(trial, stage, results[-1], plans)
                if lacks_clips and attempt < len(GROWTH):
                    notice("the sample has too few usable clips: trying a larger one")
                    break
                if lacks_clips and results[-1].has_no_usable_clips:
                    only_sample = "this holds only for the first frames, which a trial takes: the run may succeed"
                    results[-1] = replace(results[-1], problem=f"{results[-1].problem}; {only_sample}")
            else:
                return trial.write_page(results, subject)
    raise AssertionError("the last attempt does not end early")


def _run_on_stored_clips(
    dataset: str, all_params: Params, targets: list[Target], subject: str, say: Callable[[str], None]
) -> Findings:
    """Takes a few clips and their maps from the outputs, and tries the other stages on them."""
    files = {target.dataset: raw_scan.list_raw_files(target.dataset, dry=True) for target in targets}
    steps = [step for step in DryRun(all_params, files).steps(targets) if step.target.dataset == dataset]
    if problem := next((step.problem for step in steps if step.needs_footage), None):
        raise InputError(problem)
    plans, clips = stored_sample.plans(dataset), stored_sample.choose(dataset, all_params.entry(dataset))
    with workspace(all_params.machine) as folder:
        trial = Trial(dataset, all_params, files=[], plans=plans, sample=[], folder=folder)
        _fit_settings_to_sample(trial, plans)
        results = []
        for step in steps:
            stage = step.target.stage
            if step.is_used and not step.is_outdated and stage in all_up_to("dataset")[1:]:
                trial.outputs[stage] = stored_sample.link(step.target, clips, folder / stage)
                results.append(StageResult(CostEstimate(stage), note="not tried, because it is up to date"))
                continue
            if step.is_used:
                say(f"trying {stage}")
            results += trial.run(stage)
        return trial.write_page(results, subject)


def _plan_usable_sequences(
    dataset: str, all_params: Params, files: list[str]
) -> tuple[list[PlannedSequence], list[StageResult]]:
    """Returns the plans of the usable sequences, and a failure if the others would stop the run."""
    entry = all_params.entry(dataset)
    path = params.raw_path(entry.source)
    if path and not files:
        raise InputError(f"datasets.{dataset}.source.path: {path} is not a folder or file with footage")
    preflight.require(["clips"], dataset, all_params)
    copies = duplicates.find(dataset, entry.source, find_sequences(entry.source, files), None)
    notice_all(copies.notices(dataset))
    sequences = copies.used
    sequence_checks.check_sequences(sequences, dataset, all_params)
    plans, errors = plan_sequences(sequences, raw_files.root(path or Path()), entry)
    first_problem = next((prefix_name(name, str(error)) for name, error in errors.items()), "")
    if not any(plan.clips for plan in plans):
        raise InputError(
            first_problem or f"no sequence of {dataset} fills a clip: lower datasets.{dataset}.clips.frames"
        )
    if advice := sequence_checks.advice_to_leave_out(len(errors), len(sequences), dataset, all_params):
        problem = f"{first_problem}; {advice}; `vid2vid check {dataset}` lists them"
        return plans, [StageResult(CostEstimate("footage"), problem=problem)]
    return plans, []


def _fit_settings_to_sample(trial: Trial, plans: list[PlannedSequence]) -> None:
    """Changes the settings that suit the whole dataset, but would refuse a part of it."""
    entry = trial.entry
    trial.change("clips", stride=None)
    trial.change("dataset", exclude=[])
    labelled = [t for plan in plans if plan.clips_in_split("train") for t in plan.sequence.truth.get("label", ())]
    if any(t % entry.segmentation_model.label_every == 0 for t in labelled):
        trial.change("segmentation_model", label_every=1)
    if entry.train.validation.clips < sum(len(plan.clips_in_split("train")) for plan in plans):
        trial.change("train", validation=entry.train.validation.model_copy(update={"clips": 1}))


def _lacks_clips(trial: Trial, stage: str, last: StageResult, plans: list[PlannedSequence]) -> bool:
    """Returns whether this stage has shown that the sample is too small, and not the dataset."""
    if stage == "dataset":
        return last.has_no_usable_clips
    if stage != "clips":
        return False
    if last.problem and "clips" not in trial.outputs:
        return True
    in_sample = {split: len(manifest.clips(trial.outputs["clips"], split)) for split in ("train", "test")}
    needed = {"train": 2 if trial.entry.train.validation.every else 1, "test": 1}
    in_data_set = {split: sum(len(plan.clips_in_split(split)) for plan in plans) for split in in_sample}
    return any(in_sample[split] < min(needed[split], in_data_set[split]) for split in in_sample)
