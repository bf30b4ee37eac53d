"""Keeps tracks in the store, by the content that they depend on. So each is computed once, whoever asks for it."""

import hashlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, TypeVar

import numpy as np

from pipeline import fingerprint
from pipeline.editing.layers import Shot, Track
from pipeline.fingerprint import key_of
from pipeline.io.images.pixels import Picture

T = TypeVar("T")
FILE = "track.npz"


class FrameHashes:
    """Identifies footage by its pixels, whatever file they come from."""

    def __init__(self) -> None:
        self._hashes: list[str] = []

    def hashing(self, frames: Iterable[Picture]) -> Iterator[Picture]:
        """Yields all frames of the footage, and remembers a hash of each."""
        for rgb in frames:
            self._hashes.append(pixel_hash(rgb))
            yield rgb

    def __len__(self) -> int:
        return len(self._hashes)

    def of(self, frames: range) -> str:
        return key_of({"frames": self._hashes[frames.start : frames.stop]})


def pixel_hash(image: np.ndarray) -> str:
    return hashlib.sha256(str(image.shape).encode() + image.tobytes()).hexdigest()


def code_of(module: str) -> dict[str, Any]:
    """Returns a part of a track's key if somebody has edited the code that this module reaches, as for the result of a stage."""
    edited = fingerprint.edited(fingerprint.reached_modules(module))
    return {"edited": edited} if edited else {}


def track_key(shot: Shot, description: dict[str, Any]) -> str:
    return key_of({"footage": shot.content, **description})


def stored_tracks(
    shot: Shot, things: Sequence[T], describe: Callable[[T], dict[str, Any]], follow: Callable[[Sequence[T], Shot], list[Track]]
) -> list[Track]:
    """Returns the track of each thing. Those that are not in the shot's store are followed together, and stored.

    `describe` returns all that the track of a thing depends on, besides the footage.
    """
    if shot.store is None:
        return follow(things, shot)
    keys = [track_key(shot, describe(thing)) for thing in things]
    missing = {key: thing for key, thing in zip(keys, things, strict=True) if not shot.store.has(key)}
    for key, track in zip(missing, follow([*missing.values()], shot), strict=True):
        with shot.store.writing(key) as folder:
            np.savez_compressed(folder / FILE, **track)
    tracks = []
    for key in keys:
        with np.load(shot.store.path(key) / FILE) as file:
            tracks.append(dict(file))
    return tracks
