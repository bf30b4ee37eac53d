"""A trained model that turns videos or maps into frames: what `vid2vid.load` returns.

MapModel is that of the paper, and each application has its own. Importing this module does not import torch.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Mapping
from copy import copy
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

from pipeline import params
from pipeline.errors import InputError
from pipeline.inference.folder import ModelFolder
from pipeline.inference.references import GivenReference, References, by_frame
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture, resized
from pipeline.io.recording import Recording, read_video
from pipeline.maps.conditions.maps import MapKind, Maps
from pipeline.maps.converter import MapConverter, Size
from pipeline.maps.labels import GivenPalette
from pipeline.params.file import load_or_released
from pipeline.params.model_types import ModelType, require_ability

if TYPE_CHECKING:
    from pipeline.inference.generator import TrainedGenerator
    from pipeline.inference.stream import Stream

GivenMaps = Iterable[Any] | Mapping[str, Iterable[Any]]
"""Arrays or tensors: for each frame its only map or a dictionary, or by name the maps of all frames."""


@dataclass(frozen=True)
class Options:
    """See `Model.translate`."""

    seed: int
    face: int | None
    whole_frame: bool


@dataclass(frozen=True)
class StoredClip:
    """A test clip, and all that earlier stages have stored for generating it."""

    folder: Path
    maps: Maps
    root: Path
    """The folder of the raw files."""
    image_generator: Path
    """The folder of the model for first frames. It is only read if `synthesize.first_frame` is image_generator."""
    real_flow: Path | None
    """The folder with the clip's optical flow, if the generator sees it."""
    converted_size: Size | None = None
    """If set, the maps are of another dataset. They are converted to the model's classes, and to this size."""
    frames: range | None = None
    """Those to generate. None = the longest run in which its maps lack no face or person."""

    def real_frames(self, frames: range) -> np.ndarray:
        """Returns the frames at the size of the generator's maps."""
        rgb = arrays.reading(self.folder / "frames.zip")["rgb"][frames.start : frames.stop]
        return np.array([resized(one, self.converted_size) for one in rgb], np.uint8) if self.converted_size else rgb


