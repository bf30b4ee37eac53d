"""Cuts the person out of a video of one shot. Only the frames of the clips are read, and a few around them."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property, partial
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Float, Float32

from pipeline.errors import InputError
from pipeline.io.images.pixels import Picture, resized
from pipeline.io.keypoints import POINTS
from pipeline.preprocessing.clips.sources import Footage
from pipeline.runtime.frame_lists import format_frames
from pipeline.runtime.prefetch import read_ahead
from pipeline.runtime.progress import notice, track
from pipeline.vision.masks import Area
from pipeline.vision.warping import Homography, apply_homography
from pipeline.weights.networks.mediapipe import Square, network
from vid2vid_apps.person.figure import boxes, identity, screen, skeleton
from vid2vid_apps.person.figure.background import filled_background
from vid2vid_apps.person.figure.identity import Marked, Sighting
from vid2vid_apps.shared.camera import Stabilizer, shown_area, stabilized

SHAKE_EVERY = 2
"""The camera shake is measured in every second frame."""
STABILIZED = 0.9
"""The share of frames in which the camera shake must be found.
It is below 1 because a video may begin with black frames."""
AROUND = 3
"""This many frames before and after a clip are looked at, too, because poses and boxes are smoothed."""
LOOSE = 0.04
"""Before the outline is known, a person is taken to be this much thicker than their bones, relative to their height."""
BACKGROUND_FRAMES = 40
LARGEST = 720
"""Pictures of the box are at most this many pixels high."""
EDGE = 0.3, 0.7
"""Between these probabilities of the person, a pixel is mixed with the screen."""

FindShake = Callable[[], Homography | None]
"""Finds the camera shake of a frame, as a homography to the reference frame. None = it was not found."""
InBox = tuple[Picture, Float32[np.ndarray, "people 137 3"]]
"""The person before the screen, and their keypoints."""


@dataclass(frozen=True)
class FrameObservation:
    """The camera shake and the person's pose in one frame."""

    homography: Homography
    keypoints: Float32[np.ndarray, "137 3"]
    """In the stabilized frame; 0 = not found."""


