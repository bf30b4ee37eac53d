"""The test clips of an edit. In place of frames, each has part.zip: its keys, and which frames of the footage it stands for."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import paths
from pipeline.editing.keyframes.keyframe import ARRAYS, Key, paint_arrays, with_paint_arrays
from pipeline.editing.things.footage import MarkedFootage
from pipeline.editing.things.thing import Thing, from_json, masks_of, to_json
from pipeline.io import arrays, manifest
from pipeline.io.recording import Recording, open_recording
from pipeline.io.store import Store
from pipeline.vision.shots import Shot

FILE = "part.zip"


def write(clip: Path, frames: range, keys: Mapping[int, Key], attributes: dict[str, Any], marked: MarkedFootage | None = None) -> None:
    """A part of a look has the key at its first frame and that after its last frame. Other layers have all keys of a whole shot.

    `marked`: the things of the whole footage, if it has any.
    """
    attributes = {**attributes, "first_frame": frames.start, "num_frames": len(frames)}
    if not marked and not paint_arrays(keys) and all(key.carry == "look" for key in keys.values()):
        named = {"first" if t == frames.start else "following": key for t, key in keys.items()}
        stored = {f"{name}_{array}": [getattr(key, array)] for name, key in named.items() for array in ARRAYS}
    else:
        stored = {f"keys_{array}": [getattr(key, array) for key in keys.values()] for array in ARRAYS} | paint_arrays(keys)
        attributes["carry"] = [(t, key.carry) for t, key in keys.items()]
    if marked:
        things = [thing.within(frames) for thing in marked.things]
        stored |= {"masks": masks_of(things), "thumbnails": [*marked.thumbnails[frames.start : frames.stop]]}
        attributes["things"] = to_json(things)
    arrays.write(clip / FILE, attributes, **stored)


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

        def key(name: str, n: int, carry: str, shot: int = -1) -> Key:
            return Key(file[f"{name}_source"][n], file[f"{name}_edited"][n], file[f"{name}_changed"][n], carry, shot)

        if "carry" in self.attributes:
            keys = {t: key("keys", n, carry, self.frames.start) for n, (t, carry) in enumerate(self.attributes["carry"])}
            return with_paint_arrays(keys, {name: file[name] for name in file.names()})
        names = {self.frames.start: "first", self.frames.stop: "following"}
        return {t: key(name, 0, "look") for t, name in names.items() if f"{name}_source" in file}

    def things(self) -> list[Thing]:
        """Returns all things of the footage, with their masks in this shot."""
        things = self.attributes.get("things", [])
        has_masks = any(thing["masks"] for thing in things)
        return from_json(things, arrays.reading(self.folder / FILE)["masks"] if has_masks else ())

    def recording(self, root: Path) -> Recording:
        """Opens the footage with the reader that made the part. `root` is the folder of the raw files."""
        return open_recording(root, self.attributes["files"], accurate=self.attributes.get("accurate_colours", False))

    def shot(self, root: Path, device: str = "cpu") -> Shot:
        """Returns as much of the shot as the part needs: up to the key after it."""
        has_next_key = "following_source" in arrays.reading(self.folder / FILE)
        frames = range(self.frames.start, self.frames.stop + has_next_key)
        return shot_of(self.recording(root), frames, self.attributes.get("content", ""), device)


def shot_of(recording: Recording, frames: range, content: str, device: str = "cpu") -> Shot:
    """`content`: the hash of these frames."""
    return Shot(frames, recording.read, True, recording.numbers, Store(paths.store()), content, device)


def all_keys(clips: Path) -> dict[int, Key]:
    """Returns the keys of a data set by their frame. `clips` is the folder of that stage. A pair of videos has none."""
    return {t: key for row in manifest.clips(clips, "test") for t, key in StoredPart(clips / row["clip"]).keys().items()}


def marked_footage(clips: Path) -> MarkedFootage | None:
    """Returns the things of a data set with the masks of all shots, or None if it has none."""
    parts = [StoredPart(clips / row["clip"]) for row in manifest.clips(clips, "test")]
    things = [
        replace(of_parts[0], masks={t: mask for one in of_parts for t, mask in one.masks.items()})
        for of_parts in zip(*(part.things() for part in parts), strict=True)
    ]
    if not things:
        return None
    thumbnails = np.concatenate([arrays.reading(part.folder / FILE)["thumbnails"][:] for part in parts])
    return MarkedFootage(things, thumbnails, [part.frames for part in parts])
