"""Removes objects from a shot, with the pixels that other frames show behind them.

1. Measure how the background moves, in small frames: background_motion.py.
2. Sweep forwards and backwards, to find the frames that show each hidden pixel: source_search.py, source_map.py.
   Something that moves behind the hole, such as a car, gets sources of its own: movers.py.
3. Sample these at full size, and blend them into each frame: filling.py, patches.py.
4. Inpaint, once, what no frame shows, and carry it along like a filmed source: pipeline/vision/inpainting.py.

Before that, cast_shadows.py can add their shadows to the hole.
"""

import shutil
import tempfile
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

import cv2
import numpy as np

from pipeline.io.images.pixels import Picture, resized
from pipeline.io.outputs import link_or_copy
from pipeline.runtime.hashing import key_of
from pipeline.runtime.progress import track
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Mask, grown
from vid2vid_apps.edit.removal.cast_shadows import CastShadows
from vid2vid_apps.edit.removal.filling import FilledHole, Filling
from vid2vid_apps.edit.removal.patches import Margins, Window
from vid2vid_apps.edit.removal.source_search import SourceSearch
from vid2vid_apps.shared.shots import Shot, edited_code_fields, pixel_hash

VERSION = 2
"""Raise it when a change of the code changes backgrounds, so that stored ones are not used."""


@dataclass(frozen=True)
class Hole:
    """Frames are counted from the start of the footage."""

    mask: Callable[[int], Mask]
    """What to remove in a frame. It need not be exact: it is grown."""
    others: Callable[[int], Mask] | None = None
    """Other objects, which stay, but are never copied into the hole."""
    plates: Mapping[int, tuple[Picture, Mask]] = field(default_factory=dict)
    """For some frames, a picture in which somebody has painted what is behind the object, and where it is painted."""
    casting: Sequence[Callable[[int], Mask]] = ()
    """The objects in `mask` whose shadows are removed, too."""


Fill = Callable[[int, Picture], tuple[Picture, float]]
"""Takes a frame's index and picture.
Returns it without the hole, and the share of the hole that no frame and no plate shows."""


class Background:
    """What is behind the hole in each frame of a shot. Finding it is slow, so it is kept in the shot's store."""

    def __init__(self, hole: Hole, shot: Shot) -> None:
        self._first = shot.frames.start
        # its own links to the files outlive `vid2vid store prune`
        self._folder = Path(tempfile.mkdtemp(prefix="vid2vid-"))
        delete = weakref.finalize(self, shutil.rmtree, self._folder, ignore_errors=True)
        try:
            key = _cache_key(hole, shot)
            if shot.store and shot.store.has(key):
                shot.store.link(key, self._folder)
            else:
                self._find_and_store(hole, shot, key)
        except BaseException:
            delete()
            raise

    def fill(self, t: int, rgb: Picture) -> tuple[Picture, float]:
        """Returns frame t without the hole, and the share of the hole that no frame and no plate shows."""
        if not self._file(t).is_file():
            return rgb, 0.0
        result = rgb.copy()
        with np.load(self._file(t)) as stored:
            result[Box(*stored["box"]).slices][stored["area"]] = stored["rgb"]
            return result, float(stored["invented"])

    def shadow(self, t: int, size: tuple[int, ...]) -> Mask:
        """Returns the shadows that are removed in frame t. `size` is the width and height of the footage."""
        file = self._file(t).with_suffix(".png")
        small = cv2.imread(str(file), cv2.IMREAD_GRAYSCALE) if file.is_file() else None
        return np.zeros(size[::-1], np.uint8) if small is None else (resized(small, size) > 127) * np.uint8(255)

    def _with_shadows(self, hole: Hole, shot: Shot, folder: Path) -> Hole:
        shadows, windows = CastShadows(shot.frames, folder), _read_windows(hole, shot, "looking for shadows")
        frames = (
            (window.rgb, [mask(t) > 0 for mask in hole.casting], window.mask | window.others) for t, window in windows
        )
        shadows.find(frames, lambda steps: _with_progress(steps, shot, "finding the shadows"))
        for t in shot.frames:
            if (area := shadows.area(t)).any():
                cv2.imwrite(str(self._file(t).with_suffix(".png")), area * np.uint8(255))

        def mask(t: int) -> Mask:
            own = hole.mask(t)
            shadow = self.shadow(t, own.shape[::-1])
            return cv2.max(own, shadow & ~hole.others(t) if hole.others else shadow)

        return replace(hole, mask=mask)

    def _find_and_store(self, hole: Hole, shot: Shot, key: str) -> None:
        with tempfile.TemporaryDirectory(prefix="vid2vid-") as scratch:
            if hole.casting:
                hole = self._with_shadows(hole, shot, Path(scratch))
            for t, patch in _patches(hole, shot, Path(scratch)):
                if patch:
                    np.savez_compressed(
                        self._file(t),
                        box=patch.box,
                        area=patch.area,
                        rgb=patch.rgb[patch.area],
                        invented=patch.invented,
                    )
        if shot.store:
            with suppress(OSError), shot.store.writing(key) as entry:  # a read-only or full store only costs time
                for file in self._folder.iterdir():
                    link_or_copy(file, entry / file.name)

    def _file(self, t: int) -> Path:
        return self._folder / f"{t - self._first}.npz"