class PersonCutter:
    """Finds the person, the camera shake and the background, and shows the person's box before a screen."""

    def __init__(
        self,
        name: str,
        footage: Footage,
        clips: Sequence[range],
        *,
        train_frames: int = 0,
        marked: Marked | None = None,
    ) -> None:
        """Reads nothing yet. Only the first `train_frames` will give the background; 0 = all."""
        self.name, self.footage, self.marked = name, footage, marked
        self.used = [t for clip in clips for t in clip]
        self.train_frames = train_frames or footage.num_frames

    def _find_poses_and_shake(self) -> tuple[dict[int, np.ndarray], dict[int, Homography | None]]:
        """Returns the person's keypoints and the homographies of the camera shake, both by frame.

        Keypoints are there for frames that show the person, and homographies for those in which the shake was looked
        for.
        """
        needed = [*self.used, self.marked.frame] if self.marked else self.used
        with_neighbours = np.add.outer(needed, range(-AROUND, AROUND + 1))
        frames = np.unique(with_neighbours.clip(0, self.footage.num_frames - 1)).tolist()
        training = [t for t in self.used if t < self.train_frames]
        reference = training[len(training) // 2]
        everybody, homographies = {}, {}
        for t, people, find_shake in people_and_shake(self.footage, frames, reference, "finding the person"):
            everybody[t] = people
            if t % SHAKE_EVERY == 0:
                homographies[t] = find_shake()
        person = identity.identify_person(everybody, self.marked)
        if person and (missing := [t for t in self.used if t not in person]):
            notice(
                f"{self.name}: frames {self.format_numbers(missing)} are left out, "
                "because the person was not found in them"
            )
        return {t: sighting.keypoints for t, sighting in person.items()}, homographies

    def format_numbers(self, frames: Sequence[int]) -> str:
        """Formats frames with their numbers in the video."""
        return format_frames((self.footage.numbers[t] if self.footage.numbers else t for t in frames), most=10)

    @cached_property
    def seen(self) -> list[FrameObservation]:
        """For each frame, its camera shake and the person's pose in the stabilized frame."""
        person, shakes = self._find_poses_and_shake()
        measured = {t: homography for t, homography in shakes.items() if homography is not None}
        if len(measured) < (STABILIZED - 0.1) * len(shakes):
            raise InputError(
                f"{self.name}: the camera moves too much: set source.cut_out to false, and pose.backend to mediapipe"
            )
        if not person or min(person) >= self.train_frames:
            raise InputError(
                f"{self.name}: no person was found: use footage that shows one, with their head and their hips"
            )
        if max(person) < self.train_frames < self.footage.num_frames:
            raise InputError(
                f"{self.name}: the person is not in the last frames, which are for testing: "
                "end source.frame_range earlier"
            )
        people = [person.get(t, np.zeros((POINTS, 3), np.float32)) for t in range(self.footage.num_frames)]
        entries = np.reshape([matrix / matrix[2, 2] for matrix in measured.values()], (-1, 9)).T
        interpolated = [np.interp(range(len(people)), list(measured), entry) for entry in entries]
        homographies = np.stack(interpolated, axis=1).reshape(-1, 3, 3)
        for keypoints, homography in zip(people, homographies, strict=True):
            keypoints[:, :2] = np.where(keypoints[:, 2:] > 0, apply_homography(keypoints[:, :2], homography), 0)
        return list(map(FrameObservation, homographies, people))

    @cached_property
    def boxes(self) -> Float[np.ndarray, "t 3"]:
        return boxes.follow_person(np.stack([seen.keypoints for seen in self.seen]))

    @cached_property
    def least_seen(self) -> float:
        """A reference shows at least this share of the person: as much as the usual training frame."""
        training = [seen.keypoints for seen in self.seen[: self.train_frames] if seen.keypoints.any()]
        return float(np.median([skeleton.share_seen(keypoints) for keypoints in training]))

    @cached_property
    def size(self) -> tuple[int, int]:
        """Width and height of the frames."""
        return next(self.footage.pictures_at([0])).shape[1::-1]

    @cached_property
    def box_size(self) -> tuple[int, int]:
        """Width and height of the pictures of the box."""
        return self.usual_size(LARGEST)

    def usual_size(self, highest: int) -> tuple[int, int]:
        """Returns the median width and height of the boxes, but at most `highest` pixels high."""
        height = 8 * round(min(float(np.median(self.boxes[:, 2])), highest) / 8)
        return round(height * boxes.ASPECT), height

    def stabilize(self, t: int, image: np.ndarray) -> np.ndarray:
        """Returns a stabilized frame. Its border is repeated, so that cut-off legs go on."""
        return cv2.warpPerspective(
            image, self.seen[t].homography, self.size, flags=cv2.INTER_CUBIC, borderMode=cv2.BORDER_REPLICATE
        )

    def read(self, frames: Sequence[int], title: str = "") -> Iterator[tuple[int, Picture]]:
        return zip(frames, track(read_ahead(self.footage.pictures_at(frames)), title, len(frames)), strict=True)

    @cached_property
    def backdrop(self) -> screen.Backdrop:
        person_boxes, colours = self.boxes, [np.zeros((1, 3), np.uint8)]
        # Frames in which the person was not found may still show some of them.
        with_person = np.flatnonzero([seen.keypoints.any() for seen in self.seen[: self.train_frames]])
        chosen = np.unique(with_person[np.linspace(0, len(with_person) - 1, BACKGROUND_FRAMES).astype(int)]).tolist()

        def frames() -> Iterator[tuple[Picture, np.ndarray]]:
            for t, rgb in self.read(chosen, "finding the background"):
                homography, size = self.seen[t].homography, self.size
                square, probability, matrix = _segment_square(rgb, homography, person_boxes[t], 256)
                colours.append(square[probability > 0.9][::20])
                free = cv2.warpAffine(probability, matrix, size, flags=cv2.INTER_LINEAR | cv2.WARP_INVERSE_MAP) < 0.1
                pixels_away = cv2.distanceTransform(free.astype(np.uint8), cv2.DIST_L2, 3).clip(0, 1e4)
                distance = pixels_away / np.float32(person_boxes[t, 2])
                yield stabilized(rgb, homography, rgb), distance * shown_area(homography, size)

        return screen.Backdrop(
            filled_background(frames()), screen.choose_screen(np.concatenate(colours)), person_boxes, self.footage.bars
        )

    def in_boxes(self) -> Iterator[InBox]:
        """Yields the picture of the box and the keypoints in it, for each frame of the footage."""
        yield from self.in_all_frames(self._before_screen, self.used, self.backdrop.screen)

    def in_all_frames(
        self, cut: Callable[[int, Picture], InBox], frames: Sequence[int], colour: screen.Colour
    ) -> Iterator[InBox]:
        """Calls `cut` for these frames. The others are an empty screen."""
        empty = np.broadcast_to(colour, (*self.box_size[::-1], 3)).copy(), np.zeros((0, POINTS, 3), np.float32)
        read, chosen = self.read(frames), set(frames)
        return (cut(*next(read)) if t in chosen else empty for t in range(self.footage.num_frames))

    def _before_screen(self, t: int, rgb: Picture) -> InBox:
        width, height = self.box_size
        seen, box = self.seen[t], self.boxes[t]
        square, probability, _ = _segment_square(rgb, seen.homography, box, height)
        top, left = (len(square) - height) // 2, (len(square) - width) // 2
        inside = slice(top, top + height), slice(left, left + width)
        cover = ((probability[inside] - EDGE[0]) / (EDGE[1] - EDGE[0])).clip(0, 1)
        people = boxes.keypoints_in_box(seen.keypoints, box, width, height)[None]
        if not seen.keypoints.any():
            people = people[:0]
        return screen.composite_on_screen(square[inside], cover, self.backdrop.screen), people

    def write(self, clip: Path, frames: range, is_test: bool) -> None:
        """Writes the file of the clip's `Backdrop`. A test clip also gets its whole frames."""
        self.backdrop.write(clip, frames, self._stabilized(frames) if is_test else ())

    def _stabilized(self, frames: range) -> Iterator[Picture]:
        for t, rgb in self.read(frames):
            yield stabilized(rgb, self.seen[t].homography, self.backdrop.background)


def people_and_shake(
    footage: Footage, frames: Sequence[int], reference: int, title: str
) -> Iterator[tuple[int, list[Sighting], FindShake]]:
    """Yields each frame with everybody in it, and a function that finds its homography to the frame `reference`."""
    ((_, still, people),) = identity.find_sightings(footage, [reference], "")
    stabilizer = Stabilizer(still, _body_area(people, still.shape))
    for t, rgb, people in identity.find_sightings(footage, frames, title):
        yield t, people, partial(stabilizer.find_beside, rgb, _body_area(people, rgb.shape))


def camera_only_shakes(footage: Footage) -> bool:
    """Returns whether the camera stays in one place and only shakes. It looks at a few frames."""
    frames = range(0, footage.num_frames, max(1, footage.num_frames // 20))
    measured = people_and_shake(footage, frames, footage.num_frames // 2, "measuring the camera's sway")
    return np.mean([find_shake() is not None for _, _, find_shake in measured]).item() >= STABILIZED


def _body_area(people: Sequence[Sighting], shape: tuple[int, ...]) -> Area:
    """Returns where the people are, at a small size."""
    pixels = skeleton.pixel_centres(shape, max(1, max(shape) // 160))
    return np.any(
        [np.zeros(pixels.shape, bool), *(person.body.distances(pixels).min(axis=0) < LOOSE for person in people)],
        axis=0,
    )


def _segment_square(
    rgb: Picture, homography: Homography, box: boxes.PersonBox, height: int
) -> tuple[Picture, np.ndarray, np.ndarray]:
    """Returns a stabilized square around the box, the person's probability in it, and the affine map to it.

    `height` is the height of the box in the square. The probability comes from MediaPipe's network for the points of a
    body.
    """
    net, side = network("person_points"), height + 2 * (height // 14)
    matrix = Square(box[0], box[1], box[2] * side / height).to_input(side)
    smooth = cv2.GaussianBlur(rgb, (0, 0), 0.35 / matrix[0, 0]) if matrix[0, 0] < 0.7 else rgb
    whole = np.vstack([matrix, (0, 0, 1)]) @ homography
    square = cv2.warpPerspective(smooth, whole, (side, side), flags=cv2.INTER_LINEAR)
    logits = net.run(resized(square, (net.size, net.size)).astype(np.float32) / 255)[2][..., 0]
    return square, cv2.resize(1 / (1 + np.exp(-logits.clip(-30, 30))), (side, side)), matrix
