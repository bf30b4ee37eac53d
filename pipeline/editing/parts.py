"""Parts of edited footage: the frames from one key to the next, or between a key and a cut. Each part can be computed alone."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Any

import numpy as np

from pipeline.editing.keys import Key
from pipeline.io import arrays
from pipeline.io.recording import Recording, open_recording

FILE = "part.zip"
"""What a test clip of an edit has in place of frames. Its arrays are the fields of its keys."""


def between(shots: list[range], keys: Collection[int]) -> Iterator[tuple[range, int | None, int | None]]:
    """Yields the frames of each part, the key at its first frame, and the key after its last frame; None = there is none."""
    for shot in shots:
        for start, stop in pairwise(sorted({shot.start, *(t for t in keys if t in shot), shot.stop})):
            yield range(start, stop), start if start in keys else None, stop if stop in keys and stop in shot else None


@dataclass(frozen=True)
class Part:
    frames: range
    first: Key | None
    """The key at the first frame."""
    following: Key | None
    """The key after the last frame."""
    stays: bool = False
    """Whether the frames are left as they are. Otherwise, a part without keys is edited by the network alone."""

    def write(self, folder: Path, attributes: dict[str, Any]) -> None:
        keys = {name: key for name, key in (("first", self.first), ("following", self.following)) if key}
        about = {"first_frame": self.frames.start, "num_frames": len(self.frames), "stays": self.stays}
        stored = {f"{name}_{field}": [values] for name, key in keys.items() for field, values in vars(key).items()}
        arrays.write(folder / FILE, {**attributes, **about}, **stored)

    @classmethod
    def read(cls, folder: Path) -> "Part":
        file = arrays.reading(folder / FILE)
        first, following = (
            Key(*(file[f"{name}_{field}"][0] for field in ("source", "edited", "changed"))) if f"{name}_source" in file else None
            for name in ("first", "following")
        )
        return cls(frames_of(folder), first, following, file.attributes["stays"])


def worst_covered(coverage: dict[int, float], keys: Collection[int], number: int) -> list[int]:
    """Returns the frames that need a key most, the worst first. Each is expected to cover the frames around it."""
    frames, values = np.array([*coverage]), np.array([*coverage.values()])
    taken, reach = [*keys], max(2.0, len(frames) / (len(keys) + 1))
    for _ in range(min(number, len(coverage.keys() - {*keys}))):
        distance = np.abs(frames[:, None] - taken).min(axis=1)
        need = (1.001 - values) * np.minimum(distance / reach, 1) ** 0.5 + 1e-9 * distance
        taken.append(int(frames[need.argmax()]))
    return taken[len(keys) :]


def is_part(clip: Path) -> bool:
    return (clip / FILE).is_file()


def about(clip: Path) -> dict[str, Any]:
    return arrays.reading(clip / FILE).attributes


def frames_of(clip: Path) -> range:
    return range(about(clip)["first_frame"], about(clip)["first_frame"] + about(clip)["num_frames"])


def recording_of(clip: Path, root: Path) -> Recording:
    """Opens the footage of a part, with the reader that made the part. `root` is the folder of the raw files."""
    return open_recording(root, about(clip)["files"], accurate=about(clip).get("accurate_colours", False))
