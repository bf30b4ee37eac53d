"""Finds lost hands where they were in the neighbouring frames, and bridges the short gaps that remain."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field

import numpy as np
from jaxtyping import Float, Float32

from pipeline.io.images.pixels import Picture
from pipeline.io.keypoints import BODY, LEFT_HAND, RIGHT_HAND
from pipeline.preprocessing.backends.pose import Person
from pipeline.vision.body_tracking import MIN_SCORE
from pipeline.weights.networks.mediapipe import Square, network

Hand = Float32[np.ndarray, "21 3"]
HANDS, WRISTS = (LEFT_HAND, RIGHT_HAND), (7, 4)
"""By side: the points of the hand, and the body's point of its wrist."""
KNUCKLES, PALM = [5, 9, 13], [0, 1, 2, 3, 5, 6, 9, 10, 13, 14, 17, 18]

MAX_GAP_SECONDS = 0.2
BRIDGED = 0.4
"""The score of a bridged hand. It is below that of any measured one, but high enough to be drawn and exported."""
HELD_FRAMES = 16
"""A hand is tracked backwards through this many frames."""
SAME_HAND = 0.08
"""Two detections show one hand if their mean distance is below this share of the hand's region."""
NEAR_WRIST = 0.5
"""A hand belongs to an arm if their wrists are closer than this share of the hand's region."""
SAME_BODY = 0.15
"""From frame to frame, the points of a body move by less than this share of its size."""


@dataclass
class FramePose:
    """A person in one frame. Their keypoints are completed in place."""

    rgb: Picture
    keypoints: Float32[np.ndarray, "137 3"]
    others: list[Float32[np.ndarray, "137 3"]] = field(default_factory=list)
    """The keypoints of the other people in the frame."""
    before: FramePose | None = None

    def hand(self, side: int) -> Hand:
        return self.keypoints[HANDS[side]]

    def wrist(self, side: int) -> Float32[np.ndarray, "2"]:
        return self.keypoints[WRISTS[side], :2]

    def has_hand(self, side: int) -> bool:
        return bool(self.hand(side)[0, 2] >= MIN_SCORE)

    def has_wrist(self, side: int) -> bool:
        return bool(self.keypoints[WRISTS[side], 2] >= MIN_SCORE)

    def can_have(self, side: int, points: Float[np.ndarray, "21 2"]) -> bool:
        """Returns whether a hand is mostly in the frame, and neither the other arm nor somebody else has it."""
        is_inside = ((points >= 0) & (points < self.rgb.shape[1::-1])).all(axis=1)
        taken = [self.hand(1 - side), *(keypoints[hand] for keypoints in self.others for hand in HANDS)]
        return bool(is_inside.mean() > 0.5) and not any(_is_same_hand(hand, points) for hand in taken)


def track_hands(
    frames: Iterable[Picture], find: Callable[[Iterable[Picture]], Iterator[list[Person]]], frames_per_second: float
) -> Iterator[list[Person]]:
    """Yields the people that `find` gives for the frames of a shot, with more of their hands."""
    unread, held = deque[Picture](), deque[tuple[list[Person], list[FramePose]]]()
    max_gap = int(MAX_GAP_SECONDS * frames_per_second + 0.01)  # 29.97 counts as 30

    def remember(rgb: Picture) -> Picture:
        unread.append(rgb)
        return rgb

    for people in find(map(remember, frames)):
        rgb, earlier = unread.popleft(), held[-1][1] if held else []
        everybody = [person.keypoints for person in people if person.keypoints is not None]
        poses = [FramePose(rgb, own, [other for other in everybody if other is not own]) for own in everybody]
        for now in poses:
            now.before = _same_person(now, earlier)
            _complete(now, max_gap)
        held.append((people, poses))
        if len(held) > max(HELD_FRAMES, max_gap + 1):
            finished, _ = held.popleft()
            for oldest in held[0][1]:
                oldest.before = None
            yield finished
    yield from (people for people, _ in held)


def _same_person(now: FramePose, earlier: list[FramePose]) -> FramePose | None:
    def movement(before: FramePose) -> float:
        first, second = before.keypoints[BODY], now.keypoints[BODY]
        shared = (first[:, 2] > 0) & (second[:, 2] > 0)
        if shared.sum() < 2:
            return np.inf
        distance = np.linalg.norm(first[shared, :2] - second[shared, :2], axis=1).mean()
        return float(distance / max(1, np.ptp(second[shared, :2], axis=0).max()))

    nearest = min(earlier, key=movement, default=None)
    return nearest if nearest and movement(nearest) < SAME_BODY else None


