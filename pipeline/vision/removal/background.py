"""Removes objects from a shot, with the pixels that other frames show behind them.

1. Measure how the background moves, in small frames: background_motion.py.
2. Sweep forwards and backwards, to find the frames that show each hidden pixel: source_search.py, source_map.py.
3. Sample these at full size, and blend them into each frame: filling.py, patches.py.
4. Invent what no frame shows once, and carry it along like a filmed source: ../inpainting.py.
"""

import tempfile
import zipfile
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import TypeVar

import numpy as np

from pipeline.fingerprint import key_of
from pipeline.io.images.pixels import Picture
from pipeline.io.store import Store
from pipeline.progress import track
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Mask, grown
from pipeline.vision.removal.filling import FilledHole, Filling
from pipeline.vision.removal.patches import Margins, Window
from pipeline.vision.removal.source_search import SourceSearch
from pipeline.vision.shots import Shot, code_of, pixel_hash

T = TypeVar("T")

VERSION = 1
"""Raise it when a change of the code changes backgrounds, so that stored ones are not used."""
FILE = "patches.npz"


@dataclass(frozen=True)
class Hole:
    """Frames are counted from the start of the footage."""

    mask: Callable[[int], Mask]
    """What to remove in a frame. It need not be exact: it is grown."""
    others: Callable[[int], Mask] | None = None
    """Other objects, which stay, but are never copied into the hole."""
    plates: Mapping[int, tuple[Picture, Mask]] = field(default_factory=dict)
    """For some frames, a picture in which somebody has painted what is behind the object, and where it is painted."""


Fill = Callable[[int, Picture], tuple[Picture, float]]
"""Takes a frame's number and picture. Returns it without the hole, and the share of the hole that no frame and no plate shows."""


class Background:
    """What is behind the hole in each frame of a shot. Finding it is slow, so it is kept in the shot's store."""

    def __init__(self, hole: Hole, shot: Shot) -> None:
        self._first = shot.frames.start
        key = _cache_key(hole, shot)
        with tempfile.TemporaryDirectory(prefix="vid2vid-") as scratch:
            store = shot.store or Store(Path(scratch) / "store")
            if not store.has(key):
                with store.writing(key) as folder:
                    _write_patches(folder / FILE, _patches(hole, shot, Path(scratch)), self._first)
            self._patches = np.load(store.path(key) / FILE)  # the open file can still be read after it has been deleted

    def fill(self, t: int, rgb: Picture) -> tuple[Picture, float]:
        """See `Fill`."""
        n = t - self._first
        if f"box_{n}" not in self._patches:
            return rgb, 0.0
        box, area = Box(*self._patches[f"box_{n}"].tolist()), self._patches[f"area_{n}"]
        result = rgb.copy()
        result[box.slices][area] = self._patches[f"rgb_{n}"]
        return result, float(self._patches[f"invented_{n}"])


def _cache_key(hole: Hole, shot: Shot) -> str:
    """Frames count from the start of the shot, which may be another one in a trimmed copy."""
    masks = [hole.mask, hole.others] if hole.others else [hole.mask]
    hashes = [[pixel_hash(np.packbits(mask(t) > 0)) for mask in masks] for t in _tracked(shot.frames, shot, "reading the masks")]
    plates = [(t - shot.frames.start, *map(pixel_hash, plate)) for t, plate in sorted(hole.plates.items())]
    return key_of({"footage": shot.content, "background": VERSION, "masks": hashes, "plates": plates, **code_of(__name__)})


def _write_patches(path: Path, patches: Iterable[tuple[int, FilledHole | None]], first: int) -> None:
    """Writes an .npz file one array at a time, so that memory does not grow with the shot."""
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive:
        for t, patch in patches:
            arrays = {"box": patch.box, "area": patch.area, "rgb": patch.rgb[patch.area], "invented": patch.invented} if patch else {}
            for name, values in arrays.items():
                with archive.open(f"{name}_{t - first}.npy", "w") as file:
                    np.save(file, np.asarray(values))


def _whole_window(hole: Hole, t: int, rgb: Picture) -> Window:
    height, width = rgb.shape[:2]
    mask = hole.mask(t) > 0
    others = (hole.others(t) > 0) & ~mask if hole.others else np.zeros_like(mask)
    painted = np.zeros_like(mask)
    if t in hole.plates:
        plate, where = hole.plates[t]
        painted = where > 0
        rgb = np.where(painted[..., None], plate, rgb)
        reach = Margins.of(mask.shape).ring
        painted |= grown(painted, reach) & ~grown(mask & ~painted, reach) & ~others  # the painter has accepted what is around the paint
    return Window(Box(0, 0, width, height), mask.shape, rgb, mask, others, painted)


def _tracked(items: Iterable[T], shot: Shot, title: str) -> Iterator[T]:
    for item in track(items, shot.title(title), len(shot.frames)):
        shot.checkpoint()
        yield item


def _read(hole: Hole, shot: Shot, title: str) -> Iterator[tuple[int, Window]]:
    for t, rgb in _tracked(zip(shot.frames, shot.read(shot.frames), strict=True), shot, title):
        yield t, _whole_window(hole, t, rgb)


def _patches(hole: Hole, shot: Shot, folder: Path) -> Iterator[tuple[int, FilledHole | None]]:
    """Reads the shot twice. All else that the passes need is kept in the folder."""
    if not any(hole.mask(t).any() for t in shot.frames):
        return
    search = SourceSearch(shot.frames, folder)
    search.measure_motion(_read(hole, shot, "following the background"))
    search.find_sources(lambda steps: _tracked(steps, shot, "finding the background"))
    filling = Filling(search, folder)
    filling.collect(_read(hole, shot, "collecting the background"))
    yield from _tracked(filling.patches(), shot, "filling in the background")
