"""Cuts source videos into clips. All have the same frame size; training clips also have the same length."""

import json
import shutil
from bisect import bisect, bisect_left
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from itertools import chain, groupby, pairwise
from pathlib import Path
from tempfile import SpooledTemporaryFile
from typing import Any

from pipeline import params, paths
from pipeline.context import StageContext
from pipeline.errors import BadFootage, InputError
from pipeline.io import arrays, manifest
from pipeline.io.manifest import Row
from pipeline.io.outputs import link_or_copy
from pipeline.params.preprocessing import is_turned
from pipeline.preprocessing.clips import camera_moves, clip_files, overlaps, repeats, telecine
from pipeline.preprocessing.clips.fit import centre_crop, fit
from pipeline.preprocessing.clips.parts import PART_FRAMES, divide
from pipeline.preprocessing.clips.sources import Footage, SourceFrame, SourceSequence, open_sequence
from pipeline.preprocessing.clips.sources.sequence_parameters import TestFrames
from pipeline.runtime.hashing import file_sha256, key_of
from pipeline.runtime.progress import notice, track, with_heartbeats
from pipeline.vision.boxes import Box

COLUMNS = ["clip", "split", "sequence", "first_frame", "frames_per_second", "num_frames", "labelled", "height", "width"]
"""`sequence` is the name of the sequence, and `first_frame` the number of the clip's first frame in it.
`labelled` is the number of frames with labels."""

MOST_ENLARGED = 1.25
"""If frames are enlarged by more than this factor, a message says so: it takes time and memory, and adds no detail."""

WRITING = "writing clips"
PART_ROWS = "rows.json"

Planned = list[tuple[str, range]]
"""The split and the frames of each clip."""
Tap = Callable[[int, Iterator[SourceFrame], Path], Iterator[SourceFrame]]
"""Lets an application store frames before they are scaled. Takes the number, the frames and the folder of a clip."""


def run_sequence(sequence: SourceSequence, root: Path, p: params.Clips, context: StageContext) -> None:
    """Writes the clips of a sequence."""
    footage = camera_moves.animate_if_still(open_sequence(sequence, root, context.in_parts), sequence, p)
    if problem := _why_other_orientation(footage, p):
        split = "test" if sequence.parameters["test_frames"] == "all" else "train"
        _write_tables(
            context.out, [], [_clip_row(sequence, footage, split, range(footage.num_frames)) | {"reason": problem}]
        )
        return
    planned = clips_of_sequence(sequence, footage, p)
    if context.in_parts and footage.read_part and not footage.crop:
        calls = [
            partial(_write_part, sequence, *part, p, context.made_by) for part in _parts_with_clips(footage, planned)
        ]
        rows = _join_parts(context.in_parts(WRITING, calls), context.out, _unused_rows(sequence, footage, planned, p))
    else:
        if footage.covering and not (footage.crop or p.crop):
            footage = replace(footage, frames=footage.covering(p.width, p.height))
        rows = write_clips(sequence, footage, planned, out=context.out, p=p, made_by=context.made_by)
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
    size = None if p.crop else (p.width, p.height)  # a crop is in pixels of the whole frame
    footage = Footage(fields["read_part"](fields["numbers"], size), **fields)
    (out / PART_ROWS).write_text(json.dumps(_write_planned(sequence, footage, planned, out, p, made_by)))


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
        f"footage of the other orientation needs a data set with --size {p.height}x{p.width}"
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
) -> list[Row]:
    """Writes the `planned` clips, and the table that lists them. Returns its rows.

    Frozen clips, and those that the source cannot crop, such as those without a face, are left out and listed.
    """
    title = WRITING if sum(len(frames) for _, frames in planned) > PART_FRAMES else ""
    rows, left_out = _write_planned(sequence, footage, planned, out, p, made_by, tap, title)
    _write_tables(out, rows, _unused_rows(sequence, footage, planned, p) + left_out)
    return rows