def _cache_key(hole: Hole, shot: Shot) -> str:
    """Returns the key under which the background is stored.

    Frames count from the start of the shot, so that a trimmed copy has the same key.
    """
    masks = [hole.mask, *filter(None, [hole.others]), *hole.casting]
    shadows = {"shadows": len(hole.casting)} if hole.casting else {}
    hashes = [
        [pixel_hash(np.packbits(mask(t) > 0)) for mask in masks]
        for t in _with_progress(shot.frames, shot, "reading the masks")
    ]
    plates = [(t - shot.frames.start, *map(pixel_hash, plate)) for t, plate in sorted(hole.plates.items())]
    return key_of(
        {
            "footage": shot.content,
            "background": VERSION,
            "masks": hashes,
            "plates": plates,
            **shadows,
            **edited_code_fields(__name__),
        }
    )


def _whole_window(hole: Hole, t: int, rgb: Picture) -> Window:
    """Returns all of frame t as a window, with its masks, and with its plate laid over it."""
    height, width = rgb.shape[:2]
    mask = hole.mask(t) > 0
    others = (hole.others(t) > 0) & ~mask if hole.others else np.zeros_like(mask)
    painted = np.zeros_like(mask)
    if t in hole.plates:
        plate, where = hole.plates[t]
        painted = where > 0
        rgb = np.where(painted[..., None], plate, rgb)
        reach = Margins.for_shape(mask.shape).ring
        # the painter has accepted what is around the paint
        painted |= grown(painted, reach) & ~grown(mask & ~painted, reach) & ~others
    return Window(Box(0, 0, width, height), mask.shape, rgb, mask, others, painted)


def _with_progress[T](items: Iterable[T], shot: Shot, title: str) -> Iterator[T]:
    for item in track(items, shot.title(title), len(shot.frames)):
        shot.check_cancelled()
        yield item


def _read_windows(hole: Hole, shot: Shot, title: str) -> Iterator[tuple[int, Window]]:
    for t, rgb in _with_progress(zip(shot.frames, shot.read(shot.frames), strict=True), shot, title):
        yield t, _whole_window(hole, t, rgb)


def _patches(hole: Hole, shot: Shot, folder: Path) -> Iterator[tuple[int, FilledHole | None]]:
    """Yields the filled hole of each frame. It reads the shot twice, and keeps all else in the folder."""
    if not any(hole.mask(t).any() for t in shot.frames):
        return
    search = SourceSearch(shot.frames, folder)
    search.measure_motion(_read_windows(hole, shot, "tracking the background"))
    search.find_sources(lambda steps: _with_progress(steps, shot, "finding the background"))
    filling = Filling(search, folder)
    filling.collect(_read_windows(hole, shot, "collecting the background"))
    yield from _with_progress(filling.patches(), shot, "filling in the background")
