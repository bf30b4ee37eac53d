"""The table of scores of the report, `tables`, `score` and `compare`: its rows, and their text and LaTeX.

The macro `score_table` in players.html.j2 shows the same rows on a page.
"""

import re
import unicodedata
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import zip_longest
from math import floor, isfinite, log10
from typing import Any

from pipeline.errors import format_names, with_unit
from pipeline.params.metrics import BY_KEY, METRICS, REAL, UNEDITED, Metric, format_score, method_labels

WIDTH = 100
"""Of a table in the terminal, in characters."""
SHORTEST_CELL = 32
"""Cells of this many characters, such as intervals and the labels of methods, are never shortened."""
OTHER_MAPS, UNKNOWN_FOOTAGE = "(other maps)", "(footage unknown)"
MARK = re.compile(r" (?=\((?:baseline|ground truth|other maps|footage unknown)\))")
"""In the terminal, each of these marks of a method gets its own line."""
MAX_DECIMALS = 7
"""Limits the decimals that one very small value adds to its row."""
LATEX_COLUMNS = 3
"""With their intervals, this many metrics fit the width of a page."""
LATEX_TEXT = {character: f"\\{character}" for character in "&%$#_{}"} | {
    "\\": r"\textbackslash{}",
    "~": r"\textasciitilde{}",
    "^": r"\textasciicircum{}",
    "<": r"\textless{}",
    ">": r"\textgreater{}",
    "|": r"\textbar{}",
    '"': r"\texttt{\char34}",
    "`": r"\textasciigrave{}",
    "↓": r"$\downarrow$",
    "↑": r"$\uparrow$",
    "†": r"$^\dagger$",
}
GREEK = "αβγδεζηθικλμνξπρστυφχψωΓΔΘΛΞΠΣΥΦΨΩ"
MATH = {letter: unicodedata.name(letter).split()[-1].lower().replace("lamda", "lambda") for letter in GREEK}
"""Symbols that name hyperparameters, but that pdfLaTeX has only in math mode, with their commands."""
MATH |= {letter: MATH[letter].title() for letter in GREEK if letter.isupper()}
MATH |= {"≥": "geq", "≤": "leq", "≠": "neq", "≈": "approx", "∞": "infty", "∆": "Delta", "∇": "nabla", "ℓ": "ell"}
MATH |= {"ϵ": "epsilon", "ϕ": "phi", "∼": "sim", "√": "surd", "∈": "in", "⋅": "cdot", "×": "times", "→": "to"}
LATEX_TEXT |= {symbol: rf"$\{command}$" for symbol, command in MATH.items()} | {"−": "$-$"}
LATEX_TEXT |= {digit: f"$_{number}$" for number, digit in enumerate("₀₁₂₃₄₅₆₇₈₉")}


@dataclass(frozen=True)
class TableRow:
    """A metric or a setting, with a cell for each method."""

    name: str
    cells: list[str]
    best: Sequence[int] = ()
    """The columns to mark."""
    uncertainties: Sequence[str] = ()
    """The text below each cell: an interval, or a standard deviation."""
    metric: Metric | None = None
    decimals: int = 0
    """Of all cells, if they are ranked."""


def score_rows(
    columns: Sequence[Mapping[Any, Any]], *, ranked: bool = False, unranked: Sequence[int] = ()
) -> list[TableRow]:
    """Returns a row for each metric that has a value. `columns`: the scores of each method, by their keys.

    `ranked`: mark the best values, and use the same decimals in a row. Its largest value then has at least four
    significant digits, and its smallest at least two. The columns `unranked` are never marked.
    """
    rows = []
    for metric in METRICS:
        values = [column.get(metric.key) for column in columns]
        known = [value for value in values if value is not None and isfinite(value)]
        if known and ranked:
            rivals = {number: value for number, value in enumerate(values) if value in known and number not in unranked}
            winners = _winners(rivals, metric) if rivals else []
            exponents = [floor(log10(abs(value))) for value in known if value] or [0]
            decimals = max(0, 3 - max(exponents), min(1 - min(exponents), MAX_DECIMALS))
            cells = [f"{value:.{decimals}f}" if value in known else "–" for value in values]
            rows.append(TableRow(metric.label_and_arrow, cells, winners, metric=metric, decimals=decimals))
        elif known:
            rows.append(TableRow(metric.label_and_arrow, [*map(format_score, values)], metric=metric))
    return rows


