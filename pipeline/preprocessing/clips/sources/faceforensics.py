"""FaceForensics and FaceForensics++: videos of a single talking person, cropped to the face. No labels.

    original_sequences/youtube/{raw,c23,c40}/videos/NNN.mp4                          FaceForensics++, 1,000 videos;
                                                                                     actors/: 363
    {train,val,test}/original/<YouTube id>_<n>_<YouTube id>_<n>.avi                  FaceForensics, 704, 150 and 150

Manipulated videos are not used: they show the face of another person, who may be in the other split.
"""

import hashlib
import re
from collections import Counter
from dataclasses import replace
from itertools import islice
from pathlib import Path, PurePosixPath

import numpy as np

from pipeline import params
from pipeline.context import InParts
from pipeline.errors import InputError, format_names
from pipeline.preprocessing.clips import groups, scene_cuts, splits
from pipeline.preprocessing.clips.sources import Footage, SourceSequence, sequence_name, videos
from pipeline.preprocessing.clips.sources.sequence_parameters import TestFrames, copy_settings
from pipeline.runtime.progress import notice, track
from pipeline.vision import face_tracking
from pipeline.vision.boxes import Box

WEIGHTS = ("mediapipe-*",)

MANIPULATED = {"manipulated_sequences", "altered", "mask", "masks"}
"""Names of folders with manipulated videos."""
FAKE = re.compile(
    r"(^|/)(deepfakes|deepfakedetection|face2face|faceshifter|faceswap|neuraltextures|fakes?)/(.*/)?\d+_\d+[_.][^/]*$",
    re.IGNORECASE,
)
"""A manipulated video of FaceForensics++ outside of these folders: it is named after the two videos that it mixes."""
COMPRESSIONS = ("raw", "c0", "c23", "c40")
"""Folders with the same videos, from the best quality to the worst."""

PERSON = re.compile(r"[\w-]{11}(?=_\d+(?:_|$))|\d\d(?=__)", re.ASCII)
"""The person in a file name: a YouTube id in FaceForensics, an actor's number in FaceForensics++."""


def find_sequences(source: params.FaceForensics, files: list[str]) -> list[SourceSequence]:
    default: dict[str, TestFrames] = {
        file: "all" if is_for_testing(file, source.test_share, source.group_by) else splits.at_end(source)
        for file in _original_videos(source, videos.footage_files(source, files))
    }
    face = copy_settings(source, {"face_every", "face_lost", "face_enlarge", "face_follow"})
    if source.one_crop:
        face["one_crop"] = True
    stems = Counter(PurePosixPath(file).stem for file in default)
    sequences = []
    used = splits.test_frames(source, default, files)
    for file in originals([*used]):
        path = PurePosixPath(file)
        name = path.stem if stems[path.stem] == 1 else str(path.with_suffix(""))
        parameters = videos.parameters(source, file, used[file]) | face
        sequences.append(SourceSequence(sequence_name(name), source.kind, (file,), parameters, listed_as=file))
    if others := sorted(used.keys() - {sequence.listed_as for sequence in sequences}):
        notice(f"These videos are not used, because they are manipulated or more compressed: {format_names(others, 3)}")
    return sequences


def originals(files: list[str]) -> list[str]:
    """Leaves out manipulated videos, and those that are also there with less compression."""
    best: dict[tuple[str, ...], tuple[int, str]] = {}
    for file in files:
        parts = PurePosixPath(file).parts
        if MANIPULATED.isdisjoint(parts) and not FAKE.search(file):
            video = tuple("" if part in COMPRESSIONS else part for part in parts)
            copy = max((COMPRESSIONS.index(part) for part in parts if part in COMPRESSIONS), default=0), file
            best[video] = min(best.get(video, copy), copy)
    return [file for _, file in best.values()]


def count_published(sequences: list[SourceSequence]) -> str:
    """Empty for other footage than the numbered videos of FaceForensics++."""
    count = sum(bool(re.search(r"original.*/\d{3}\.mp4$", sequence.files[0])) for sequence in sequences)
    return f"{count:,} of the 1,000 original videos of FaceForensics++" if count else ""


def open_sequence(
    sequence: SourceSequence, root: Path, in_parts: InParts | None = None, p: params.Clips | None = None
) -> Footage:
    footage, values = videos.open_sequence(sequence, root, in_parts, p), sequence.parameters
    faces = _detect_faces(footage, values["face_every"])
    height, width = next(footage.pictures()).shape[:2]

    def crop(frames: range) -> list[Box]:
        face = face_tracking.track_in_clip(faces, frames, values["face_lost"])
        return crop_boxes(face, frames, values["face_follow"], values["face_enlarge"], height, width)

    if values.get("one_crop"):
        return _longest_shot(footage, faces, sequence, height, width)
    return replace(footage, crop=crop)


