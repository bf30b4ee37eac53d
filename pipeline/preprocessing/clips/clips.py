"""Cuts source videos into clips. All have the same frame size; training clips also have the same length."""

import json
import shutil
from bisect import bisect, bisect_left
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from itertools import groupby
from pathlib import Path
from typing import Any

from pipeline import params, paths
from pipeline.context import StageContext
from pipeline.io import manifest
from pipeline.io.manifest import Row
from pipeline.io.outputs import link_or_copy
from pipeline.params.clips import is_turned
from pipeline.preprocessing.clips import camera_moves, pair_offsets
from pipeline.preprocessing.clips.clip_writer import FootageWriter, Tap, clip_row
from pipeline.preprocessing.clips.overlaps import NumberedFrames
from pipeline.preprocessing.clips.parts import PART_FRAMES, divide
from pipeline.preprocessing.clips.planning import Planned, clip_length, clips_of_sequence, shots_by_split
from pipeline.preprocessing.clips.sources import Footage, SourceSequence, open_sequence
from pipeline.runtime.progress import with_heartbeats

COLUMNS = ["clip", "split", "sequence", "first_frame", "frames_per_second", "num_frames", "labelled", "height", "width"]
"""`sequence` is the name of the sequence, and `first_frame` the number of the clip's first frame in it.
`labelled` is the number of frames with labels."""

WRITING = "writing clips"
PART_ROWS = "rows.json"


def run_sequence(sequence: SourceSequence, root: Path, p: params.Clips, context: StageContext) -> None:
    """Opens a video or a folder of images, plans its clips, and writes them."""
    sequence = pair_offsets.aligned(sequence, root, p)
    footage = open_sequence(sequence, root, context.in_parts, p)
    footage = camera_moves.animate_if_still(footage, sequence, p)
    if reason := _why_other_orientation(footage, p):
        split = "test" if sequence.parameters["test_frames"] == "all" else "train"
        row = clip_row(sequence, footage, split, range(footage.num_frames))
        _write_tables(context.out, [], left_out=[row | {"reason": reason}])
        return
    planned = clips_of_sequence(sequence, footage, p)
    if context.in_parts and footage.can_jump and not footage.crop:  # workers share a long video
        rows, left_out = _write_in_parts(sequence, footage, planned, p, context)
        _write_tables(context.out, rows, _unused_rows(sequence, footage, planned, p) + left_out)
    else:
        frames = _read_planned(footage, planned, p)
        write_clips(sequence, footage, planned, out=context.out, p=p, made_by=context.made_by, frames=frames)


def _write_in_parts(
    sequence: SourceSequence, footage: Footage, planned: Planned, p: params.Clips, context: StageContext
) -> tuple[list[Row], list[Row]]:
    """Returns the rows of the written clips, and of those that are left out."""
    assert context.in_parts
    parts = _divide_into_parts(footage, planned)
    calls = [partial(_write_part, sequence, fields, clips, p, context.made_by) for fields, clips in parts]
    return _join_parts(context.in_parts(WRITING, calls), context.out)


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
    rows, left_out = FootageWriter(sequence, footage, p, made_by, out, tap).write(planned, frames, title)
    _write_tables(out, rows, _unused_rows(sequence, footage, planned, p) + left_out)
    return rows


def _read_planned(footage: Footage, planned: Planned, p: params.Clips) -> NumberedFrames:
    """Reads the frames of the clips, and converts and scales no more than the footage and the storage require."""
    if not footage.read_part:
        return enumerate(footage.frames)
    size = None if footage.crop or p.crop else (p.width, p.height)  # a crop is in pixels of the whole frame
    used = _used_frames(planned)
    frames = footage.read_part(_numbers_in_file(footage, used), size, _count_leading_yuv_frames(planned, p))
    return zip(used, frames, strict=False)


def _numbers_in_file(footage: Footage, frames: list[int]) -> list[int]:
    """Converts indices in the footage to frame numbers in its file, which also count the frames that are left out."""
    return [footage.numbers[t] for t in frames] if footage.numbers else frames


