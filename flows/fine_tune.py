"""`vid2vid run --fine-tune`: versions the present model with DVC, and makes it the start of the next training."""

import shutil
from collections.abc import Callable
from pathlib import Path

from flows import driver
from flows.scheduler import Scheduler
from pipeline import paths
from pipeline.engine.targets import Target, with_upstream
from pipeline.errors import InputError, with_unit
from pipeline.params.file import Params, load
from pipeline.project import edit_params, fine_tuning
from pipeline.project.fine_tuning import Start
from pipeline.runtime import log


def check_options(*, recompute: str | None, trial: bool, allow_training: bool) -> None:
    conflicts = {"--recompute": recompute, "--trial": trial, "--no-training": not allow_training}
    for option in filter(conflicts.get, conflicts):
        raise InputError(f"--fine-tune does not work with {option}: leave out one of them")


def _new_start(targets: list[Target], *, dry: bool = False) -> Start | None:
    """Returns None if the model is up to date, or if its fine-tuning has begun. It may cut new footage."""
    all_params, dataset = load(paths.PARAMS), targets[0].dataset
    entry, training = all_params.entry(dataset), Target("train", dataset)
    if training not in with_upstream(targets, all_params):
        raise InputError("--fine-tune: the stage train is not part of this run: leave out --stage")
    start = Start.of(dataset, entry)
    if start.folder == Path(entry.train.initial_weights or ""):
        return None
    step = driver.dry_run([training])[-1]
    if step.is_guess and not dry:  # a new video may turn out to have no training clip
        cutting = Scheduler(driver.prepare([Target("clips", dataset)]))
        cutting.run()
        if not cutting.has_succeeded:
            raise InputError(f"--fine-tune has changed nothing, because clips@{dataset} has failed")
        step = driver.dry_run([training])[-1]
    return start if step.missing or step.rows is None else None


def with_request(targets: list[Target]) -> Params:
    """Returns the settings for a dry run. It copies no model, so they have only the short schedule."""
    all_params, dataset = load(paths.PARAMS), targets[0].dataset
    if not (start := _new_start(targets, dry=True)):
        return all_params
    log.say(f"--fine-tune would copy the model of {dataset} to {start.folder}, and start from there")
    entry = all_params.entry(dataset)
    short = start.put_settings(edit_params.read()).entry(dataset).train
    train = short.model_copy(update={"initial_weights": entry.train.initial_weights})
    return all_params.with_entry(dataset, entry.model_copy(update={"train": train}))


def save_request(targets: list[Target], upload: Callable[[Path], None] = lambda file: None) -> bool:
    """Returns whether it has changed params.yaml. Raises InputError first if the run would be refused.

    `upload` gets the .dvc file of the start, before any setting names that. The caller locks the workspace.
    """
    if not (start := _new_start(targets)):
        return False
    from flows.dvc_records import Recorder  # a run with nothing to do must not wait for DVC's import

    requested = start.put_settings(edit_params.read())
    start.copy_model()
    try:
        driver.require_runnable(driver.dry_run(targets, requested), requested)
    except InputError:
        if not start.folder.with_suffix(".dvc").exists():
            shutil.rmtree(start.folder)
        raise
    recorder = Recorder()
    recorder.add(start.folder)
    upload(start.folder.with_suffix(".dvc"))
    with edit_params.editing() as content:
        p = start.put_settings(content).entry(start.dataset).train
    for folder in fine_tuning.unused_starts(start.dataset):
        recorder.remove(folder)
    log.say(
        f"Fine-tuning {start.dataset} for {with_unit(p.total_steps, 'step')}. "
        f"Its present model is kept in {start.folder}, which DVC tracks and {paths.PARAMS} names."
    )
    return True
