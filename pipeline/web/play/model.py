"""Prepares a trained model for `vid2vid play`: with an example, a camera, and a copy in ONNX that is kept."""

import json
import re
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np

from models.refiner import RefinedGenerator
from pipeline import params, paths, weights
from pipeline.engine.checkpoints.named_models import find_model
from pipeline.errors import InputError
from pipeline.inference import examples
from pipeline.inference.examples import ExampleMaps
from pipeline.inference.generator import is_custom
from pipeline.inference.loading import open_folder
from pipeline.inference.onnx import export
from pipeline.inference.onnx.step_module import StepByStep
from pipeline.io import outputs
from pipeline.maps.conditions.condition import Condition
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.preprocessing import Preprocessing
from pipeline.params.file import load_or_released
from pipeline.params.model_types import Ability, require_ability
from pipeline.preprocessing.camera import Camera, camera_for
from pipeline.runtime import fingerprint, hashing
from pipeline.runtime.progress import notice


class TrainedModel:
    """A model to play or to export to ONNX.

    `name`: see `load`. `size`: width and height of the frames; None = those of the training.

    Raises InputError if the type of the model lacks the `ability`.
    """

    def __init__(self, name: str, size: tuple[int, int] | None, ability: Ability = "play") -> None:
        folder = find_model(name)
        if is_custom(folder.networks):
            raise InputError(f"{name} has a custom generator, which play and --onnx cannot run: use synthesize")
        self.model, self._is_published = open_folder(folder), ability == "onnx"
        self.folder, self.model_type = self.model.folder, self.model.model_type
        self.entry, self.name, self.networks = self.folder.entry, self.folder.name, self.folder.networks
        has_own_example = not self.entry and not size and (self.networks / examples.FILE).is_file()
        self.shared = ExampleMaps.load(self.networks) if has_own_example else None
        """The example that came with a shared model."""
        if self.entry and size:
            raise InputError(
                f"--size: {self.name} is played at {self.entry.clips.width}x{self.entry.clips.height}, "
                "the size of its clips"
            )
        self.generator = self.model.generator
        if self.generator.network.takes_reference:
            raise InputError(f"{name} takes a reference frame, which play and --onnx cannot give it: use synthesize")
        self.kind: MapKind = self.generator.kind
        require_ability(self.model_type, ability, self.name)
        if isinstance(self.generator.network, RefinedGenerator) and not self._is_published:
            self._drop_refiner(self.generator.network)
        if self.folder.first_frames and not self._is_published:
            notice(
                f"{self.name} has not learned to begin a video, and its image generator is not used here, "
                "so the first frames are worse than those of `vid2vid synthesize`"
            )
        self.preprocessing = self.folder.preprocessing(self.kind)
        default_size = (256, 256) if self.kind.has(FaceCondition) else examples.SIZE  # the clips of faces are squares
        trained_size = (self.preprocessing.width, self.preprocessing.height) if self.preprocessing else default_size
        self.size = size or (self.shared.size if self.shared else trained_size)

    def _drop_refiner(self, network: RefinedGenerator) -> None:
        """The refiner is too slow to run live."""
        if network.coarse is None:
            raise InputError(
                f"{self.name} has only a refiner, which cannot be played: "
                "use `vid2vid synthesize`, or train a model with `vid2vid new --resolution low`"
            )
        network.refiner = None
        notice(
            f"{self.name} runs without its refiner here: frames are generated with a shorter side of about "
            f"{network.coarse_side} pixels, and upscaled. `vid2vid synthesize` gives the full detail"
        )

    def write(self, folder: Path, *, fast: bool = False) -> None:
        """Exports the model. `folder` must not exist yet. `fast`: see `export.write`."""
        export.write(self.generator, self.example(), folder, self.description(), fast=fast)

    def start(self, folder: Path) -> StepByStep:
        """Returns the model as it can run before it is exported. Writes all but the exported model to `folder`."""
        export.describe(self.generator, self.example(), folder, self.description() | {"converting": True})
        return StepByStep(self.generator, json.loads((folder / "model.json").read_text()))

    def example(self) -> ExampleMaps:
        if self.entry:
            self.folder.require_same_classes(self.kind)
            return (examples.for_export if self._is_published else examples.from_dataset)(self.name, self.kind)
        example = self.shared or examples.without_dataset(self.kind, *self.size)
        return replace(example, still=None) if self._is_published else example

    def description(self) -> dict[str, Any]:
        return {
            "name": self.name,
            "people": self.kind.shows_person,
            "canny": self._canny_thresholds(),
            "own": self.entry is not None,
        }

    def _canny_thresholds(self) -> list[float] | None:
        """Returns the thresholds with which a browser can find the edges of a camera picture by itself, or None."""
        if self.kind.only != EdgeCondition():
            return None
        section = self._camera_preprocessing(EdgeCondition(), *self.size).section(EdgeCondition.stage)
        if not section or section.backend != "canny":
            return None
        return [section.options.get("low", 100.0), section.options.get("high", 200.0)]

    def _camera_preprocessing(self, only: Condition, width: int, height: int) -> Preprocessing:
        """Returns how the maps of a camera are found."""
        if self.preprocessing:
            return self.preprocessing.model_copy(update={"width": width, "height": height})
        notice(
            f"{self.name} does not say how its {only.title} are found, so a camera uses {only.finder}: "
            "export it again to change that"
        )
        defaults = load_or_released().default_section(params.SECTIONS[only.stage]).model_dump()
        section = defaults | {"backend": only.finder, "options": {}}
        return Preprocessing(width=width, height=height, face_crop=None, stages={only.stage: section})

    def find_export(self) -> Path | None:
        """Returns the folder with the exported model.

        Returns None if the model, its size or the code that exports it has changed since.
        """
        folder = paths.weights() / "played" / self.name
        return folder if (folder / "key").is_file() and (folder / "key").read_text() == self._key() else None

    def export(self) -> Path:
        """Writes the exported model, and returns its folder."""
        weights.writable_folder()
        folder = paths.weights() / "played" / self.name
        written: list[Path] = []
        with outputs.writing_folder(folder, lambda out: written if (out / "key").is_file() else None) as unfinished:
            self.write(unfinished, fast=True)
            (unfinished / "key").write_text(self._key())
            written += [file.relative_to(unfinished) for file in unfinished.iterdir()]
        return folder

    def _key(self) -> str:
        code = {
            module: fingerprint.module_hash(module)
            for module in fingerprint.reached_modules("pipeline.inference.onnx.export")
        }
        used = ("generator.json", "generator.safetensors", *([examples.FILE] if self.shared else []))
        files = {name: hashing.file_sha256(self.networks / name) for name in used}
        return hashing.key_of({**code, **files, "size": self.size, "about": self.description()})

    def backdrop(self) -> Callable[[np.ndarray], np.ndarray] | None:
        """Returns `Model.backdrop` for the size at which the model is played."""
        return self.model.backdrop(*self.size)

    def camera(self, exported: Path) -> Camera | None:
        """Returns what finds the maps in a camera picture.

        Returns None for models that need maps that are not found in single pictures, such as labels.
        """
        if not self.kind.only or self.kind.palette or (self.preprocessing and self.preprocessing.unavailable):
            return None
        if self.kind.has(ExtraMapCondition):
            return None
        about = json.loads((exported / "model.json").read_text())
        preprocessing = self._camera_preprocessing(self.kind.only, about["width"], about["height"])
        statistics = self.folder.training_statistics(self.kind) if preprocessing == self.preprocessing else {}
        return camera_for(self.kind.only, preprocessing, statistics)


def parse_size(text: str | None) -> tuple[int, int] | None:
    """Returns the width and height in the option --size."""
    if text is None:
        return None
    if not (match := re.fullmatch(r"(\d{2,4})x(\d{2,4})", text)):
        raise InputError(f"--size {text}: write WIDTHxHEIGHT, such as 256x128")
    return int(match[1]), int(match[2])
