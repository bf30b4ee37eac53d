"""Crops, scales, measures and stores the planned clips of a sequence."""

import shutil
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain
from pathlib import Path
from tempfile import SpooledTemporaryFile
from typing import Any

from pipeline import params
from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.io.manifest import Row
from pipeline.preprocessing.clips import clip_files, overlaps, repeats
from pipeline.preprocessing.clips.clip_statistics import ClipMeter
from pipeline.preprocessing.clips.fit import fit
from pipeline.preprocessing.clips.planning import Planned
from pipeline.preprocessing.clips.sources import Footage, SourceFrame, SourceSequence
from pipeline.runtime.hashing import file_sha256, key_of
from pipeline.runtime.progress import notice, track
from pipeline.vision.boxes import Box
from pipeline.vision.fitting import crop_box

Tap = Callable[[int, Iterator[SourceFrame], Path], Iterator[SourceFrame]]
"""Lets an application store frames before they are scaled. Takes the number, the frames and the folder of a clip."""


@dataclass(frozen=True)
class FootageWriter:
    """Writes each clip of the footage to a folder in `out`."""

    sequence: SourceSequence
    footage: Footage
    p: params.Clips
    made_by: dict[str, Any]
    out: Path
    tap: Tap | None = None

    def write(self, planned: Planned, frames: overlaps.NumberedFrames, title: str = "") -> tuple[list[Row], list[Row]]:
        """Returns the rows of the clips that it has written, and of those that it has left out."""
        rows: list[Row] = []
        starts = [*(clip.start for _, clip in planned), self.footage.num_frames]
        with SpooledTemporaryFile(overlaps.IN_MEMORY, dir=str(self.out)) as temporary:
            reader = overlaps.ClipReader(frames, temporary)
            for number, (split, clip) in enumerate(track(planned, title, len(planned))):
                rows.append(self._write_clip(number, split, clip, reader.read(clip, next_start=starts[number + 1])))
        return [row for row in rows if "reason" not in row], [row for row in rows if "reason" in row]

    def _write_clip(self, number: int, split: str, clip: range, frames: Iterator[SourceFrame]) -> Row:
        """Returns the row of the clip. It has a `reason` if the clip is left out."""
        sequence, footage, p = self.sequence, self.footage, self.p
        row = clip_row(sequence, footage, split, clip)
        folder = self.out / row["clip"]
        try:
            boxes = footage.crop(clip) if footage.crop else None
        except InputError as reason:
            return row | {"reason": str(reason)}
        repeat_counter = repeats.Repeats()
        frames = repeat_counter.counting(frames)
        first = next(frames)
        frames = chain([first], frames)
        if self.tap:
            frames = self.tap(number, frames, folder)
        labelled, meter = self._store_frames(frames, row, boxes)
        if not sequence.is_still and (frozen := _why_frozen(repeat_counter, row["clip"], p)):
            shutil.rmtree(folder)
            return row | {"reason": frozen}
        self._store_extras(row, clip, first)
        if p.stores_video(split):  # another encoder gives other frames, which need maps of their own
            video = file_sha256(folder / clip_files.VIDEO)
            row["key"] = key_of({"item": self.made_by["key"], "clip": row["clip"], "video": video})
        upscaling = _upscaling(first, p, sequence.name, boxes[0] if boxes else None)
        row |= meter.statistics() | {"upscaling": round(upscaling, 3)}
        return row | {"labelled": labelled, "height": p.height, "width": p.width}

    def _store_frames(
        self, frames: Iterator[SourceFrame], row: Row, boxes: Sequence[Box] | None
    ) -> tuple[int, ClipMeter]:
        """Crops, scales and stores the frames. Returns how many have labels, and their measurements."""
        sequence, footage, p = self.sequence, self.footage, self.p
        fitted = (fit_to_clip(frame, p, sequence.name, boxes[t] if boxes else None) for t, frame in enumerate(frames))
        meter = ClipMeter(row["num_frames"], footage.frames_per_second)
        attributes = {**self.made_by, **row, "source_kind": sequence.kind}
        if sequence.is_still:
            attributes["simulated_motion"] = True
        if sequence.input_files and "offset" in sequence.parameters:  # it was measured, and so is in no setting
            attributes["aligned"] = {name: sequence.parameters.get(name) for name in ("offset", "frame_range")}
        if footage.picture or boxes:
            attributes["crop"] = {"picture": footage.picture, "boxes": boxes}
        labelled = clip_files.write(
            meter.measuring(fitted),
            self.out / row["clip"],
            footage,
            attributes,
            as_video=p.stores_video(row["split"]),
        )
        return labelled, meter

    def _store_extras(self, row: Row, clip: range, first: SourceFrame) -> None:
        """Stores what applications need: the first frame without its crop, and their own files."""
        folder = self.out / row["clip"]
        if self.footage.box:
            bars = {"bars": self.footage.bars} if self.footage.bars else {}
            arrays.write(folder / "whole.zip", row | bars, rgb=[first.rgb])
        if self.footage.write_more:
            self.footage.write_more(folder, clip, row["split"] == "test")


def clip_row(sequence: SourceSequence, footage: Footage, split: str, frames: range) -> Row:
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


def _why_frozen(repeat_counter: repeats.Repeats, clip: str, p: params.Clips) -> str:
    """Returns why the clip is left out, or an empty string. Without `clips.max_repeated`, only warns."""
    if p.max_repeated is None:
        if frozen := repeat_counter.problem(repeats.FOR_ANIMATION):
            notice(f"warning: {clip}: {frozen}; clips.max_repeated leaves such clips out")
    elif frozen := repeat_counter.problem(p.max_repeated):
        return f"{frozen}: frozen clips are kept only if clips.max_repeated is null"
    return ""


def fit_to_clip(frame: SourceFrame, p: params.Clips, name: str, box: Box | None = None) -> SourceFrame:
    """Crops the frame to `box`, or as `clips.crop` says, and scales it to the size of the clips."""
    if frame.planes:
        return frame
    box = box or crop_box(frame.rgb.shape[1], frame.rgb.shape[0], p.crop, name)
    return fit(frame, box, p.width, p.height, p.full_size)


def _upscaling(frame: SourceFrame, p: params.Clips, name: str, box: Box | None) -> float:
    """Returns the factor by which `fit_to_clip` upscales. It is at least 1: the decoder may have shrunk the frame."""
    if frame.planes:
        return 1.0
    box = box or crop_box(frame.rgb.shape[1], frame.rgb.shape[0], p.crop, name)
    return max(1.0, p.width / box.width, p.height / box.height)
