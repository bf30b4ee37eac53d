"""The report of an edit: the result, a slider between before and after, and the frames that need a keyframe most."""

import shutil
from collections.abc import Mapping
from itertools import cycle
from pathlib import Path
from typing import Any

import cv2
import numpy as np
from PIL import Image

from pipeline import params, paths
from pipeline.context import StageContext
from pipeline.evaluation.report import page
from pipeline.evaluation.report.report import score_values, training_values
from pipeline.io.images.pixels import Picture, fitting_size, resized
from pipeline.io.split_table import read_index
from pipeline.io.video import Video
from pipeline.io.video.writing import describe_picture_losses, writing_video
from pipeline.runtime.frame_lists import format_frames
from pipeline.runtime.prefetch import background_writer
from pipeline.vision.masks import Mask
from vid2vid_apps.edit.layers import Drawn
from vid2vid_apps.edit.look.segments import worst_covered_frames
from vid2vid_apps.edit.result import EditResult
from vid2vid_apps.edit.stored_segments import StoredSegment
from vid2vid_apps.edit.things import warnings
from vid2vid_apps.shared.shots import LOST

SHOWN_SIDE = 1280
"""The footage before the edit and the single frames are shrunk to this size. The result keeps its own."""
SHOWN_WORST_FRAMES = 4
"""The page shows at most this many of the frames that need a keyframe most."""
WELL_COVERED = 0.99
"""A frame with at least this coverage, from 0 to 1, is not shown among them."""
OUTLINE_COLOURS = (255, 214, 10), (10, 214, 255), (255, 90, 200), (120, 255, 90)


def run(
    clips: Path,
    dataset: Path,
    synthesize: Path,
    root: Path,
    p: params.Report,
    dataset_name: str,
    context: StageContext,
    **others: Any,
) -> None:
    """Writes the result and the page of the report. This is the stage `report`."""
    segments = [clips / name for name in read_index(dataset, "test")["clip"]]
    values = score_values(others["evaluate"], "truth")
    values |= write_media(segments, synthesize, root, values["scores"], context.out, p.crf)
    hides = any(thing.settings.hides_footage for thing in StoredSegment(segments[0]).things())
    media = None if hides else context.out / "media"  # previews of the training show the keyframes as they were filmed
    values |= training_values(others["train"], others["training"], media)
    page.write(
        context.out, "vid2vid_apps/edit/report.html.j2", values | {"name": dataset_name, "key": context.made_by["key"]}
    )


def write_media(
    clips: list[Path], synthesize: Path, root: Path, scores: dict[str, Any], out: Path, crf: int
) -> dict[str, Any]:
    """Writes the result, the masks and the folder `media`. Returns the values for report.html.j2.

    `clips` are the folders of the segments.
    """
    result = EditResult(clips, synthesize, root)
    segments, recording, frames = result.segments, result.recording, result.frames
    attributes, numbers, coverage = segments[0].attributes, recording.numbers, dict(scores["coverage"])
    thing_values = _thing_values(result)
    marked = {*attributes["keys"], *(t for thing in thing_values["things"] for t in thing["marked"])}
    worst = [] if attributes["is_pair"] else worst_covered_frames(coverage, marked, SHOWN_WORST_FRAMES)
    worst = [t for t in worst if coverage[t] < (WELL_COVERED if attributes["keys"] else LOST)]
    _write_videos(result, out, crf=crf, stills={frames[0], *worst})
    if isinstance(recording, Video) and recording.display.curve:
        thing_values["warnings"].append(next(describe_picture_losses(recording, is_prores=False)))
    if thing_values["warnings"]:
        paths.warnings(out).write_text("".join(f"{line}\n" for line in thing_values["warnings"]), encoding="utf-8")

    def x_position(t: int) -> float:
        """Returns the place of a frame in a curve, from 0 to 100."""
        return round(100 * (t - frames[0]) / max(1, len(frames) - 1), 2)

    def curve(name: str, values: list[Any]) -> dict[str, Any]:
        """Returns what the page shows of a layer's coverage. `values` are pairs of a frame and its coverage."""
        lost = [numbers[t] for t, value in values if value < LOST]
        points = " ".join(f"{x_position(t):.2f},{100 * (1 - value):.1f}" for t, value in values)
        mask_frames = next(
            (thing["marked"] for thing in thing_values["things"] if warnings.coverage_name(thing["name"]) == name), None
        )
        marks = [
            {"number": numbers[t], "x": x_position(t)}
            for t in (attributes["keys"] if mask_frames is None else mask_frames)
        ]
        lost_frames = format_frames(lost, most=6) if name not in ("", "look") else ""
        return {
            "name": name,
            "points": points,
            "lost": lost_frames,
            "marks": marks,
            "marked_by": "keys" if mask_frames is None else "masks",
        }

    unedited = [segment.frames for segment in segments if segment.attributes["stays"]]
    return {
        **thing_values,
        "has_alpha": result.has_alpha,
        "size": recording.size,
        "first": frames[0],
        "ends": [numbers[frames[0]], numbers[frames[-1]]],
        "is_pair": attributes["is_pair"],
        "keys": [{"number": numbers[t], "x": x_position(t)} for t in attributes["keys"]],
        "notices": attributes["notices"],
        "unedited": [f"{numbers[span[0]]} to {numbers[span[-1]]}" for span in unedited],
        "edited_frames": len(frames) - sum(map(len, unedited)),
        "found": list(dict.fromkeys(line for segment in segments for line in segment.attributes.get("found", []))),
        "grades": _copy_grades(synthesize, out),
        "coverages": [
            curve(name, values) for name, values in scores.get("coverage_of", {"": scores["coverage"]}).items()
        ],
        "worst": [{"frame": t, "number": numbers[t], "coverage": coverage[t]} for t in worst],
    }


