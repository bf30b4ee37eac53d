"""Tells whether the model of a dataset is that of the present settings, and whether the scores are its own."""

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from pipeline import params, paths
from pipeline.engine import versions
from pipeline.engine.cache.records import RunRecord
from pipeline.engine.dry_run import DryRun, table
from pipeline.engine.plan import plan
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target, with_upstream
from pipeline.errors import InputError
from pipeline.io import dvc_lock
from pipeline.io.store import Store
from pipeline.params.file import Params, load
from pipeline.params.model_types import require_ability
from pipeline.preprocessing.clips import raw_files

if TYPE_CHECKING:
    from pipeline.preprocessing.dataset.finished import FinishedDataset

RESULTS = ("synthesize", "evaluate")


def why_outdated(dataset: str, stage: str = "train") -> str:
    """Returns why a run would give another model or dataset. Empty if it would not, or if that cannot be known here."""
    all_params = load(paths.PARAMS)
    if versions.is_of_earlier_release(dataset, all_params):
        return "an earlier release has made it, and `vid2vid update` has not run"
    if stage == "dataset":
        all_params = _without_new_exclusions(dataset, all_params)
    stages = with_upstream([Target(stage, dataset)], all_params)
    files = {target.dataset: raw_files.last_scan(target.dataset) for target in stages}
    checked = (stage, "captions") if stage == "dataset" else (stage,)  # captions count in no key of the dataset
    steps = (step for step in DryRun(all_params, files).steps(stages) if step.target.stage in checked and step.is_used)
    return next(
        (table.why(step) for step in steps if step.changes and step.rows is not None and not step.is_doubtful), ""
    )


def _without_new_exclusions(dataset: str, all_params: Params) -> Params:
    """Readers of a dataset leave out excluded clips at once, so these do not outdate it."""
    entry, last = all_params.entry(dataset), RunRecord.last(STAGES["dataset"], dataset, Store(paths.store()))
    applied = last.settings.get("dataset", {}).get("exclude", []) if last else entry.dataset.exclude
    section = entry.dataset.model_copy(update={"exclude": [name for name in applied if name in entry.dataset.exclude]})
    return all_params.with_entry(dataset, entry.model_copy(update={"dataset": section}))


def require_current(dataset: str, stage: str) -> None:
    """Raises InputError if the output is out of date. A project that cannot run yet may still save its results."""
    all_params, folder = load(paths.PARAMS), paths.stage(dataset, stage)
    causes = why_outdated(dataset, stage) if paths.manifest(folder).is_file() else ""
    if causes and not (versions.raised(all_params) or versions.is_of_earlier_release(dataset, all_params)):
        old = f", or export the folder {paths.networks(folder)}" if stage == "train" else ""
        raise InputError(
            f"{folder} is out of date, because {causes}: run `vid2vid run {dataset} --stage {stage}`, or after "
            f"`git checkout`, `dvc checkout`. To get the old version, restore its settings and files{old}"
        )


def open_current(dataset: str) -> tuple[FinishedDataset, params.Entry | None]:
    """Opens a dataset of the project, which must be up to date, or one of `get-dataset`, which has no entry."""
    from pipeline.preprocessing.dataset.finished import FinishedDataset  # pandas takes a second

    if any((place / paths.ORIGIN).is_file() for place in (paths.DATA / dataset, Path(dataset).expanduser())):
        return FinishedDataset.open(dataset), None
    all_params = load(paths.PARAMS)
    all_params.require(dataset)
    require_ability(all_params.entry(dataset).model_type, "export_maps", dataset)
    require_current(dataset, "dataset")
    return FinishedDataset(paths.DATA / dataset), all_params.entry(dataset)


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
        if not all(map(planned.keys.is_current, planned.inputs.values())):
            return False
    return True
