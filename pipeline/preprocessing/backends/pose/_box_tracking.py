"""Follows people with MediaPipe between the keyframes in which a detector says where they are.

MediaPipe finds a body in nearly anything, so only a box of the detector starts a track.
A track that agrees with a box of the next keyframe goes on from its own region, so its pose does not jump there.
Other tracks end. New people are also followed backwards, as far as the keyframe before.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from itertools import islice
from math import ceil, hypot, pi

import numpy as np
from jaxtyping import Bool, Float, Float32, UInt8
from scipy.optimize import linear_sum_assignment
from scipy.special import expit

from pipeline.preprocessing.backends.pose import Person
from pipeline.vision.body_tracking import BODY_MARGIN, CIRCLE, DETECTOR, HEAD, HIPS, MIN_SCORE, all_keypoints
from pipeline.weights.networks.mediapipe import Square, network

Frame = UInt8[np.ndarray, "h w 3"]
Corners = Float[np.ndarray, "4"]
"""Left, top, right and bottom of a box, in pixels."""
Detect = Callable[[Frame], Float32[np.ndarray, "n 5"]]
"""Returns the corners and the score of each box that may show a person."""

VISIBLE, IN_FRAME = 3, 4
"""The columns of MediaPipe's points that have these logits."""

KEYFRAME_EVERY = 8
"""In frames. The detector then takes about as long as MediaPipe needs for one person."""
MAX_STRIDE = 32
"""In frames. A longer interval would hold more frames, and save little time."""
START_SCORE = 0.9
"""A box with at least this score starts a track."""
CONFIRM_SCORE = 0.5
"""A box with at least this score keeps a track. The gap to START_SCORE keeps people from flickering."""
CLOSE_UP = 0.5
"""If the best box is this large, relative to the frame's shorter side, it needs only the score CONFIRM_SCORE to start.
DETR divides its score for a close-up among several boxes."""
SMALLEST = 0.1
"""The longer side of a box that starts a track, relative to the frame's shorter side. Smaller poses are guesses."""
MIN_OVERLAP = 0.3
"""The IoU with which a pose agrees with a box. It is low, because joints lie well inside a person's outline."""
MIN_FIT = 0.25
"""A new body fits its box at least this well. One that is invented, as in a person without a head, fits worse."""
BOX_MARGIN = 0.1
"""Points further outside a box, relative to its longer side, are not on the person. Boxes are not exact."""
SAME_HEAD = 0.1
"""Two poses show one person if their heads are closer than this, relative to their size. Limbs may be guessed."""
STILL = 0.05
"""A region that would move less than this share of its side stays. Any change of it makes the points jitter."""
MAX_GROWTH = 1.4
"""A body whose size changes by a larger factor from one frame to the next is something else."""
ROLLS = (0, pi / 2, -pi / 2, pi)
"""A box does not say where the head is, and MediaPipe needs it at the top."""
NOT_UPRIGHT = 0.75
"""The fit of a body that lies or is upside down counts this much. In a blurred box, all rotations fit alike."""


@dataclass(frozen=True)
class Body:
    """What MediaPipe finds in a region."""

    points: Float32[np.ndarray, "39 5"]
    score: float
    corners: Corners
    """Of the part of the body that is in the frame."""
    found_in: Square

    @classmethod
    def find(cls, rgb: Frame, region: Square) -> Body:
        points, score = network("person_points").points(rgb, region, values=5)
        joints = points[:HIPS, :2].clip(0, rgb.shape[1::-1])
        return cls(points, score, np.concatenate([joints.min(axis=0), joints.max(axis=0)]), region)

    @property
    def region(self) -> Square:
        """Where to search in a neighbouring frame."""
        old, new = (
            self.found_in,
            Square.from_centre_and_edge(self.points[HIPS, :2], self.points[CIRCLE, :2], BODY_MARGIN),
        )
        changes = hypot(new.x - old.x, new.y - old.y), (new.side - old.side) / 2, (new.roll - old.roll) * old.side / 2
        return old if max(map(abs, changes)) < STILL * old.side else new

    @property
    def in_frame(self) -> Float32[np.ndarray, "39"]:
        """The probability of each point to be in the frame."""
        return expit(self.points[:, IN_FRAME].clip(-50, 50))

    def continues(self, other: Body) -> bool:
        """Returns whether it can be the body that a neighbouring frame has."""
        return self.score >= MIN_SCORE and 1 / MAX_GROWTH < self.region.side / other.region.side < MAX_GROWTH

    def fit(self, box: Corners) -> float:
        """Returns IoU x score x visible share x prior. The score alone is also high in a wrong rotation."""
        visible = float(np.average(expit(self.points[:HIPS, VISIBLE]), weights=self.in_frame[:HIPS]))
        prior = 1.0 if abs(self.region.roll) < pi / 4 else NOT_UPRIGHT
        return _iou(self.corners, box) * self.score * visible * prior

    def outside(self, box: Corners) -> Bool[np.ndarray, "39"]:
        """Returns which points are in the frame, but far outside the box."""
        margin = BOX_MARGIN * _side(box)
        position = self.points[:, :2]
        is_far = ((position < box[:2] - margin) | (position > box[2:] + margin)).any(axis=1)
        return is_far & (self.in_frame >= MIN_SCORE)

    def is_same(self, other: Body) -> bool:
        """Returns whether both show one person."""
        distances = np.linalg.norm(self.points[HEAD, :2] - other.points[HEAD, :2], axis=1)
        return bool(distances.mean() < SAME_HEAD * _side(self.corners))


