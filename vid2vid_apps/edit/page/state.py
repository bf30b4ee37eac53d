"""Describes what the edit page shows around the picture, as JSON values.

Frames count from 0, and a range is its first and its last frame.
"""

import math
from collections.abc import Iterable, Iterator
from typing import Any

from pipeline import paths
from pipeline.runtime.frame_lists import consecutive_ranges
from pipeline.vision.boxes import Box
from vid2vid_apps.edit.edit import ON_REMOVED
from vid2vid_apps.edit.layers import ALWAYS
from vid2vid_apps.edit.page.jobs import PageJob
from vid2vid_apps.edit.page.layers import ShotLayers
from vid2vid_apps.edit.page.preview import EditPreview
from vid2vid_apps.edit.page.runs import STAGES, PipelineRun
from vid2vid_apps.edit.page.selection import ClickSelection
from vid2vid_apps.shared.shots import LOST

RESULTS = {
    "result.mov": "ProRes 4444, with alpha",
    "result.mp4": "H.264",
    "grade*.cube": "the grade, for other programs",
}
SHOWN_LINES = 4
"""The page shows this many of the last lines of a failed run."""


def describe(preview: EditPreview, selection: ClickSelection, run: PipelineRun | None) -> dict[str, Any]:
    revision, shots = preview.revision, preview.shots  # the revision first: the rest is at least as new
    activities = {
        job.title: {"progress": job.progress, "left": _time_left(job)} for job in preview.jobs if job.is_running
    }
    if loading := selection.activity():
        activities[loading] = {"progress": None, "left": ""}
    return {
        "revision": revision,
        "unfinished": _ranges(preview.unfinished),
        "outdated": _ranges(preview.outdated),
        "stamps": [*preview.stamps],
        "cuts": [layers.shot.frames.start for layers in shots[1:]],
        "layers": [
            *_describe_things(preview, shots),
            *(entry for layers in shots for entry in (*_describe_regions(layers), *_describe_keyframes(layers))),
        ],
        "activities": [{"title": title, **activity} for title, activity in activities.items()],
        "problems": [*preview.problems, *filter(None, [selection.problem])],
        "notices": preview.notices,
        "needsTraining": any(layers.is_trained is False for layers in shots),
        "mayNeedTraining": any(layers.is_trained is None for layers in shots),
        "canSelect": selection.is_ready,
        "canUndo": bool(preview.files.undoable),
        "canRedo": bool(preview.files.redoable),
        "run": _describe_run(run, preview) if run else None,
    }


def _describe_things(preview: EditPreview, shots: list[ShotLayers]) -> Iterator[dict[str, Any]]:
    for followed in zip(*(layers.things for layers in shots), strict=True):
        thing = followed[0]
        # shots have copies of a still mask
        marks = [t for instance in preview.saved.things if instance.name == thing.name for t in instance.masks]
        yield {
            "kind": "thing",
            "name": thing.name,
            "settings": thing.settings.model_dump(),
            "marks": marks,
            "shown": _ranges(
                t for instance in followed if instance.masks for t in instance.shot.frames if t in instance.frames
            ),
            "followed": _ranges(
                t
                for instance in followed
                if instance.masks
                for t in instance.shot.frames
                if t in instance.frames and instance.is_known(t)
            ),
            "unsure": _ranges(t for instance in followed for t in instance.shot.frames if instance.coverage(t) < LOST),
            "absent": _ranges(t for instance in followed for t in sorted(instance.absent)),
            "range": _first_and_last(thing.frames, len(preview.stamps)),
        }


def _describe_regions(layers: ShotLayers) -> Iterator[dict[str, Any]]:
    for region in (region for region in layers.edit.regions if region.frames):
        known, track = layers.paint[region.name].result or (range(0), {"coverage": []})
        box = Box.around_mask(region.mask)
        painted = region.edited[box.slices][region.mask[box.slices] > 0]
        yield {
            "kind": "paint",
            "name": region.name,
            "box": box,
            "isStroke": region.is_stroke,
            "colour": "#{:02x}{:02x}{:02x}".format(*map(round, painted.mean(axis=0).tolist())),
            "marks": [region.t],
            "shown": _ranges(t for t in layers.shot.frames if t in region.frames),
            "followed": _ranges(t for t in known if t in region.frames),
            "unsure": _ranges(
                t for t, value in zip(known, track["coverage"], strict=True) if value < LOST and t in region.frames
            ),
            "range": _first_and_last(region.frames, layers.shot.frames.stop),
            "note": ON_REMOVED if layers.edit.is_on_removed(region) else "",
        }


def _describe_keyframes(layers: ShotLayers) -> Iterator[dict[str, Any]]:
    for t in layers.keyframes:
        contents = layers.of_keyframes.describe_keyframe(t) if layers.is_split else "being read"
        shot = _ranges(layers.shot.frames)
        yield {
            "kind": "key",
            "name": f"keyframe {t}",
            "found": contents,
            "marks": [t],
            "shown": shot,
            "followed": shot,
            "unsure": [],
        }


def _describe_run(run: PipelineRun, preview: EditPreview) -> dict[str, Any]:
    report, stages = paths.stage(preview.files.dataset, "report"), STAGES[: STAGES.index(run.last_stage) + 1]
    is_saved = run.state == "done" and run.last_stage == "report"
    file = paths.warnings(report)
    warnings = file.read_text(encoding="utf-8").splitlines() if is_saved and file.is_file() else []
    return {
        "state": run.state,
        "isSaving": run.last_stage == "report",
        "detail": run.detail,
        "progress": (stages.index(run.stage) + run.progress) / len(stages) if run.stage in stages else 0.0,
        "lines": run.reason()[-SHOWN_LINES:] if run.state == "failed" else [],
        "files": [
            {"name": file.name, "about": about}
            for name, about in RESULTS.items()
            if is_saved
            for file in sorted(report.glob(name))
        ],
        "folder": str(report.absolute()),
        "warnings": [line for line in run.lines if line.startswith("warning: ")] + warnings,
        "isOutdated": run.versions != preview.versions,
    }


def _time_left(job: PageJob) -> str:
    """Returns a rounded estimate, or an empty string during the first tenth of the work."""
    done, left = (job.progress or 0) - job.reused, 1 - (job.progress or 0)
    if left <= 0 or done < 0.1 * (done + left):
        return ""
    seconds = job.seconds * left / done
    return f"{math.ceil(seconds / 60)} min" if seconds > 90 else f"{5 * math.ceil(seconds / 5)} s"


def _first_and_last(frames: range, length: int) -> tuple[int, int] | None:
    return None if frames == ALWAYS else (max(frames.start, 0), min(frames.stop, length) - 1)


def _ranges(frames: Iterable[int]) -> list[tuple[int, int]]:
    return [(run[0], run[-1]) for run in consecutive_ranges(frames)]
