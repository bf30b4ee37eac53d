"""The report of an edit: the whole result, a slider between before and after, and the frames that need a key most."""

import shutil
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import numpy as np
from PIL import Image

from pipeline import paths
from pipeline.clips.edit_parts import StoredPart
from pipeline.editing.keys import transfer_change
from pipeline.editing.layers import LOST
from pipeline.editing.parts import worst_covered
from pipeline.editing.things import warnings
from pipeline.editing.things.effects import hidden_by
from pipeline.editing.things.pixels import as_rgba
from pipeline.frame_lists import format_frames
from pipeline.io import arrays, manifest
from pipeline.io.images.pixels import Picture, fitting_size, hiding, resized
from pipeline.io.recording import Recording
from pipeline.io.video import Video
from pipeline.io.video.writing import lost_in_picture, writing_video
from pipeline.prefetch import ahead, behind
from pipeline.progress import track
from pipeline.report import thing_media

SHOWN_SIDE = 1280
"""The footage before the edit and the single frames are shrunk to this size. The result keeps its own."""
WORST, WELL_COVERED = 4, 0.99
"""The page shows this many frames that need a key most, unless they are covered this well."""


def write_media(clips: list[Path], synthesize: Path, root: Path, scores: dict[str, Any], out: Path, crf: int, name: str) -> dict[str, Any]:
    """Writes the result, the masks and the folder `media`. Returns the values for edit_report.html.j2.

    `clips` are the folders of the parts, and `name` is that of the data set.
    """
    parts, made = list(map(StoredPart, clips)), [arrays.reading(synthesize / clip.name / "frames.zip") for clip in clips]
    attributes, recording, coverage = parts[0].attributes, parts[0].recording(root), dict(scores["coverage"])
    frames, numbers = range(min(coverage), max(coverage) + 1), recording.numbers
    of_things = thing_media.summary(parts, made, numbers, name)
    marked = {*attributes["keys"], *(t for thing in of_things["things"] for t in thing["marked"])}
    worst = [] if attributes["is_pair"] else worst_covered(coverage, marked, WORST)
    worst = [t for t in worst if coverage[t] < (WELL_COVERED if attributes["keys"] else LOST)]
    _write_videos(recording, frames, parts, made, out, crf=crf, stills={frames[0], *worst})
    if isinstance(recording, Video) and recording.display.curve:
        of_things["warnings"].append(next(lost_in_picture(recording, is_prores=False)))
    if of_things["warnings"]:
        paths.warnings(out).write_text("".join(f"{line}\n" for line in of_things["warnings"]), encoding="utf-8")

    def x_of(t: int) -> float:
        """Returns the place of a frame in a curve, from 0 to 100."""
        return round(100 * (t - frames[0]) / max(1, len(frames) - 1), 2)

    def curve(name: str, values: list[Any]) -> dict[str, Any]:
        """`values`: pairs of a frame and its coverage."""
        lost = [numbers[t] for t, value in values if value < LOST]
        points = " ".join(f"{x_of(t):.2f},{100 * (1 - value):.1f}" for t, value in values)
        own = next((thing["marked"] for thing in of_things["things"] if warnings.title(thing["name"]) == name), None)
        marks = [{"number": numbers[t], "x": x_of(t)} for t in (attributes["keys"] if own is None else own)]
        said = format_frames(lost, most=6) if name not in ("", "look") else ""
        return {"name": name, "points": points, "lost": said, "marks": marks, "marked_by": "keys" if own is None else "masks"}

    unedited = [part.frames for part in parts if part.attributes["stays"]]
    return {
        **of_things,
        "has_alpha": "alpha" in made[0],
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
    recording: Recording, frames: range, parts: list[StoredPart], made: list[arrays.Clip], out: Path, *, crf: int, stills: set[int]
) -> None:
    """Writes the result, the masks, a smaller copy of the footage with outlines, and pictures of both for the frames in `stills`."""
    too_dark = recording.read(frames) if isinstance(recording, Video) and not recording.accurate else None  # as the stages have read it
    recording = recording.with_other_reader() if isinstance(recording, Video) and too_dark else recording
    is_whole_video = isinstance(recording, Video) and len(frames) == len(recording)  # of a pair, only the end is edited
    timing: dict[str, Any] = {"like": recording} if is_whole_video else {"frames_per_second": parts[0].attributes["frames_per_second"]}
    has_look = bool(manifest.clips(parts[0].folder.parent, "train"))
    options = {**timing, "crf": crf, "generated": has_look, "edited": True}
    media, size, things = out / "media", fitting_size(recording.size, SHOWN_SIDE), parts[0].things()
    media.mkdir(exist_ok=True)
    with (
        writing_video(out / "result.mp4", **options) as append_result,
        writing_video(out / "result.mov", **options | {"like": recording}) if "alpha" in made[0] else nullcontext() as append_cut_out,
        writing_video(media / "before.mp4", **timing, crf=crf + 4, generated=False, fast=True) as append_before,
        behind(append_before) as append_before_later,
    ):
        results = ((file["rgb"][t], file["alpha"][t] if append_cut_out else None) for file in made for t in range(len(file["rgb"])))
        streams = ahead(results), ahead(recording.read(frames)), thing_media.mattes(parts, made)
        for t, (rgb, alpha), filmed, mattes in zip(track(frames, "result.mp4", len(frames)), *streams, strict=True):
            hidden = hidden_by(things, mattes, t)
            if too_dark:
                brighter = transfer_change(filmed, next(too_dark), rgb)
                rgb = brighter if hidden is None else np.where(hidden[..., None], rgb, brighter)
            if append_cut_out and alpha is not None:
                rgba = as_rgba(rgb, alpha)
                append_cut_out(hiding(rgba, hidden))
                rgb = thing_media.on_chessboard(rgba)
            before = thing_media.outlined(resized(filmed, size), mattes)
            append_result(hiding(rgb, hidden))
            append_before_later(before)
            thing_media.save_masks(out / "masks", recording.numbers[t], mattes)
            if t in stills:
                _save(media / f"{t}.before.jpg", before)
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
