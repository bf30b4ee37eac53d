"""Detects the people in each frame, and tracks them into the slots that pose.py describes."""

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Float, Float32, UInt8

from pipeline import params
from pipeline.context import StageContext
from pipeline.io import arrays
from pipeline.io.keypoints import BODY, POINTS
from pipeline.preprocessing import backends
from pipeline.preprocessing.backends.pose import Person, Poses
from pipeline.runtime import progress
from pipeline.runtime.frame_lists import consecutive_ranges
from pipeline.runtime.prefetch import background_writer, read_ahead
from pipeline.vision.frame_gaps import refuse_gaps
from pipeline.vision.tracking import track

MAX_PEOPLE = 255
"""The array `person` has a byte for the slot."""
MIN_FRAMES = 4
"""Other people than the main one must be found in this many successive frames. False detections are mostly shorter."""

NOBODY = np.zeros((POINTS, 3), np.float32)
"""The keypoints of a missing person."""


@dataclass(frozen=True)
class DetectedPerson:
    """A person in one frame."""

    keypoints: Float32[np.ndarray, "137 3"]
    points: Float[np.ndarray, "27 2"]
    """For tracking: the corners of the bounding box, and the points of the body."""
    score: float
    surface: bytes
    """The body surface as a PNG, to save memory."""


Slot = list[DetectedPerson | None]
"""The detections of one person, by frame. None where the person is missing."""


@dataclass(frozen=True)
class Detections:
    """The people in each frame, before tracking."""

    by_frame: list[list[DetectedPerson]]
    width: int
    height: int
    have_keypoints: bool
    have_surfaces: bool


def detect(clips: Path, p: params.Pose, context: StageContext) -> Detections:
    poses: Poses = backends.load(p, clips=clips, device=context.device)
    frames = arrays.reading(clips / "frames.zip")
    height, width = frames["rgb"].shape[1:3]
    detections: list[list[DetectedPerson]] = []
    for rgb in progress.track_frames(
        read_ahead(frames.batches("rgb", p.batch_size)), context.bar, len(frames["rgb"]), p.batch_size
    ):
        for people in poses.find(rgb):
            detections.append([detected for person in people if (detected := detection(person, width, height))])
    return Detections(detections, width, height, poses.keypoints, poses.surface)


def write_tracks(found: Detections, shots: list[range], *, name: str, p: params.Pose, context: StageContext) -> None:
    """Tracks the people of the clip `name`, and writes `pose.zip`."""
    detections = found.by_frame
    width, height = found.width, found.height
    tracks = _track_people(detections, shots, p)
    slots = [fill_gaps([person.get(t) for t in range(len(detections))], p.carry) for person in tracks]
    missing = [t for t, person in enumerate(slots[0]) if person is None]
    refuse_gaps(missing, name, p)
    carried = [t for t, person in enumerate(slots[0]) if person and t not in tracks[0]]
    attributes = {**context.made_by, "width": width, "height": height, "missing": missing, "carried": carried}
    if p.missing == "keep":
        empty = [t for t in missing if p.people != "all" or not any(slot[t] for slot in slots)]
        attributes |= {"missing": [], "empty": empty}
    with arrays.writing(context.out / "pose.zip", attributes) as writer, background_writer(writer.append) as append:
        for kept in zip(*slots, strict=True):  # the people in one frame, by slot
            if found.have_keypoints:
                append("keypoints", np.stack([person.keypoints if person else NOBODY for person in kept]))
            if found.have_surfaces:
                iuv, slot = draw_surfaces(kept, width, height)
                append("iuv", iuv)
                append("person", slot)


def _track_people(
    detections: list[list[DetectedPerson]], shots: Iterable[range], p: params.Pose
) -> list[dict[int, DetectedPerson]]:
    """Returns a track for each slot: the person's detection in each frame that has one. The main person is first."""
    # After a cut, people stand elsewhere.
    by_shot = [track({t: detections[t] for t in shot}) for shot in shots]
    if p.people == "all":
        by_shot = [_drop_short_tracks(shot_tracks, len(detections)) for shot_tracks in by_shot]
    count = min(max(1, *map(len, by_shot)), MAX_PEOPLE) if p.people == "all" else p.people
    if p.missing == "keep" and (p.people != "all" or count == MAX_PEOPLE) and max(map(len, detections)) > count:
        progress.notice(f"warning: some people get no pose, because pose.people is {p.people}")
    tracks: list[dict[int, DetectedPerson]] = [{} for _ in range(count)]
    for shot_tracks in by_shot:
        for clip_track, shot_track in zip(tracks, shot_tracks, strict=False):
            clip_track |= shot_track
    return tracks


def _drop_short_tracks(tracks: list[dict[int, DetectedPerson]], num_frames: int) -> list[dict[int, DetectedPerson]]:
    """Drops the tracks that are probably false detections. The main person stays."""
    least = min(MIN_FRAMES, num_frames)
    return tracks[:1] + [other for other in tracks[1:] if max(map(len, consecutive_ranges(other))) >= least]


def detection(person: Person, width: int, height: int) -> DetectedPerson | None:
    """Prepares a backend's person for tracking. Returns None if no point or pixel of it is inside the frame."""
    keypoints = NOBODY if person.keypoints is None else person.keypoints
    surface = b""
    is_found = keypoints[:, 2:] > 0
    points = keypoints[is_found[:, 0], :2].astype(np.float64)
    points = points[((points >= -0.5) & (points < (width - 0.5, height - 0.5))).all(axis=1)]
    if person.surface is not None:
        y, x = np.nonzero(person.surface[..., 0])
        points = np.concatenate([points, np.stack([x, y], axis=1)])
        surface = cv2.imencode(".png", person.surface)[1].tobytes()
    if not len(points):
        return None
    body = np.where(is_found, keypoints[:, :2], np.nan)[BODY]  # hands and faces move too much for tracking
    corners = points.min(axis=0) - 0.5, points.max(axis=0) + 0.5
    return DetectedPerson(keypoints, np.stack([*corners, *body]), person.score, surface)


def fill_gaps(slot: Slot, longest: int) -> Slot:
    """Fills gaps of up to `longest` frames with the detection before the gap.

    At the start of a clip, uses the one after it.
    """
    filled = list(slot)
    for gap in consecutive_ranges(t for t, person in enumerate(slot) if person is None):
        if len(gap) <= longest:
            neighbours = slot[gap.start - 1 : gap.start] if gap.start else slot[gap.stop : gap.stop + 1]
            # there is no neighbour if the person is in no frame
            filled[gap.start : gap.stop] = (neighbours or [None]) * len(gap)
    return filled


def draw_surfaces(
    people: tuple[DetectedPerson | None, ...], width: int, height: int
) -> tuple[UInt8[np.ndarray, "h w 3"], UInt8[np.ndarray, "h w"]]:
    """Draws the surfaces of all people into one frame. The person with the highest score is in front.

    Returns the surfaces (see `Person.surface`), and the slot of each pixel: 1, 2, ..., or 0 without a person.
    """
    iuv, slot = np.zeros((height, width, 3), np.uint8), np.zeros((height, width), np.uint8)
    shown = [(person, n) for n, person in enumerate(people, start=1) if person and person.surface]
    # Draw the highest score last. If scores are equal, draw the first slot last.
    for person, n in sorted(shown, key=lambda numbered: (numbered[0].score, -numbered[1])):
        surface = cv2.imdecode(np.frombuffer(person.surface, np.uint8), cv2.IMREAD_UNCHANGED)
        assert surface is not None
        own = surface[..., 0] > 0
        iuv[own], slot[own] = surface[own], n
    return iuv, slot
