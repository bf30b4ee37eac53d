"""The reference frames that a user gives to a model."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from numbers import Integral
from pathlib import Path

import cv2
import numpy as np

from pipeline.errors import InputError
from pipeline.io import folders, images
from pipeline.io.file_order import likeliest_numbers
from pipeline.io.images.files import filter_images, notice_other_photos
from pipeline.io.images.pixels import Picture
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.reference import NEUTRAL
from pipeline.params.clips import has_similar_shape
from pipeline.runtime.hashing import file_sha256
from pipeline.runtime.progress import notice
from pipeline.vision.fitting import fit_picture

PREFIX = "reference/"
"""Among the maps of a frame, the keys of the reference begin with this. No map can have such a name."""
GUIDANCE, UNWARPED, UNWARPED_MAPS = (PREFIX + name for name in ("guidance", "image", "maps/"))
DARK_LINE = 48
"""In levels. A darker line is hard to see on black."""
OR_SKIP_CHECK = "or add --no-reference-check (in Python: check=False) to generate it anyway"


@dataclass(frozen=True)
class References:
    images: Mapping[int, np.ndarray | Path] = field(default_factory=dict)
    """The images or their files, by frame index."""
    numbers: Sequence[int] | None = None
    """The numbers by which the user knows the frames; None = their indices."""
    check: bool = True
    """Whether to refuse an image that does not fit its frame, and a shot without an image."""

    def read(self, t: int) -> Picture:
        if not isinstance(given := self.images[t], Path):
            return given
        rgb, alpha = images.read_layer(given)
        return rgb if alpha is None else _opaque(rgb, alpha)

    def fitted(self, t: int, size: tuple[int, int]) -> Picture:
        """Returns the reference of a frame, scaled and cropped as the frames of a video are."""
        rgb = self.read(t)
        height, width = rgb.shape[:2]
        if not has_similar_shape((width, height), size):
            notice(
                f"warning: {self.name(t)} is {width}x{height}, but the maps are {size[0]}x{size[1]}, "
                f"so it is cropped: if it is stretched or has bars, scale or crop it to {size[0]}x{size[1]}"
            )
        return np.ascontiguousarray(fit_picture(rgb, *size))

    def hashes(self) -> dict[int, str]:
        """Returns a hash of each file, by frame index."""
        return {t: file_sha256(file) for t, file in self.images.items() if isinstance(file, Path)}

    def misfit_error(self, t: int) -> InputError:
        return InputError(
            f"{self.name(t)} does not fit frame {self._number(t)}, so the result would be distorted: use an image "
            f"that matches that frame, or `vid2vid new --task edit` if you have the real video, {OR_SKIP_CHECK}"
        )

    def missing_error(self, t: int) -> InputError:
        number = self._number(t)
        problem = f"the shot from frame {number} begins without a reference" if self.images else "there is no reference"
        remedy = f"add frame_{number:04d}.png to a folder of references" if self.images else "add --reference IMAGE"
        if number == 0 and 1 in self.images:
            remedy = f"frames count from 0, so if {self.name(1)} shows the first frame, subtract 1 from each number"
        return InputError(f"{problem}, so the result would be mostly grey: {remedy}, {OR_SKIP_CHECK}")

    def _number(self, t: int) -> int:
        return self.numbers[t] if self.numbers else t

    def name(self, t: int) -> str:
        return str(self.images[t]) if isinstance(self.images[t], Path) else f"the reference of frame {t}"


GivenReference = np.ndarray | str | Path | Mapping[int, np.ndarray | str | Path] | References


def unwarped(image: Picture, maps: Mapping[str, np.ndarray]) -> dict[str, np.ndarray]:
    """Returns the reference and its own maps, by their keys among the maps of a frame."""
    return {UNWARPED: image} | {UNWARPED_MAPS + name: values for name, values in maps.items()}


def blank_unwarped(kind: MapKind, height: int, width: int) -> dict[str, np.ndarray]:
    """Returns a grey image with empty maps, for frames without a reference."""
    return unwarped(np.full((height, width, 3), NEUTRAL, np.uint8), kind.blank(height, width))


def by_frame(given: GivenReference, numbers: Sequence[int] | None = None) -> References:
    """Returns the references by the index of their frame.

    `given`: an image or a file for the first frame, a folder of numbered images, or either by the frame's index.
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
    names = folders.list_files(folder)
    notice_other_photos(folder, names)
    for name in filter_images(names):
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


def _opaque(rgb: Picture, alpha: np.ndarray) -> Picture:
    """Fills transparent parts with black, as in videos, or with white if black would hide the lines around them."""
    is_clear = (alpha < 128).astype(np.uint8)
    rim = rgb[cv2.dilate(is_clear, np.ones((3, 3), np.uint8)) > is_clear]
    if len(rim) and np.median(rim.max(axis=-1)) < DARK_LINE:
        return 255 - images.composite_on_black(255 - rgb, alpha)
    return images.composite_on_black(rgb, alpha)
