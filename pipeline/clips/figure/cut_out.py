"""Cuts the person out of a video of one shot. It reads the video three times: for poses and sway, for the background, and for the clips."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property
from itertools import islice
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Float, Float32

from pipeline.clips.body_tracking import People
from pipeline.clips.figure import boxes, screen
from pipeline.clips.figure.background import background
from pipeline.clips.sources import Bars
from pipeline.errors import InputError
from pipeline.io.images.pixels import Picture, resized
from pipeline.io.keypoints import BODY, POINTS
from pipeline.prefetch import ahead
from pipeline.progress import track
from pipeline.vision.camera import Stabilizer, shown, stabilized
from pipeline.vision.warping import Homography, transformed
from pipeline.weights.mediapipe import Square, network

EVERY = 2
"""The sway is measured in every second frame."""
STABILIZED = 0.9
"""The share of frames in which the sway must be found. It is below 1 because a video may begin with black frames."""
BACKGROUND_FRAMES = 40
LARGEST = 720
"""Pictures of the box are at most this many pixels high."""
EDGE = 0.3, 0.7
"""Between these probabilities of the person, a pixel is mixed with the screen."""


@dataclass(frozen=True)
class Seen:
    """What was found in a frame."""

    homography: Homography
    keypoints: Float32[np.ndarray, "137 3"]
    """In the stabilized frame; 0 = not found."""


class CutOut:
    def __init__(self, name: str, read: Callable[[], Iterable[Picture]], num_frames: int, train_frames: int, bars: Bars = ()) -> None:
        """`read` returns the frames. Only the first `train_frames` give the background."""
        self.name, self.read, self.num_frames, self.train_frames = name, read, num_frames, train_frames or num_frames
        self.bars = bars

    @cached_property
    def _stabilizer(self) -> Stabilizer:
        return Stabilizer(next(islice(self.read(), self.train_frames // 2, None)))

    def only_sways(self) -> bool:
        """Looks at a few frames."""
        some = islice(self.read(), 0, None, max(1, self.num_frames // 20))
        return np.mean([self._sway(rgb, _main_person(People().find(rgb), None)) is not None for rgb in some]).item() >= STABILIZED

    def _sway(self, rgb: Picture, keypoints: np.ndarray) -> Homography | None:
        if not keypoints.any():
            return self._stabilizer.find(rgb)
        box = boxes.following(keypoints[None])[0]
        centre, reach = box[:2], box[2] * np.array([boxes.ASPECT, 1]) / 2
        return self._stabilizer.find(rgb, ignored=np.array([centre - reach, centre + reach]))

    @cached_property
    def seen(self) -> list[Seen]:
        poses, people, found = People(), list[np.ndarray](), dict[int, Homography]()
        for t, rgb in enumerate(track(ahead(self.read()), "finding the person", self.num_frames)):
            people.append(_main_person(poses.find(rgb), next((one for one in reversed(people[-30:]) if one.any()), None)))
            if t % EVERY == 0 and (homography := self._sway(rgb, people[t])) is not None:
                found[t] = homography
        if len(found) < (STABILIZED - 0.1) * self.num_frames / EVERY:
            raise InputError(f"{self.name}: the camera moves too much: set source.cut_out to false, and pose.backend to mediapipe")
        if not any(one.any() for one in people[: self.train_frames]):
            raise InputError(f"{self.name}: no person was found: use footage that shows one from head to feet")
        if self.train_frames < len(people) and not any(one.any() for one in people[self.train_frames :]):
            raise InputError(f"{self.name}: nobody is in the last frames, which are for testing: cut them off, or raise source.test_frames")
        entries = np.reshape([one / one[2, 2] for one in found.values()], (-1, 9)).T
        homographies = np.stack([np.interp(range(len(people)), list(found), entry) for entry in entries], axis=1).reshape(-1, 3, 3)
        for keypoints, homography in zip(people, homographies, strict=True):
            keypoints[:, :2] = np.where(keypoints[:, 2:] > 0, transformed(keypoints[:, :2], homography), 0)
        return list(map(Seen, homographies, people))

    @cached_property
    def boxes(self) -> Float[np.ndarray, "t 3"]:
        return boxes.following(np.stack([one.keypoints for one in self.seen]))

    @property
    def size(self) -> tuple[int, int]:
        """Width and height of the frames."""
        return self._stabilizer.size

    @cached_property
    def box_size(self) -> tuple[int, int]:
        """Width and height of the pictures of the box: about its usual size."""
        height = 8 * round(min(float(np.median(self.boxes[:, 2])), LARGEST) / 8)
        return round(height * boxes.ASPECT), height

    @cached_property
    def scene(self) -> screen.Scene:
        around, colours = self.boxes, [np.zeros((1, 3), np.uint8)]
        with_person = np.flatnonzero([one.keypoints.any() for one in self.seen[: self.train_frames]])  # others may show a part of them
        chosen = set(with_person[np.linspace(0, len(with_person) - 1, BACKGROUND_FRAMES).astype(int)].tolist())

        def frames() -> Iterator[tuple[Picture, np.ndarray]]:
            for t, rgb in enumerate(track(islice(self.read(), self.train_frames), "finding the background", self.train_frames)):
                if t in chosen:
                    homography, size = self.seen[t].homography, self.size
                    square, probability, matrix = _square(rgb, homography, around[t], 256)
                    colours.append(square[probability > 0.9][::20])
                    free = cv2.warpAffine(probability, matrix, size, flags=cv2.INTER_LINEAR | cv2.WARP_INVERSE_MAP) < 0.1
                    distance = cv2.distanceTransform(free.astype(np.uint8), cv2.DIST_L2, 3).clip(0, 1e4) / np.float32(around[t, 2])
                    yield stabilized(rgb, homography, rgb), distance * shown(homography, size)

        return screen.Scene(background(frames()), screen.screen_for(np.concatenate(colours)), around, self.bars)

    def in_boxes(self) -> Iterator[tuple[Picture, Float32[np.ndarray, "people 137 3"]]]:
        """Yields the person before the screen, and their keypoints."""
        width, height = self.box_size
        for rgb, seen, box in zip(ahead(self.read()), self.seen, self.scene.boxes, strict=False):
            square, probability, _ = _square(rgb, seen.homography, box, height)
            top, left = (len(square) - height) // 2, (len(square) - width) // 2
            inside = slice(top, top + height), slice(left, left + width)
            cover = ((probability[inside] - EDGE[0]) / (EDGE[1] - EDGE[0])).clip(0, 1)
            people = boxes.keypoints_in(seen.keypoints, box, width, height)[None][: int(seen.keypoints.any())]
            yield screen.before_screen(square[inside], cover, self.scene.screen), people

    def write(self, clip: Path, frames: range, is_test: bool) -> None:
        """Writes the file of the clip's `Scene`. A test clip also gets its whole frames."""
        self.scene.write(clip, frames, self._stabilized(frames) if is_test else ())

    def _stabilized(self, frames: range) -> Iterator[Picture]:
        for t, rgb in zip(frames, islice(self.read(), frames.start, None), strict=False):
            yield stabilized(rgb, self.seen[t].homography, self.scene.background)


