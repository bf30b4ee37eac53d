"""`vid2vid label`: a web page on which somebody names and corrects the labels that were found in the footage."""

from contextlib import suppress
from pathlib import Path

from flows.run import run as run_stages
from pipeline import params, paths
from pipeline.engine import raw_scan, versions
from pipeline.errors import InputError
from pipeline.io import manifest
from pipeline.params.file import Params, load
from pipeline.project.estimates import expected_time


def run(dataset: str, port: int | None, browser: bool) -> int:
    """Opens the page, after finding the labels if that has not been done. Returns the exit status."""
    all_params = load(paths.PARAMS)
    _require_found_labels(dataset, all_params)
    clips, model = paths.stage(dataset, "clips"), paths.stage(dataset, "segmentation_model")

    from pipeline.web import local_page
    from pipeline.web.label import footage, pictures, server

    is_saved = bool(pictures.saved_version(paths.own_labels(dataset)))
    # Without saved labels, the model may still be one that has learned from deleted labels.
    if not (is_saved and paths.manifest(model).is_file()) and (status := run_stages(dataset, "segmentation_model")):
        return status

    def scan() -> None:
        """Lets DVC see the saved labels."""
        with suppress(InputError):  # they are saved, and the next run reports the problem
            raw_scan.scan(dataset)

    listener = local_page.listen(port)
    predicted = None if is_saved else pictures.choose_and_label(clips, model)
    entry, frames = all_params.entry(dataset), None
    if isinstance(entry.source, params.Videos | params.Frames) and Path(entry.source.path).expanduser().exists():
        frames = footage.FootageFrames(entry.source, entry.clips)
    page = server.application(dataset, predicted, _describe_next_run(dataset, all_params), scan, frames)
    local_page.serve(page, listener, f"shows the labels of {dataset}", browser)
    return 0


def _require_found_labels(dataset: str, all_params: Params) -> None:
    entry = all_params.entry(dataset)
    labeller = entry.segmentation.weights_from
    if entry.segmentation.backend is None:
        raise InputError(
            f"{dataset} learns without labels: "
            "`vid2vid new PATH --task street --name NAME` adds the same footage with labels"
        )
    if file := entry.segmentation.own_file:
        raise InputError(f"the labels of {dataset} come from {file}: change them there")
    if labeller != dataset:
        raise InputError(
            f"the labels of {dataset} come from the segmentation model of {labeller}: run `vid2vid label {labeller}`"
        )
    if params.has_labels(entry.source):
        raise InputError(f"the labels of {dataset} come from its label images: change them there")
    if entry.segmentation_model.needs_labels:
        raise InputError(
            f"datasets.{dataset}.segmentation_model.architecture must be dinov2, which learns from a few images"
        )
    versions.require_updated(all_params, [dataset])


def _describe_next_run(dataset: str, all_params: Params) -> str:
    """Says what `vid2vid run` does after saving."""
    frames = sum(row["num_frames"] for row in manifest.clips(paths.stage(dataset, "clips")))
    again = " again" if paths.manifest(paths.stage(dataset, "train")).is_file() else ""
    time = expected_time(all_params.entry(dataset), frames, all_params.machine)
    return f"trains the model{again} with your labels (time: {time})."
