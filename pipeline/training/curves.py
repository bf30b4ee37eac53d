"""Draws the loss curves of a training, for the report and for the Prefect UI."""

from math import ceil
from typing import Any

import numpy as np
import pandas as pd

COLUMNS = 4
PANEL_WIDTH, PANEL_HEIGHT = 180, 100
"""In pixels, with the text around a curve."""


def loss_curves(losses: pd.DataFrame, *, from_zero: bool = True) -> list[dict[str, Any]]:
    """Returns each loss term as the points of an SVG polyline in a square of 100 x 100.

    Infinite and missing values are left out.
    """
    curves = []
    for term in losses.columns.drop("step"):
        known = losses[np.isfinite(losses[term].astype(float))]
        if len(known):
            steps, values = known["step"], known[term]
            bottom = min(values.min(), 0.0) if from_zero else values.min()
            top = max(values.max(), bottom + 1e-6)
            x, y = 100 * steps / losses["step"].max(), 100 * (top - values) / (top - bottom)
            points = " ".join(f"{a:.1f},{b:.1f}" for a, b in zip(x, y, strict=True))
            curves.append({"term": term, "points": points, "lowest": bottom, "highest": top, "last": values.iloc[-1]})
    return curves


def as_svg(losses: pd.DataFrame) -> str:
    """Returns a picture with a panel for each loss term. The test loss comes first, and then the totals."""
    curves = sorted(loss_curves(losses), key=lambda curve: not curve["term"].endswith("_total"))
    curves.sort(key=lambda curve: not curve["term"].startswith("test_"))
    width, height = COLUMNS * PANEL_WIDTH, ceil(len(curves) / COLUMNS) * PANEL_HEIGHT
    panels = "".join(_panel(curve, number) for number, curve in enumerate(curves))
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" '
        f'font-family="sans-serif" font-size="12" fill="#8c9199">{panels}</svg>'
    )


def _panel(curve: dict[str, Any], number: int) -> str:
    """Returns a curve in a box, with its name above it, and its highest and its last value below."""
    row, column = divmod(number, COLUMNS)
    return (
        f'<g transform="translate({column * PANEL_WIDTH},{row * PANEL_HEIGHT})">'
        f'<text y="14" font-weight="bold">{curve["term"]}</text>'
        '<rect y="20" width="164" height="56" fill-opacity="0.12"/>'
        f'<polyline transform="translate(0,20) scale(1.64,0.56)" points="{curve["points"]}" '
        'fill="none" stroke="#3b8eea" stroke-width="1.5" vector-effect="non-scaling-stroke"/>'
        f'<text y="90">max {curve["highest"]:.3g}</text>'
        f'<text x="164" y="90" text-anchor="end">now {curve["last"]:.3g}</text></g>'
    )
