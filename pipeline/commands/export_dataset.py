"""`vid2vid export-dataset`: checks the options, opens the dataset, and has it written in the chosen layout."""

from dataclasses import replace
from pathlib import Path

from pipeline import paths
from pipeline.errors import InputError, format_names
from pipeline.io import captions, outputs
from pipeline.params.file import load
from pipeline.params.model_types import require_ability
from pipeline.preprocessing.dataset.export import diffusion, exact, flat_controls, nvidia
from pipeline.preprocessing.dataset.export.clips import Export, clips_to_export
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
) -> None:
    """Exports a dataset to the new `folder`, and prints how to use it.

    With `trainer`, the dataset may also be one that `vid2vid get-dataset` has fetched.
    """
    if split == "test" and trainer:
        raise InputError("--for writes a layout for training, which needs training clips: use --split test --videos")
    if control and not trainer:
        raise InputError("--control only works with --for")
    if skeleton == "dwpose" and not (videos or trainer == "diffusion"):
        raise InputError("--skeleton only works with --for diffusion or --videos: other layouts have the keypoints")
    is_fetched = any((place / paths.ORIGIN).is_file() for place in (paths.DATA / dataset, Path(dataset)))
    if trainer and is_fetched:
        finished, workers = FinishedDataset.open(dataset), None
    else:
        all_params = load(paths.PARAMS)
        all_params.require(dataset)
        require_ability(all_params.entry(dataset).model_type, "export_maps", dataset)
        finished, workers = FinishedDataset(paths.DATA / dataset), all_params.machine.workers
        finished.warn_if_other_version()
    outputs.require_new_folder("FOLDER", folder)
    version = DatasetVersion(finished.folder)
    clips = [
        replace(clip, skeleton=skeleton or clip.usual_skeleton, for_diffusion=trainer == "diffusion")
        for clip in clips_to_export(finished, whole=not trainer)
        if split in (None, clip.row["split"])
    ]
    if not clips:
        raise InputError(f"--split {split}: {dataset} has no such clips: see source.test_frames")
    if skeleton == "dwpose" and "keypoints" not in clips[0].views():
        raise InputError(
            f"--skeleton dwpose: {dataset} has no keypoints: set pose.backend to mediapipe, and run it again"
        )
    with outputs.writing_folder(folder) as out:
        out.mkdir()
        export = Export(dataset, clips, out, folder, workers)
        if trainer == "nvidia":
            lines = nvidia.write(export, control)
        elif trainer:
            lines = diffusion.write(export, control)
        else:
            lines = exact.write(export, all_params.entry(dataset), videos=videos)
        if trainer == "diffusion" or videos:
            lines += export.colour_warnings()
        if trainer or videos:
            lines += flat_controls.warnings(clips)
        version.require_same(finished.maps)
        outputs.require_new_folder("FOLDER", folder)  # it may have been made since
    print(*lines, sep="\n")
    if not is_fetched:
        excluded = set(all_params.entry(dataset).dataset.exclude)
        command = f"vid2vid run {dataset} --stage dataset"
        if captions.is_outdated(finished.folder, all_params.entry(dataset).captions):
            print(f"warning: the section captions has changed, but the export has the old ones: run `{command}` first.")
        if stale := [clip.name for clip in clips if clip.name in excluded]:
            print(f"warning: dataset.exclude has {format_names(stale)}, but they were exported: run `{command}` first.")
        test = next((clip.name for clip in clips if clip.row["split"] == "test"), None)
        if test and not all_params.entry(dataset).application:
            print(f"To compare another method, save its video of each test clip like RESULTS/{test}.mp4, then run:")
            print(f"  vid2vid compare {dataset} other=RESULTS")
        print(quality_page_hint(dataset))
