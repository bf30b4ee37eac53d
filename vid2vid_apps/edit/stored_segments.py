"""Writes and reads the test clips of an edit. Each stands for a segment: a shot, or the frames between two keyframes.

In place of frames, each has part.zip: its keyframes and masks, and which frames it stands for.
Stored files call a segment a part. Its arrays have the resolution of the footage:

first_*, following_*, keys_*    keyframes as `source` and `edited` RGB, and `changed`, which is 255 near the edit
strokes, stroke_frames, limits  transparent layers over keyframes, their frames, and the entries of `source.places`
masks, thumbnails               the things' masks in this shot, and each frame at 32x32, by which a model knows it
"""

from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.io import arrays, manifest
from pipeline.io.recording import Recording, open_recording
from pipeline.io.store import Store
from vid2vid_apps.edit.keyframes.keyframe import (
    ARRAY_FIELDS,
    Keyframe,
    Keyframes,
    as_arrays,
    paint_arrays,
    with_paint_arrays,
)
from vid2vid_apps.edit.things.footage import MarkedFootage
from vid2vid_apps.edit.things.thing import MarkedThing, from_json, masks_of, to_json
from vid2vid_apps.shared.shots import Shot

FILE = "part.zip"


def write(
    clip: Path, frames: range, keyframes: Keyframes, attributes: dict[str, Any], marked: MarkedFootage | None = None
) -> None:
    """Writes the file of a segment.

    A segment of a look has the keyframe at its first frame and that after its last frame.
    Any other segment is a shot with all its keyframes.

    `marked`: the things of the whole footage, if it has any.
    """
    attributes = {**attributes, "first_frame": frames.start, "num_frames": len(frames)}
    if not marked and not paint_arrays(keyframes) and all(keyframe.carry == "look" for keyframe in keyframes.values()):
        named = {"first" if t == frames.start else "following": keyframe for t, keyframe in keyframes.items()}
        stored = {
            f"{name}_{array}": [getattr(keyframe, array)] for name, keyframe in named.items() for array in ARRAY_FIELDS
        }
    else:
        stored = {
            f"keys_{array}": [getattr(keyframe, array) for keyframe in keyframes.values()] for array in ARRAY_FIELDS
        }
        stored |= paint_arrays(keyframes)
        attributes["carry"] = [(t, keyframe.carry) for t, keyframe in keyframes.items()]
    if marked:
        things = [thing.restrict_to_shot(frames) for thing in marked.things]
        stored |= {"masks": masks_of(things), "thumbnails": [*marked.thumbnails[frames.start : frames.stop]]}
        attributes["things"] = to_json(things)
    arrays.write(clip / FILE, attributes, **stored)


@dataclass(frozen=True)
class StoredSegment:
    folder: Path

    @property
    def attributes(self) -> dict[str, Any]:
        return arrays.reading(self.folder / FILE).attributes

    @property
    def frames(self) -> range:
        first = self.attributes["first_frame"]
        return range(first, first + self.attributes["num_frames"])

    def keyframes(self) -> dict[int, Keyframe]:
        """Returns its keyframes by their frame."""
        file = arrays.reading(self.folder / FILE)

        def keyframe(name: str, n: int, carry: str, shot: int = -1) -> Keyframe:
            return Keyframe(
                file[f"{name}_source"][n], file[f"{name}_edited"][n], file[f"{name}_changed"][n], carry, shot
            )

        if "carry" in self.attributes:
            keyframes = {
                t: keyframe("keys", n, carry, self.frames.start)
                for n, (t, carry) in enumerate(self.attributes["carry"])
            }
            return with_paint_arrays(keyframes, {name: file[name] for name in file.names()})
        names = {self.frames.start: "first", self.frames.stop: "following"}
        return {t: keyframe(name, 0, "look") for t, name in names.items() if f"{name}_source" in file}

    def things(self) -> list[MarkedThing]:
        """Returns all things of the footage, with their masks in this shot."""
        things = self.attributes.get("things", [])
        has_masks = any(thing["masks"] for thing in things)
        return from_json(things, arrays.reading(self.folder / FILE)["masks"] if has_masks else ())

    def recording(self, root: Path) -> Recording:
        """Opens the footage. `root` is the folder of the raw files."""
        return open_recording(root, self.attributes["files"])

    def shot(self, root: Path, device: str = "cpu") -> Shot:
        """Returns as much of the shot as the segment needs: up to the keyframe after it."""
        has_next_keyframe = "following_source" in arrays.reading(self.folder / FILE)
        frames = range(self.frames.start, self.frames.stop + has_next_keyframe)
        return make_shot(self.recording(root), frames, self.attributes.get("content", ""), device)


def make_shot(recording: Recording, frames: range, content: str, device: str = "cpu") -> Shot:
    """Returns a shot that keeps its tracks in the project's store. `content` is the hash of these frames."""
    return Shot(frames, recording.read, True, recording.numbers, Store(paths.store()), content, device)


def all_keyframes(clips: Path) -> dict[int, Keyframe]:
    """Returns the keyframes of a dataset by their frame.

    `clips` is the folder of that stage. A pair of videos has none.
    """
    return {
        t: keyframe
        for row in manifest.clips(clips, "test")
        for t, keyframe in StoredSegment(clips / row["clip"]).keyframes().items()
    }


def marked_footage(clips: Path) -> MarkedFootage | None:
    """Returns the things of a dataset with the masks of all shots, or None if it has none."""
    segments = [StoredSegment(clips / row["clip"]) for row in manifest.clips(clips, "test")]
    things = [
        replace(in_segments[0], masks={t: mask for thing in in_segments for t, mask in thing.masks.items()})
        for in_segments in zip(*(segment.things() for segment in segments), strict=True)
    ]
    if not things:
        return None
    thumbnails = np.concatenate([arrays.reading(segment.folder / FILE)["thumbnails"][:] for segment in segments])
    return MarkedFootage(things, thumbnails, [segment.frames for segment in segments])


def statistics(dataset: str, source: params.Source) -> dict[str, np.ndarray]:
    """Returns what a model stores: the edited keyframes at the size of the footage, and the things.

    A pair of videos has none.
    """
    clips = paths.stage(dataset, "clips")
    marked = marked_footage(clips)
    stored = {thing.name: thing.settings for thing in marked.things} if marked else {}
    if isinstance(source, params.Edit) and source.things != stored:  # a newly added face would not be blurred
        raise InputError(f"the things of {dataset} have changed since its last run: run `vid2vid run {dataset}` first")
    return as_arrays(all_keyframes(clips)) | (marked.as_arrays() if marked else {})
