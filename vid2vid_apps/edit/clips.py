"""The stage `clips` of an edit: turns the footage, its keyframes and its marked things into clips.

The footage is a video or a folder of frames. In place of keyframes, it may come with an edited copy of all frames.

Each keyframe of a look is a training clip of one frame: frames.zip has the edit, and picture.zip the frame as it was
filmed, both at the size of the clips. need.zip says where to train most. Paint and grades need no training, and so have
no training clips.

Test clips are shots, or the segments between the keyframes of a look (stored_segments.py).
They have frames only if there is a truth.
In settings and stored files, keyframes are called `keys`, and the limits of painted regions `places`.
"""

from collections.abc import Callable
from dataclasses import KW_ONLY, dataclass, field, replace
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params, paths
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.io import arrays, folders, manifest
from pipeline.io.images.files import filter_images, notice_other_photos
from pipeline.io.images.pixels import Picture, fitting_size, resized
from pipeline.io.recording import Recording, open_recording, read_frame, recording_files
from pipeline.io.video import Video
from pipeline.preprocessing.clips.clips import COLUMNS
from pipeline.preprocessing.clips.sources import SourceSequence, format_rate, sequence_name
from pipeline.preprocessing.clips.sources.sequence_parameters import SequenceParameters, copy_settings
from pipeline.runtime.hashing import key_of
from pipeline.runtime.progress import notice, notice_all, track
from vid2vid_apps.edit import stored_segments
from vid2vid_apps.edit.edit import ShotEdit
from vid2vid_apps.edit.keyframes.files import DRAFTS, find_keyframes, read_keyframe, with_settings
from vid2vid_apps.edit.keyframes.keyframe import Keyframe, SavedAs, equal_share
from vid2vid_apps.edit.keyframes.strokes import find_strokes, is_strokes_file, read_strokes
from vid2vid_apps.edit.look.segments import split_into_segments
from vid2vid_apps.edit.look.training_need import NEIGHBOURS, training_need
from vid2vid_apps.edit.survey import stored_survey
from vid2vid_apps.edit.things.footage import MarkedFootage
from vid2vid_apps.edit.things.mask_files import read_things
from vid2vid_apps.edit.things.thing import FollowedThing
from vid2vid_apps.shared.shots import Shot, pixel_hash


def find_sequences(source: params.Edit, files: list[str]) -> list[SourceSequence]:
    """Returns the footage as the only sequence, with the files of its keyframes, masks and truth."""
    footage_files = recording_files([file for file in files if not file.startswith("/")])
    in_keys = [file.removeprefix("/keys/") for file in files if file.startswith("/keys/")]
    notice_other_photos(Path(source.keys or ""), in_keys)
    keyframes = filter_images(in_keys)
    truth = recording_files([file.removeprefix("/truth/") for file in files if file.startswith("/truth/")])
    parameters = copy_settings(source, {"truth_keys", "frames_per_second", "scene_threshold"})
    parameters |= copy_settings(source, {"carry_at", "places"}, omit_defaults=True)
    if source.carry != "look":
        parameters["carry"] = source.carry
    parameters |= {
        "files": footage_files,
        "keys": keyframes if source.keys else None,
        "truth": truth if source.truth else None,
    }
    hashed = {
        "keys": dict(enumerate(f"/keys/{name}" for name in keyframes)),
        "truth": dict(enumerate(f"/truth/{name}" for name in truth)),
    }
    if f"/keys/{DRAFTS}" in files:
        hashed["drafts"] = {0: f"/keys/{DRAFTS}"}
    if masks := filter_images([file.removeprefix("/things/") for file in files if file.startswith("/things/")]):
        parameters["masks"] = masks
        hashed["things"] = {n: f"/things/{name}" for n, name in enumerate(masks)}
    if source.things:
        parameters["things"] = [(name, thing.key_fields()) for name, thing in source.things.items()]
    roots = {setting: folders.root(path).absolute() for setting, path in params.other_paths(source).items()}
    if not footage_files:
        return []
    name = sequence_name(Path(source.path).stem)
    return [SourceSequence(name, source.kind, tuple(footage_files), parameters, hashed, folders=roots)]


