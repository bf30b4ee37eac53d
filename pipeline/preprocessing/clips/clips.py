"""Cuts source videos into clips. All have the same frame size; training clips also have the same length."""

import json
import shutil
from bisect import bisect, bisect_left
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from itertools import chain, groupby
from pathlib import Path
from tempfile import SpooledTemporaryFile
from typing import Any

from pipeline import params, paths
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.io import arrays, manifest
from pipeline.io.manifest import Row
from pipeline.io.outputs import link_or_copy
from pipeline.params.clips import MOST_ENLARGED, is_turned
from pipeline.preprocessing.clips import camera_moves, clip_files, overlaps, repeats, telecine
from pipeline.preprocessing.clips.clip_statistics import ClipMeter
from pipeline.preprocessing.clips.fit import crop_box, fit
from pipeline.preprocessing.clips.overlaps import NumberedFrames
from pipeline.preprocessing.clips.parts import PART_FRAMES, divide
from pipeline.preprocessing.clips.planning import Planned, clip_length, clips_of_sequence, shots_by_split
from pipeline.preprocessing.clips.sources import Footage, SourceFrame, SourceSequence, open_sequence
from pipeline.runtime.hashing import file_sha256, key_of
from pipeline.runtime.progress import notice, track, with_heartbeats
from pipeline.vision.boxes import Box

COLUMNS = ["clip", "split", "sequence", "first_frame", "frames_per_second", "num_frames", "labelled", "height", "width"]
"""`sequence` is the name of the sequence, and `first_frame` the number of the clip's first frame in it.
`labelled` is the number of frames with labels."""

WRITING = "writing clips"
PART_ROWS = "rows.json"

Tap = Callable[[int, Iterator[SourceFrame], Path], Iterator[SourceFrame]]
"""Lets an application store frames before they are scaled. Takes the number, the frames and the folder of a clip."""


def run_sequence(sequence: SourceSequence, root: Path, p: params.Clips, context: StageContext) -> None:
    """Writes the clips of a sequence."""
    footage = camera_moves.animate_if_still(open_sequence(sequence, root, context.in_parts, p), sequence, p)
    if problem := _why_other_orientation(footage, p):
        split = "test" if sequence.parameters["test_frames"] == "all" else "train"
        _write_tables(
            context.out, [], [_clip_row(sequence, footage, split, range(footage.num_frames)) | {"reason": problem}]
        )
        return
    planned = clips_of_sequence(sequence, footage, p)
    if context.in_parts and footage.can_jump and not footage.crop:
        calls = [
            partial(_write_part, sequence, *part, p, context.made_by) for part in _parts_with_clips(footage, planned)
        ]
        rows = _join_parts(context.in_parts(WRITING, calls), context.out, _unused_rows(sequence, footage, planned, p))
    else:
        frames = _read_planned(footage, planned, p)
        rows = write_clips(sequence, footage, planned, out=context.out, p=p, made_by=context.made_by, frames=frames)
    is_video = sequence.kind in ("videos", "faceforensics") and sequence.files
    if is_video and telecine.warn_of_pulldown(root, sequence.files[0]):
        return
    if sequence.kind == "videos" and sequence.files and any(row["has_repeats"] for row in rows):
        repeats.warn_of_padding(root / sequence.files[0], footage.frames_per_second)


def _parts_with_clips(footage: Footage, planned: Planned) -> Iterator[tuple[dict[str, Any], Planned]]:
    """Divides the clips into parts. Yields the fields of each part's Footage, and its clips in that footage."""
    numbers = footage.numbers or range(footage.num_frames)
    starts = [part.start for part in divide(range(footage.num_frames))]
    for _, of_part in groupby(planned, lambda clip: bisect(starts, clip[1].start)):
        clips = list(of_part)
        used = sorted({t for _, frames in clips for t in frames})
        fields = {name: getattr(footage, name) for name in ("frames_per_second", "picture", "bars", "read_part")}
        fields |= {"num_frames": len(used), "numbers": [numbers[t] for t in used]}
        yield fields, [(split, range(bisect_left(used, one.start), bisect(used, one[-1]))) for split, one in clips]


def _write_part(
    sequence: SourceSequence,
    fields: dict[str, Any],
    planned: Planned,
    p: params.Clips,
    made_by: dict[str, Any],
    out: Path,
) -> None:
    footage = Footage(iter(()), **fields)
    rows = _write_planned(sequence, footage, _read_planned(footage, planned, p), planned, out, p, made_by)
    (out / PART_ROWS).write_text(json.dumps(rows))


def _read_planned(footage: Footage, planned: Planned, p: params.Clips) -> NumberedFrames:
    """Reads the frames of the clips, and converts and scales no more than the footage and the storage require."""
    size = None if footage.crop or p.crop else (p.width, p.height)  # a crop is in pixels of the whole frame
    if not footage.read_part:
        return enumerate(footage.covering(*size) if footage.covering and size else footage.frames)
    used = sorted({t for _, frames in planned for t in frames})
    # Training clips come before test clips, so these are the first of the used frames.
    unconverted = {t for split, frames in planned if p.video_format_of(split) == 2 for t in frames}
    numbers = footage.numbers or range(footage.num_frames)
    return zip(used, footage.read_part([numbers[t] for t in used], size, len(unconverted)), strict=False)