def _detect_faces(footage: Footage, every: int) -> face_tracking.Faces:
    """Searches every n-th frame. The others are not converted to RGB."""
    assert footage.read_part
    numbers = (footage.numbers or range(footage.num_frames))[::every]
    title = "finding faces" if footage.num_frames > scene_cuts.LONG else ""
    pictures = (frame.rgb for frame in track(footage.read_part(numbers, None, 0), title, len(numbers)))
    return {n * every: faces for n, faces in face_tracking.detect_faces(pictures, every=1).items()}


def _longest_shot(
    footage: Footage, faces: face_tracking.Faces, sequence: SourceSequence, height: int, width: int
) -> Footage:
    """Returns the longest shot that mostly shows a face, with one square around it."""
    shots = scene_cuts.shot_ranges(footage.shots, footage.num_frames)
    tracks = {
        shot: face_tracking.main_track({t: in_frame for t, in_frame in faces.items() if t in shot}) for shot in shots
    }
    every = sequence.parameters["face_every"]
    mostly_has_face = {shot: 2 * len(tracks[shot]) * every >= len(shot) for shot in shots}
    shot = max(shots, key=lambda shot: (mostly_has_face[shot], len(shot)))
    if not tracks[shot]:
        raise InputError(f"{sequence.files[0]}: no face was found, but a portrait needs one")
    if len(shots) > 1:
        first, last = (footage.numbers[t] if footage.numbers else t for t in (shot.start, shot[-1]))
        notice(
            f"{sequence.files[0]} has {len(shots)} shots; "
            f"a portrait uses the longest with a face, frames {first} to {last}"
        )
    box = crop_boxes(tracks[shot], shot, None, sequence.parameters["face_enlarge"], height, width)[0]
    box = box._replace(width=box.width // 2 * 2, height=box.height // 2 * 2)  # video needs even sizes
    frames, numbers = islice(footage.frames, shot.start, shot.stop), footage.numbers[shot.start : shot.stop]
    only_shot = Footage(frames, len(shot), footage.frames_per_second, numbers=numbers, bars=footage.bars)
    return replace(only_shot, crop=lambda clip: [box] * len(clip), box=box)


def person(file: str) -> str:
    """Returns the person's id in the file name, or the whole name if it has none."""
    stem = PurePosixPath(file).stem
    known = PERSON.match(stem)
    return known[0] if known else stem


def is_for_testing(file: str, test_share: float, group_by: str | None = None) -> bool:
    """Decides by a hash of the person, so that all their videos are in one split, whichever videos are added."""
    group = groups.group_of(file, group_by) if group_by else None
    name = person(file) if group is None or group == PurePosixPath(file).stem else group
    number = int.from_bytes(hashlib.sha256(name.encode()).digest()[:8])
    return number < test_share * 2**64


def _original_videos(source: params.FaceForensics, files: list[str]) -> list[str]:
    """Returns the videos in `source.folders`. Raises InputError if a folder has none, or has manipulated ones."""
    folders = [PurePosixPath(folder) for folder in source.folders]
    for folder in folders:
        if set(folder.parts) & MANIPULATED:
            raise InputError(f"source.folders: {folder} has manipulated videos; name folders of original videos")
        if not any(folder in PurePosixPath(file).parents for file in files):
            real = (file for file in files if originals([file]))
            others = ", ".join(sorted({str(PurePosixPath(file).parent) for file in real})[:10])
            elsewhere = f"there are some in {others}" if others else f"{source.path} has no original videos"
            raise InputError(f"source.folders: there are no videos in {folder}; {elsewhere}")
    inside = [file for file in files if not {*folders}.isdisjoint(PurePosixPath(file).parents)]
    return [file for file in inside if MANIPULATED.isdisjoint(PurePosixPath(file).parts)]


def crop_boxes(
    track: face_tracking.Track, frames: range, follow: float | None, enlarge: float, height: int, width: int
) -> list[Box]:
    """Returns a square for each frame, inside the image of `height` x `width` pixels.

    All squares have the same size: `enlarge` times the mean width of the face, but at least as large as the largest
    face box.

    If `follow` is None, the square does not move.
    Otherwise it follows the face, smoothed by a Gaussian of `follow` frames.
    """
    corners = np.array([face.points for face in track.values()])  # frame, corner (upper left, lower right), (x, y)
    sizes = np.ptp(corners, axis=1)
    if follow is None:
        low, high = corners.min(axis=(0, 1)), corners.max(axis=(0, 1))  # one box around all faces
        centres, largest = np.tile((low + high) / 2, (len(frames), 1)), (high - low).max()
    else:
        # Fill gaps of any length, so that each frame has a box.
        followed = face_tracking.smooth_track(track, frames, len(frames), follow)
        centres, largest = np.array([face.points.mean(axis=0) for face in followed.values()]), sizes.max()
    side = min(round(max(enlarge * sizes[:, 0].mean(), largest)), height, width)
    places = (centres - side / 2).round().clip(0, (width - side, height - side))
    return [Box(left, top, side, side) for left, top in places.astype(int).tolist()]
