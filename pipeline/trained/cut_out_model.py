"""The model of a cut-out person. It generates a box around them, before a screen of one colour, and puts that into their scene."""

from collections.abc import Callable, Iterator
from itertools import count
from pathlib import Path

import numpy as np

from pipeline import paths
from pipeline.clips.figure import boxes, screen
from pipeline.clips.figure.screen import Scene
from pipeline.conditions.maps import Maps
from pipeline.conditions.pose import fit_poses
from pipeline.conditions.preprocessing import Preprocessing
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.progress import notice
from pipeline.trained.map_model import MapModel
from pipeline.trained.model import StoredClip


class PosesInScene(Maps):
    """Poses in the coordinates of a box, and the scene that says where the box is in each frame."""

    def __init__(self, maps: Maps, scene: Scene) -> None:
        super().__init__(**maps.folders)
        self.scene = scene


class CutOutModel(MapModel):
    def maps_of_clip(self, clip: str) -> Maps:
        maps = super().maps_of_clip(clip)
        scene = Scene.of(paths.stage(self.name, "clips") / clip)
        return PosesInScene(maps, scene) if scene else maps

    def backdrop(self, width: int, height: int) -> Callable[[Picture], Picture]:
        """Replaces the screen by the background where the person usually stands."""
        statistics = self.folder.training_statistics(self.kind)
        behind = boxes.cut(statistics["background"], np.median(statistics["boxes"], axis=0), width, height)
        return lambda rgb: screen.keyed(rgb, behind, statistics["screen"])

    def _fit(self, maps: Maps, preprocessing: Preprocessing, folder: Path) -> Maps:
        """Fits the poses to the person in the whole frame of the training. Then a box follows them."""
        statistics = self.folder.training_statistics(self.kind)
        background, box_size = statistics["background"], (preprocessing.width, preprocessing.height)
        trained = boxes.out_of(statistics["body_points"], statistics["boxes"], *statistics["box_size"].tolist())
        cuts = arrays.reading(folder / "frames.zip").attributes["cuts"]
        fitted = fit_poses(maps.files()["pose"], trained, cuts=cuts, size=box_size, width=background.shape[1])

        people = np.asarray(fitted.arrays["keypoints"])
        around = boxes.following(_held(people[:, 0]))
        in_boxes = (boxes.keypoints_in(one, box, *box_size) for one, box in zip(people, around, strict=True))
        arrays.write(folder / "fitted.zip", fitted.attributes, **{**fitted.arrays, "keypoints": in_boxes})
        (folder / "fitted.zip").replace(folder / "pose.zip")
        notice(fitted.description)

        bars = statistics["bars"].tolist() if "bars" in statistics else ()
        rounded = around.round(screen.BOX_DECIMALS).astype(np.float64)  # as in a stored clip
        return PosesInScene(maps, Scene(background, statistics["screen"], rounded, bars))

    def _generate_video(self, maps: Maps, seed: int, first_frames: np.ndarray | None) -> Iterator[Picture]:
        """Poses from files have no scene, so their frames show the box and the screen."""
        made = super()._generate_video(maps, seed, first_frames)
        return map(maps.scene.whole, made, count()) if isinstance(maps, PosesInScene) else made

    def _shown(self, clip: StoredClip, frames: range, made: Iterator[Picture], out: Path) -> Iterator[Picture]:
        scene = Scene.of(clip.folder)
        assert scene, "each clip of a cut-out person has a scene"
        return map(scene.whole, made, count(frames.start))


def _held(keypoints: np.ndarray) -> np.ndarray:
    """Repeats the last pose in frames without one, so that its box stays in place, too."""
    is_found = keypoints.any(axis=(1, 2))
    return keypoints[is_found][np.maximum(is_found.cumsum() - 1, 0)]