def _complete(now: FramePose, max_gap: int) -> None:
    """Searches the hands of the newest frame, and then those of the gap before it."""
    _drop_duplicate(now)
    for side in range(len(HANDS)):
        if not now.has_hand(side) and now.before and now.before.has_hand(side):
            _search(now, now.before, side)
        if now.has_hand(side):
            later = now
            while later.before and not later.before.has_hand(side) and _search(later.before, later, side):
                later = later.before
            _bridge(later, side, max_gap)


def _drop_duplicate(now: FramePose) -> None:
    """If both arms have found one hand, leaves it to the arm whose wrist is nearer."""
    if now.has_hand(0) and _is_same_hand(now.hand(1), now.hand(0)[:, :2]):
        distances = [np.linalg.norm(now.hand(side)[0, :2] - now.wrist(side)) for side in range(len(HANDS))]
        now.hand(int(np.argmax(distances)))[:] = 0


def _search(lost: FramePose, neighbour: FramePose, side: int) -> bool:
    """Looks for the neighbour's hand, moved with its wrist. Returns whether it was found."""
    if not (lost.has_wrist(side) and neighbour.has_wrist(side)):
        return False
    region = _region(neighbour.hand(side)[:, :2] + lost.wrist(side) - neighbour.wrist(side))
    points, score = network("hand_points").points(lost.rgb, region)
    is_on_arm = np.linalg.norm(points[0, :2] - lost.wrist(side)) < NEAR_WRIST * region.side
    if score < MIN_SCORE or not is_on_arm or not lost.can_have(side, points[:, :2]):
        return False
    lost.hand(side)[:] = np.column_stack([points[:, :2], np.full(len(points), score)])
    return True


def _bridge(end: FramePose, side: int, max_gap: int) -> None:
    """Interpolates the hand relative to its wrist, if the gap before `end` is short and the wrist stays in view."""
    gap, start = list[FramePose](), end.before
    while start and not start.has_hand(side) and len(gap) < max_gap:
        gap.insert(0, start)
        start = start.before
    if not (start and start.has_hand(side) and all(one.has_wrist(side) for one in (start, *gap, end))):
        return
    first, last = (one.hand(side)[:, :2] - one.wrist(side) for one in (start, end))
    for lost, offsets in zip(gap, _between(first, last, len(gap)), strict=True):
        points = lost.wrist(side) + offsets
        if lost.can_have(side, points):
            lost.hand(side)[:] = np.column_stack([points, np.full(len(points), BRIDGED)])


def _between(first: Float[np.ndarray, "21 2"], last: Float[np.ndarray, "21 2"], count: int) -> Iterator[np.ndarray]:
    """Interpolates the rotation apart from the shape, because a turning hand would otherwise shrink."""
    start, end = first @ (1, 1j), last @ (1, 1j)
    angle = np.angle(np.vdot(start - start[0], end - end[0]))  # the best rotation, by least squares
    for share in np.linspace(0, 1, count + 2)[1:-1]:
        points = ((1 - share) * start + share * end * np.exp(-1j * angle)) * np.exp(1j * angle * share)
        yield np.column_stack([points.real, points.imag])


def _is_same_hand(hand: Hand, points: Float[np.ndarray, "21 2"]) -> bool:
    distance = np.linalg.norm(hand[:, :2] - points, axis=1).mean()
    return bool(hand[0, 2] and distance < SAME_HAND * _region(points).side)


def _region(points: Float[np.ndarray, "21 2"]) -> Square:
    """Returns twice the box around the palm, turned so that the fingers point up, as the hand network expects."""
    up = points[KNUCKLES].mean(axis=0) - points[0]
    up /= max(1e-3, np.linalg.norm(up))
    axes = np.array([[-up[1], up[0]], up])
    palm = points[PALM] @ axes.T
    side = 2 * max(1, np.ptp(palm, axis=0).max())
    centre = (palm.min(axis=0) + palm.max(axis=0)) / 2 @ axes + 0.05 * side * up
    return Square.from_centre_and_edge(centre, centre + up * side / 2)
