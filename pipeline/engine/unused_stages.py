"""Decides which stages a data set does not use, and gives them the empty output that DVC needs."""

import shutil

from pipeline import params, paths
from pipeline.engine.stages import STAGES
from pipeline.extraction.backends import uses_segmentation_model
from pipeline.io import manifest
from pipeline.params.file import Params, load


def skip_if_unused(stage: str, dataset: str) -> bool:
    """Creates an empty output folder if the data set does not use the stage. Returns whether it did."""
    all_params = load(paths.PARAMS)
    if not is_unused(stage, dataset, all_params):
        return False
    folder = paths.stage(dataset, stage)
    shutil.rmtree(folder, ignore_errors=True)
    manifest.write(folder, [])
    if STAGES[stage].has_metrics:
        (folder / "metrics.json").write_text("{}\n")  # DVC needs it
    return True


def is_unused(stage: str, dataset: str, all_params: Params) -> bool:
    all_params.require(dataset)
    if stage == "segmentation_model":
        return not has_own_model(dataset, all_params)
    if stage == "segmentation_scores":  # only predicted labels have scores
        return all_params.entry(dataset).segmentation.backend in (None, "given")
    if stage in ("quality", "quality_page"):  # an edit has nothing to measure, and a page of its own
        return not (all_params.entry(dataset).has_maps or all_params.entry(dataset).optical_flow.backend)
    if stage in params.OPTIONAL_SECTIONS:
        return not all_params.entry(dataset).has_set(stage)
    section = getattr(all_params.entry(dataset), stage, None)
    if isinstance(section, params.OptionalBackend):
        return section.backend is None
    return isinstance(section, params.TrainImageGenerator) and not section.enabled


def has_own_model(dataset: str, all_params: Params) -> bool:
    """Returns whether the data set has its own segmentation model, instead of that of another data set or none."""
    entry = all_params.entry(dataset)
    uses_it = uses_segmentation_model(entry.segmentation) and entry.segmentation.weights_from == dataset
    return uses_it and bool(entry.segmentation_model.architecture or entry.segmentation_model.pretrained_weights)
