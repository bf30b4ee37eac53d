"""How datasets of 0.2.0 to 0.4.0 find their person: `source.same_person: false`.

Their trainings depend on these exact results.
"""

import numpy as np

from pipeline.io.keypoints import BODY, POINTS
from pipeline.runtime.prefetch import read_ahead
from pipeline.runtime.progress import track
from pipeline.vision.body_tracking import People
from pipeline.vision.warping import Homography
from vid2vid_apps.person.figure import boxes
from vid2vid_apps.person.figure.cut_out import LARGEST, SHAKE_EVERY, PersonCutter
from vid2vid_apps.shared.camera import Stabilizer, stabilized


class NearestPersonCutter(PersonCutter):
    largest_reference = LARGEST
    corrects_all_outlines = False
    least_seen = 1.0

    def stabilize(self, t: int, image: np.ndarray, behind: np.ndarray) -> np.ndarray:
        return stabilized(image, self.seen[t].homography, behind)

    def _find_poses_and_shake(self) -> tuple[dict[int, np.ndarray], dict[int, Homography | None]]:
        stabilizer = Stabilizer(next(self.footage.pictures_at([self.train_frames // 2])))
        poses, people, homographies = People(), list[np.ndarray](), {}
        pictures = track(read_ahead(self.footage.pictures()), "finding the person", self.footage.num_frames)
        for t, rgb in enumerate(pictures):
            before = next((keypoints for keypoints in reversed(people[-30:]) if keypoints.any()), None)
            people.append(_main_person(poses.find(rgb), before))
            if t % SHAKE_EVERY == 0:
                homographies[t] = stabilizer.find(rgb, _box_corners(people[t]) if people[t].any() else None)
        return {t: keypoints for t, keypoints in enumerate(people) if keypoints.any()}, homographies


def _box_corners(keypoints: np.ndarray) -> np.ndarray:
    box = boxes.follow_person(keypoints[None])[0]
    centre, reach = box[:2], box[2] * np.array([boxes.ASPECT, 1]) / 2
    return np.array([centre - reach, centre + reach])


def _main_person(detections: list[tuple[np.ndarray, float]], before: np.ndarray | None) -> np.ndarray:
    """Returns the one who is nearest to the person in the frames before, or else the tallest."""

    def body(keypoints: np.ndarray) -> np.ndarray:
        return keypoints[BODY][keypoints[BODY, 2] > 0, :2]

    def cost(pose: np.ndarray) -> float:
        if before is None:
            return float(-np.ptp(body(pose)[:, 1]))
        return float(np.linalg.norm(body(pose).mean(axis=0) - body(before).mean(axis=0)))

    return min(
        (pose for pose, _ in detections if pose[BODY, 2].any()), key=cost, default=np.zeros((POINTS, 3), np.float32)
    )
