"""Checks keypoints and DensePose's body parts against the joints that `detr_mediapipe` finds."""

from collections.abc import Callable, Sequence
from pathlib import Path

import numpy as np
from jaxtyping import Bool, Float

from pipeline import params
from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.preprocessing import backends
from pipeline.preprocessing.backends.pose import Person, Poses
from pipeline.preprocessing.known_answers.verdicts import BAD_WEIGHTS, LEAST_SHARE, Verdict, find_mistake

PARTS_AT_JOINT = {
    2: (1, 2, 16, 18),  # right shoulder: torso, upper arm
    3: (16, 18, 20, 22),  # elbow: upper and lower arm
    4: (20, 22, 3),  # wrist: lower arm, hand
    9: (1, 2, 7, 9),  # hip: torso, upper leg
    10: (7, 9, 11, 13),  # knee: upper and lower leg
    11: (11, 13, 6),  # ankle: lower leg, foot
    5: (1, 2, 15, 17),  # the same on the left
    6: (15, 17, 19, 21),
    7: (19, 21, 4),
    12: (1, 2, 8, 10),
    13: (8, 10, 12, 14),
    14: (12, 14, 5),
}
"""Joint in OpenPose's BODY_25 -> the parts of DensePose that meet there."""

FRAMES = 4
"""The backend gets this many first frames of the clip. The first and the last of them are scored."""
PCK_RADIUS = 0.1
PART_RADIUS = 0.03
"""Tolerances, relative to the longer side of the box around a person's joints."""
LEAST_SIZE = 40
"""That side, in pixels. The joints of smaller people are guesses."""
LEAST_JOINTS = 6
SWAP_MARGIN = 0.15
"""Left and right count as swapped if that raises the share by more than this. From the side, both look alike."""

Joints = Float[np.ndarray, "*people 12 2"]
"""(x, y) in the order of PARTS_AT_JOINT; NaN = unknown."""
Hits = Callable[[Person, Joints], Bool[np.ndarray, " 12"]]


def check_clip(clips: Path, p: params.Pose, device: str, **_unused: object) -> list[Verdict]:
    rgb = arrays.reading(clips / "frames.zip")["rgb"][:FRAMES]
    scored = sorted({0, len(rgb) - 1})
    try:
        references = [reference_joints(rgb[t]) for t in scored]
    except InputError as error:
        return [Verdict("not checked", f"the reference is not available: {error}")]
    poses: Poses = backends.load(p, clips=clips, device=device)
    people = [found for t in range(0, len(rgb), p.batch_size) for found in poses.find(rgb[t : t + p.batch_size])]
    kinds = [keypoint_hits] * poses.keypoints + [surface_hits] * poses.surface
    return [check(hits, [people[t] for t in scored], references, rgb.shape[2:0:-1]) for hits in kinds]


def reference_joints(rgb: Picture) -> list[Joints]:
    """Returns the joints of each large person, as far as MediaPipe finds the same ones in the mirrored frame."""
    from pipeline.preprocessing.backends.pose.detr_mediapipe import in_shot  # slow to import

    people = [joints for joints in map(_joints, next(in_shot([rgb], "cpu"))) if _is_usable(joints)]
    mirrored = next(in_shot([np.ascontiguousarray(rgb[:, ::-1])], "cpu")) if people else []
    confirmed = []
    for joints in people:
        expected = _swap_sides(joints * (-1, 1) + (rgb.shape[1] - 1, 0))
        hits = max((keypoint_hits(person, expected) for person in mirrored), key=sum, default=np.zeros(12, bool))
        confirmed.append(np.where(_swap_sides(hits[:, None]), joints, np.nan))
    return [*filter(_is_usable, confirmed)]


def check(
    hits: Hits, people: Sequence[list[Person]], references: Sequence[list[Joints]], size: tuple[int, ...]
) -> Verdict:
    """Compares the people of some frames with their references. `size`: width and height."""

    def count_hits(t: int, joints: Joints) -> int:
        return max((int(hits(person, joints).sum()) for person in people[t]), default=0)

    compared = []
    for t, known in enumerate(references):
        # A backend may be made for a single person, so no more references count than it has people.
        ranked = sorted(known, key=lambda joints: -max(count_hits(t, joints), count_hits(t, _swap_sides(joints))))
        compared += [(t, joints) for joints in ranked[: max(1, len(people[t]))]]
    if not compared:
        return Verdict("not checked", "the frames show no large person whose limbs are visible")
    points = np.array([joints for _, joints in compared])

    def share_at(expected: Joints) -> float:
        num_hits = sum(count_hits(t, joints) for (t, _), joints in zip(compared, expected, strict=True))
        return num_hits / int(np.isfinite(expected[..., 0]).sum())

    share, swapped = share_at(points), share_at(_swap_sides(points))
    name = "PCK" if hits is keypoint_hits else "joints on the correct body part"
    figure = f"{name} {share:.0%} (left and right swapped: {swapped:.0%})"
    if swapped >= LEAST_SHARE and swapped > share + SWAP_MARGIN:
        return Verdict("failed", "left and right seem to be swapped: they are those of the person", figure)
    mistake = find_mistake(share_at, points, size)
    if share >= LEAST_SHARE and not mistake:
        return Verdict("passed", "agrees with detr_mediapipe", figure)
    return Verdict("failed", f"differs from detr_mediapipe: {mistake or BAD_WEIGHTS}", figure)


def keypoint_hits(person: Person, joints: Joints) -> Bool[np.ndarray, " 12"]:
    return np.linalg.norm(_joints(person) - joints, axis=1) <= PCK_RADIUS * _size(joints)


def surface_hits(person: Person, joints: Joints) -> Bool[np.ndarray, " 12"]:
    """A joint counts if it is on a correct part, or beside one. Noise, which has all parts everywhere, does not."""
    hits = np.zeros(len(joints), bool)
    radius = PART_RADIUS * _size(joints)
    for n, (joint, parts) in enumerate(zip(joints, PARTS_AT_JOINT.values(), strict=True)):
        if person.surface is not None and np.isfinite(joint).all():
            (left, top), (right, bottom) = np.rint([joint - radius, joint + radius + 1]).clip(0).astype(int)
            near = person.surface[top:bottom, left:right, 0]
            hits[n] = np.isin(near, parts).sum() > np.count_nonzero(near) / 2
    return hits


def _joints(person: Person) -> Joints:
    points = np.zeros((12, 3)) if person.keypoints is None else person.keypoints[[*PARTS_AT_JOINT]]
    return np.where(points[:, 2:] > 0, points[:, :2], np.nan)


def _swap_sides(joints: np.ndarray) -> np.ndarray:
    return np.roll(joints, len(PARTS_AT_JOINT) // 2, axis=-2)


def _size(joints: Joints) -> float:
    return float((np.nanmax(joints, axis=0) - np.nanmin(joints, axis=0)).max())


def _is_usable(joints: Joints) -> bool:
    return bool(np.isfinite(joints[:, 0]).sum() >= LEAST_JOINTS and _size(joints) >= LEAST_SIZE)
