"""The test clips of an edit. In place of frames, each has part.zip: its keys, and which frames of the footage it stands for."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pipeline.editing.keys import ARRAYS, Key
from pipeline.editing.layers import Shot
from pipeline.io import arrays, manifest
from pipeline.io.recording import Recording, open_recording

FILE = "part.zip"


def write(clip: Path, frames: range, keys: Mapping[int, Key], attributes: dict[str, Any]) -> None:
    """`keys`: that at the first frame, and that after the last frame, if there are any."""
    named = {"first" if t == frames.start else "following": key for t, key in keys.items()}
    stored = {f"{name}_{array}": [getattr(key, array)] for name, key in named.items() for array in ARRAYS}
    arrays.write(clip / FILE, {**attributes, "first_frame": frames.start, "num_frames": len(frames)}, **stored)


@dataclass(frozen=True)
class StoredPart:
    folder: Path

    @property
    def attributes(self) -> dict[str, Any]:
        """See docs/reference/files.md."""
        return arrays.reading(self.folder / FILE).attributes

    @property
    def frames(self) -> range:
        first = self.attributes["first_frame"]
        return range(first, first + self.attributes["num_frames"])

    def keys(self) -> dict[int, Key]:
        """Returns them by their frame."""
        file = arrays.reading(self.folder / FILE)
        names = {self.frames.start: "first", self.frames.stop: "following"}
        return {t: Key(*(file[f"{name}_{array}"][0] for array in ARRAYS)) for t, name in names.items() if f"{name}_source" in file}

    def recording(self, root: Path) -> Recording:
        """Opens the footage with the reader that made the part. `root` is the folder of the raw files."""
        return open_recording(root, self.attributes["files"], accurate=self.attributes.get("accurate_colours", False))

    def shot(self, root: Path) -> Shot:
        """Returns as much of the shot as the part needs: up to the key after it."""
        has_next_key = "following_source" in arrays.reading(self.folder / FILE)
        return Shot(range(self.frames.start, self.frames.stop + has_next_key), self.recording(root).read, progress="shot")


def all_keys(clips: Path) -> dict[int, Key]:
    """Returns the keys of a data set by their frame. `clips` is the folder of that stage. A pair of videos has none."""
    return {t: key for row in manifest.clips(clips, "test") for t, key in StoredPart(clips / row["clip"]).keys().items()}
