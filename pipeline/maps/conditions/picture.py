"""Pictures: the frames of ordinary video, as uint8 `h w 3`.

A model that sees them learns an edit: see vid2vid_apps/edit/.
"""

from dataclasses import dataclass

import numpy as np

from pipeline import params
from pipeline.io.images.pixels import Picture
from pipeline.maps.conditions import condition
from pipeline.maps.conditions.transform import Frames, Transform


@dataclass(frozen=True)
class InputVideo(condition.Condition):
    stage = "picture"  # the stage `clips` writes picture.zip
    name = "picture"
    title = "pictures"

    @property
    def channels(self) -> int:
        return 3

    def augment(self, maps: Frames, transform: Transform) -> np.ndarray:
        return transform.rgb(maps)

    def draw(self, frame_map: np.ndarray) -> list[Picture]:
        return [frame_map]

    def stages(self, entry: params.Entry) -> dict[str, params.Backend]:
        return {}
