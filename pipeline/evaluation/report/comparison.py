"""The page and the tables of `vid2vid compare`: the settings that differ, scores, test losses and videos."""

import json
import re
import textwrap
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

from pipeline import params
from pipeline.errors import with_unit
from pipeline.evaluation import bootstrap
from pipeline.evaluation.real_clips import ReadFrame, RealClip
from pipeline.evaluation.report import page
from pipeline.evaluation.report.players import PlayerVideo, real_video_caption, write_videos
from pipeline.evaluation.report.score_table import (
    WIDTH,
    TableRow,
    as_latex,
    as_lines,
    class_rows,
    describe_left_out,
    describe_segmenter,
    score_rows,
)
from pipeline.inference.provenance import flat_settings
from pipeline.io.tables import escape_formula
from pipeline.io.training_status import MAX_POINTS
from pipeline.params.metrics import BASELINE_MEANINGS, MIN_GROUPS, REAL, TRAINING_FOOTAGE, method_labels
from pipeline.params.phases import TEST_WINDOWS
from pipeline.training.diagnostics import TEST_LOSS

TABLE, LATEX, CLIP_SCORES = FILES = "comparison.csv", "comparison.tex", "clip_scores.csv"
SMOOTHED_FROM = 3 * TEST_WINDOWS
"""With fewer measurements of the test loss, a moving average would hide how it ends."""
SHOWN_CLIPS = 3
CRF = 20


@dataclass(frozen=True)
class ComparedMethod:
    """A column of the comparison: a trained model, or the videos of another method."""

    label: str
    open_video: Callable[[str], ReadFrame]
    """Takes the name of a test clip. The video includes the given frames."""
    scores: dict[str, Any] = field(default_factory=dict)
    """As in metrics.json."""
    key: str = "vid2vid"
    """The name of the method in `scores`."""
    settings: dict[str, Any] = field(default_factory=dict)
    losses: Path | None = None
    note: str = ""
    scored_with: dict[str, Any] = field(default_factory=dict)
    """The result of `scoring_settings`."""
    labels_hash: str = ""
    """Of the labels that its videos were generated from. Empty if there are none, or all methods get the same."""
    is_baseline: bool = False
    """The page plays no video of a baseline."""
    is_cropped: bool = False
    """A cropped method is scored on other pixels, so it is never marked as the best."""
    copies: range = range(0)
    """The frames of each test clip that it has copied from the real ones. Its scores may begin after them."""

    def baselines(self) -> list[ComparedMethod]:
        """Returns the trivial methods that were scored together with this one."""
        labels = {key: label for key, label in method_labels(self.scores).items() if key not in ("vid2vid", REAL)}
        notes = {key: f'The baseline "{labels.get(key)}" {meaning}.' for key, meaning in BASELINE_MEANINGS.items()}
        baseline = replace(self, settings={}, losses=None, is_baseline=True)
        return [replace(baseline, label=label, key=key, note=notes.get(key, "")) for key, label in labels.items()]

    def real_video(self) -> list[ComparedMethod]:
        """Returns the real video as a column, if a named segmenter has judged it. It shows what that can reach."""
        real = replace(self, label="real video", key=REAL, note="", settings={}, losses=None, is_baseline=True)
        return [real] if "segmenter" in self.scores["test"] else []

    def clip_frames(self) -> dict[str, int]:
        """Returns the number of scored frames of each clip."""
        return {row["clip"]: row["frames"] for row in self.scores["clips"] if row["method"] == self.key}

    @property
    def scored_copies(self) -> int:
        return sum(t >= _given(self.scores["test"]) for t in self.copies)

    def clip_scores(self, groups: Mapping[str, str]) -> pd.DataFrame:
        own = [row for row in self.scores["clips"] if row["method"] == self.key]
        return pd.DataFrame([{"group": groups.get(row["clip"], ""), **row, "method": self.label} for row in own])


def given_mark(*, has_reference: bool, given: int) -> tuple[str, str]:
    """Returns what follows the label of a model that sees real frames, and the note that explains it."""
    if has_reference:
        return "(ref.)", "(ref.) marks a model that gets the first real frame of each clip, which is then not scored."
    if given:
        note = "(given) marks a model that starts from the first real frames of each clip, which are not scored."
        return "(given)", note
    return "", ""


def scoring_settings(entry: params.Entry) -> dict[str, Any]:
    """Returns the settings that change the scores of the same video."""
    flow = entry.optical_flow.model_dump(mode="json", include={"backend", "options"})
    return flat_settings(
        {"evaluate": entry.evaluate.model_dump(mode="json", exclude={"metrics"}), "optical_flow": flow}
    )


