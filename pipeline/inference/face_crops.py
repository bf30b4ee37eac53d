"""Crops a video to the face that drives a model.

Each shot has its own crop, because a cut may lead to a closer view.
"""

from collections.abc import Iterable, Iterator, Sized
from dataclasses import dataclass

import numpy as np

from pipeline.errors import InputError
from pipeline.io.images.pixels import Picture
from pipeline.io.video.writing import checked_frames
from pipeline.maps.conditions.preprocessing import FaceCrop
from pipeline.maps.values import as_pictures
from pipeline.preprocessing.clips import scene_cuts
from pipeline.preprocessing.clips.sources.faceforensics import crop_boxes
from pipeline.runtime.progress import notice, track_frames
from pipeline.vision import face_tracking, tracking
from pipeline.vision.boxes import Box
from pipeline.vision.face_tracking import Track

TOGETHER = 0.3
"""Another face counts if it is seen in this share of the frames of the largest one."""


@dataclass(frozen=True)
class FaceCrops:
    boxes: list[Box | None]
    """The square around the face in each frame; None if its shot has no face."""
    others: dict[int, list[np.ndarray]]
    """By frame: two corners of each other face. These are covered, because they could be taken for the chosen one."""
    cuts: tuple[int, ...]

    def crop(self, t: int, rgb: Picture) -> Picture:
        """Returns the face in frame `t`, or a black image."""
        if (box := self.boxes[t]) is None:
            return np.zeros((16, 16, 3), np.uint8)
        rgb = rgb.copy() if t in self.others else rgb
        for corners in self.others.get(t, []):
            (left, top), (right, bottom) = np.maximum(corners, 0).astype(int)
            rgb[top:bottom, left:right] = 128
        return rgb[box.slices]


def find_face_crops(frames: Iterable[Picture], crop: FaceCrop, face: int | None) -> FaceCrops:
    """Tracks a face through the video. `face` counts from 1 on the left."""
    faces, shapes = face_tracking.Faces(), list[tuple[int, ...]]()

    def detect_while_reading() -> Iterator[Picture]:
        num_frames = len(frames) if isinstance(frames, Sized) else None
        for t, rgb in enumerate(checked_frames(as_pictures(track_frames(frames, "finding the face", num_frames)))):
            shapes.append(rgb.shape[:2])
            if t % crop.every == 0:
                faces[t] = face_tracking.detect_faces([rgb], every=1)[0]
            yield rgb

    cuts = scene_cuts.find_cuts(detect_while_reading(), scene_cuts.USUAL_THRESHOLD)
    shots = scene_cuts.shot_ranges(cuts, len(shapes))
    people = {shot: _face_tracks({t: faces[t] for t in shot if t in faces}) for shot in shots}
    if not (most := max(map(len, people.values()))):
        raise InputError("no face was found in the video, but this model needs one")
    if face is not None and not 1 <= face <= most:
        raise InputError(
            f"--face is {face}, but the video shows {most} {'face' if most == 1 else 'faces'} at a time, counted from 1"
        )
    boxes: list[Box | None] = []
    others: dict[int, list[np.ndarray]] = {}
    for shot, tracks in people.items():
        chosen = _choose_track(tracks, face)
        boxes += crop_boxes(chosen, shot, crop.follow, crop.enlarge, *shapes[0]) if chosen else [None] * len(shot)
        followed = [face_tracking.smooth_track(other, shot, len(shot), 0.0) for other in tracks if other is not chosen]
        others |= {t: [other[t].points for other in followed] for t in shot if followed}
    return FaceCrops(boxes, others, cuts)


def _face_tracks(faces: face_tracking.Faces) -> list[Track]:
    """Returns the largest face of a shot, then those that are seen together with it."""
    largest, *others = tracking.track(faces) or [{}]
    if not largest:
        return []
    return [largest, *(other for other in others if len(other.keys() & largest.keys()) > TOGETHER * len(largest))]


def _choose_track(tracks: list[Track], face: int | None) -> Track:
    """Returns the track of the face with this number from the left, or of the largest one. Empty if there is none."""
    if len(tracks) < 2:
        return tracks[0] if tracks else {}
    from_left = sorted(tracks, key=lambda candidate: float(np.mean([box.left for box in candidate.values()])))
    number = min(face or 1 + from_left.index(tracks[0]), len(tracks))
    notice(f"the video shows {len(tracks)} faces; number {number} from the left is tracked, and --face chooses another")
    return from_left[number - 1]