@dataclass
class BoxTrack:
    """One person from a keyframe to the next. Frames count from the one after the first keyframe, which is -1."""

    bodies: dict[int, Body]
    outside: dict[int, Bool[np.ndarray, "39"]] = field(default_factory=dict)
    """For each keyframe in which a box agrees with the track, the points that are far outside it."""

    def follow(self, frames: list[Frame], start: int, times: Iterable[int]) -> None:
        """Follows the body of the frame `start` through these times, until it is lost."""
        last = self.bodies[start]
        for t in times:
            body = Body.find(frames[t], last.region)
            if not body.continues(last):
                break
            self.bodies[t] = last = body

    def continues_into(self, ahead: list[Frame], t: int) -> bool:
        return any(Body.find(rgb, self.bodies[t].region).continues(self.bodies[t]) for rgb in ahead)

    def person(self, rgb: Frame, t: int) -> Person:
        """Returns the pose without the points that are outside the box of the nearest keyframe."""
        nearest = min(self.outside, key=lambda keyframe: abs(keyframe - t))
        points = self.bodies[t].points.copy()
        points[self.outside[nearest], IN_FRAME] = -np.inf
        return Person(all_keypoints(rgb, points, 0.0), None, self.bodies[t].score)


@dataclass(frozen=True)
class KeyframeInterval:
    """The tracks in the frames after a keyframe, up to and including the next."""

    frames: list[Frame]
    confirmed: list[BoxTrack]
    """Those that agree with a box of the last frame."""
    ending: list[BoxTrack]
    has_new: bool

    @classmethod
    def follow(
        cls, earlier: list[BoxTrack], frames: list[Frame], boxes: Float32[np.ndarray, "n 5"], ahead: list[Frame]
    ) -> KeyframeInterval:
        """Follows the `earlier` tracks through the frames, and matches them with the `boxes` of the last one.

        `ahead` has the next frame, or is empty.
        """
        tracks, last = [BoxTrack(dict(track.bodies), dict(track.outside)) for track in earlier], len(frames) - 1
        for track in tracks:
            track.follow(frames, -1, range(len(frames)))
        new = _match_boxes(tracks, frames[last], last, boxes)
        for track in new:
            track.follow(frames, last, reversed(range(last)))
        # A false body cannot be followed.
        new = [track for track in new if len(track.bodies) > 1 or last == 0 or track.continues_into(ahead, last)]
        known = [track for track in tracks if last in track.outside]
        ending = [track for track in tracks if last not in track.outside]
        has_new = len(_distinct_tracks(known + new, last)) > len(_distinct_tracks(known, last))
        return cls(frames, known + new, ending, has_new)

    @property
    def only_confirms(self) -> bool:
        return not (self.has_new or self.ending)

    def people(self) -> Iterator[list[Person]]:
        for t, rgb in enumerate(self.frames):
            yield [track.person(rgb, t) for track in _distinct_tracks(self.confirmed + self.ending, t)]

    def next_tracks(self) -> list[BoxTrack]:
        last = len(self.frames) - 1
        tracks = _distinct_tracks(self.confirmed, last)
        return [BoxTrack({-1: track.bodies[last]}, {-1: track.outside[last]}) for track in tracks]


def follow_people(frames: Iterable[Frame], detect: Detect, confirmed_stride: int = 0) -> Iterator[list[Person]]:
    """Yields the people in each frame of a shot. Holds only the frames between two keyframes.

    `confirmed_stride`: keyframes are up to this many frames apart, as long as they only confirm the tracks.
    """
    frames = iter(frames)
    long_stride = int(np.clip(confirmed_stride, KEYFRAME_EVERY, MAX_STRIDE))
    tracks: list[BoxTrack] = []
    window, is_first = list(islice(frames, 1)), True
    while window:
        ahead = list(islice(frames, 1 if confirmed_stride else 0))  # somebody may arrive at the keyframe itself
        for interval in _intervals(tracks, window, ahead, detect):
            yield from interval.people()
        tracks = interval.next_tracks()
        is_steady = tracks and (is_first or interval.only_confirms)
        stride = long_stride if is_steady else KEYFRAME_EVERY
        window, is_first = [*ahead, *islice(frames, stride - len(ahead))], False


