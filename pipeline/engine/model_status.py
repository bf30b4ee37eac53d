"""Tells whether the model of a data set is that of the present settings, and whether the scores are its own."""

from pipeline import paths
from pipeline.clips import raw_files
from pipeline.engine.dry_run import DryRun, table
from pipeline.engine.plan import plan
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target, with_upstream
from pipeline.errors import InputError
from pipeline.io.store import Store
from pipeline.params.file import load


def why_outdated(dataset: str) -> str:
    """Returns why a run would give another model. Empty if it would not, or if that cannot be known here."""
    all_params = load(paths.PARAMS)
    stages = with_upstream([Target("train", dataset)], all_params)
    files = {stage.dataset: raw_files.last_scan(stage.dataset) for stage in stages}
    step = DryRun(all_params, files).steps(stages)[-1]
    return table.why(step) if step.changes and step.rows is not None and not step.is_doubtful else ""


def has_own_results(dataset: str) -> bool:
    """Returns whether the videos and the scores were made from the model in data/NAME/train."""
    for stage in ("synthesize", "evaluate"):
        try:
            planned = plan(STAGES[stage], dataset, load(paths.PARAMS), Store(paths.store()))
        except InputError:  # an earlier stage has no output
            return False
        if not all(map(planned.keys.version_in_use, planned.inputs.values())):
            return False
    return True
