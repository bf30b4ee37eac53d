"""The maps of a view that moves one pixel with each frame. Each test adds a known error to them."""

from pathlib import Path

import numpy as np
import pytest

from pipeline.conditions.maps import Maps
from pipeline.context import StageContext
from pipeline.dataset import quality
from pipeline.io import arrays

HEIGHT, WIDTH, FRAMES = 40, 60, 8
PAIRS = FRAMES - 1
CAR = 7
PALETTE = {
    "name": "three",
    "void": [],
    "classes": [
        {"id": i, "name": name, "colour": [30 * i, 90, 90], "thing": i == CAR}
        for i, name in ((0, "sky"), (3, "road"), (CAR, "car"))
    ],
}


class Clip:
    """Change the arrays, then call `measure`."""

    def __init__(self) -> None:
        wide = np.zeros((HEIGHT, WIDTH + FRAMES), np.uint8)
        wide[HEIGHT // 2 :] = 3
        wide[15:25, 30:45] = CAR
        self.label = np.stack([wide[:, t : t + WIDTH] for t in range(FRAMES)])
        self.instance = (self.label == CAR).astype(np.uint16)
        self.confidence = np.full((FRAMES, HEIGHT, WIDTH), 255, np.uint8)
        self.confidence[:, :, -1] = 0  # the column that comes into view
        self.lost: dict[str, list[int]] = {}

    def measure(self, root: Path, name: str = "clip") -> dict:
        flow = np.zeros((FRAMES, HEIGHT, WIDTH, 2), np.float16)
        flow[..., 0] = 1
        files = {
            "frames": (
                {"rgb": np.repeat(self.label[..., None] * np.uint8(20), 3, axis=3)},
                {"frames_per_second": "4/1"},
            ),
            "optical_flow": ({"optical_flow_1": flow, "confidence_1": self.confidence}, {}),
            "segmentation": ({"label": self.label}, {"palette": PALETTE}),
            "instances": ({"instance": self.instance}, {}),
            "edges": ({"edge": 255 * self.instance.astype(np.uint8)[..., None]}, self.lost),
        }
        folders = {stage: root / stage / name for stage in (*files, "quality")}
        for folder in folders.values():
            folder.mkdir(parents=True)
        for stage, (values, attributes) in files.items():
            arrays.write(folders[stage] / f"{stage}.zip", attributes, **values)
        clips, flow, out = (folders.pop(stage) for stage in ("frames", "optical_flow", "quality"))
        quality.run_clip(clips, Maps(**folders), flow, StageContext(out))
        return arrays.reading(root / "quality" / name / "quality.zip").attributes["findings"]


def finding(value: float, worst: float, frame: int, what: str = "") -> dict:
    return {
        "value": pytest.approx(value, abs=1e-4),
        "worst": pytest.approx(worst, abs=1e-4),
        "frame": frame,
        "what": what,
    }


def test_exact_maps_have_no_errors(tmp_path):
    assert Clip().measure(tmp_path) == {
        "unsure_flow": finding(1 / WIDTH, 1 / WIDTH, 1),
        **{name: finding(0, 0, 1) for name in ("label_flicker", "object_breaks")},
    }


def test_unsure_optical_flow(tmp_path):
    clip = Clip()
    clip.confidence[1:] = 128
    clip.confidence[3] = 127
    assert clip.measure(tmp_path)["unsure_flow"] == finding(1 / PAIRS, 1, 3)


def test_flickering_labels(tmp_path):
    clip = Clip()
    clip.label[4, :10] = 3  # a quarter of the picture changes, and changes back
    share = 10 * WIDTH / (HEIGHT * WIDTH)
    assert clip.measure(tmp_path)["label_flicker"] == finding(2 / PAIRS * share, share, 4)
    clip.label[4, :10] = 255  # void
    assert clip.measure(tmp_path, "void")["label_flicker"]["value"] == 0


def test_objects_that_end_or_begin(tmp_path):
    clip = Clip()
    clip.instance[3, 10:20, :12] = 2  # at the border
    clip.instance[4, 28:40, 20:30] = 3  # at the border
    clip.instance[5, 5, 20] = 4  # a single pixel
    assert clip.measure(tmp_path)["object_breaks"]["value"] == 0
    clip.instance[5, 5, 20:23] = 4
    assert clip.measure(tmp_path, "larger")["object_breaks"]["what"] == "object 4 begins"
    clip = Clip()
    clip.instance[5:] *= 9
    assert clip.measure(tmp_path, "another id")["object_breaks"] == finding(
        2 / PAIRS * 100, 2, 5, "object 1 ends, object 9 begins"
    )


def test_lost_faces(tmp_path):
    clip = Clip()
    clip.lost = {"missing": [1, 4, 5], "carried": [3]}
    assert clip.measure(tmp_path)["lost_faces"] == finding(4 / FRAMES, 3, 3, "missing 1, 4-5; carried 3")
    clip.lost = {"missing": [], "carried": []}
    assert clip.measure(tmp_path, "none lost")["lost_faces"] == finding(0, 0, 0)