def _intervals(
    tracks: list[BoxTrack], window: list[Frame], ahead: list[Frame], detect: Detect
) -> Iterator[KeyframeInterval]:
    """Yields the window as one interval. If somebody comes or goes in it, it gets the usual keyframes instead."""
    last_boxes = detect(window[-1])
    whole = KeyframeInterval.follow(tracks, window, last_boxes, ahead)
    if whole.only_confirms or len(window) <= KEYFRAME_EVERY:
        yield whole
        return
    for part in np.array_split(range(len(window)), ceil(len(window) / KEYFRAME_EVERY)):
        frames, later = window[part[0] : part[-1] + 1], window[part[-1] + 1 :]
        boxes = detect(frames[-1]) if later else last_boxes
        interval = KeyframeInterval.follow(tracks, frames, boxes, later[:1] or ahead)
        yield interval
        tracks = interval.next_tracks()


def _match_boxes(tracks: list[BoxTrack], rgb: Frame, t: int, detected: Float32[np.ndarray, "n 5"]) -> list[BoxTrack]:
    """Confirms the tracks that agree with a box in the keyframe `t`. Returns new tracks for the other boxes."""
    detected = detected[detected[:, 4] >= CONFIRM_SCORE]
    boxes, scores = detected[:, :4], detected[:, 4]
    present = [track for track in tracks if t in track.bodies]
    overlaps = np.array([_iou(track.bodies[t].corners, box) for track in present for box in boxes])
    overlaps = overlaps.reshape(len(present), len(boxes))
    sizes = np.array([_side(box) for box in boxes]) / min(rgb.shape[:2])
    is_close_up = (sizes >= CLOSE_UP) & (scores == scores.max(initial=0))
    is_new = is_close_up | ((sizes >= SMALLEST) & (scores >= START_SCORE))
    for row, column in zip(*linear_sum_assignment(overlaps, maximize=True), strict=True):
        if overlaps[row, column] >= MIN_OVERLAP:
            present[row].outside[t] = present[row].bodies[t].outside(boxes[column])
            is_new[column] = False
    return [BoxTrack({t: body}, {t: body.outside(box)}) for box in boxes[is_new] if (body := _best_body(rgb, box))]


def _best_body(rgb: Frame, box: Corners) -> Body | None:
    """Returns the body that fits the box best, or None if none agrees with it."""
    # A first region is not centred on the hips, so the first look only corrects it.
    bodies = [Body.find(rgb, Body.find(rgb, region).region) for region in _first_regions(rgb, box)]
    agreeing = [body for body in bodies if body.score >= MIN_SCORE and body.fit(box) >= MIN_FIT]
    return max(agreeing, key=lambda body: body.fit(box), default=None)


def _first_regions(rgb: Frame, box: Corners) -> Iterator[Square]:
    """Yields the box in each rotation, and what MediaPipe's own detector finds in it, which suits close-ups."""
    x, y = ((box[:2] + box[2:]) / 2).tolist()
    for roll in ROLLS:
        yield Square(x, y, BODY_MARGIN * _side(box), roll)
    left, top, right, bottom = np.ceil(box).astype(int).clip(0)
    crop = rgb[top:bottom, left:right]
    offset = np.array([left, top], np.float32)
    detections = DETECTOR.detect(crop) if crop.size else []
    if len(detections):
        _, _, hips, circle, *_ = detections[0]
        yield Square.from_centre_and_edge(hips + offset, circle + offset, BODY_MARGIN)


def _distinct_tracks(tracks: list[BoxTrack], t: int) -> list[BoxTrack]:
    """Returns the tracks that have a body in this frame. Of those that show one person, the first stays."""
    kept: list[BoxTrack] = []
    for track in tracks:
        if t in track.bodies and not any(other.bodies[t].is_same(track.bodies[t]) for other in kept):
            kept.append(track)
    return kept


def _side(box: Corners) -> float:
    return float((box[2:] - box[:2]).max())


def _iou(first: Corners, second: Corners) -> float:
    shared = (np.minimum(first[2:], second[2:]) - np.maximum(first[:2], second[:2])).clip(0).prod()
    areas = (first[2:] - first[:2]).prod() + (second[2:] - second[:2]).prod()
    return float(shared / (areas - shared))
