"""A portrait on the page of `vid2vid play`. It runs in PyTorch and OpenCV, and needs no conversion."""

import json
import zlib
from collections import deque
from pathlib import Path
from typing import Any

import numpy as np
from starlette.applications import Starlette

from pipeline.io.images.pixels import Picture, resized
from pipeline.maps.conditions.condition import TrainingStatistics
from pipeline.maps.conditions.landmarks import Landmarks
from pipeline.maps.keypoints import face_shape
from pipeline.vision import visualize
from pipeline.web.play.server import Player, application
from vid2vid_apps.portrait.animation import Animation
from vid2vid_apps.portrait.driving import HEAD, Driving, measure_face
from vid2vid_apps.portrait.model import PortraitModel

EXAMPLE_FRAMES = 120
RATE = 25
"""Frames per second, if a model does not know those of its footage."""
REMEMBERED = 300
"""Number of pictures of a camera that say what is usual for the face before it."""
STEADY = 0.6
"""How much the head keeps of its last place and turn in each picture. The expression follows at once."""


def make_application(model: PortraitModel, folder: Path) -> Starlette:
    live = LivePortrait(model.name, model.animation, folder, model.folder.training_statistics(model.kind))
    return application(folder, live.camera, Player(live))


class LivePortrait:
    """Has the interface of an exported model: see run_model.py."""

    def __init__(self, name: str, animation: Animation, folder: Path, statistics: TrainingStatistics) -> None:
        """Writes the description and the example to `folder`."""
        self.animation, self.state = animation, dict[str, np.ndarray]()
        self._driving = Driving(animation.references.filmed)
        self._seen = deque[np.ndarray](maxlen=REMEMBERED)
        example = animation.references.filmed[:EXAMPLE_FRAMES].astype(np.float32)
        inputs = {"landmarks": {"type": "float32", "count": len(example), "shape": [68, 2]}}
        self.about: dict[str, Any] = {
            "name": name,
            "inputs": inputs,
            "width": animation.side,
            "height": animation.side,
            "frames_per_second": float(statistics.get("frames_per_second", RATE)),
        }
        self.about |= {"people": True, "still": True, "classes": [], "things": 0}
        (folder / "landmarks.bin").write_bytes(zlib.compress(example.tobytes()))
        (folder / "model.json").write_text(json.dumps(self.about))
        most_typical = (
            animation.references.distances(np.median(animation.references.filmed, axis=0)).sum(axis=0).argmin()
        )
        visualize.save(folder / "still.png", animation.references.rgb[most_typical])

    def frame(self, **maps: np.ndarray) -> Picture:
        points = maps["landmarks"].astype(np.float64)
        self.state = {"choice": self.animation.choose_references(points, self.state.get("choice"))}
        return self.animation.compose(*self.animation.predict_mix(points, self.state["choice"]))

    def camera(self, rgb: Picture) -> tuple[dict[str, np.ndarray], Picture]:
        """Returns the portrait's landmarks for the face in the picture, and a drawing of them."""
        now = measure_face(Landmarks.find_in_largest_face(rgb).astype(np.float64))
        if self._seen:
            now[HEAD] = STEADY * self._seen[-1][HEAD] + (1 - STEADY) * now[HEAD]
        self._seen.append(now)
        (points,) = self._driving.landmarks(now[None], np.stack(self._seen))
        drawing = Landmarks().draw(face_shape.masks(points, 256))[0]
        return {"landmarks": points}, resized(drawing, (self.animation.side,) * 2)
