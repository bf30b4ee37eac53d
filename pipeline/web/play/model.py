"""Which model to play: that of a data set, or a folder with a trained one."""

import json
import shutil
from pathlib import Path
from typing import Any

from pipeline import fingerprint, params, paths, weights
from pipeline.conditions.maps import FACE_CHANNELS, MapKind
from pipeline.errors import InputError, did_you_mean
from pipeline.extraction import pose_map
from pipeline.io import outputs
from pipeline.params.file import load
from pipeline.play import camera
from pipeline.play.camera import Camera
from pipeline.synthesis.body_fit import trained_points
from pipeline.synthesis.pretrained import networks_in
from pipeline.trained import examples
from pipeline.trained.examples import Example
from pipeline.trained.generator import TrainedGenerator
from pipeline.trained.onnx import export
from pipeline.trained.step import StepByStep
from pipeline.trained.video_maps import for_new_video

FACE_ENLARGE = 2.2
CANNY = params.Edges(backend="canny", options={}, carry=0, missing="cut", smooth=0.0)
MEDIAPIPE = params.Pose(backend="mediapipe", options={}, people=1, batch_size=1, carry=0, missing="cut")
"""For the cameras of models whose data set is not in this project."""


def find(name: str) -> tuple[params.Entry | None, str, Path]:
    """Returns the settings of the data set if the model has one in this project, its name, and the folder with the weights.

    `name` is a data set, `data/NAME/train`, another folder, or hf:OWNER/MODEL.
    """
    known, path = load(paths.PARAMS) if paths.PARAMS.is_file() else None, Path(name)
    dataset = path.parent.name if path == paths.stage(path.parent.name, "train") else name
    if known and dataset in known.datasets():
        networks = networks_in(paths.stage(dataset, "train"))
        if not (networks / "generator.json").is_file():
            raise InputError(f"{dataset} has no trained model yet: `vid2vid run {dataset}` trains one")
        return known.entry(dataset), dataset, networks
    networks = networks_in(name)
    if not networks.is_dir():
        near = did_you_mean(name, known.datasets() if known else [])
        raise InputError(f"{name} is neither a data set nor the folder of a model{near}")
    return None, path.name, networks


class TrainedModel:
    """`name`: see `find`. `size`: width and height of the frames; None = those of the data set."""

    def __init__(self, name: str, size: tuple[int, int] | None) -> None:
        self.entry, self.name, self.networks = find(name)
        self.shared = None if self.entry or size or not (self.networks / examples.FILE).is_file() else Example.load(self.networks)
        if self.entry and size:
            raise InputError(f"--size: {self.name} is played at {self.entry.clips.width}x{self.entry.clips.height}, the size of its clips")
        self.generator = TrainedGenerator(self.networks, "cpu")
        self.kind: MapKind = self.generator.kind
        usual_size = (256, 256) if self.kind.edges == FACE_CHANNELS else examples.SIZE  # the clips of faces are squares
        self.size = size or (self.shared.size if self.shared else usual_size)

    def write(self, folder: Path, *, fast: bool = False) -> None:
        """Exports the model. `folder` must not exist yet. `fast`: see `export.write`."""
        export.write(self.generator, self._example(), folder, self._about(), fast=fast)

    def start(self, folder: Path) -> StepByStep:
        """Returns the model as it can run before it is exported. Writes all but the exported model to `folder`."""
        export.describe(self.generator, self._example(), folder, self._about() | {"converting": True})
        return StepByStep(self.generator, json.loads((folder / "model.json").read_text()))

    def _example(self) -> Example:
        if self.entry:
            return examples.of_dataset(self.name, self.kind)
        return self.shared or examples.without_dataset(self.kind, *self.size)

    def _about(self) -> dict[str, Any]:
        people = self.kind.edges == FACE_CHANNELS or self.kind.pose > 0
        return {"name": self.name, "people": people, "canny": self._canny(), "own": self.entry is not None}

    def _canny(self) -> list[float] | None:
        """The thresholds with which a browser can find the edges of a camera picture by itself."""
        section = self.entry.edges if self.entry else CANNY
        if section.backend != "canny" or self.kind != MapKind(None, instances=False, edges=1, pose=0):
            return None
        return [section.options.get("low", 100.0), section.options.get("high", 200.0)]

    def exported(self) -> Path | None:
        """Returns the folder with the exported model, or None if the model, its size or the code that exports it has changed since."""
        folder = paths.weights() / "played" / self.name
        return folder if (folder / "key").is_file() and (folder / "key").read_text() == self._key() else None

    def export(self) -> Path:
        """Writes the exported model, and returns its folder."""
        weights.writable_folder()
        folder = paths.weights() / "played" / self.name
        with outputs.replacing(folder) as unfinished:
            self.write(unfinished, fast=True)
            (unfinished / "key").write_text(self._key())
            shutil.rmtree(folder, ignore_errors=True)
        return folder

    def _key(self) -> str:
        code = {module: fingerprint.module_hash(module) for module in fingerprint.reached_modules("pipeline.trained.onnx.export")}
        used = ("generator.json", "generator.safetensors", *([examples.FILE] if self.shared else []))
        files = {name: fingerprint.file_sha256(self.networks / name) for name in used}
        return fingerprint.key_of({**code, **files, "size": self.size, "dataset": self.entry is not None})

    def camera(self, exported: Path) -> Camera | None:
        """Returns None for models that need maps that are not found in single pictures, such as labels."""
        only_keypoints = self.kind.pose == pose_map.channels(surface=False, keypoints=True) and not self.kind.edges
        if self.kind.palette or (self.kind.pose and not only_keypoints):
            return None
        about = json.loads((exported / "model.json").read_text())
        size = about["width"], about["height"]
        if self.kind.pose:
            section = for_new_video(self.entry.pose) if self.entry else MEDIAPIPE
            return camera.person_camera(section, trained_points(self.name) if self.entry else None, *size)
        if self.kind.edges == FACE_CHANNELS:
            source = self.entry.source if self.entry else None
            return camera.face_camera(source.face_enlarge if isinstance(source, params.FaceForensics) else FACE_ENLARGE, *size)
        return camera.edge_camera(for_new_video(self.entry.edges) if self.entry else CANNY, *size)