def _count_leading_yuv_frames(planned: Planned, p: params.Clips) -> int:
    """Counts the used frames that are stored as YUV. They come first, because training clips precede test clips."""
    yuv_clips = [(split, frames) for split, frames in planned if p.stores_video(split)]
    return len(_used_frames(yuv_clips))


def _used_frames(planned: Planned) -> list[int]:
    return sorted({t for _, frames in planned for t in frames})


def _divide_into_parts(footage: Footage, planned: Planned) -> Iterator[tuple[dict[str, Any], Planned]]:
    """Yields the fields of each part's Footage, which has only the frames of its clips, and these clips in it."""
    starts = [part.start for part in divide(range(footage.num_frames))]
    shared = {name: getattr(footage, name) for name in ("frames_per_second", "picture", "bars", "read_part")}
    for _, of_part in groupby(planned, lambda clip: bisect(starts, clip[1].start)):
        clips = list(of_part)
        used = _used_frames(clips)
        # In the part, a frame's index is its position among the used frames.
        renumbered = [(split, range(bisect_left(used, clip.start), bisect(used, clip[-1]))) for split, clip in clips]
        yield shared | {"num_frames": len(used), "numbers": _numbers_in_file(footage, used)}, renumbered


def _write_part(
    sequence: SourceSequence,
    fields: dict[str, Any],
    planned: Planned,
    p: params.Clips,
    made_by: dict[str, Any],
    out: Path,
) -> None:
    footage = Footage(iter(()), **fields)
    rows = FootageWriter(sequence, footage, p, made_by, out).write(planned, _read_planned(footage, planned, p))
    (out / PART_ROWS).write_text(json.dumps(rows))


def _join_parts(folders: list[Path], out: Path) -> tuple[list[Row], list[Row]]:
    """Links the clips of all parts into `out`. Returns the rows of the written clips, and of those left out."""
    rows: list[Row] = []
    left_out: list[Row] = []
    for folder in with_heartbeats(folders):
        written, unusable = json.loads((folder / PART_ROWS).read_text())
        rows += written
        left_out += unusable
        for row in written:
            shutil.copytree(folder / row["clip"], out / row["clip"], copy_function=_link)
    return rows, left_out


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


def _unused_rows(sequence: SourceSequence, footage: Footage, planned: Planned, p: params.Clips) -> list[Row]:
    """Returns a row for each transition and each shot that is too short, or else for each clip that found no place."""
    whole = replace(footage, numbers=())  # unplaced clips and transitions count the frames of the whole video
    if footage.planned:
        reason = "cuts, fades or frozen parts leave no room for it nearby: a lower clips.frames may fit"
        return [clip_row(sequence, whole, split, clip) | {"reason": reason} for split, clip in footage.unplaced]
    test_frames = sequence.parameters.get("test_frames", 0)
    if test_frames == "end" or (p.fit_to_shots and test_frames != "all"):
        test_frames = sum(map(len, shots_by_split(footage, test_frames, p)["test"]))
    rows = list(_short_shot_rows(sequence, footage, planned, p)) if p.skip_short or p.fit_to_shots else []
    for frames in footage.transitions:
        frames_after = len(footage.numbers) - bisect(footage.numbers, frames.start)
        split = "test" if test_frames == "all" or frames_after < test_frames else "train"
        reason = f"frames {frames[0]} to {frames[-1]}: {manifest.TRANSITION}"
        rows.append(clip_row(sequence, whole, split, frames) | {"reason": reason})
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
                yield clip_row(sequence, footage, split, shot) | {"reason": reason}


def _write_tables(out: Path, rows: list[Row], left_out: list[Row]) -> None:
    optional = [name for name in (*params.STATISTICS, "key") if any(name in row for row in rows)]
    manifest.write_table(paths.clips_table(out), rows, [*COLUMNS, *optional])
    if left_out:
        manifest.write_table(paths.clips_left_out(out), left_out, ["clip", "split", "num_frames", "reason"])
