"""A video, or a folder of its frames, with edited keys or with an edited copy of all frames.

Each key is a training clip of one frame: frames.zip has the edit, and picture.zip the frame as it was filmed, both at the size of the
clips. need.zip says where to train most. Test clips are the parts between keys (edit_parts.py). They have no frames of their own, unless
there is a truth to score them by.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath
from typing import Any

import numpy as np

from pipeline import params
from pipeline.clips import edit_parts, scene_cuts
from pipeline.clips.sources import Item, item_name, rate
from pipeline.editing.key_files import find_keys, read_key
from pipeline.editing.keys import Key, Saved, equal_share
from pipeline.editing.parts import Part, parts_of
from pipeline.editing.training_need import NEIGHBOURS, training_need
from pipeline.errors import InputError
from pipeline.io import arrays, folders
from pipeline.io.images.files import DPX, IMAGES
from pipeline.io.images.pixels import Picture, resized
from pipeline.io.recording import FrameFolder, Recording, files_of, frame_at, open_recording
from pipeline.io.video import Video
from pipeline.progress import notice, track


def items(source: params.Edit, files: list[str]) -> list[Item]:
    own = files_of([file for file in files if not file.startswith("/")])
    keys = images_among([file.removeprefix("/keys/") for file in files if file.startswith("/keys/")])
    truth = files_of([file.removeprefix("/truth/") for file in files if file.startswith("/truth/")])
    parameters = source.model_dump(include={"truth_keys", "frames_per_second", "scene_threshold"})
    parameters |= source.model_dump(include={"accurate_colours", "ignore_flashes"}, exclude_defaults=True)
    parameters |= {"files": own, "keys": keys if source.keys else None, "truth": truth if source.truth else None}
    hashed = {setting: {n: f"/{setting}/{name}" for n, name in enumerate(names)} for setting, names in (("keys", keys), ("truth", truth))}
    places = {setting: folders.root(path).absolute() for setting, path in params.other_paths(source).items()}
    return [Item(item_name(Path(source.path).stem), source.kind, tuple(own), parameters, hashed, folders=places)] if own else []


def write_clips(item: Item, root: Path, out: Path, p: params.Clips, made_by: dict[str, Any]) -> list[dict[str, Any]]:
    """Returns a row of the manifest for each clip."""
    settings = item.parameters
    accurate, is_pair = settings.get("accurate_colours", False), settings["keys"] is None
    recording, truth = open_recording(root, item.files, accurate=accurate), None
    if settings["truth"] is not None:
        truth = require_same_frames(open_recording(item.folders["truth"], settings["truth"], accurate=accurate), recording)
    shots = shots_of(recording, settings["scene_threshold"], ignore_flashes=settings.get("ignore_flashes", False))
    key_frames, read_key_at, notices = _keys(item, recording, truth)
    own_rate = str(recording.frames_per_second) if isinstance(recording, Video) else rate(settings["frames_per_second"])
    clips = _Clips(item, out, own_rate, made_by)

    for t in track(key_frames, "keys", len(key_frames)):
        shot = next(shot for shot in shots if t in shot)
        clips.write_key(t, read_key_at(t), _neighbours(recording, shot, t), (p.width, p.height))

    shared = {"files": item.files, "side": max(p.width, p.height), "keys": key_frames, "is_pair": is_pair, "notices": notices}
    shared |= {"accurate_colours": True} if accurate else {}
    for part in _test_parts(shots, key_frames, is_pair=is_pair):
        stays = not is_pair and not part.keys
        if stays:
            first, last = recording.numbers[part.frames[0]], recording.numbers[part.frames[-1]]
            notice(f"frames {first} to {last} stay as they are, because their shot has no key: `vid2vid keys` writes one")
        folder, attributes = clips.begin("test", part.frames, recording.size)
        edit_parts.write(folder, part.frames, {t: read_key_at(t) for t in part.keys}, {**attributes, **shared, "stays": stays})
        if truth is not None:
            pictures = track(truth.read(part.frames), "storing the truth", len(part.frames))
            arrays.write(folder / "frames.zip", attributes, rgb=(resized(rgb, recording.size) for rgb in pictures))
    return clips.rows


@dataclass
class _Clips:
    """Makes the folders of the clips of an item, and collects their rows of the manifest."""

    item: Item
    out: Path
    frames_per_second: str
    made_by: dict[str, Any]
    rows: list[dict[str, Any]] = field(default_factory=list)

    def begin(self, split: str, frames: range, size: tuple[int, int]) -> tuple[Path, dict[str, Any]]:
        """Returns the folder of a new clip, and the attributes of its files."""
        name = f"{self.item.name}_{'key_' if split == 'train' else ''}{frames.start:06d}"
        row = {"clip": name, "split": split, "sequence": self.item.name, "first_frame": frames.start, "num_frames": len(frames)}
        row |= {"frames_per_second": self.frames_per_second, "labelled": 0, "width": size[0], "height": size[1]}
        self.rows.append(row)
        (self.out / name).mkdir()
        return self.out / name, {**self.made_by, **row, "source_kind": self.item.kind}

    def write_key(self, t: int, key: Key, neighbours: list[Picture], size: tuple[int, int]) -> None:
        folder, attributes = self.begin("train", range(t, t + 1), size)
        source, edited = resized(key.source, size), resized(key.edited, size)
        arrays.write(folder / "frames.zip", attributes, rgb=[edited])
        arrays.write(folder / "picture.zip", attributes, picture=[source])
        arrays.write(folder / "need.zip", attributes, need=[training_need(source, edited, neighbours)])


def _neighbours(recording: Recording, shot: range, t: int) -> list[Picture]:
    around = range(max(shot.start, t + NEIGHBOURS[0]), min(shot.stop, t + NEIGHBOURS[-1] + 1))
    return [rgb for other, rgb in zip(around, recording.read(around), strict=True) if other - t in NEIGHBOURS]


def _test_parts(shots: list[range], key_frames: list[int], *, is_pair: bool) -> list[Part]:
    """Of a pair, only the end is edited: by the network alone, as it will edit other footage."""
    if not is_pair:
        return [part for shot in shots for part in parts_of(shot, key_frames)]
    first = _first_held_out(shots[-1].stop)
    return [Part(range(max(shot.start, first), shot.stop), None, None) for shot in shots if shot.stop > first]


def images_among(names: list[str]) -> list[str]:
    return [name for name in names if PurePosixPath(name).suffix.lower() in (*IMAGES, DPX)]


def shots_of(recording: Recording, threshold: float | None, *, ignore_flashes: bool) -> list[range]:
    """Returns the frames between cuts. Each subfolder of a folder of frames begins a shot."""
    cuts = set[int]()
    if isinstance(recording, FrameFolder):
        parents = [PurePosixPath(file).parent for file in recording.files]
        cuts |= {t for t in range(1, len(parents)) if parents[t] != parents[t - 1]}
    if threshold:
        cuts |= {*scene_cuts.shots(track(recording, "finding cuts", len(recording)), threshold, ignore_flashes=ignore_flashes)}
    return scene_cuts.between(sorted(cuts), len(recording))


def require_same_frames(truth: Recording, recording: Recording) -> Recording:
    (width, height), name = recording.size, truth.path
    if len(truth) != len(recording) or abs(truth.size[0] * height / (truth.size[1] * width) - 1) > 0.01:
        found = [f"{len(one)} frames of {one.size[0]}x{one.size[1]}" for one in (truth, recording)]
        raise InputError(f"{name} has {found[0]}, but the footage has {found[1]}: save both with the same frames and shape")
    if len(truth) < 2:
        raise InputError(f"{name} has a single frame, but a pair of videos needs one to learn from and one to score")
    return truth


def _first_held_out(num_frames: int) -> int:
    return num_frames * 4 // 5


def _keys(item: Item, recording: Recording, truth: Recording | None) -> tuple[list[int], Callable[[int], Key], list[str]]:
    """Returns the frames that have a key, a function that reads one, and notices."""
    if item.parameters["keys"] is None:
        assert truth is not None
        spread = np.unique(np.linspace(0, _first_held_out(len(recording)) - 1, item.parameters["truth_keys"]).round().astype(int)).tolist()
        return spread, lambda t: _key_of_pair(recording, truth, t), []
    files, notices = find_keys(item.folders["keys"], item.parameters["keys"], recording)
    for line in notices:
        notice(line)
    if not files:
        raise InputError(f"{item.folders['keys']} has no edited frame yet: edit at least one of them, save it there, and run again")
    return sorted(files), lambda t: read_key(files[t], recording, t).key, notices


def _key_of_pair(recording: Recording, truth: Recording, t: int) -> Key:
    source, saved = frame_at(recording, t), resized(frame_at(truth, t), recording.size)
    is_compressed = isinstance(truth, Video) and equal_share(source, saved) <= 0.5
    return Key.of(source, saved, Saved.COMPRESSED if is_compressed else Saved.LOSSLESS)