def _join_parts(folders: list[Path], out: Path, left_out: list[Row]) -> list[Row]:
    rows: list[Row] = []
    for folder in with_heartbeats(folders):
        written, unusable = json.loads((folder / PART_ROWS).read_text())
        rows += written
        left_out += unusable
        for row in written:
            shutil.copytree(folder / row["clip"], out / row["clip"], copy_function=_link)
    _write_tables(out, rows, left_out)
    return rows


def _link(file: str, destination: str) -> None:
    link_or_copy(Path(file), Path(destination))


def _why_other_orientation(footage: Footage, p: params.Clips) -> str:
    """Returns why `clips.same_orientation` leaves the footage out, or an empty string."""
    first = next(footage.pictures(), None) if p.same_orientation else None
    if first is None or not is_turned(first.shape[1::-1], (p.width, p.height)):
        return ""
    return (
        f"its picture is {first.shape[1]}x{first.shape[0]}: "
        f"footage of the other orientation needs a dataset with --size {p.height}x{p.width}"
    )


def write_clips(
    sequence: SourceSequence,
    footage: Footage,
    planned: Planned,
    *,
    out: Path,
    p: params.Clips,
    made_by: dict[str, Any],
    tap: Tap | None = None,
    frames: NumberedFrames | None = None,
) -> list[Row]:
    """Writes the `planned` clips, and the table that lists them. Returns its rows.

    Frozen clips, and those that the source cannot crop, such as those without a face, are left out and listed.
    `frames` replaces those of the footage.
    """
    title = WRITING if sum(len(clip) for _, clip in planned) > PART_FRAMES else ""
    frames = frames or enumerate(footage.frames)
    rows, left_out = _write_planned(sequence, footage, frames, planned, out, p, made_by, tap, title)
    _write_tables(out, rows, _unused_rows(sequence, footage, planned, p) + left_out)
    return rows


def _write_planned(
    sequence: SourceSequence,
    footage: Footage,
    source_frames: NumberedFrames,
    planned: Planned,
    out: Path,
    p: params.Clips,
    made_by: dict[str, Any],
    tap: Tap | None = None,
    title: str = "",
) -> tuple[list[Row], list[Row]]:
    """Writes the clips. Returns the rows of those that it has written, and of those that it has left out."""
    rows: list[Row] = []
    left_out: list[Row] = []
    starts = [*(frames.start for _, frames in planned), footage.num_frames]
    portable = sequence.parameters.get("portable_video", False) or p.video_format > 1
    normalize = sequence.parameters.get("normalize_contrast", False)
    with SpooledTemporaryFile(overlaps.IN_MEMORY, dir=str(out)) as temporary:
        reader = overlaps.ClipReader(source_frames, temporary)
        for number, (split, frames) in enumerate(track(planned, title, len(planned))):
            row = _clip_row(sequence, footage, split, frames)
            folder = out / row["clip"]
            try:
                boxes = footage.crop(frames) if footage.crop else None
            except InputError as reason:
                left_out.append({**row, "reason": str(reason)})
                continue
            repeat_counter = repeats.Repeats()
            clip = repeat_counter.counting(reader.read(frames, next_start=starts[number + 1]))
            first = next(clip)
            clip = chain([first], clip)
            if tap:
                clip = tap(number, clip, folder)
            fitted = (fit_to_clip(frame, p, sequence.name, boxes[t] if boxes else None) for t, frame in enumerate(clip))
            meter = ClipMeter(len(frames), footage.frames_per_second, normalize_contrast=normalize)
            attributes = {**made_by, **row, "source_kind": sequence.kind}
            if sequence.is_still:
                attributes["simulated_motion"] = True
            if footage.picture or boxes:
                attributes["crop"] = {"picture": footage.picture, "boxes": boxes}
            video_format = p.video_format_of(split)
            stored = meter.measuring(fitted) if p.statistics else fitted
            labelled = clip_files.write(
                stored, folder, footage, attributes, video_format=video_format, portable=portable
            )
            if not sequence.is_still and (frozen := _why_frozen(repeat_counter, row["clip"], p)):
                shutil.rmtree(folder)
                left_out.append({**row, "reason": frozen})
                continue
            if footage.box:  # the first frame is also stored without the crop
                bars = {"bars": footage.bars} if footage.bars else {}
                arrays.write(folder / "whole.zip", row | bars, rgb=[first.rgb])
            if footage.write_more:
                footage.write_more(folder, frames, split == "test")
            if video_format:  # another encoder gives other frames, which need maps of their own
                video = file_sha256(folder / clip_files.VIDEO)
                row["key"] = key_of({"item": made_by["key"], "clip": row["clip"], "video": video})
            if p.statistics:
                upscaling = _upscaling(first, p, sequence.name, boxes[0] if boxes else None)
                row |= meter.statistics() | {"upscaling": round(upscaling, 3)}
            row["has_repeats"] = repeat_counter.has_repeats()
            rows.append({**row, "labelled": labelled, "height": p.height, "width": p.width})
    return rows, left_out