def _write_planned(
    sequence: SourceSequence,
    footage: Footage,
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
    as_video = p.storage == "video"
    portable = sequence.parameters.get("portable_video", False)
    with SpooledTemporaryFile(overlaps.IN_MEMORY, dir=str(out)) as temporary:
        reader = overlaps.ClipReader(footage.frames, temporary)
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
            if footage.box:  # the first frame is also stored without the crop
                whole = next(clip)
                clip = chain([whole], clip)
            if tap:
                clip = tap(number, clip, folder)
            fitted = (fit_to_clip(frame, p, sequence.name, boxes[t] if boxes else None) for t, frame in enumerate(clip))
            attributes = {**made_by, **row, "source_kind": sequence.kind}
            if sequence.is_still:
                attributes["simulated_motion"] = True
            if footage.picture or boxes:
                attributes["crop"] = {"picture": footage.picture, "boxes": boxes}
            labelled = clip_files.write(fitted, folder, footage, attributes, as_video=as_video, portable=portable)
            if not sequence.is_still and (frozen := _why_frozen(repeat_counter, row["clip"], p)):
                shutil.rmtree(folder)
                left_out.append({**row, "reason": frozen})
                continue
            if footage.box:
                bars = {"bars": footage.bars} if footage.bars else {}
                arrays.write(folder / "whole.zip", row | bars, rgb=[whole.rgb])
            if footage.write_more:
                footage.write_more(folder, frames, split == "test")
            if as_video:  # another encoder gives other frames, which need maps of their own
                video = file_sha256(folder / clip_files.VIDEO)
                row["key"] = key_of({"item": made_by["key"], "clip": row["clip"], "video": video})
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
    """Returns a row for each transition, and for each shot that is too short."""
    test_frames, numbers = sequence.parameters.get("test_frames", 0), footage.numbers
    rows = list(_short_shot_rows(sequence, footage, planned, p)) if p.skip_short else []
    for frames in footage.transitions:
        is_test = test_frames == "all" or len(numbers) - bisect(numbers, frames.start) < test_frames
        row = _clip_row(sequence, replace(footage, numbers=()), "test" if is_test else "train", frames)
        rows.append(row | {"reason": f"frames {frames[0]} to {frames[-1]}: {manifest.TRANSITION}"})
    return rows


def _short_shot_rows(sequence: SourceSequence, footage: Footage, planned: Planned, p: params.Clips) -> Iterator[Row]:
    """Yields a row for each shot that is left out, because it is shorter than a clip."""
    used = {frames.start for _, frames in planned}
    for split, shots in _shots_by_split(footage, sequence.parameters["test_frames"]).items():
        for shot in shots:
            if len(shot) < p.frames and shot.start not in used:
                reason = f"the shot is shorter than clips.frames, which is {p.frames}"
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
    has_keys = any("key" in row for row in rows)
    manifest.write_table(paths.clips_table(out), rows, [*COLUMNS, "key"] if has_keys else COLUMNS)
    if left_out:
        manifest.write_table(paths.clips_left_out(out), left_out, ["clip", "split", "num_frames", "reason"])


def fit_to_clip(frame: SourceFrame, p: params.Clips, name: str, box: Box | None = None) -> SourceFrame:
    """Crops the frame to `box`, or to its centre, and scales it to the size of the clips."""
    box = box or centre_crop(frame.rgb.shape[1], frame.rgb.shape[0], p.crop, name)
    if max(p.width / box.width, p.height / box.height) > MOST_ENLARGED:
        notice(
            f"frames are upscaled to {p.width}x{p.height}, because the footage, or the face in it, is smaller: "
            "see clips.width"
        )
    return fit(frame, box, p.width, p.height, p.full_size)


def clips_of_sequence(sequence: SourceSequence, footage: Footage, p: params.Clips) -> Planned:
    """Returns the split and frames of each clip. A single labelled image is a clip of one frame."""
    if not sequence.is_video:
        return [(sequence.parameters["image_split"], range(1))]
    return plan_clips(footage, sequence.parameters["test_frames"], p, sequence.name)


def plan_clips(footage: Footage, test_frames: TestFrames, p: params.Clips, name: str) -> Planned:
    """Returns the split and frames of each clip. A shot is the part between two cuts, and clips never cross a cut.

    Training clips have `clips.frames` frames. Each test clip is a whole shot.
    If the video has several shots, those shorter than `clips.frames` are not used.
    """
    if test_frames != "all" and test_frames > footage.num_frames and not p.skip_short:
        most = max(0, footage.num_frames - p.frames)  # leaves room for a training clip
        advice = f": set it to {most} or less" if most else ""
        raise BadFootage(f"{name}: has {footage.num_frames} frames, but source.test_frames is {test_frames}{advice}")
    shots = _shots_by_split(footage, test_frames)
    step = p.stride or p.frames
    train = [
        range(t, t + p.frames) for shot in shots["train"] for t in range(shot.start, shot.stop - p.frames + 1, step)
    ]
    if p.keep_rest:
        ends = [shot[-p.frames :] for shot in shots["train"] if len(shot) > p.frames]
        train = sorted({*train, *ends}, key=lambda clip: clip.start)
    test = [shot for shot in shots["test"] if len(shot) >= p.frames or not footage.shots]
    for split, clips in {"train": train, "test": test}.items():
        if shots[split] and not clips and not p.skip_short:
            longest = max(map(len, shots[split]))
            problem = f"the longest shot for the split {split} has {longest} frames, but clips.frames is {p.frames}"
            advice = f": set it to {longest} or less" if longest > 1 else ""
            raise BadFootage(f"{name}: {problem}{advice}")
    if p.max_test_frames:
        test = _limit_total_frames(test, max(p.max_test_frames, p.frames), p.frames)
    return [*(("train", frames) for frames in train), *(("test", frames) for frames in test)]


def _limit_total_frames(shots: list[range], count: int, shortest: int) -> list[range]:
    """Returns the shots, cut off after `count` frames in all. Stops when fewer than `shortest` frames remain."""
    kept = []
    for shot in shots:
        if count >= shortest:
            kept.append(shot[:count])
        count -= len(shot)
    return kept


def _shots_by_split(footage: Footage, test_frames: TestFrames) -> dict[str, list[range]]:
    first_test = 0 if test_frames == "all" else max(0, footage.num_frames - test_frames)
    return {
        "train": _shots_in_range(footage, range(first_test)),
        "test": _shots_in_range(footage, range(first_test, footage.num_frames)),
    }


def _shots_in_range(footage: Footage, frames: range) -> list[range]:
    """Returns the shots within a range of frames."""
    starts = [frames.start, *(t for t in footage.shots if frames.start < t < frames.stop), frames.stop]
    return [range(start, stop) for start, stop in pairwise(starts) if start < stop]
