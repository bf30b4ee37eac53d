"""The page and the table of `vid2vid compare`: the settings that differ, scores, test losses and videos."""

import json
import re
import textwrap
from collections.abc import Sequence
from functools import partial
from itertools import chain
from math import ceil
from pathlib import Path
from typing import Any, NamedTuple, Protocol, runtime_checkable
from urllib.parse import unquote

import numpy as np
import pandas as pd

from pipeline.evaluation import perceptual_distance
from pipeline.evaluation.report import page
from pipeline.evaluation.report.players import PlayerVideo, real_video_caption, write_videos
from pipeline.io import arrays
from pipeline.io.split_table import read_index
from pipeline.io.tables import escape_formula
from pipeline.params.metrics import METRICS, WARPED_REFERENCE, Metric
from pipeline.runtime.progress import track
from pipeline.training.curves import MAX_POINTS
from pipeline.training.diagnostics import TEST_LOSS, TEST_WINDOWS

TABLE = "comparison.csv"
WIDTH = 100
"""Of the table in the terminal, in characters."""
COUNTED_CLIPS, COUNTED_FRAMES = 50, 4
"""The wins are counted on at most this many clips, and on this many frames of each."""
SMOOTHED_FROM = 3 * TEST_WINDOWS
"""With fewer measurements of the test loss, a moving average would hide how it ends."""
SHOWN_CLIPS = 3
CRF = 20


@runtime_checkable
class Evaluated(Protocol):
    """The results of a data set: see flows/experiments.py."""

    label: str

    @property
    def scores(self) -> dict[str, Any]: ...

    @property
    def settings(self) -> dict[str, Any]: ...

    def file(self, stage: str, name: str) -> Path: ...


class TableRow(NamedTuple):
    name: str
    cells: list[str]
    best: Sequence[int] = ()


def write(experiments: Sequence[Evaluated], out: Path) -> list[str]:
    """Writes the page to a new folder. Returns the lines for the terminal."""
    scores = [row for metric in METRICS if (row := _score_row(metric, experiments))]
    has_reference = [WARPED_REFERENCE in one.scores for one in experiments]
    labels = [f"{one.label} (ref.)" if has else one.label for one, has in zip(experiments, has_reference, strict=True)]
    settings = _differing_settings(experiments)
    clips, are_all_same = _common_clips(experiments)
    notes = [] if are_all_same else ["The test clips differ, so the scores cannot be compared."]
    if any(has_reference):
        notes.append("(ref.) marks a model that gets the first real frame of each clip, which is then not scored.")
    if clips:
        scores.append(_wins(list(clips.values())))
        notes.append("With one seed, a small lead can be chance. A clip is won by the lowest ResNet feature distance.")
    rows = [*settings, *scores]
    out.mkdir()
    table = pd.DataFrame([["", *labels], *([row.name, *row.cells] for row in rows)])
    table.map(_escape_cell).to_csv(out / TABLE, header=False, index=False)
    values = {
        "name": " and ".join(labels),
        "labels": labels,
        "settings": settings,
        "scores": scores,
        "notes": notes,
        "chart": _chart(experiments),
        "clips": [_write_videos(clip, labels, clips[clip], out) for clip in list(clips)[:SHOWN_CLIPS]],
        "metrics": [metric for metric in METRICS if any(row.name == metric.label_and_arrow for row in scores)],
        "test": dict(chain(*(one.scores["test"].items() for one in experiments))),
    }
    page.write(out, "comparison.html.j2", values)
    return [*as_lines(labels, rows), *textwrap.wrap(" ".join(["* marks the best.", *notes]), WIDTH)]


def written_files(out: Path) -> list[str] | None:
    """Returns the files of the comparison in a folder, or None if it has none."""
    page_file = out / "index.html"
    text = page_file.read_text(encoding="utf-8", errors="replace") if page_file.is_file() else ""
    if not re.search(r"<h1>\d+ experiments side by side</h1>", text):
        return None
    return [page_file.name, TABLE, *map(unquote, re.findall(r'(?:src|poster)="(media/[^"]+)"', text))]


def _escape_cell(cell: str) -> object:
    is_negative_number = re.fullmatch(r"-[\d.]+(e[-+]\d+)?", cell)
    return cell if is_negative_number else escape_formula(cell)


def _differing_settings(experiments: Sequence[Evaluated]) -> list[TableRow]:
    rows = []
    for name in dict.fromkeys(name for one in experiments for name in one.settings):
        values = (one.settings.get(name, "–") for one in experiments)
        cells = [value if isinstance(value, str) else json.dumps(value, ensure_ascii=False) for value in values]
        if len(set(cells)) > 1:
            rows.append(TableRow(name, cells))
    return rows


def _score_row(metric: Metric, experiments: Sequence[Evaluated]) -> TableRow | None:
    values = [one.scores["vid2vid"].get(metric.key) for one in experiments]
    if not (known := [value for value in values if value is not None]):
        return None
    best = {"lower": min(known), "higher": max(known), "near 1": min(known, key=lambda value: abs(value - 1))}
    cells = [
        "–" if value is None else np.format_float_positional(value, 4, fractional=False, trim="-") for value in values
    ]
    winners = [number for number, value in enumerate(values) if value == best[metric.better]]
    return TableRow(metric.label_and_arrow, cells, winners)