def _clip_row(sequence: SourceSequence, footage: Footage, split: str, frames: range) -> Row:
    """Returns the columns that describe a clip. They are also attributes of its files."""
    first = footage.numbers[frames.start] if footage.numbers else frames.start
    return {
        "clip": f"{sequence.name}_{first:06d}",
        "split": split,
        "num_frames": len(frames),
        "sequence": sequence.name,
        "first_frame": first,
        "frames_per_second": footage.frames_per_second,
        **({"box": tuple(footage.box)} if footage.box else {}),
    }


def _unused_rows(sequence: SourceSequence, footage: Footage, planned: Planned, p: params.Clips) -> list[Row]:
    """Returns a row for each transition and each shot that is too short, or else for each clip that found no place."""
    if footage.planned:
        reason = "cuts, fades or frozen parts leave no room for it nearby: a lower clips.frames may fit"
        whole = replace(footage, numbers=())
        return [_clip_row(sequence, whole, split, clip) | {"reason": reason} for split, clip in footage.unplaced]
    test_frames, numbers = sequence.parameters.get("test_frames", 0), footage.numbers
    if p.fit_to_shots and test_frames != "all":
        test_frames = sum(map(len, shots_by_split(footage, test_frames, p)["test"]))
    rows = list(_short_shot_rows(sequence, footage, planned, p)) if p.skip_short or p.fit_to_shots else []
    for frames in footage.transitions:
        is_test = test_frames == "all" or len(numbers) - bisect(numbers, frames.start) < test_frames
        row = _clip_row(sequence, replace(footage, numbers=()), "test" if is_test else "train", frames)
        rows.append(row | {"reason": f"frames {frames[0]} to {frames[-1]}: {manifest.TRANSITION}"})
    return rows


def _short_shot_rows(sequence: SourceSequence, footage: Footage, planned: Planned, p: params.Clips) -> Iterator[Row]:
    """Yields a row for each shot that is left out, because it is shorter than a clip."""
    used = {frames.start for _, frames in planned}
    length = clip_length(footage, sequence.parameters["test_frames"], p)
    limit = f"clips.frames, which is {length}" if length == p.frames else f"the video's clips of {length} frames"
    for split, shots in shots_by_split(footage, sequence.parameters["test_frames"], p).items():
        for shot in shots:
            if len(shot) < length and shot.start not in used:
                reason = f"the shot is shorter than {limit}"
                yield _clip_row(sequence, footage, split, shot) | {"reason": reason}


def _why_frozen(repeat_counter: repeats.Repeats, clip: str, p: params.Clips) -> str:
    """Returns why the clip is left out, or an empty string. Without `clips.max_repeated`, only warns."""
    if p.max_repeated is None:
        if frozen := repeat_counter.problem(repeats.FOR_ANIMATION):
            notice(f"warning: {clip}: {frozen}; clips.max_repeated leaves such clips out")
    elif frozen := repeat_counter.problem(p.max_repeated):
        return f"{frozen}: frozen clips are kept only if clips.max_repeated is null"
    return ""


def _write_tables(out: Path, rows: list[Row], left_out: list[Row]) -> None:
    optional = [name for name in (*params.STATISTICS, "key") if any(name in row for row in rows)]
    manifest.write_table(paths.clips_table(out), rows, [*COLUMNS, *optional])
    if left_out:
        manifest.write_table(paths.clips_left_out(out), left_out, ["clip", "split", "num_frames", "reason"])


def fit_to_clip(frame: SourceFrame, p: params.Clips, name: str, box: Box | None = None) -> SourceFrame:
    """Crops the frame to `box`, or as `clips.crop` says, and scales it to the size of the clips."""
    if frame.planes:
        return frame
    box = box or crop_box(frame.rgb.shape[1], frame.rgb.shape[0], p.crop, name)
    if not p.statistics and _upscaling(frame, p, name, box) > MOST_ENLARGED:  # statistics give a better warning
        notice(
            f"frames are upscaled to {p.width}x{p.height}, because the footage, or the face in it, is smaller: "
            "see clips.width"
        )
    return fit(frame, box, p.width, p.height, p.full_size)


def _upscaling(frame: SourceFrame, p: params.Clips, name: str, box: Box | None) -> float:
    """Returns the factor by which `fit_to_clip` upscales. It is at least 1: the decoder may have shrunk the frame."""
    if frame.planes:
        return 1.0
    box = box or crop_box(frame.rgb.shape[1], frame.rgb.shape[0], p.crop, name)
    return max(1.0, p.width / box.width, p.height / box.height)