def _main_person(found: list[tuple[np.ndarray, float]], before: np.ndarray | None) -> np.ndarray:
    """Returns the one who is nearest to the person in the frames before, or else the tallest."""

    def body(keypoints: np.ndarray) -> np.ndarray:
        return keypoints[BODY][keypoints[BODY, 2] > 0, :2]

    def cost(one: np.ndarray) -> float:
        return float(-np.ptp(body(one)[:, 1]) if before is None else np.linalg.norm(body(one).mean(axis=0) - body(before).mean(axis=0)))

    return min((one for one, _ in found if one[BODY, 2].any()), key=cost, default=np.zeros((POINTS, 3), np.float32))


def _square(rgb: Picture, homography: Homography, box: boxes.PersonBox, height: int) -> tuple[Picture, np.ndarray, np.ndarray]:
    """Returns a stabilized square around the box, the probability of the person in each pixel, and the affine map to the square.

    `height` is the height of the box in the square. The probability comes from MediaPipe's network for the points of a body.
    """
    net, side = network("person_points"), height + 2 * (height // 14)
    matrix = Square(box[0], box[1], box[2] * side / height).to_input(side)
    smooth = cv2.GaussianBlur(rgb, (0, 0), 0.35 / matrix[0, 0]) if matrix[0, 0] < 0.7 else rgb
    whole = np.vstack([matrix, (0, 0, 1)]) @ homography
    square = cv2.warpPerspective(smooth, whole, (side, side), flags=cv2.INTER_LINEAR)
    logits = net.run(resized(square, (net.size, net.size)).astype(np.float32) / 255)[2][..., 0]
    return square, cv2.resize(1 / (1 + np.exp(-logits.clip(-30, 30))), (side, side)), matrix
