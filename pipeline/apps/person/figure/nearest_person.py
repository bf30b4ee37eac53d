"""How data sets of 0.2.0 to 0.4.0 find their person: `source.same_person: false`.

Their trainings depend on these exact results.
"""

import numpy as np

from pipeline.apps.person.figure import boxes
from pipeline.apps.person.figure.cut_out import EVERY, LARGEST, CutOut
from pipeline.apps.vision.camera import Stabilizer, stabilized
from pipeline.io.keypoints import BODY, POINTS
from pipeline.prefetch import read_ahead
from pipeline.progress import track
from pipeline.vision.body_tracking import People
from pipeline.vision.warping import Homography


class NearestPerson(CutOut):
    largest_reference = LARGEST
    corrects_all_outlines = False
    least_seen = 1.0

    def steady(self, t: int, image: np.ndarray, behind: np.ndarray) -> np.ndarray:
        return stabilized(image, self.seen[t].homography, behind)

    def _find(self) -> tuple[dict[int, np.ndarray], dict[int, Homography | None]]:
        stabilizer = Stabilizer(next(self.footage.pictures_at([self.train_frames // 2])))
        poses, people, sway = People(), list[np.ndarray](), {}
        for t, rgb in enumerate(
            track(read_ahead(self.footage.pictures()), "finding the person", self.footage.num_frames)
        ):
            before = next((one for one in reversed(people[-30:]) if one.any()), None)
            people.append(_main_person(poses.find(rgb), before))
            if t % EVERY == 0:
                sway[t] = stabilizer.find(rgb, _corners(people[t]) if people[t].any() else None)
        return {t: one for t, one in enumerate(people) if one.any()}, sway


def _corners(keypoints: np.ndarray) -> np.ndarray:
    box = boxes.following(keypoints[None])[0]
    centre, reach = box[:2], box[2] * np.array([boxes.ASPECT, 1]) / 2
    return np.array([centre - reach, centre + reach])


def _main_person(found: list[tuple[np.ndarray, float]], before: np.ndarray | None) -> np.ndarray:
    """Returns the one who is nearest to the person in the frames before, or else the tallest."""

    def body(keypoints: np.ndarray) -> np.ndarray:
        return keypoints[BODY][keypoints[BODY, 2] > 0, :2]

    def cost(one: np.ndarray) -> float:
        return float(
            -np.ptp(body(one)[:, 1])
            if before is None
            else np.linalg.norm(body(one).mean(axis=0) - body(before).mean(axis=0))
        )

    return min((one for one, _ in found if one[BODY, 2].any()), key=cost, default=np.zeros((POINTS, 3), np.float32))
