"""Decides which stages a dataset does not use, and gives them the empty output that DVC needs."""

from pipeline import params, paths
from pipeline.engine.cache import foreign_files
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target
from pipeline.io import manifest
from pipeline.params.file import Params, load


def skip_if_unused(stage: str, dataset: str) -> bool:
    """Creates an empty output folder if the dataset does not use the stage. Returns whether it did."""
    all_params = load(paths.PARAMS)
    if not is_unused(stage, dataset, all_params):
        return False
    with foreign_files.replacing_output(Target(stage, dataset)) as folder:
        manifest.write(folder, [])
        if STAGES[stage].has_metrics:
            (folder / "metrics.json").write_text("{}\n")  # DVC needs it
        if STAGES[stage].is_main_model:  # and these
            paths.networks(folder).mkdir()
            paths.previews(folder).mkdir()
            paths.losses(folder).write_text("step\n")
    return True


def is_unused(stage: str, dataset: str, all_params: Params) -> bool:
    all_params.require(dataset)
    entry = all_params.entry(dataset)
    if entry.is_test_only and (STAGES[stage].trains_generator or STAGES[stage].needs_tests):
        return True
    if is_used := STAGES[stage].is_used:
        return not is_used(entry, dataset)
    if stage in params.OPTIONAL_SECTIONS:
        return not entry.has_set(stage)
    section = getattr(entry, stage, None)
    return isinstance(section, params.OptionalBackend) and section.backend is None