@dataclass(frozen=True)
class ModelScores:
    """The scores of `evaluate`, as the report, the terminal and the Prefect UI show them."""

    labels: list[str]
    """The model, its baselines, and the ground truth."""
    rows: list[TableRow]
    result: str
    """One sentence that says who wins, and on what footage."""
    classes: Sequence[TableRow] = ()

    @classmethod
    def of(cls, scores: Mapping[str, Any], *, is_custom: bool = False, real: str = "real video") -> ModelScores:
        """`scores`: the content of metrics.json. `real`: the name of the ground truth."""
        names = method_labels(scores, is_custom=is_custom)
        truth = [n for n, method in enumerate(names) if method == REAL]
        rows = score_rows([scores[method] for method in names], ranked=True, unranked=truth)
        model, *baselines = (label for method, label in names.items() if method != REAL)
        labels = [model, *(f"{label} (baseline)" for label in baselines), *[f"{real} (ground truth)"] * len(truth)]
        where = f"On {scores['test'].get('footage', 'test footage')} ({with_unit(scores['test']['frames'], 'frame')})"
        left_out = describe_left_out(scores["test"]) + describe_segmenter(scores["test"])
        if UNEDITED in names and scores[UNEDITED].get("psnr") is None:
            return cls(labels, rows, f"{where}, the scores measure only flicker, because the edit has no ground truth.")
        classes = class_rows([scores[method] for method in names], unranked=truth)
        return cls(labels, rows, f"{where}, {describe_winner(model, baselines, rows)}{left_out}", classes)


def describe_winner(model: str, baselines: Sequence[str], rows: Sequence[TableRow]) -> str:
    """Returns the end of a sentence that says who wins. The model has the first column, and the baselines follow."""
    contested = [row for row in rows if row.cells[0] != "–" and set(row.cells[1 : 1 + len(baselines)]) - {"–"}]
    if not contested:
        return f"{model} has no baseline to compare with."
    first, wins = contested[0], sum(0 in row.best for row in contested)
    assert first.metric
    quoted = {f'"{name}"': cell for name, cell in zip(baselines, first.cells[1:], strict=False)}
    unscored = " and ".join(name for name, cell in quoted.items() if cell == "–")
    if first.best == [0]:
        verdict = f"{model} beats {' and '.join(name for name, cell in quoted.items() if cell != '–')}"
    else:
        rival = baselines[first.best[-1] - 1]
        verdict = f'the baseline "{rival}" {"equals" if 0 in first.best else "beats"} {model}'
    score = first.metric.label + (f", which does not apply to {unscored}" if unscored else "")
    return f"{verdict} in the most important score, {score}; {model} is best in {wins} of {len(contested)} scores."


def describe_left_out(test: Mapping[str, Any]) -> str:
    """Returns a sentence to append to another one, if test footage is not scored. `test`: that part of metrics.json."""
    names = [f"{name} ({reason})" for name, reason in test.get("left_out", {}).items()]
    return f" Test footage that is not scored: {format_names(names, most=3)}." if names else ""


def describe_segmenter(test: Mapping[str, Any]) -> str:
    """Returns sentences to append to another one, if the user has named the model that computes the mIoU."""
    if not (segmenter := test.get("segmenter")):
        return ""
    labels = {
        "given": "the ground-truth labels",
        "predicted": "predicted labels",
        "own": "labels that it has made itself, so its scores are optimistic",
    }
    unknown = format_names(segmenter["unknown_classes"], most=20)
    ignored = f" It lacks these classes, whose pixels are ignored: {unknown}." if unknown else ""
    return f" The segmenter {segmenter['name']} compares the videos with {labels[segmenter['labels']]}.{ignored}"


def class_rows(columns: Sequence[Mapping[str, Any]], *, unranked: Sequence[int] = ()) -> list[TableRow]:
    """Returns a row with the IoU of each class. `columns`: the scores of each method."""
    rows = []
    for name in dict.fromkeys(name for column in columns for name in column.get("iou", ())):
        values = [column.get("iou", {}).get(name) for column in columns]
        rivals = {n: value for n, value in enumerate(values) if value and n not in unranked}
        cells = ["–" if value is None else f"{value:.3f}" for value in values]
        rows.append(TableRow(name, cells, _winners(rivals, BY_KEY["miou"]) if rivals else ()))
    return rows


