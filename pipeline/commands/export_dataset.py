"""`vid2vid export-dataset`: checks the options, opens the dataset, and has it written in the chosen layout."""

from dataclasses import replace
from pathlib import Path

from pipeline import params, paths
from pipeline.engine.checkpoints.model_status import open_current
from pipeline.errors import InputError
from pipeline.io import outputs
from pipeline.params.file import load
from pipeline.preprocessing.dataset.export import diffusion, exact, flat_controls, flow_files, nvidia
from pipeline.preprocessing.dataset.export.clips import Export, ExportClip, clips_to_export
from pipeline.preprocessing.dataset.finished import DatasetVersion, FinishedDataset
from pipeline.preprocessing.dataset.page_address import quality_page_hint


@outputs.clean_up_on_signals()
def run(
    dataset: str,
    folder: Path,
    videos: bool = False,
    trainer: str | None = None,
    control: str | None = None,
    skeleton: str | None = None,
    split: str | None = None,
    optical_flow: bool = False,
) -> None:
    """Exports a dataset to the new `folder`, and prints how to use it.

    The dataset may also be one that `vid2vid get-dataset` has fetched.
    """
    _check_options(videos=videos, trainer=trainer, control=control, skeleton=skeleton, split=split)
    finished, entry = open_current(dataset)
    workers = load(paths.PARAMS).machine.workers if entry else None
    if optical_flow and not finished.has("optical_flow"):
        raise InputError(f"--optical-flow: {dataset} has none: set optical_flow.backend, and run it again")
    outputs.require_new_folder("FOLDER", folder)
    version = DatasetVersion(finished.folder)
    clips = _select_clips(dataset, finished, trainer=trainer, skeleton=skeleton, split=split)
    with outputs.writing_folder(folder) as out:
        out.mkdir()
        export = Export(dataset, clips, out, folder, workers)
        if trainer == "nvidia":
            lines = nvidia.write(export, control)
        elif trainer:
            lines = diffusion.write(export, control)
        else:
            lines = exact.write(export, entry.train if entry else params.Train(), videos=videos)
        if optical_flow:
            lines.append(flow_files.write(export, finished))
        elif not trainer and finished.has("optical_flow"):
            lines.append("To export the optical flow, too, add --optical-flow.")
        if trainer or videos:
            lines += flat_controls.warnings(clips)
        version.require_same(finished.maps)
        outputs.require_new_folder("FOLDER", folder)  # it may have been made since
    print(*lines, sep="\n")
    if entry:
        _print_advice(dataset, entry, clips)


def _check_options(
    *, videos: bool, trainer: str | None, control: str | None, skeleton: str | None, split: str | None
) -> None:
    if split == "test" and trainer:
        raise InputError("--for writes a layout for training, which needs training clips: use --split test --videos")
    if control and not trainer:
        raise InputError("--control only works with --for")
    if skeleton == "dwpose" and not (videos or trainer == "diffusion"):
        raise InputError("--skeleton only works with --for diffusion or --videos: other layouts have the keypoints")


def _select_clips(
    dataset: str, finished: FinishedDataset, *, trainer: str | None, skeleton: str | None, split: str | None
) -> list[ExportClip]:
    clips = [clip for clip in clips_to_export(finished, whole=not trainer) if split in (None, clip.row["split"])]
    if not clips:
        raise InputError(f"{dataset} has no {split or 'usable'} clips: see source.test_frames and dataset.exclude")
    for_diffusion = trainer == "diffusion"
    clips = [replace(clip, skeleton=skeleton or clip.usual_skeleton, for_diffusion=for_diffusion) for clip in clips]
    if skeleton == "dwpose" and "keypoints" not in clips[0].views():
        raise InputError(
            f"--skeleton dwpose: {dataset} has no keypoints: set pose.backend to mediapipe, and run it again"
        )
    return clips


def _print_advice(dataset: str, entry: params.Entry, clips: list[ExportClip]) -> None:
    """Suggests the next commands."""
    test = next((clip.name for clip in clips if clip.row["split"] == "test"), None)
    if test and not entry.application:
        print(f"To compare another method, save its video of each test clip like RESULTS/{test}.mp4, then run:")
        print(f"  vid2vid compare {'--on ' * entry.is_test_only}{dataset} other=RESULTS")
    print(quality_page_hint(dataset))