def write(
    methods: Sequence[ComparedMethod], out: Path, *, clips: list[RealClip], groups: Mapping[str, str]
) -> list[str]:
    """Writes the page and the tables to a new folder. Returns the lines for the terminal.

    `clips`: test clips that all methods have. `groups`: the group of each test clip; empty if the test clips differ.
    """
    labels = [method.label for method in methods]
    clip_scores = [method.clip_scores(groups) for method in methods]
    is_fair = have_same_frames(methods, groups)
    unranked = unranked_methods(methods) if is_fair else range(len(methods))
    columns = [method.scores[method.key] for method in methods]
    scores = score_rows(columns, ranked=True, unranked=unranked)
    paired = [table for table, one in zip(clip_scores, methods, strict=True) if is_fair and one.key != REAL]
    settings = _differing([method.settings for method in methods])
    unrounded = [with_intervals(_unrounded(row, methods), paired) for row in scores]
    scores = [with_intervals(row, paired) for row in scores]
    rows = [*settings, *scores]
    test = dict(chain(*(method.scores["test"].items() for method in reversed(methods))))
    notes = _notes(methods, scores, test, num_groups=clip_scores[0]["group"].nunique() if is_fair else 0)
    shown = clips[:: max(1, len(clips) // SHOWN_CLIPS)][:SHOWN_CLIPS]
    out.mkdir()
    _write_table(out / TABLE, labels, [*settings, *unrounded], " ".join(notes))
    _write_csv(out / CLIP_SCORES, pd.concat(clip_scores).map(escape_formula).to_csv(index=False))
    (out / LATEX).write_text(as_latex(labels, scores, " ".join(notes)), encoding="utf-8")
    values = {
        "name": " and ".join(labels),
        "labels": labels,
        "num_methods": sum(method.key != REAL for method in methods),
        "rows": rows,
        "notes": ["The best scores are marked."] * is_fair + notes,
        "classes": class_rows(columns, unranked=unranked),
        "files": FILES,
        "chart": _chart(methods),
        "clips": [_write_videos(clip, [one for one in methods if not one.is_baseline], out) for clip in shown],
        "test": test,
    }
    page.write(out, "comparison.html.j2", values)
    return [*as_lines(labels, rows), "", *textwrap.wrap(" ".join(["* marks the best."] * is_fair + notes), WIDTH)]


def have_same_frames(methods: Sequence[ComparedMethod], groups: Mapping[str, str]) -> bool:
    frames = [(method.clip_frames(), _given(method.scores["test"])) for method in methods]
    return bool(groups) and all(own == frames[0] for own in frames)


def have_same_labels(methods: Sequence[ComparedMethod]) -> bool:
    return len({method.labels_hash for method in methods} - {""}) < 2


def unranked_methods(methods: Sequence[ComparedMethod]) -> list[int]:
    """Returns the real video, and methods that are scored on other pixels, on copies, or alone on training footage."""
    seen = [n for n, one in enumerate(methods) if TRAINING_FOOTAGE in one.scores["test"].get("footage", "")]
    flattered = seen if len(seen) < len(methods) else []
    others = [n for n, one in enumerate(methods) if one.is_cropped or one.scored_copies or one.key == REAL]
    return sorted({*flattered, *others})


def _unrounded(row: TableRow, methods: Sequence[ComparedMethod]) -> TableRow:
    """Returns the row with the values of metrics.json, which have two more digits."""
    assert row.metric
    values = [method.scores[method.key].get(row.metric.key) for method in methods]
    return replace(row, cells=["–" if value is None else str(value) for value in values], decimals=row.decimals + 2)


def with_intervals(row: TableRow, clip_scores: list[pd.DataFrame]) -> TableRow:
    """Adds the interval of each method's difference from the first. `clip_scores`: a table for each method."""
    assert row.metric
    texts = [""] * len(row.cells)
    for number, other in enumerate(clip_scores[1:], start=1):
        if interval := bootstrap.difference_interval(clip_scores[0], other, row.metric.key):
            low, high = interval
            texts[number] = f"[{low:+.{row.decimals}f}, {high:+.{row.decimals}f}]" + ("†" if low <= 0 <= high else "")
    return replace(row, uncertainties=texts if any(texts) else ())


def _notes(methods: Sequence[ComparedMethod], rows: list[TableRow], test: dict[str, Any], num_groups: int) -> list[str]:
    """Returns the sentences that explain the table."""
    of_methods = [*dict.fromkeys(method.note for method in methods if method.note)]
    for method in methods:
        if method.scored_copies:
            copied = with_unit(method.scored_copies, "copied real frame")
            of_methods.append(f"The scores of {method.label} include {copied} of each clip, so it is not ranked.")
        if (own := method.scores["test"]).get("footage") and not method.is_baseline:
            of_methods.append(f"{method.label} is tested on {own['footage']}.")
    of_methods += filter(None, [describe_left_out(test).strip(), describe_segmenter(test).strip()])
    conditions = [
        {"the number of skipped first frames": _given(one.scores["test"])} | one.scored_with for one in methods
    ]
    for row in _differing(conditions):
        values = ", ".join(f"{cell} for {method.label}" for cell, method in zip(row.cells, methods, strict=True))
        of_methods.append(f"The methods are not scored alike: {row.name} is {values}.")
    if not num_groups or not have_same_labels(methods):
        of_methods.append("To score models alike, add --on DATASET.")
    if not num_groups:
        return ["The test clips or their frames differ, so the scores cannot be compared.", *of_methods]
    if not have_same_labels(methods):
        of_methods.insert(-1, "The videos were generated from different labels.")
    size = f"{test['frames']:,} frames in {with_unit(test['clips'], 'clip')} of {with_unit(num_groups, 'group')}"
    notes = [
        f"Scores of {size}"
        + (f", after {with_unit(_given(test), 'given frame')} of each clip." if _given(test) else ".")
    ]
    notes += describe_chance(methods[0].label, rows, num_groups) if sum(one.key != REAL for one in methods) > 1 else []
    notes += [f"For {row.name}, 1 is best." for row in rows if row.metric and row.metric.better == "near 1"]
    for metric in (row.metric for row in rows if row.metric and f"{row.metric.key}_warning" in test):
        notes.append(f"{metric.label} has only {test[f'{metric.key}_samples']} samples, but needs {metric.enough}.")
    return [*notes, *of_methods]


def describe_chance(first: str, rows: Sequence[TableRow], num_groups: int) -> list[str]:
    """Returns the sentences that say which differences from the method `first` may be chance."""
    if num_groups < MIN_GROUPS:
        return [f"Intervals need at least {MIN_GROUPS} test groups, so any difference may be chance."]
    return [
        f"Brackets give the {bootstrap.CONFIDENCE:.0%} interval of the difference from {first}, "
        "by a paired bootstrap over the groups. † marks those that include 0: the difference may be chance.",
        *(f"{row.metric.label} is not a mean, and has no interval." for row in rows if row.metric and row.metric.pool),
    ]


def _given(test: dict[str, Any]) -> int:
    return int(test["given_frames"] // test["clips"])


def _write_table(file: Path, labels: list[str], rows: list[TableRow], caption: str) -> None:
    """The caption has a last column of its own, because a row of text would turn the scores into text for pandas."""
    table = [["", *labels], *([row.name, *row.cells] for row in rows)]
    table += ([f"{row.name}, interval of the difference", *row.uncertainties] for row in rows if row.uncertainties)
    cells = pd.DataFrame(table).assign(notes=pd.Series(["notes", caption])).fillna("")
    _write_csv(file, cells.map(_escape_cell).to_csv(header=False, index=False))


def _write_csv(file: Path, text: str) -> None:
    """Excel reads a file as UTF-8 only if it begins with a byte order mark."""
    file.write_text(text, encoding="ascii" if text.isascii() else "utf-8-sig", newline="")


def written_files(out: Path) -> list[str] | None:
    """Returns the files of the comparison in a folder, or None if it has none."""
    return page.written_files(out, r"\d+ (experiments|methods) side by side|Scores of ", FILES)


def _escape_cell(cell: str) -> object:
    is_negative_number = re.fullmatch(r"-[\d.]+(e[-+]\d+)?", cell)
    return cell if is_negative_number else escape_formula(cell)


def _differing(settings: Sequence[dict[str, Any]]) -> list[TableRow]:
    """Returns a row for each setting that differs between the methods that have settings."""
    rows = []
    for name in dict.fromkeys(chain(*settings)):
        values = (own.get(name, "–") for own in settings)
        cells = [value if isinstance(value, str) else json.dumps(value, ensure_ascii=False) for value in values]
        if len({cell for cell, own in zip(cells, settings, strict=True) if own}) > 1:
            rows.append(TableRow(name, cells))
    return rows


def _write_videos(clip: RealClip, methods: Sequence[ComparedMethod], out: Path) -> dict[str, Any]:
    videos = [PlayerVideo(str(n), method.label, method.open_video(clip.name)) for n, method in enumerate(methods)]
    videos.append(PlayerVideo("real", real_video_caption(clip.frames), clip.rgb))
    rate = clip.frames.attributes["frames_per_second"]
    return write_videos(out / "media", clip.name, videos, len(clip.times), rate, CRF)


def _chart(methods: Sequence[ComparedMethod]) -> dict[str, Any]:
    """Returns the test loss of each as the points of an SVG polyline in a square of 100 x 100, and the axes."""
    tables = {n: pd.read_csv(method.losses, index_col="step") for n, method in enumerate(methods) if method.losses}
    measured = {n: table[TEST_LOSS].dropna() for n, table in tables.items() if TEST_LOSS in table}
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
