"""clips -> one entry of `extra_maps`, such as depth.

Given maps are cut here. If `clips` stored them, a further map would change every clip's key, and retrain the model.

The attribute `range` has the smallest and the largest finite value. `distances` has the same for the values above 0,
without the nearest few. Both are empty if there are no such values.
"""

from collections.abc import Iterable
from itertools import chain
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params
from pipeline.context import StageContext
from pipeline.io import arrays
from pipeline.preprocessing import backends
from pipeline.preprocessing.clips.given_maps import GivenMap
from pipeline.runtime.prefetch import read_ahead
from pipeline.runtime.progress import track_frames

NEAREST_SHARE = 0.01
"""A few wrong pixels near the camera would make all other inverse distances dark."""


def run_clip(clips: Path, p: params.ExtraMap, name: str, context: StageContext, given: GivenMap | None = None) -> None:
    """Writes NAME.zip with the array NAME."""
    maps = backends.load(p, clips=clips, device=context.device, given=given, bar=context.bar, carried=context.carried)
    if callable(maps):
        frames = arrays.reading(clips / "frames.zip")
        batches = map(maps, read_ahead(frames.batches("rgb", p.batch_size)))
        maps = track_frames(chain.from_iterable(batches), context.bar, len(frames["rgb"]))
    write(context.out, name, maps, context.made_by | {"is_distance": bool(given and given.holds_distances())})


def write(folder: Path, name: str, maps: Iterable[np.ndarray], made_by: dict[str, Any]) -> None:
    attributes = {**made_by, "range": [], "distances": []}
    with arrays.writing(folder / f"{name}.zip", attributes) as writer:
        for values in maps:
            writer.append(name, values)
            known = values[np.isfinite(values)]
            attributes["range"] = _widen_range(attributes["range"], known)
            attributes["distances"] = _widen_range(attributes["distances"], known[known > 0], NEAREST_SHARE)


def _widen_range(ends: list[float], values: np.ndarray, ignored: float = 0.0) -> list[float]:
    """Returns a range that also holds these values, except for the share `ignored` of the smallest."""
    if not values.size:
        return ends
    rank = int(ignored * values.size)
    low = np.partition(values, rank)[rank] if rank else values.min()
    return [min([float(low), *ends]), max([float(values.max()), *ends])]
