"""The rows of `python -m benchmarks.extraction pose`."""

import json
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from itertools import islice
from pathlib import Path

import numpy as np
from jaxtyping import Bool, Float32, UInt8

from pipeline.evaluation.map_scores import correct_keypoints
from pipeline.io import video
from pipeline.io.images import read_frames
from pipeline.io.keypoints import BODY, COCO_BODY, NECK, POINTS
from pipeline.preprocessing.backends.pose import Person, detr_mediapipe, mediapipe
from pipeline.runtime.progress import track

BACKENDS: dict[str, Callable[..., Iterator[list[Person]]]] = {
    "mediapipe": mediapipe.in_shot,
    "detr_mediapipe": partial(detr_mediapipe.in_shot, device="cpu"),
    "with tracked hands": partial(detr_mediapipe.with_tracked_hands, device="cpu", frames_per_second=25),
}

WITHOUT_PEOPLE = "blackswan", "camel", "car-shadow", "dog", "drift-straight", "libby"
RIDERS = "horsejump-high", "scooter-black"
ONE_PERSON = "juggle_1280x720", "person_dog_1280x720"
LONGEST = 96
"""Later frames of a shot are left out, so that no shot outweighs the others."""

DEVELOPED_ON, DEVELOPED_FRAMES = ("camel", "dog", "drift-straight", "scooter-black", "juggle_1280x720"), 32
"""The thresholds of `detr_mediapipe` were chosen on the first frames of these shots. They are scored apart."""

SMALLEST = 48 / 480
"""People count from this share of the frame's height."""
STILL_FRAMES, NOISE = 32, 2.0
"""A person who stands still is one frame, repeated with new noise of this standard deviation, in levels of 255."""

Frame = UInt8[np.ndarray, "h w 3"]
Bodies = Float32[np.ndarray, "person 25 3"]


@dataclass(frozen=True)
class Result:
    """What a backend finds in a shot."""

    hits: list[bool]
    """For each frame, whether it has the main person. In a shot without people: anybody."""
    seconds: float


def rows(data: Path) -> Iterator[list[str]]:
    """Yields the name of each measure, and its value for each backend."""
    photos = [_pck(data, backend) for backend in BACKENDS]  # first, so that loading the networks is not timed
    names = *WITHOUT_PEOPLE, *RIDERS, *ONE_PERSON
    results = {name: _measure(data, name) for name in track(names, "shots", len(names))}
    for title, shots in {"a false person": WITHOUT_PEOPLE, "the main person": RIDERS + ONE_PERSON}.items():
        for part, is_developed in {"held out": False, "development": True}.items():
            shares = [_share({name: results[name][backend] for name in shots}, is_developed) for backend in BACKENDS]
            yield [f"frames with {title}, {part}", *shares]
    yield ["PCK on two photographs of COCO", *photos]
    yield ["jitter of a person who stands still", *(_jitter(data, backend) for backend in BACKENDS)]
    seconds = [sum(results[name][backend].seconds for name in ONE_PERSON) for backend in BACKENDS]
    of_frame = [one / (len(ONE_PERSON) * LONGEST) for one in seconds]
    yield ["CPU time for a frame with one person", *(f"{one:.2f} s ({one / of_frame[0]:.2f})" for one in of_frame)]


def _frames(data: Path, name: str, count: int) -> list[Frame]:
    path = data / (f"clips/person/{name}.mp4" if name in ONE_PERSON else f"things/{name}/video.mp4")
    return list(islice(video.frames(path), count))


def _bodies(backend: str, frames: list[Frame]) -> list[Bodies]:
    found = (np.array([person.keypoints for person in people], np.float32) for people in BACKENDS[backend](frames))
    return [keypoints.reshape(-1, POINTS, 3)[:, BODY] for keypoints in found]


def _measure(data: Path, name: str) -> dict[str, Result]:
    """Runs each backend on a shot."""
    frames = _frames(data, name, LONGEST)
    height = frames[0].shape[0]
    results = {}
    for backend in BACKENDS:
        start = time.process_time()
        found = _bodies(backend, frames)
        seconds = time.process_time() - start
        if name in RIDERS:
            masks = np.load(data / f"things/{name}/masks.npz")["masks"]
            hits = [any(_rides(body, mask) for body in bodies) for bodies, mask in zip(found, masks, strict=True)]
        elif name in ONE_PERSON:
            hits = [any(_stands(body, height) for body in bodies) for bodies in found]
        else:
            hits = [any(_size(body) >= SMALLEST * height for body in bodies) for bodies in found]
        results[backend] = Result(hits, seconds)
    return results


def _size(body: Float32[np.ndarray, "25 3"]) -> float:
    """Returns the longer side of the box around the points."""
    points = body[body[:, 2] > 0, :2]
    return float(np.ptp(points, axis=0).max()) if len(points) else 0.0


def _rides(body: Float32[np.ndarray, "25 3"], mask: Bool[np.ndarray, "h w"]) -> bool:
    """Returns whether the neck is on the upper third of the mask, which also covers the horse or the scooter."""
    y, x = np.nonzero(mask)
    is_upper = y < y.min() + np.ptp(y) / 3
    return bool(np.hypot(x[is_upper] - body[NECK, 0], y[is_upper] - body[NECK, 1]).min() <= 1)


def _stands(body: Float32[np.ndarray, "25 3"], height: int) -> bool:
    """Returns whether it is large, with its neck in the upper half of the frame. That of a dog is not."""
    return bool(_size(body) >= height / 3 and 0 < body[NECK, 1] < height / 2)


def _share(results: dict[str, Result], is_developed: bool) -> str:
    """Returns the share of hits in the frames of the development, or in all others."""
    hits = [
        hit
        for name, result in results.items()
        for t, hit in enumerate(result.hits)
        if (name in DEVELOPED_ON and t < DEVELOPED_FRAMES) == is_developed
    ]
    return f"{100 * np.mean(hits):.1f} % ({sum(hits)} of {len(hits)})"


def _pck(data: Path, backend: str) -> str:
    folder = data / "frames/coco"
    marked = json.loads((folder / "test_coco.json").read_text())["annotations"]
    counts = []
    for photo in sorted(folder.glob("*.jpg")):
        truth = np.array([one["keypoints"] for one in marked if one["image_id"] == int(photo.stem)], np.float32)
        (found,) = _bodies(backend, list(read_frames([photo])))
        counts += correct_keypoints(truth.reshape(-1, len(COCO_BODY), 3), found[:, list(COCO_BODY)])
    correct, total = np.sum(counts, axis=0)
    return f"{correct / total:.2f} ({correct} of {total})"


def _jitter(data: Path, backend: str) -> str:
    """Returns the mean movement of the largest person's points from frame to frame."""
    rgb = _frames(data, "person_dog_1280x720", LONGEST)[-1]
    random = np.random.default_rng(0)
    frames = [random.normal(rgb, NOISE).clip(0, 255).astype(np.uint8) for _ in range(STILL_FRAMES)]
    body = np.stack([max(bodies, key=_size) for bodies in _bodies(backend, frames)])
    always_found = (body[..., 2] > 0).all(axis=0)
    return f"{np.linalg.norm(np.diff(body[:, always_found, :2], axis=0), axis=-1).mean():.2f} px"