class Model(ABC):
    shows_footage = False
    """Whether results are the footage itself, with changes."""
    frames_file = "frames.zip"
    """In the folder of a clip: the frames that have the size of the results."""

    def __init__(self, folder: ModelFolder, model_type: ModelType, device: str) -> None:
        self.folder = folder
        self.name = folder.name
        self.model_type = model_type
        self.device = device
        self.reference_frames = References()

    @property
    def task(self) -> ModelType:
        """The name of `model_type` in the Python API."""
        return self.model_type

    @cached_property
    def generator(self) -> TrainedGenerator:
        from pipeline.inference.generator import TrainedGenerator  # imports torch

        return TrainedGenerator(self.folder.networks, self.device, self.folder.generator_file)

    @property
    def kind(self) -> MapKind:
        return self.generator.kind

    @property
    def full_size(self) -> tuple[int, int] | None:
        """Width and height of the results, if these are larger than the maps."""
        return None

    def photographs(self) -> list[str]:
        """Returns sentences for the model card that say which of the model's files hold real pictures."""
        return []

    def training_size(self) -> Size | None:
        """Returns the width and height of the training clips, if they are known."""
        return None

    def __repr__(self) -> str:
        size = self.training_size()
        return f"<model {self.name}: {self.kind} to video{f', trained at {size[0]}x{size[1]}' if size else ''}>"

    def with_reference[M: Model](self: M, reference: GivenReference, *, check: bool = True) -> M:
        """Returns a model whose videos look like this frame. It must have been trained with `new --reference`.

        `reference` shows the first frame: an RGB array, or an image file.
        For later frames and shots, give a dictionary of these by the frame's number, or a folder of numbered images.
        Frames count from 0. Without `check`, shots whose reference is missing or does not fit are generated, too.
        """
        if not self.generator.network.takes_reference:
            raise InputError(f"{self.name} takes no reference frame: train a model with `vid2vid new --reference`")
        guided = copy(self)
        guided.reference_frames = by_frame(reference)
        if not check:
            guided.reference_frames = replace(guided.reference_frames, check=False)
        return guided

    def translate(
        self,
        frames: Iterable[np.ndarray] | str | Path,
        *,
        seed: int = 0,
        face: int | None = None,
        whole_frame: bool = False,
    ) -> Iterator[Picture]:
        """Yields a generated frame for each RGB frame of a video.

        `seed` changes how objects look, if the model was trained with `train.appearance`.
        It also seeds the random numbers of a custom generator.
        `face`: which of several faces to follow, counted from 1 on the left; None = the largest.
        `whole_frame`: put the face of a portrait into the whole picture of its footage.
        """
        video = self.read(Path(frames).expanduser()) if isinstance(frames, str | Path) else frames
        return self._translate(video, self.options(seed, face, whole_frame))

    def read(self, path: Path) -> Iterable[np.ndarray]:
        """Opens a video, or a folder with its frames, as the input of `translate`."""
        return read_video(path)

    def translate_for_writing(self, recording: Recording, options: Options) -> Iterator[np.ndarray]:
        """Yields frames as `translate` does, but they may be floats from 0 to 255 if the footage has over 8 bits."""
        return self._translate(recording, options)

    def options(self, seed: int, face: int | None, whole_frame: bool) -> Options:
        """Returns the options of `translate`. Raises InputError for those that this model does not have."""
        if whole_frame:
            require_ability(self.model_type, "whole_frame", self.name, maps=str(self.kind))
        if face is not None:
            preprocessing = self.folder.preprocessing(self.kind)
            if not (preprocessing and preprocessing.face_crop):
                raise InputError(f"--face is for models that track a face, but {self.name} does not")
        return Options(seed, face, whole_frame)

    @abstractmethod
    def _translate(self, frames: Iterable[np.ndarray], options: Options) -> Iterator[Picture]: ...

    @abstractmethod
    def generate(
        self, maps: GivenMaps, *, seed: int = 0, full_size: bool = False, palette: GivenPalette = ""
    ) -> Iterator[Picture]:
        """Yields a frame for the maps of each frame.

        These are a dictionary such as {"label": ..., "edge": ...}, or the only map that is needed.

        `maps` may also be one dictionary with the maps of all frames. Frames have the size of the maps.
        With `full_size`, they have that of the footage, which needs a model with `clips.full_size`.
        Portraits and edits always have that size.
        `palette`: that of the labels, as for `synthesize --palette`, or the name of each id. By default, the model's.
        """

    @abstractmethod
    def write_clip(self, clip: StoredClip, out: Path, p: params.Synthesize, made_by: dict[str, Any]) -> None:
        """Writes the result of the stage `synthesize` for one clip to the folder `out`."""

    def backdrop(self, width: int, height: int) -> Callable[[Picture], Picture] | None:
        """Returns a function that adds the background to a frame, or None if frames have their own.

        `vid2vid play` uses it.
        """
        return None

    def stream(self, *, seed: int = 0, palette: GivenPalette = "", compile: bool = False) -> Stream:
        """Returns a function that takes the maps of one frame or {"rgb": frame}, and returns the generated frame.

        `palette`: see `generate`. `compile`: on a GPU, the first frame may wait minutes for the compiler.
        """
        raise InputError(f"{self.name} has no stream, which is for models of maps: call `generate` or `translate`")

    def map_converter(
        self,
        palette: GivenPalette = "",
        size_for: Callable[[int, int], Size] = lambda *size: size,
        *,
        kind: MapKind | None = None,
        full_size: Size | None = None,
    ) -> MapConverter:
        """Returns what converts the maps of users: all, or those of `kind`. See MapConverter for the arguments."""
        from pipeline.inference.generate import require_large_enough  # imports torch

        def checked_size(width: int, height: int) -> Size:
            size = size_for(width, height)
            require_large_enough(size[::-1], self.generator, "the maps")
            return size

        preprocessing = self.folder.preprocessing(self.kind)
        return MapConverter(
            kind or self.kind,
            self.name,
            palette=palette,
            size_for=checked_size,
            full_size=full_size,
            options=preprocessing.extra_map_options if preprocessing else None,
            tracked_pixels=max(1, self.min_instance_pixels) if self.generator.mixtures else None,
        )

    @property
    def min_instance_pixels(self) -> int:
        """Smaller regions of labels get no instance, if the user gives none."""
        entry = self.folder.entry
        return (entry.instances if entry else load_or_released().default_section(params.Instances)).min_pixels

    def _convert_maps(self, video: GivenMaps, palette: GivenPalette = "") -> Iterator[dict[str, np.ndarray]]:
        return map(self.map_converter(palette), by_frames(video))


def by_frames(video: GivenMaps) -> Iterable[Any]:
    """Turns the frames of each map into the maps of each frame."""
    if not isinstance(video, Mapping):
        return video
    return (dict(zip(video, frame, strict=True)) for frame in zip(*video.values(), strict=True))
