"""`vid2vid keys` lists the keyframes of an edit, and writes more frames to edit."""

import json
from pathlib import Path

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.io import arrays, manifest
from pipeline.io.file_order import likeliest_numbers
from pipeline.io.images.files import filter_images
from pipeline.io.images.pixels import Picture
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files
from vid2vid_apps.edit.keyframes.strokes import is_strokes_file
from vid2vid_apps.edit.look.segments import worst_covered_frames
from vid2vid_apps.edit.new import open_footage, write_frame
from vid2vid_apps.edit.stored_segments import StoredSegment


def _segments_of_last_result(dataset: str) -> list[StoredSegment]:
    """Returns the test clips of the last run, if it has got as far as a result."""
    clips, synthesized = paths.stage(dataset, "clips"), paths.stage(dataset, "synthesize")
    if not (paths.manifest(clips).is_file() and paths.manifest(synthesized).is_file()):
        return []
    segments = [StoredSegment(clips / row["clip"]) for row in manifest.clips(clips, "test")]
    return segments if [segment.folder.name for segment in segments] == [*manifest.keys(synthesized)] else []


def _result_at(dataset: str, t: int) -> Picture | None:
    for segment in _segments_of_last_result(dataset):
        if t in segment.frames:
            file = paths.stage(dataset, "synthesize") / segment.folder.name / "frames.zip"
            return arrays.reading(file)["rgb"][t - segment.frames.start]
    return None


def list_and_add_keyframes(dataset: str, add: int, frames: list[int]) -> None:
    """Writes the frames that the keyframes cover worst, or those that are named, with the result so far.

    Also lists the keyframes.
    """
    load(paths.PARAMS).require(dataset)
    source = load(paths.PARAMS).entry(dataset).source
    if not isinstance(source, params.Edit) or not source.keys:
        raise InputError(f"{dataset} has no keyframes: `vid2vid new VIDEO --task edit` makes a dataset with some")
    folder = Path(source.keys).expanduser()
    recording = open_footage(Path(source.path).expanduser())
    numbers = recording.numbers
    names = [name for name in filter_images(raw_files.names(folder)) if not is_strokes_file(name)]
    if add < 0 or not all(number in numbers for number in frames):
        raise InputError(f"--add must be 0 or more, and --frame one of {numbers[0]} to {numbers[-1]}")
    taken = [numbers.index(number) for name in names for number in likeliest_numbers(name)[:1] if number in numbers]
    chosen = [numbers.index(number) for number in frames]
    if add:
        metrics = paths.stage(dataset, "evaluate") / "metrics.json"
        if not metrics.is_file():
            raise InputError(
                "--add needs a result to see which frames are covered worst: "
                f"first `vid2vid run {dataset}`, or use --frame"
            )
        coverage = dict(json.loads(metrics.read_text())["coverage"])
        keyframe_times = (
            segments[0].attributes["keys"] if (segments := _segments_of_last_result(dataset)) else taken
        ) or [0]
        waiting = {*taken, *chosen}  # some of them may not be edited yet
        worst = worst_covered_frames(coverage, keyframe_times, add + len(waiting))
        chosen += [t for t in worst if t not in waiting][:add]
    used = {numbers[t] for segment in _segments_of_last_result(dataset)[:1] for t in segment.attributes["keys"]}
    for name in names:
        state = "a keyframe" if used & {*likeliest_numbers(name)} else "no keyframe"
        print(f"{folder / name}: {state} in the last run" if used else folder / name)
    for t in chosen:
        result = _result_at(dataset, t)
        advice = "" if result is None else "; delete it first to get the result so far"
        state = f"it is there already{advice}" if t in taken else "new"
        print(f"{write_frame(folder, recording, t, result)}: {state}")
    if chosen:
        print(f"Edit the new frames, then: vid2vid run {dataset}")
