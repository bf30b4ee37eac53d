"""The reference frames that a user gives to a model, and their guidance for the frames of a shot."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from numbers import Integral
from pathlib import Path

import numpy as np

from pipeline.errors import InputError
from pipeline.io import folders, images
from pipeline.io.file_order import likeliest_numbers
from pipeline.io.images.files import filter_images
from pipeline.io.images.pixels import Picture
from pipeline.params.clips import has_similar_shape
from pipeline.preprocessing.clips.fit import fit_picture
from pipeline.preprocessing.conditions.maps import MapKind
from pipeline.preprocessing.conditions.reference import MapTracker, guidance, without_reference
from pipeline.runtime.progress import notice

GUIDANCE = "reference/guidance"
"""The key of the guidance among the maps of a frame. No map can have this name."""


@dataclass(frozen=True)
class References:
    images: Mapping[int, np.ndarray | Path] = field(default_factory=dict)
    """The images or their files, by frame index."""
    numbers: Sequence[int] | None = None
    """The numbers by which the user knows the frames; None = their indices."""

    def warn_of_shot_without(self, t: int) -> None:
        number = self.numbers[t] if self.numbers else t
        problem = f"the shot from frame {number} begins without a reference" if self.images else "there is no reference"
        remedy = f"add frame_{number:04d}.png to a folder of references" if self.images else "add --reference IMAGE"
        notice(f"warning: {problem}, so the result will be mostly grey: {remedy}")


GivenReference = np.ndarray | str | Path | Mapping[int, np.ndarray | str | Path] | References


@dataclass
class ActiveReference:
    image: Picture
    tracker: MapTracker = field(default_factory=MapTracker)


@dataclass
class ShotGuide:
    """The reference of a shot, from the frame that has one until the next reference or cut."""

    active: ActiveReference | None = None

    def add_guidance(
        self, frames: Iterable[dict[str, np.ndarray]], kind: MapKind, references: References, start: int
    ) -> Iterator[dict[str, np.ndarray]]:
        """Yields the maps of each frame with its GUIDANCE. `start`: the number of the first one in the video."""
        for t, maps in enumerate(frames, start):
            height, width = maps[kind.conditions[0].name].shape[:2]
            if t in references.images:
                self.active = ActiveReference(_fitted(references.images[t], t, (width, height)))
            added = without_reference(height, width)
            if self.active:
                motion = self.active.tracker.advance(maps, kind)
                if self.active.tracker.is_after_cut:
                    references.warn_of_shot_without(t)
                    self.active = None
                else:
                    added = guidance(self.active.image, motion)
            yield maps | {GUIDANCE: added}


def by_frame(given: GivenReference, numbers: Sequence[int] | None = None) -> References:
    """Takes an image or a file for the first frame, a folder of numbered images, or either by the frame's index.

    `numbers`: those by which the files of a folder name the frames; None = they count from 0.
    """
    if isinstance(given, References):
        return given
    if isinstance(given, str | Path) and Path(given).expanduser().is_dir():
        return References(_in_folder(Path(given).expanduser(), numbers), numbers)
    by_index = given if isinstance(given, Mapping) else {0: given}
    if not by_index or not all(isinstance(t, Integral) and t >= 0 for t in by_index):
        raise InputError(f"the keys of the references are {list(by_index)}, but must be frame numbers from 0")
    return References({t: _checked(image, t) for t, image in by_index.items()}, numbers)


def _in_folder(folder: Path, numbers: Sequence[int] | None) -> dict[int, np.ndarray | Path]:
    references: dict[int, np.ndarray | Path] = {}
    for name in filter_images(folders.list_files(folder)):
        number = next(iter(likeliest_numbers(name)), None)
        if number is None:
            raise InputError(f"{folder / name}: a reference needs the number of its frame, as in frame_0050.png")
        if numbers is not None and number not in numbers:
            raise InputError(f"{folder / name}: the frames are {numbers[0]} to {numbers[-1]}: rename or remove it")
        t = number if numbers is None else numbers.index(number)
        if t in references:
            raise InputError(f"{references[t]} and {folder / name} are references for the same frame: remove one")
        references[t] = _checked(folder / name, t)
    if not references:
        raise InputError(f"{folder} has no images: add a reference such as frame_0000.png")
    return references


def _checked(image: np.ndarray | str | Path, t: int) -> np.ndarray | Path:
    if isinstance(image, str | Path):
        if not (file := Path(image).expanduser()).is_file():
            raise InputError(f"{image}: no such folder or file")
        images.read_layer(file)  # a damaged file must not stop a long video in the middle
        return file
    rgb = np.asarray(image)
    if rgb.dtype != np.uint8 or rgb.shape[2:] != (3,):
        raise InputError(f"the reference of frame {t} is {rgb.dtype} {rgb.shape}, but must be RGB: uint8 (h, w, 3)")
    return rgb


def _fitted(image: np.ndarray | Path, t: int, size: tuple[int, int]) -> Picture:
    """Scales and crops a reference as the frames of a video are. Transparent parts become black."""
    rgb, name = image, f"the reference of frame {t}"
    if isinstance(image, Path):
        rgb, alpha = images.read_layer(image)
        rgb, name = rgb if alpha is None else images.composite_on_black(rgb, alpha), str(image)
    assert isinstance(rgb, np.ndarray)
    height, width = rgb.shape[:2]
    if not has_similar_shape((width, height), size):
        notice(f"warning: {name} is {width}x{height}, but the maps are {size[0]}x{size[1]}, so it is cropped")
    return np.ascontiguousarray(fit_picture(rgb, *size))