def _write_videos(result: EditResult, out: Path, *, crf: int, stills: set[int]) -> None:
    """Writes the result, a smaller copy of the footage with outlines, and pictures of both for the `stills`.

    What the result hides is hidden in the copy, too.
    """
    media, size = out / "media", fitting_size(result.recording.size, SHOWN_SIDE)
    media.mkdir(exist_ok=True)

    def write_before(t: int, frame: Drawn) -> None:
        shown = frame.filmed if frame.hidden is None else np.where(frame.hidden[..., None], frame.rgb, frame.filmed)
        before = _with_outlines(resized(shown, size), frame.mattes)
        append(before)
        if t in stills:
            Image.fromarray(before).save(media / f"{t}.before.jpg", quality=90)
            Image.fromarray(resized(frame.rgb, size)).save(media / f"{t}.after.jpg", quality=90)

    with (
        writing_video(media / "before.mp4", **result.timing(), crf=crf + 4, generated=False, fast=True) as append,
        background_writer(write_before) as on_frame,
    ):
        result.write(out, crf, on_frame)


def _with_outlines(rgb: Picture, mattes: Mapping[str, Mask]) -> Picture:
    """Returns the picture with the outline of each matte. The picture may be smaller than the mattes."""
    rgb = rgb.copy() if mattes else rgb
    for matte, colour in zip(mattes.values(), cycle(OUTLINE_COLOURS), strict=False):
        inside = (resized(matte, rgb.shape[1::-1]) > 127).astype(np.uint8)
        cv2.drawContours(
            rgb, cv2.findContours(inside, cv2.RETR_LIST, cv2.CHAIN_APPROX_SIMPLE)[0], -1, colour, 2, cv2.LINE_AA
        )
    return rgb


def _thing_values(result: EditResult) -> dict[str, Any]:
    things, numbers = [], result.recording.numbers
    for n, in_segments in enumerate(
        zip(*(segment.attributes.get("things", []) for segment in result.segments), strict=True)
    ):
        colour = "#{:02x}{:02x}{:02x}".format(*OUTLINE_COLOURS[n % len(OUTLINE_COLOURS)])
        marked = [t for entry in in_segments for t in entry["masks"]]
        things.append(
            {"name": in_segments[0]["name"], **in_segments[0]["settings"], "colour": colour, "marked": marked}
        )
    lines = [line for file in result.files for line in file.attributes.get("warnings", [])]
    shares = np.array([share for file in result.files for share in file.attributes.get("invented", [])])
    invented = (
        {"mean": shares.mean(), "most": shares.max(), "number": numbers[int(shares.argmax())]} if shares.any() else None
    )
    return {"things": things, "warnings": lines, "invented": invented}


def _copy_grades(synthesize: Path, out: Path) -> list[str]:
    """Returns the names of the copies. A single grade needs no number."""
    files = sorted(synthesize.glob("*/grade_*.cube"))
    names = ["grade.cube"] if len(files) == 1 else [file.name for file in files]
    for file, name in zip(files, names, strict=True):
        shutil.copyfile(file, out / name)
    return names
