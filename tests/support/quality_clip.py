"""A clip with known quality measures."""

from pathlib import Path

import numpy as np

from pipeline.context import StageContext
from pipeline.io import arrays
from pipeline.maps.conditions.maps import Maps
from pipeline.preprocessing.dataset import quality

HEIGHT, WIDTH, FRAMES = 40, 60, 8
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