def _winners(by_column: Mapping[int, Any], metric: Metric) -> list[int]:
    values = by_column.values()
    best = {"lower": min(values), "higher": max(values), "near 1": min(values, key=lambda value: abs(value - 1))}
    return [number for number, value in by_column.items() if value == best[metric.better]]


def as_lines(labels: Sequence[str], rows: Sequence[TableRow]) -> list[str]:
    """Returns the table within WIDTH characters. Long cells are shortened, and many columns go into several blocks.

    tabulate cannot divide a table, and a run with nothing to do, which prints the scores, would have to import it.
    """
    unmarked = " " if any(row.best for row in rows) else ""
    parts = [MARK.split(label) for label in labels]
    table = [["", *(text + unmarked for text in line)] for line in zip_longest(*parts, fillvalue="")]
    for row in rows:
        table.append([row.name, *(cell + ("*" if n in row.best else unmarked) for n, cell in enumerate(row.cells))])
        if any(row.uncertainties):
            table.append(["", *(text + unmarked for text in row.uncertainties)])
    first, *columns = zip(*table, strict=True)
    names = _shorten(first, WIDTH // 3)
    names = [name.ljust(max(map(len, names))) for name in names]
    lines: list[str] = []
    block = names
    for column in columns:
        cells = _shorten(column, SHORTEST_CELL)
        width = max(map(len, cells)) + 3
        if len(block[0]) + width > WIDTH:
            lines += [*block, ""]
            block = names
        block = [line + cell.rjust(width) for line, cell in zip(block, cells, strict=True)]
    return [line.rstrip() for line in (*lines, *block)]


def _shorten(texts: Sequence[str], most: int) -> list[str]:
    return [text if len(text) <= most else f"…{text[1 - most :]}" for text in texts]


def as_latex(labels: Sequence[str], rows: Sequence[TableRow], caption: str, *, label: str = "comparison") -> str:
    """Returns a float with a line for each method, as papers have it. It needs the package booktabs.

    tabulate leaves Greek letters unescaped, which pdfLaTeX rejects, and has no rules between blocks of metrics.
    """
    blocks = []
    for start in range(0, len(rows), LATEX_COLUMNS):
        metrics = rows[start : start + LATEX_COLUMNS]
        lines = [_latex_line(["Method", *(_escape_latex(row.name) for row in metrics)]), r"\midrule"]
        for n, method in enumerate(labels):
            cells = [rf"\textbf{{{row.cells[n]}}}" if n in row.best else row.cells[n] for row in metrics]
            lines.append(_latex_line([f"{{{_escape_latex(method)}}}", *cells]))  # \\ would consume a leading [ or *
            below = [_escape_latex(row.uncertainties[n]) if row.uncertainties else "" for row in metrics]
            if any(below):
                lines.append(_latex_line(["", *(rf"{{\scriptsize {text.replace('-', '$-$')}}}" for text in below)]))
        blocks.append("\n".join(lines))
    parts = [
        r"% Needs \usepackage{booktabs}",
        r"\begin{table*}",
        r"\centering\small",
        rf"\caption{{{_escape_latex(caption)}{' The best values are bold.' * any(row.best for row in rows)}}}",
        rf"\label{{tab:{label}}}\medskip",
        rf"\begin{{tabular}}{{l{'c' * LATEX_COLUMNS}}}",
        r"\toprule",
        "\n\\midrule\n".join(blocks),
        r"\bottomrule",
        r"\end{tabular}",
        r"\end{table*}",
    ]
    return "\n".join(parts) + "\n"


def _latex_line(cells: Sequence[str]) -> str:
    return " & ".join(cells) + r" \\"


def _escape_latex(text: str) -> str:
    composed = unicodedata.normalize("NFC", " ".join(text.split()))  # pdfLaTeX has no combining accents
    escaped = "".join(LATEX_TEXT.get(character, character) for character in composed)
    return re.sub("-(?=-)", "-{}", escaped)  # two hyphens would become a dash