class _ClipFrames(NamedTuple):
    real_file: Path
    made_file: Path
    start: int
    """The frame of the clip with which the generated video begins."""

    def real(self, t: int) -> np.ndarray:
        return arrays.reading(self.real_file)["rgb"][self.start + t]

    def made(self, t: int) -> np.ndarray:
        return arrays.reading(self.made_file)["rgb"][t]

    @property
    def num_frames(self) -> int:
        return len(arrays.reading(self.made_file)["rgb"])


def _frames(experiment: Evaluated, clip: str, start: int) -> _ClipFrames:
    real, made = (experiment.file(stage, f"{clip}/frames.zip") for stage in ("clips", "synthesize"))
    return _ClipFrames(real, made, start)


def _common_clips(experiments: Sequence[Evaluated]) -> tuple[dict[str, list[_ClipFrames]], bool]:
    """Returns some of the test clips that all have, with the frames of each, and whether their test clips are equal."""
    tests = [read_index(one.file("dataset", "test.parquet").parent, "test").set_index("clip") for one in experiments]
    names = [clip for clip in tests[0].index if all(clip in test.index for test in tests)]
    sample = names[:: ceil(len(names) / COUNTED_CLIPS) or 1]
    clips = {}
    for clip in track(sample, "reading the clips", len(sample)):
        frames = [_frames(one, clip, int(test["start"][clip])) for one, test in zip(experiments, tests, strict=True)]
        if all(np.array_equal(own.real(0), frames[0].real(0)) for own in frames):
            clips[clip] = frames
    return clips, len(clips) == len(sample) and all(test.equals(tests[0]) for test in tests)


def _wins(clips: list[list[_ClipFrames]]) -> TableRow:
    """Counts in how many clips each experiment has the lowest distance. `clips`: the frames of each experiment."""
    network, wins = perceptual_distance.FrameFeatures("cpu"), np.zeros(len(clips[0]), int)
    for frames in track(clips, "comparing the clips", len(clips)):
        length = min(own.num_frames for own in frames)
        times = np.linspace(length - 1, 0, COUNTED_FRAMES, endpoint=False).astype(int).tolist()  # 0 may be given
        real = network(np.stack([*map(frames[0].real, times)]))
        made = (network(np.stack([*map(own.made, times)])) for own in frames)
        distances = np.array([perceptual_distance.distance(perceptual_distance.differences(one, real)) for one in made])
        wins += distances == distances.min()
    return TableRow(f"clips won, of {len(clips)}", [*map(str, wins)], np.flatnonzero(wins == wins.max()).tolist())


def _write_videos(clip: str, labels: list[str], frames: list[_ClipFrames], out: Path) -> dict[str, Any]:
    real = arrays.reading(frames[0].real_file)
    videos = [PlayerVideo(str(n), label, own.made) for n, (label, own) in enumerate(zip(labels, frames, strict=True))]
    videos.append(PlayerVideo("real", real_video_caption(real), frames[0].real))
    length = min(own.num_frames for own in frames)
    return write_videos(out / "media", clip, videos, length, real.attributes["frames_per_second"], CRF)


def _chart(experiments: Sequence[Evaluated]) -> dict[str, Any]:
    """Returns the test loss of each as the points of an SVG polyline in a square of 100 x 100, and the axes."""
    tables = [pd.read_csv(one.file("train", "losses.csv"), index_col="step") for one in experiments]
    measured = {n: table[TEST_LOSS].dropna() for n, table in enumerate(tables) if TEST_LOSS in table}
    if not measured:
        return {}
    window = TEST_WINDOWS if min(map(len, measured.values())) >= SMOOTHED_FROM else 1
    means = {number: values.rolling(window).mean().dropna() for number, values in measured.items()}
    curves = {number: values.iloc[:: -max(1, len(values) // MAX_POINTS)] for number, values in means.items()}
    together = pd.concat(curves.values())
    low, high, steps = together.min(), together.max(), together.index.max()
    points = {}
    for number, curve in curves.items():
        x, y = 100 * curve.index / steps, 100 * (high - curve) / (high - low or 1)
        points[number] = " ".join(f"{a:.1f},{b:.1f}" for a, b in zip(x, y, strict=True))
    return {"points": points, "ticks": np.linspace(high, low, 5).tolist(), "steps": steps, "window": window}


def as_lines(labels: list[str], rows: list[TableRow]) -> list[str]:
    """Returns the table within WIDTH characters. Long cells are shortened, and many columns go into several blocks."""
    marked = [[row.name, *(cell + "*" * (n in row.best) for n, cell in enumerate(row.cells))] for row in rows]
    table = pd.DataFrame(marked, columns=["", *labels]).set_index("")
    table = table.rename(index=partial(_shorten, most=WIDTH // 3))
    shorten_cell = partial(_shorten, most=max(WIDTH * 3 // 5 // len(labels) - 2, 12))
    shortened = table.map(shorten_cell).rename(columns=shorten_cell)
    return shortened.to_string(line_width=WIDTH - 4, index_names=False).splitlines()


def _shorten(text: Any, most: int) -> str:
    return str(text) if len(text) <= most else f"…{text[1 - most :]}"