def run_sequence(sequence: SourceSequence, root: Path, p: params.Clips, context: StageContext) -> None:
    """Writes the training clips and test clips of the footage, and their table."""
    settings = sequence.parameters
    is_pair = settings["keys"] is None
    recording = open_recording(root, sequence.files)
    truth = None
    if settings["truth"] is not None:
        truth = require_same_frames(open_recording(sequence.folders["truth"], settings["truth"]), recording)
    keyframe_times, read_keyframe_at, notices = _open_keyframes(sequence, recording, truth)
    masks: list[str] = settings.get("masks", [])
    actions = {name: params.Thing.from_key_fields(fields) for name, fields in settings.get("things", [])}
    things = read_things(sequence.folders.get("things", Path()), masks, actions, recording)
    numbers = [recording.numbers[t] for t in keyframe_times]
    if unknown := sorted(settings.get("carry_at", {}).keys() - {*numbers}):
        raise InputError(
            f"source.carry_at names frame {unknown[0]}, which has no keyframe: "
            f"these are at {', '.join(map(str, numbers))}"
        )
    survey = stored_survey(recording, settings["scene_threshold"])

    shared = {"files": sequence.files, "side": max(p.width, p.height), "keys": keyframe_times, "is_pair": is_pair}
    shared["notices"] = notices
    clips = _ClipWriter(sequence, context.out, p, context.made_by, recording=recording, truth=truth, shared=shared)
    clips.marked = MarkedFootage(things, survey.thumbnails, survey.shots) if things else None
    for shot in survey.shots:
        times_in_shot = [t for t in keyframe_times if t in shot]
        if is_pair:  # only the end is edited: by the network alone, as it will edit other footage
            clips.write_keyframes(times_in_shot, read_keyframe_at, shot)
            if held_out := range(max(shot.start, _first_held_out(len(recording))), shot.stop):
                clips.write_segment(held_out, {})
        elif things or (times_in_shot and _has_layers(settings)):
            keyframes = {t: with_settings(read_keyframe_at(t), t, settings, recording) for t in times_in_shot}
            clips.write_shot(
                keyframes,
                stored_segments.make_shot(recording, shot, survey.content(shot), context.made_by.get("device", "cpu")),
            )
        else:
            clips.write_look(times_in_shot, read_keyframe_at, shot)
    rows = sorted(clips.rows, key=lambda row: row["split"] == "test")
    # A clip without a key of its own gets one that is derived from the sequence's.
    key_column = ["key"] if any("key" in row for row in rows) else []
    manifest.write_table(paths.clips_table(context.out), [{"key": "", **row} for row in rows], COLUMNS + key_column)


def _has_layers(settings: SequenceParameters) -> bool:
    """Returns whether the keyframes are split into layers. Otherwise, each is a look as a whole."""
    has_layer_setting = bool(settings.keys() & {"carry", "carry_at", "things", "places"})
    return has_layer_setting or any(map(is_strokes_file, settings["keys"] or ()))


@dataclass
class _ClipWriter:
    """Writes the clips of a sequence, and collects their rows of the manifest."""

    sequence: SourceSequence
    out: Path
    p: params.Clips
    made_by: dict[str, Any]
    _: KW_ONLY
    recording: Recording
    truth: Recording | None
    shared: dict[str, Any]
    """Attributes of all test clips."""
    marked: MarkedFootage | None = None
    rows: list[dict[str, Any]] = field(default_factory=list)

    def write_shot(self, keyframes: dict[int, Keyframe], shot: Shot) -> None:
        """Writes the test clip of a shot, and training clips for its look."""
        things = [FollowedThing(thing, shot) for thing in self.marked.things] if self.marked else ()
        edit = ShotEdit.from_keyframes(keyframes, shot, things=things)
        edit.things.require_colours()
        descriptions = [f"the keyframe at frame {shot.numbers[t]} has {edit.describe_keyframe(t)}" for t in keyframes]
        notice_all(descriptions)
        if edit.is_only_look:
            return self.write_look(
                [*edit.look_keyframes], edit.look_keyframes.__getitem__, shot.frames, found=descriptions
            )
        self.write_keyframes([*edit.look_keyframes], edit.look_keyframes.__getitem__, shot.frames)
        self.write_segment(shot.frames, keyframes, content=shot.content, found=descriptions)

    def write_look(
        self, keyframe_times: list[int], keyframe_at: Callable[[int], Keyframe], shot: range, **attributes: Any
    ) -> None:
        """Writes a training clip for each keyframe of a look, and a test clip for each segment of its shot."""
        self.write_keyframes(keyframe_times, keyframe_at, shot)
        for segment in split_into_segments(shot, keyframe_times):
            self.write_segment(segment.frames, {t: keyframe_at(t) for t in segment.keyframes}, **attributes)

    def write_keyframes(self, keyframe_times: list[int], keyframe_at: Callable[[int], Keyframe], shot: range) -> None:
        """Writes a training clip of one frame for each keyframe."""
        size = fitting_size(self.recording.size, self.shared["side"])  # as the network will see the frames
        for t in track(keyframe_times, "keyframes", len(keyframe_times)):
            keyframe = keyframe_at(t)
            source, edited = resized(keyframe.source, size), resized(keyframe.edited, size)
            need = training_need(source, edited, _read_neighbours(self.recording, shot, t))
            folder, attributes = self._add_clip("train", range(t, t + 1), size)
            arrays.write(folder / "frames.zip", attributes, rgb=[edited])
            arrays.write(folder / "picture.zip", attributes, picture=[source])
            arrays.write(folder / "need.zip", attributes, need=[need])
            if _has_layers(self.sequence.parameters):  # so that other paint, or a thing, trains nothing
                self.rows[-1]["key"] = key_of({"arrays": [pixel_hash(array) for array in (source, edited, need)]})

    def write_segment(self, frames: range, keyframes: dict[int, Keyframe], **more_attributes: Any) -> None:
        """Writes a test clip, with the frames of the truth if there is one."""
        stays = not keyframes and not self.shared["is_pair"] and not self.marked
        if stays:
            first, last = self.recording.numbers[frames[0]], self.recording.numbers[frames[-1]]
            notice(
                f"frames {first} to {last} stay as they are, because their shot has no keyframe: "
                "`vid2vid keys` writes one"
            )
        folder, attributes = self._add_clip("test", frames, self.recording.size)
        stored_segments.write(
            folder, frames, keyframes, {**attributes, **self.shared, "stays": stays, **more_attributes}, self.marked
        )
        if self.truth is not None:
            pictures = track(self.truth.read(frames), "storing the truth", len(frames))
            arrays.write(folder / "frames.zip", attributes, rgb=(resized(rgb, self.recording.size) for rgb in pictures))

    def _add_clip(self, split: str, frames: range, size: tuple[int, int]) -> tuple[Path, dict[str, Any]]:
        """Adds the row and the folder of a new clip. Returns the folder, and the attributes of its files."""
        is_video = isinstance(self.recording, Video)
        own_rate = (
            str(self.recording.frames_per_second)
            if is_video
            else format_rate(self.sequence.parameters["frames_per_second"])
        )
        name = f"{self.sequence.name}_{'key_' if split == 'train' else ''}{frames.start:06d}"
        row = {
            "clip": name,
            "split": split,
            "sequence": self.sequence.name,
            "first_frame": frames.start,
            "num_frames": len(frames),
        }
        row |= {"frames_per_second": own_rate, "labelled": 0, "width": size[0], "height": size[1]}
        self.rows.append(row)
        (self.out / name).mkdir()
        return self.out / name, {**self.made_by, **row, "source_kind": self.sequence.kind}


