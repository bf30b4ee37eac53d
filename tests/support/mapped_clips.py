"""Clips with any kind of maps, as the stages write them.

The clips show a street of stripes that moves one pixel to the left with each frame.
Its car also stands for a face or a person.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from pipeline import params
from pipeline.io import arrays, manifest, palettes
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.conditions.tensors import maps_as_tensors, network_input
from pipeline.params.file import load
from pipeline.preprocessing.clips.sources import SourceFrame

HEIGHT, WIDTH = 32, 48
PALETTE = palettes.load("camvid")
SKY, ROAD, CAR = 0, 3, 8
_DEFAULTS = load(Path(__file__).parents[2] / "params.yaml").default_section(params.Train)
TRAINING = _DEFAULTS.model_copy(
    update={
        "earlier_phases": [],
        "discriminators_see": "maps_and_frames",
        "generator": _DEFAULTS.generator.model_copy(update={"flow_from_maps": False}),
    }
)
"""With the paper's discriminators and optical flow."""

STAGES = {
    "labels": ("segmentation", "instances"),
    "face": ("edges",),
    "canny": ("edges",),
    "iuv": ("pose",),
    "points": ("pose",),
}
"""The stages that write each kind of maps."""
STRIDES = (1, 2, 3)
HEAD_ROWS = slice(0, 17)
"""The upper half of the car."""


def maps_to_tensor(maps: Maps, frames):
    return network_input(maps_as_tensors(maps.read(frames)), maps.kind)


def street(seed: int, num_frames: int) -> Iterator[SourceFrame]:
    panorama = np.random.default_rng(seed).integers(30, 110, (HEIGHT, WIDTH + num_frames, 3)).astype(np.uint8)
    label = np.full(panorama.shape[:2], SKY, np.uint8)
    label[HEIGHT // 2 :] = ROAD
    label[HEIGHT // 2 - 4 : HEIGHT // 2 + 6, 20:32] = CAR
    panorama += PALETTE.paint(label) // 2
    for t in range(num_frames):
        view = (slice(None), slice(t, t + WIDTH))
        yield SourceFrame(panorama[view], label[view], (label[view] == CAR).astype(np.uint16))


class MappedClips:
    """Writes clips to `root/<stage>/<clip>`. `has` names their maps, by the keys of STAGES."""

    def __init__(self, root: Path, has: set[str]) -> None:
        self.root, self.has, self.rows = root, has, list[dict[str, Any]]()

    def folder(self, stage: str) -> Path:
        path = self.root / stage
        path.mkdir(parents=True, exist_ok=True)
        return path

    def maps(self) -> Maps:
        return Maps(**{stage: self.folder(stage) for name in self.has for stage in STAGES[name]})

    def add(
        self, clip: str, split: str, num_frames: int, missing: list[int] | None = None, *, with_heads: bool = True
    ) -> None:
        """`missing`: frames without a face or person. `with_heads`: the upper half of a person is the head."""
        about = {"clip": clip, "sequence": clip, "split": split, "first_frame": 100, "frames_per_second": "15/1"}
        frames = list(street(len(self.rows), num_frames))
        size = {"height": HEIGHT, "width": WIDTH}
        self.rows.append({**about, **size, "num_frames": num_frames, "labelled": 0, "key": clip, "item_key": clip})
        manifest.write(self.folder("clips"), self.rows)
        self.write(clip, "clips", "frames", about, [{"rgb": frame.rgb} for frame in frames])
        self.write(
            clip, "optical_flow", "optical_flow", {"strides": list(STRIDES)}, [_motion(t) for t in range(num_frames)]
        )
        cars = [
            (frame.label == CAR).astype(np.uint8) * np.uint8(t not in (missing or [])) for t, frame in enumerate(frames)
        ]
        lost = {**size, "missing": missing or []}
        if "labels" in self.has:
            palette = {"palette": PALETTE.as_attributes()}
            self.write(
                clip, "segmentation", "segmentation", {**size, **palette}, [{"label": frame.label} for frame in frames]
            )
            self.write(clip, "instances", "instances", size, [{"instance": frame.instance} for frame in frames])
        if self.has & {"face", "canny"}:
            self.write(
                clip,
                "edges",
                "edges",
                lost,
                [_face(car) if "face" in self.has else {"edge": _outline(car)} for car in cars],
            )
        if self.has & {"iuv", "points"}:
            self.write(clip, "pose", "pose", lost, [_person(car, self.has, with_heads=with_heads) for car in cars])

    def write(
        self, clip: str, stage: str, modality: str, attributes: dict[str, Any], frames: list[dict[str, np.ndarray]]
    ) -> None:
        with arrays.writing(self.folder(f"{stage}/{clip}") / f"{modality}.zip", attributes) as writer:
            for frame in frames:
                for name, values in frame.items():
                    writer.append(name, values)


def _motion(t: int) -> dict[str, np.ndarray]:
    found = {}
    for stride in STRIDES:
        found[f"optical_flow_{stride}"] = np.full((HEIGHT, WIDTH, 2), [stride if t >= stride else 0, 0], np.float16)
        found[f"confidence_{stride}"] = np.full((HEIGHT, WIDTH), 255 * (t >= stride), np.uint8)
        found[f"confidence_{stride}"][:, WIDTH - stride :] = 0
    return found


def _outline(car: np.ndarray) -> np.ndarray:
    return np.asarray(255 * (car - cv2.erode(car, np.ones((3, 3), np.uint8))), np.uint8)[..., None]


def _face(car: np.ndarray) -> dict[str, np.ndarray]:
    distance = np.minimum(cv2.distanceTransform(1 - car, cv2.DIST_L1, 3), 255).astype(np.uint8)
    return {
        "edge": np.dstack([_outline(car), *[distance] * 14]),
        "landmarks": np.full((68, 2), 5 if car.any() else np.nan, np.float32),
    }


def _person(car: np.ndarray, has: set[str], *, with_heads: bool) -> dict[str, np.ndarray]:
    found: dict[str, np.ndarray] = {}
    if "iuv" in has:
        part = car * 5
        if with_heads:
            part[HEAD_ROWS] = car[HEAD_ROWS] * 24
        found |= {"iuv": np.dstack([part, car * np.arange(WIDTH), car * 200]).astype(np.uint8), "person": car}
    if "points" in has:
        y, x = np.nonzero(car) if car.any() else (np.zeros(1), np.zeros(1))
        found["keypoints"] = np.tile(np.float32([x.mean(), y.mean(), car.any()]), (1, 137, 1))
    return found
