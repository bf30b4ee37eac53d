"""The report of an edit: the whole result, a slider between before and after, and the frames that need a key most."""

import shutil
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from PIL import Image

from pipeline.clips.edit_parts import StoredPart
from pipeline.clips.frame_gaps import format_frames
from pipeline.editing.keys import transfer_change
from pipeline.editing.layers import LOST
from pipeline.editing.parts import worst_covered
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture, fitting_size, resized
from pipeline.io.recording import Recording
from pipeline.io.video import Video
from pipeline.io.video.writing import writing_video
from pipeline.prefetch import ahead, behind
from pipeline.progress import track

SHOWN_SIDE = 1280
"""The footage before the edit and the single frames are shrunk to this size. The result keeps its own."""
WORST, WELL_COVERED = 4, 0.99
"""The page shows this many frames that need a key most, unless they are covered this well."""


def write_media(clips: list[Path], synthesize: Path, root: Path, scores: dict[str, Any], out: Path, crf: int) -> dict[str, Any]:
    """Writes result.mp4 and the folder `media`. Returns the values for edit_report.html.j2. `clips` are the folders of the parts."""
    parts = list(map(StoredPart, clips))
    attributes, recording, coverage = parts[0].attributes, parts[0].recording(root), dict(scores["coverage"])
    frames, numbers = range(min(coverage), max(coverage) + 1), recording.numbers
    worst = [] if attributes["is_pair"] else worst_covered(coverage, attributes["keys"], WORST)
    worst = [t for t in worst if coverage[t] < WELL_COVERED]
    made = (rgb for clip in clips for rgb in arrays.reading(synthesize / clip.name / "frames.zip")["rgb"])
    _write_videos(recording, frames, made, out, rate=attributes["frames_per_second"], crf=crf, stills={frames[0], *worst})

    def x_of(t: int) -> float:
        """Returns the place of a frame in a curve, from 0 to 100."""
        return round(100 * (t - frames[0]) / max(1, len(frames) - 1), 2)

    def curve(name: str, values: list[Any]) -> dict[str, Any]:
        """`values`: pairs of a frame and its coverage."""
        lost = [numbers[t] for t, value in values if value < LOST]
        points = " ".join(f"{x_of(t):.2f},{100 * (1 - value):.1f}" for t, value in values)
        return {"name": name, "points": points, "lost": format_frames(lost, most=6) if lost and name.startswith("paint") else ""}

    unedited = [part.frames for part in parts if part.attributes["stays"]]
    return {
        "size": recording.size,
        "first": frames[0],
        "ends": [numbers[frames[0]], numbers[frames[-1]]],
        "is_pair": attributes["is_pair"],
        "keys": [{"number": numbers[t], "x": x_of(t)} for t in attributes["keys"]],
        "notices": attributes["notices"],
        "unedited": [f"{numbers[span[0]]} to {numbers[span[-1]]}" for span in unedited],
        "edited_frames": len(frames) - sum(map(len, unedited)),
        "found": list(dict.fromkeys(line for part in parts for line in part.attributes.get("found", []))),
        "grades": _copy_grades(synthesize, out),
        "coverages": [curve(name, values) for name, values in scores.get("coverage_of", {"": scores["coverage"]}).items()],
        "worst": [{"frame": t, "number": numbers[t], "coverage": coverage[t]} for t in worst],
    }


def _write_videos(
    recording: Recording, frames: range, made: Iterable[Picture], out: Path, *, rate: str, crf: int, stills: set[int]
) -> None:
    """Writes the result, a smaller copy of the footage, and pictures of both for the frames in `stills`."""
    if isinstance(recording, Video) and not recording.accurate:  # the stages have read the footage too dark
        too_dark = recording.read(frames)
        recording = recording.with_other_reader()
        made = map(transfer_change, recording.read(frames), too_dark, made)
    is_whole_video = isinstance(recording, Video) and len(frames) == len(recording)  # of a pair, only the end is edited
    timing: dict[str, Any] = {"like": recording} if is_whole_video else {"frames_per_second": rate}
    media, size = out / "media", fitting_size(recording.size, SHOWN_SIDE)
    media.mkdir(exist_ok=True)
    with (
        writing_video(out / "result.mp4", **timing, crf=crf) as append_result,
        writing_video(media / "before.mp4", **timing, crf=crf + 4, generated=False, fast=True) as append_before,
        behind(append_before) as append_before_later,
    ):
        for t, rgb, filmed in zip(track(frames, "result.mp4", len(frames)), ahead(made), ahead(recording.read(frames)), strict=True):
            append_result(rgb)
            append_before_later(resized(filmed, size))
            if t in stills:
                _save(media / f"{t}.before.jpg", resized(filmed, size))
                _save(media / f"{t}.after.jpg", resized(rgb, size))


def _copy_grades(synthesize: Path, out: Path) -> list[str]:
    """Returns the names of the copies. A single grade needs no number."""
    files = sorted(synthesize.glob("*/grade_*.cube"))
    names = ["grade.cube"] if len(files) == 1 else [file.name for file in files]
    for file, name in zip(files, names, strict=True):
        shutil.copyfile(file, out / name)
    return names


def _save(path: Path, rgb: Picture) -> None:
    Image.fromarray(rgb).save(path, quality=90)
