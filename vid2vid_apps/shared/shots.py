"""A shot is footage without a cut.

What is found out about it is stored under a hash of its pixels, so it is computed only once.
"""

import hashlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from pipeline.io.images.pixels import Picture
from pipeline.io.store import Store
from pipeline.runtime import fingerprint
from pipeline.runtime.progress import notice

Track = dict[str, np.ndarray]
"""Where something is in each frame of a shot, as small arrays by name."""

LOST = 0.5
"""The confidence of a track is stored and shown as "coverage", from 0 to 1.
Below this, somebody should check the frame."""
CHUNK = 24
"""Frames that are in memory at once while a shot is read backwards."""


@dataclass(frozen=True)
class Shot:
    frames: range
    read: Callable[[range], Iterable[Picture]]
    """Returns successive frames as they were filmed. They are counted from the start of the footage."""
    shows_progress: bool = False
    numbers: Sequence[int] = ()
    """The number of each frame of the footage for people; empty = counted from 0."""
    store: Store | None = None
    content: str = ""
    """A hash of the frames. It is part of the key of all that is stored about the shot."""
    device: str = "cpu"
    """Where SAM 2 runs."""
    check_cancelled: Callable[[], None] = field(default=lambda: None, compare=False)
    """Long loops that read no frames call it in each step. It may wait, or raise an exception to cancel them."""

    @property
    def is_surveyed(self) -> bool:
        """False while the cuts of the footage are not known yet."""
        return bool(self.content)

    def frame(self, t: int) -> Picture:
        return next(iter(self.read(range(t, t + 1))))

    def read_any_direction(self, frames: range) -> Iterator[Picture]:
        """Yields these frames like `read`, but they may also go backwards."""
        if frames.step == 1:
            yield from self.read(frames)
            return
        for start in range(0, len(frames), CHUNK):
            chunk = frames[start : start + CHUNK]
            yield from reversed(list(self.read(range(chunk[-1], chunk[0] + 1))))

    def title(self, text: str) -> str:
        """Returns the title for a progress bar. An empty one hides the bar."""
        return text if self.shows_progress else ""


def load_arrays(store: Store | None, key: str) -> dict[str, np.ndarray] | None:
    if store is None or not store.has(key):
        return None
    with np.load(store.path(key) / "track.npz") as file:
        return dict(file)


def save_arrays(store: Store | None, key: str, arrays: dict[str, np.ndarray]) -> None:
    if store is not None:
        try:
            with store.writing(key) as folder:
                np.savez_compressed(folder / "track.npz", allow_pickle=False, **arrays)
        except OSError as error:
            notice(f"{store.root} cannot be written ({error.strerror}), so the next run has to track the footage again")


def pixel_hash(image: np.ndarray) -> str:
    return hashlib.sha256(str(image.shape).encode() + image.tobytes()).hexdigest()


def edited_code_fields(module: str) -> dict[str, Any]:
    """Returns key fields for the edits that somebody has made to the code that this module reaches.

    They go into the key of a track, as they do for the result of a stage. Without edits, there are none.
    """
    edited = fingerprint.edited_modules(fingerprint.reached_modules(module))
    return {"edited": edited} if edited else {}