def _read_neighbours(recording: Recording, shot: range, t: int) -> list[Picture]:
    around = range(max(shot.start, t + NEIGHBOURS[0]), min(shot.stop, t + NEIGHBOURS[-1] + 1))
    return [rgb for other, rgb in zip(around, recording.read(around), strict=True) if other - t in NEIGHBOURS]


def require_same_frames(truth: Recording, recording: Recording) -> Recording:
    """Returns `truth`, or raises InputError if its length or shape is not that of the footage."""
    (width, height), name = recording.size, truth.path
    stretch = abs(truth.size[0] * height / (truth.size[1] * width) - 1)  # 0 for the same aspect ratio
    if len(truth) != len(recording) or stretch > 0.01:
        sizes = [f"{len(video)} frames of {video.size[0]}x{video.size[1]}" for video in (truth, recording)]
        raise InputError(
            f"{name} has {sizes[0]}, but the footage has {sizes[1]}: save both with the same frames and shape"
        )
    if len(truth) < 2:
        raise InputError(f"{name} has a single frame, but a pair of videos needs one to learn from and one to score")
    return truth


def _first_held_out(num_frames: int) -> int:
    return num_frames * 4 // 5


def _open_keyframes(
    sequence: SourceSequence, recording: Recording, truth: Recording | None
) -> tuple[list[int], Callable[[int], Keyframe], list[str]]:
    """Returns the frames that have a keyframe, a function that reads one, and notices."""
    if sequence.parameters["keys"] is None:
        assert truth is not None
        spread = np.unique(
            np.linspace(0, _first_held_out(len(recording)) - 1, sequence.parameters["truth_keys"]).round().astype(int)
        ).tolist()
        return spread, lambda t: _keyframe_of_pair(recording, truth, t), []
    folder = sequence.folders.get("keys", Path())
    files, notices = find_keyframes(folder, sequence.parameters["keys"], recording)
    strokes = find_strokes(folder, sequence.parameters["keys"], recording)
    notice_all(notices)
    if not files and not strokes and "things" not in sequence.parameters:
        raise InputError(f"{folder} has no edited frame yet: edit at least one of them, save it there, and run again")

    def keyframe_at(t: int) -> Keyframe:
        keyframe = (
            read_keyframe(files[t], recording, t).keyframe
            if t in files
            else Keyframe.unedited(read_frame(recording, t))
        )
        return replace(keyframe, strokes=read_strokes(strokes[t], recording.size)) if t in strokes else keyframe

    return sorted({*files, *strokes}), keyframe_at, notices


def _keyframe_of_pair(recording: Recording, truth: Recording, t: int) -> Keyframe:
    source, saved = read_frame(recording, t), resized(read_frame(truth, t), recording.size)
    is_compressed = isinstance(truth, Video) and equal_share(source, saved) <= 0.5
    return Keyframe.from_saved(source, saved, SavedAs.COMPRESSED if is_compressed else SavedAs.LOSSLESS)
