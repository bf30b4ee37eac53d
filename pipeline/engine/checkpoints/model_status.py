"""Tells whether the model of a dataset is that of the present settings, and whether the scores are its own."""

from collections.abc import Callable
from pathlib import Path

from pipeline import paths
from pipeline.engine.dry_run import DryRun, table
from pipeline.engine.plan import plan
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target, with_upstream
from pipeline.errors import InputError
from pipeline.io import dvc_lock
from pipeline.io.store import Store
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files

RESULTS = ("synthesize", "evaluate")


def why_outdated(dataset: str) -> str:
    """Returns why a run would give another model. Empty if it would not, or if that cannot be known here."""
    all_params = load(paths.PARAMS)
    stages = with_upstream([Target("train", dataset)], all_params)
    files = {stage.dataset: raw_files.last_scan(stage.dataset) for stage in stages}
    step = DryRun(all_params, files).steps(stages)[-1]
    return table.why(step) if step.changes and step.rows is not None and not step.is_doubtful else ""


def has_own_results(dataset: str) -> bool:
    """Returns whether the videos and the scores were made from the model in data/NAME/train."""
    return lock_has_own_results(dataset) or _results_are_up_to_date(dataset)


def lock_has_own_results(dataset: str, fetch: Callable[[Path], Path] = Path) -> bool:
    """Returns whether dvc.lock shows that the clips, the model, its videos and its scores belong together.

    `fetch` returns the local copy of a file of the project, which may be from another revision.
    """
    lock = fetch(paths.DVC_LOCK)
    chain = {paths.manifest(paths.stage(dataset, stage)) for stage in ("clips", "dataset", "train", *RESULTS)}
    for stage in RESULTS:
        if not (locked := dvc_lock.read_entry(lock, stage, dataset)):
            return False
        recorded = dvc_lock.input_hashes(locked) | {Path(output["path"]): output["md5"] for output in locked["outs"]}
        for path in chain & recorded.keys():
            if not (file := fetch(path)).is_file() or dvc_lock.file_md5(file) != recorded[path]:
                return False
    return True


def _results_are_up_to_date(dataset: str) -> bool:
    for stage in RESULTS:
        try:
            planned = plan(STAGES[stage], dataset, load(paths.PARAMS), Store(paths.store()))
        except InputError:  # an earlier stage has no output
            return False
        if not all(map(planned.keys.version_in_use, planned.inputs.values())):
            return False
    return True
