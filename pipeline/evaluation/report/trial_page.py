"""Shows what a trial run has measured: as a table in the terminal, and as a page with the maps of its sample."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from pipeline import paths
from pipeline.evaluation.report import page
from pipeline.io import arrays, manifest, outputs
from pipeline.io.images.pixels import Picture
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.keypoints import face_sketch
from pipeline.preprocessing.known_answers.verdicts import Verdict
from pipeline.runtime.costs import CostEstimate
from pipeline.runtime.progress import as_bytes, format_duration
from pipeline.runtime.text import aligned
from pipeline.vision import visualize

PICTURE_WIDTH = 640
"""Wider frames are scaled down to this many pixels."""
SHOWN_FRAMES = 3
COLUMNS = ("stage", "time", "whole run", "disk", "processes", "memory of each", "on the GPU")


@dataclass(frozen=True)
class StageResult:
    """What has become of a stage, or of one of its extra maps or methods."""

    estimate: CostEstimate
    backend: str = ""
    parts: list[CostEstimate] = field(default_factory=list)
    """Such as the phases of a training."""
    problem: str = ""
    has_no_usable_clips: bool = False
    """Whether the problem is that all clips are left out."""
    trace: str = ""
    note: str = ""
    maps: Path | None = None
    """The folder with its maps of each clip."""
    caption: str = ""
    """That of the first clip, if the stage writes captions."""
    verdicts: list[Verdict] = field(default_factory=list)
    """Those of the backend's known-answer check."""

    @property
    def name(self) -> str:
        return self.estimate.name

    @property
    def title(self) -> str:
        return f"{self.name} ({self.backend})" if self.backend else self.name


@dataclass(frozen=True)
class Findings:
    dataset: str
    results: list[StageResult]
    subject: str
    """What the sums are for, such as `a run up to report`."""
    free_bytes: int

    @property
    def failures(self) -> list[str]:
        return [f"{result.title} failed: {result.problem}" for result in self.results if result.problem]

    @property
    def verdicts(self) -> list[tuple[str, Verdict]]:
        """Each with the title of its backend."""
        return [(result.title, verdict) for result in self.results for verdict in result.verdicts]

    @property
    def warnings(self) -> list[str]:
        failed = [(title, verdict) for title, verdict in self.verdicts if verdict.status == "failed"]
        return [f"warning: {title} failed its known-answer check: {verdict.reason}" for title, verdict in failed]

    def rows(self) -> Iterator[list[str]]:
        """Yields the cells of each stage and of its phases, as in COLUMNS. A remark replaces missing figures."""
        for result in self.results:
            status = "failed" if result.problem else ""
            if remark := "; ".join(filter(None, [status, result.note])):
                yield [result.title, remark]
            else:
                yield [result.title, *_cells(result.estimate)]
            for part in result.parts:
                yield [f"  {part.name}", *_cells(part)]

    def columns(self) -> tuple[str, ...]:
        uses_gpu = any(result.estimate.cost and result.estimate.cost.gpu_memory for result in self.results)
        return COLUMNS if uses_gpu else COLUMNS[:-1]

    def summary(self) -> str:
        seconds = sum(result.estimate.total_seconds for result in self.results)
        disk = sum(result.estimate.disk for result in self.results)
        about = "more than" if self.failures else "about"
        verdict = ", which is too little" if disk > self.free_bytes else ""
        return (
            f"For {self.subject}, plan {about} {format_duration(seconds)} and {as_bytes(disk)}. "
            f"The drive of the store has {as_bytes(self.free_bytes)} free{verdict}."
        )

    def lines(self) -> list[str]:
        """Returns the table, the sums and the failures, for a terminal."""
        rows = [row[: len(self.columns())] for row in ([*COLUMNS], *self.rows())]
        figures = iter(aligned(row[1:] for row in rows if len(row) > 2))  # a remark spans all their columns
        table = aligned((row[0], next(figures) if len(row) > 2 else row[1]) for row in rows)
        if checks := [(title, verdict.status, verdict.details) for title, verdict in self.verdicts]:
            table += ["", *aligned([("backend", "known-answer check", ""), *checks])]
        examples = [f"A caption: {result.caption}" for result in self.results if result.caption]
        return [*table, "", *examples, self.summary(), *self.warnings, *self.failures]

    def show(self) -> int:
        """Prints the lines and the address of the page. Returns the exit status: 1 if a stage has failed."""
        address = (paths.trial_page(self.dataset) / "index.html").absolute().as_uri()
        print("", *self.lines(), f"Open this page in a browser: {address}", sep="\n")
        return 1 if self.failures else 0


