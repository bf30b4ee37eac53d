"""Warns of control videos that show almost nothing."""

from collections.abc import Iterator, Sequence

import numpy as np

from pipeline import params
from pipeline.errors import format_names
from pipeline.io.images.pixels import Picture
from pipeline.maps.conditions.condition import Condition
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.preprocessing.dataset.export.clips import ExportClip

SIMILAR_LEVELS = 16
"""Of 255. Smaller differences can hardly be seen."""
FLAT_DEPTH = 0.8
"""Depth is flat if this share of its pixels is alike. Masks and drawings are mostly background, so all must be."""


def is_nearly_one_level(pictures: Sequence[Picture], share: float = FLAT_DEPTH) -> bool:
    """Returns whether at least this share of the pixels is about as bright as the median."""
    levels = np.max(pictures, axis=-1)
    return bool((np.abs(levels - np.median(levels)) < SIMILAR_LEVELS).mean() >= share)


def is_flat(kind: Condition, pictures: Sequence[Picture]) -> bool:
    """Returns whether these pictures of a map show almost nothing."""
    return is_nearly_one_level(pictures, FLAT_DEPTH if isinstance(kind, ExtraMapCondition) and _is_depth(kind) else 1.0)


def warnings(clips: Sequence[ExportClip]) -> Iterator[str]:
    """Yields a line for each extra map and cause. Looks at three frames of each clip."""
    flat: dict[tuple[str, str], list[str]] = {}
    for clip in clips:
        times = [clip.times[0], clip.times[len(clip.times) // 2], clip.times[-1]]
        for name, kind in clip.extra_maps.items():
            values = kind.read(clip.maps.files()[name], times)
            if is_flat(kind, [kind.draw(frame)[0] for frame in values]):
                flat.setdefault((name, _remedy(kind, values, clip)), []).append(clip.name)
    for (name, remedy), names in flat.items():
        yield f"warning: the {name} control is nearly one level in {format_names(names)}: {remedy}."


def _is_depth(kind: ExtraMapCondition) -> bool:
    return kind.name in params.DEPTH_MAPS or kind.inverse or kind.reverse


def _remedy(kind: ExtraMapCondition, values: np.ndarray, clip: ExportClip) -> str:
    setting = f"extra_maps.{kind.name}"
    known = values > 0 if kind.inverse else np.isfinite(values)
    if known.mean() < 0.5:
        return "most values are unknown, and so black. Fill the gaps in the maps, or compute dense ones"
    if not _is_depth(kind):
        return f"set {setting}.meaning to mask, or {setting}.range to the values that matter"
    if kind.inverse:
        remedy = f"its values were taken for distances. If larger ones are nearer, set {setting}.meaning to disparity"
    else:
        remedy = f"if its values are distances, set {setting}.meaning to distance"
    if clip.for_diffusion and not kind.stretch:
        return f"{remedy}; otherwise set {setting}.stretch to true, without a range"
    return f"{remedy}; otherwise set {setting}.range to the values that matter"
