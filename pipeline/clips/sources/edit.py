"""A video, or a folder of its frames, with edited keys or with an edited copy of all frames.

Each key is a training clip of one frame: frames.zip has the edit, and picture.zip the frame as it was filmed, both at the size of the
clips. need.zip says where to train most. Test clips are the parts between keys (edits/parts.py). They have no frames of their own, unless
there is a truth to score them by.
"""

from collections.abc import Callable
from pathlib import Path, PurePosixPath
from typing import Any

import cv2
import numpy as np
from jaxtyping import Float32

from pipeline import params, warping
from pipeline.clips import scene_cuts
from pipeline.clips.sources import Item, item_name, rate
from pipeline.editing import parts
from pipeline.editing.key_files import find_keys, read_key
from pipeline.editing.keys import Key, Saved, equal_share
from pipeline.errors import InputError
from pipeline.io import arrays, folders
from pipeline.io.images.files import DPX, IMAGES
from pipeline.io.images.pixels import Picture, resized
from pipeline.io.recording import FrameFolder, Recording, files_of, frame_at, open_recording
from pipeline.io.video import Video
from pipeline.progress import notice, track

NEIGHBOURS = (-25, -12, 12, 25)
"""A key is compared with the frames at these distances, to see what optical flow cannot follow."""
CELL = 16
"""Side of the squares for which need.zip says how much the network is needed, in pixels."""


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
    values = item.parameters
    accurate = values.get("accurate_colours", False)
    recording, truth = open_recording(root, item.files, accurate=accurate), None
    if values["truth"] is not None:
        truth = require_same_frames(open_recording(item.folders["truth"], values["truth"], accurate=accurate), recording)
    shots = shots_of(recording, values["scene_threshold"], ignore_flashes=values.get("ignore_flashes", False))
    is_pair = values["keys"] is None
    numbers, key_at, notices = _keys(item, recording, truth)
    own_rate = str(recording.frames_per_second) if isinstance(recording, Video) else rate(values["frames_per_second"])
    rows: list[dict[str, Any]] = []

    def begin(split: str, frames: range, size: tuple[int, int]) -> tuple[Path, dict[str, Any]]:
        name = f"{item.name}_{'key_' if split == 'train' else ''}{frames.start:06d}"
        about = {"clip": name, "split": split, "sequence": item.name, "first_frame": frames.start, "num_frames": len(frames)}
        rows.append({**about, "frames_per_second": own_rate, "labelled": 0, "width": size[0], "height": size[1]})
        (out / name).mkdir()
        return out / name, {**made_by, **rows[-1], "source_kind": item.kind}

    for t in track(numbers, "keys", len(numbers)):
        shot = next(shot for shot in shots if t in shot)
        around = range(max(shot.start, t + NEIGHBOURS[0]), min(shot.stop, t + NEIGHBOURS[-1] + 1))
        neighbours = [rgb for other, rgb in zip(around, recording.read(around), strict=True) if other - t in NEIGHBOURS]
        _write_key(key_at(t), neighbours, (p.width, p.height), *begin("train", range(t, t + 1), (p.width, p.height)))
    if is_pair:  # the network alone edits the rest, as it will edit other footage
        shots = [rest for shot in shots if (rest := range(max(shot.start, _first_held_out(recording)), shot.stop))]
    shared = {"files": item.files, "side": max(p.width, p.height), "keys": numbers, "is_pair": is_pair, "notices": notices}
    shared |= {"accurate_colours": True} if accurate else {}
    for frames, *ends in parts.between(shots, () if is_pair else numbers):
        folder, about = begin("test", frames, recording.size)
        if not is_pair and ends == [None, None]:
            first_number, last_number = recording.numbers[frames[0]], recording.numbers[frames[-1]]
            notice(f"frames {first_number} to {last_number} stay as they are, because their shot has no key: `vid2vid keys` writes one")
        first, following = (None if t is None else key_at(t) for t in ends)
        parts.Part(frames, first, following, stays=not (is_pair or first or following)).write(folder, {**about, **shared})
        if truth is not None:
            pictures = (resized(rgb, recording.size) for rgb in track(truth.read(frames), "storing the truth", len(frames)))
            arrays.write(folder / "frames.zip", about, rgb=pictures)
    return rows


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


def _first_held_out(recording: Recording) -> int:
    return len(recording) * 4 // 5


def _keys(item: Item, recording: Recording, truth: Recording | None) -> tuple[list[int], Callable[[int], Key], list[str]]:
    """Returns the frames that have a key, a function that reads one, and notices."""
    if item.parameters["keys"] is None:
        assert truth is not None
        spread = np.unique(np.linspace(0, _first_held_out(recording) - 1, item.parameters["truth_keys"]).round().astype(int)).tolist()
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


def _write_key(key: Key, neighbours: list[Picture], size: tuple[int, int], folder: Path, about: dict[str, Any]) -> None:
    source, target = resized(key.source, size), resized(key.edited, size)
    arrays.write(folder / "frames.zip", about, rgb=[target])
    arrays.write(folder / "picture.zip", about, picture=[source])
    arrays.write(folder / "need.zip", about, need=[_need(source, target, neighbours)])


def _need(source: Picture, target: Picture, neighbours: list[Picture]) -> Float32[np.ndarray, "rows columns"]:
    """Says where training helps most: where the edit is more than a change of all colours, and optical flow cannot carry it."""
    small = warping.small_grey(source)
    found = [warping.warped(other, warping.optical_flow(small, other)) for other in map(warping.small_grey, neighbours)]
    lost = 1 - np.mean([warping.similarity(other, small, blur=2.5, levels=15) for other in found] or [np.zeros(small.shape)], axis=0)
    colours, change = (
        resized(x.astype(np.float32), small.shape[::-1]).reshape(-1, 3) for x in (source, target.astype(np.float32) - source)
    )
    terms = np.concatenate([np.ones_like(colours[:, :1]), colours / 255, (colours / 255) ** 2], axis=1)
    error = np.square(change - terms @ np.linalg.lstsq(terms, change)[0]).mean(axis=1).reshape(small.shape)
    cells = max(1, source.shape[1] // CELL), max(1, source.shape[0] // CELL)
    need = cv2.resize((error * (0.02 + lost)).astype(np.float32), cells, interpolation=cv2.INTER_AREA)
    return need**0.7 + np.float32(1e-6)  # without the power, a few squares would get nearly all crops