def _cells(estimate: CostEstimate) -> list[str]:
    cost = estimate.cost
    disk = as_bytes(estimate.disk) if estimate.disk else ""
    if cost is None:
        return ["", "", disk, "", "", ""]
    decimals = 2 if cost.seconds >= 0.1 else 4
    return [
        f"{cost.seconds:.{decimals}f} s a {estimate.unit}" if estimate.unit else "",
        format_duration(estimate.total_seconds),
        disk,
        str(estimate.processes),
        f"{cost.memory / 1e9:.1f} GB",
        f"{cost.gpu_memory / 1e9:.1f} GB" if cost.gpu_memory else "",
    ]


def write(findings: Findings, clips: Path | None, device: str) -> None:
    """Writes the page. `clips`: the output of that stage, if it has succeeded."""
    rows = manifest.clips(clips) if clips else []
    shown = [result for result in findings.results if result.maps]
    pictures = _pictures(clips / rows[0]["clip"], shown) if clips else {}
    labels = next((result.maps for result in shown if result.name == "segmentation"), None)
    values = {
        "name": findings.dataset,
        "findings": findings,
        "clips": rows,
        "device": device,
        "shown": shown,
        "classes": _classes(labels / rows[0]["clip"]) if labels else [],
    }
    written_files = partial(page.written_files, heading=".*: trial")
    with outputs.writing_folder(paths.trial_page(findings.dataset), written_files) as folder:
        folder.mkdir()
        for name, picture in pictures.items():
            visualize.save(folder / "media" / f"{name}.png", picture)
        page.write(folder, "trial_page.html.j2", values)


def _pictures(clip: Path, results: list[StageResult]) -> dict[str, np.ndarray]:
    """Returns some frames of the clip side by side, and the same for the maps of each result."""
    frames = arrays.reading(clip / "frames.zip")["rgb"]
    times = np.linspace(min(1, len(frames) - 1), len(frames) - 1, SHOWN_FRAMES)  # the first frame has no optical flow
    shown = sorted(set(times.round().astype(int).tolist()))
    rows = {"frames": [frames[t] for t in shown]}
    for result in results:
        assert result.maps
        rows[result.name] = [_picture(result.name, result.maps / clip.name, t, frames[t]) for t in shown]
    height, width = frames.shape[1:3]
    size = (min(width, PICTURE_WIDTH), max(1, round(height * min(1, PICTURE_WIDTH / width))))
    return {
        name: visualize.side_by_side([cv2.resize(picture, size, interpolation=cv2.INTER_AREA) for picture in row])
        for name, row in rows.items()
    }


def _classes(folder: Path) -> list[dict[str, Any]]:
    """Returns the name and the colour of each class that occurs in the labels."""
    file = arrays.reading(folder / "segmentation.zip")
    ids = np.unique(file["label"][:])
    return [
        {"name": c["name"], "colour": tuple(c["colour"])}
        for c in file.attributes["palette"]["classes"]
        if c["id"] in ids
    ]


def _picture(stage: str, folder: Path, t: int, rgb: Picture) -> Picture:
    file = arrays.reading(folder / f"{stage}.zip")
    if stage == "optical_flow":
        flow = file["optical_flow_1"][t]
        return visualize.optical_flow_colours(flow, visualize.saturation_length(flow, file["confidence_1"][t]))
    if stage == "instances":
        return visualize.draw_objects(rgb, file["instance"][t])
    if stage == "edges" and "edge" not in file:  # a portrait has only landmarks
        return face_sketch.draw(rgb, file["landmarks"][t]).repeat(3, axis=-1)
    drawn = Maps(**{stage: folder}).picture(t)
    return np.where(drawn.any(axis=-1, keepdims=True), drawn, rgb // 3) if stage == "pose" else drawn
