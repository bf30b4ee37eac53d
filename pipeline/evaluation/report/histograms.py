"""Prepares a histogram of each statistic of the clips for the quality page, with frames on both sides of its limits."""

import shutil
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from pipeline import params
from pipeline.io import arrays, manifest
from pipeline.io.images.pixels import Picture, fitting_size, resized
from pipeline.io.manifest import Row
from pipeline.params.clips import Interval
from pipeline.preprocessing.clips import filters
from pipeline.vision import visualize

FOLDER = "statistics"
BINS = 40
EXAMPLES = 6
SIDE = 240
"""The longer side of an example, in pixels."""
SHOWN_AS = {"motion": "Each image overlays two frames.", "sharpness": "Each image is a crop at full resolution."}


def write(clips: Path, limits: params.Filters, page: Path) -> list[dict[str, Any]]:
    """Saves the example frames into the folder of the page. Returns what quality_statistics.js draws."""
    rows = [row for row in manifest.read_unfiltered(clips) if row["split"] in filters.SPLITS]
    shutil.rmtree(page / FOLDER, ignore_errors=True)  # after `dvc pull`, its files are links into the store
    histograms = []
    for name, interval in limits:
        if not rows or name not in rows[0]:
            continue
        ascending = sorted(rows, key=lambda row: float(row[name]))
        examples = []
        for number, row in enumerate(_choose_examples(ascending, name, interval)):
            image, value = f"{FOLDER}/{name}-{number}.jpg", float(row[name])
            visualize.save(page / image, _draw(clips / row["clip"], name))
            examples.append(
                {"clip": row["clip"], "value": value, "image": image, "dropped": interval.violated_by(value)}
            )
        meaning = f"{params.Filters.model_fields[name].description} {SHOWN_AS.get(name, '')}"
        about = {"name": name, "meaning": meaning, "limits": interval.model_dump(exclude_none=True)}
        histograms.append(about | _count([float(row[name]) for row in rows], interval) | {"examples": examples})
    return histograms


def _count(values: list[float], interval: Interval) -> dict[str, Any]:
    """Counts the kept and the dropped clips in each bin. The bins are even in the square root of the value."""
    shown = [*values, *interval.model_dump(exclude_none=True).values()]
    edges = np.linspace(0.95 * min(shown) ** 0.5, 1.05 * max(shown) ** 0.5 or 1.0, BINS + 1) ** 2
    dropped = np.histogram([value for value in values if interval.violated_by(value)], edges)[0]
    kept = np.histogram(values, edges)[0] - dropped
    return {"edges": edges.tolist(), "kept": kept.tolist(), "dropped": dropped.tolist()}


def _choose_examples(ascending: list[Row], name: str, interval: Interval) -> list[Row]:
    """Spreads the examples over the clips below, within and above the limits. Those nearest to a limit are included."""
    sides: dict[str, list[Row]] = {}
    for row in ascending:
        sides.setdefault(interval.violated_by(float(row[name])), []).append(row)
    count = EXAMPLES // len(sides)
    return [own[n] for own in sides.values() for n in np.unique(np.linspace(0, len(own) - 1, count, dtype=int))]


def _draw(clip: Path, name: str) -> Picture:
    frames = arrays.reading(clip / "frames.zip")["rgb"]
    middle = len(frames) // 2
    rgb = frames[middle]
    width, height = fitting_size(rgb.shape[1::-1], SIDE)
    if name == "sharpness":
        top, left = (rgb.shape[0] - height) // 2, (rgb.shape[1] - width) // 2
        return rgb[top : top + height, left : left + width]
    if name == "motion":
        rgb = cv2.addWeighted(rgb, 0.5, frames[max(0, middle - 10)], 0.5, 0)
    return resized(rgb, (width, height))
