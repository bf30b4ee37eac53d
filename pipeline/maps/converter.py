"""Converts the maps that users give, as arrays, tensors or decoded files, to those that a model has learned from."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

import cv2
import numpy as np

from pipeline.errors import InputError, MixedSizes
from pipeline.io.images.pixels import Picture
from pipeline.maps import values
from pipeline.maps.conditions.condition import Condition
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.instances import InstanceCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.labels import GivenPalette, LabelConverter
from pipeline.params.extra_maps import INPUT
from pipeline.runtime.progress import notice
from pipeline.vision.boxes import Box
from pipeline.vision.fitting import cropped_share, fit_map, fit_picture, fit_smoothly

Size = tuple[int, int]
"""Width and height."""
FAR_SIZE = 1.5
"""Maps that are this many times as large or as small as those of the training give worse frames."""
LEAST_EDGE = 32
"""Thin lines become grey when they are scaled down. Brighter pixels than this, or than half of one line, are a line."""
SAME_VIEW = 0.05
"""The maps of a frame may differ in their resolution, but in their aspect ratio only by this share."""


class MapConverter:
    """Converts the frames of a video one after the other. It returns new arrays, so the caller may reuse its own."""

    def __init__(
        self,
        kind: MapKind,
        model: str,
        *,
        palette: GivenPalette = "",
        size_for: Callable[[int, int], Size] = lambda *size: size,
        full_size: Sequence[int] | None = None,
        options: Mapping[str, Mapping[str, Any]] | None = None,
        tracked_pixels: int | None = None,
    ) -> None:
        """`size_for` gets the size of a shot's maps, and returns that of the converted ones.

        `full_size`: see `clips.full_size`. `options`: those of the backend of each extra map.
        `tracked_pixels`: see LabelConverter.
        """
        if palette and not kind.palette:
            raise InputError(f"{model} was trained on {kind}, which have no classes: leave out the palette")
        self._kind, self._model, self._size_for, self._full_size = kind, model, size_for, full_size
        self._options = options or {}
        self._labels = kind.palette and LabelConverter(
            kind.palette, palette, has_instances=kind.has(InstanceCondition), tracked_pixels=tracked_pixels
        )
        self._unjudged = {one.name for one in kind if isinstance(one, ExtraMapCondition)}
        self._unwarned, self._num_frames = set(self._unjudged), 0
        self.last_sizes: tuple[Size, Size] | None = None
        """The `sizes` of the last converted frame, which may be of an earlier shot."""
        self.reset()

    def reset(self) -> None:
        """Begins a shot, which may have another size."""
        self.sizes: tuple[Size, Size] | None = None
        """Those of the shot's given and converted maps."""
        if self._labels:
            self._labels.reset()

    def __call__(self, given: Any, source: str = "") -> dict[str, np.ndarray]:
        """`given`: the maps by name, or the only one that is needed. `source` names the frame in messages."""
        maps, kind = self.by_name(given), self._kind
        what = {name: source or f"{name} of frame {self._num_frames}" for name in maps}
        channels = {one.name: one.channels if one.encoding in ("levels", "values") else 3 for one in kind}
        images = {name: values.as_image(maps[name], what[name], channels[name]) for name in maps}
        _, size = sizes = self._sizes(images, what)
        converted = {
            one.name: self._convert(images[one.name], one, size, what[one.name])
            for one in kind
            if one.encoding in ("levels", "values")
        }
        if self._labels:
            label, instance = (self._scaled(images.get(name), size) for name in ("label", "instance"))
            converted |= self._labels(label, instance, what["label"])
        self.sizes, self.last_sizes, self._num_frames = sizes, sizes, self._num_frames + 1
        return {one.name: converted[one.name] for one in kind}

    def by_name(self, given: Any) -> dict[str, Any]:
        names = [condition.name for condition in self._kind]
        maps = given if isinstance(given, Mapping) else {names[0]: given}
        optional = {"instance"} if self._labels else set()
        present = {name for name in maps if maps[name] is not None}
        if not set(names) - optional <= present <= set(names):
            wanted = ", ".join(f"{name} (optional)" if name in optional else name for name in names)
            raise InputError(
                f"{self._model} was trained on {self._kind}: each frame needs the images {wanted}, and no others; "
                "a stream also takes a camera's frame as rgb"
            )
        return {name: maps[name] for name in names if name in present}

    def at_given_size(self, rgb: Picture) -> Picture:
        """Upscales a generated frame, if its maps were downscaled."""
        given, converted = self.sizes or (None, None)
        return rgb if given == converted else cv2.resize(rgb, given, interpolation=cv2.INTER_CUBIC)

    def unconverted_ids(self) -> list[int] | None:
        """Returns the labels that may skip the converter, in maps of the stored types. None if no maps may."""
        extras = [one for one in self._kind if isinstance(one, ExtraMapCondition)]
        is_changed = any(
            one.reverse or one.inverse or self._options.get(one.name, {}).get("clip_stuck") for one in extras
        )
        if is_changed or self._unjudged or not self.last_sizes or self.last_sizes[0] != self.last_sizes[1]:
            return None
        return self._labels.kept_ids if self._labels else []

    def _sizes(self, images: dict[str, np.ndarray], what: dict[str, str]) -> tuple[Size, Size]:
        (first, own), *others = ((name, (image.shape[1], image.shape[0])) for name, image in images.items())
        if self.sizes and own != (before := self.sizes[0]):
            raise MixedSizes(f"{what[first]} is {own[0]}x{own[1]}, but the first frame is {before[0]}x{before[1]}")
        for name, size in others:
            if cropped_share(size, own) > SAME_VIEW:
                raise InputError(
                    f"{what[name]}: {name} is {size[0]}x{size[1]}, but {first} is {own[0]}x{own[1]}: crop them alike"
                )
        return self.sizes or (own, self._size_for(*own))

    def _convert(self, image: np.ndarray, kind: Condition, size: Size, what: str) -> np.ndarray:
        if isinstance(kind, ExtraMapCondition):
            return self._measured(image, kind, size, what)
        if isinstance(kind, EdgeCondition):
            image = _lines(image, what)
        image = values.as_bytes(image, kind.channels, what)
        if image.shape[1::-1] == size:
            return image
        scaled = np.atleast_3d(fit_picture(image, *size, self._full_size))
        least = min(LEAST_EDGE, 128 * size[1] / len(image))
        return (scaled > least) * np.uint8(255) if isinstance(kind, EdgeCondition) else scaled

    def _measured(self, image: np.ndarray, kind: ExtraMapCondition, size: Size, what: str) -> np.ndarray:
        options = self._options.get(kind.name, {})
        if options.get("clip_stuck"):
            image = values.clip_stuck_pixels(np.ascontiguousarray(image))
        image = values.in_unit(image, kind, what)
        if kind.name in self._unjudged and values.judge_unit(image, kind, what):
            self._unjudged.remove(kind.name)
        if kind.name == INPUT or (options.get("smooth") and not self._full_size):
            image = fit_smoothly(image, *size, bicubic=options.get("bicubic", False))
        if kind.name in self._unwarned and values.warn_if_clipped(image, kind, what):
            self._unwarned.remove(kind.name)
        scaled = self._scaled(image, size)
        return kind.as_read(scaled[None])[0] if kind.reverse or kind.inverse else scaled

    def _scaled(self, image: Any, size: Size) -> Any:
        """Takes the nearest pixels. OpenCV gets their bytes, because it lacks some types."""
        if image is None or image.shape[1::-1] == size:
            return image
        pixels = np.ascontiguousarray(image).view(np.uint8)
        return fit_map(pixels, Box(0, 0, *image.shape[1::-1]), *size, self._full_size).view(image.dtype)


def near_side(width: int, height: int, side: int) -> Size:
    """Returns this size, or if its shorter side is far from `side`, one of the same shape that has that side."""
    scale = side / min(width, height)
    if 1 / FAR_SIZE < scale < FAR_SIZE:
        return width, height
    notice(f"The maps are scaled to a shorter side of {side} pixels, as in the training")
    return round(width * scale), round(height * scale)


def _lines(image: np.ndarray, what: str) -> np.ndarray:
    if image.shape[2] >= 3 and np.ptp(image[::4, ::4, :3].astype(np.float32), axis=2).any():
        raise InputError(f'{what} has colours, but edges are grey: give the frame of a camera as {{"rgb": frame}}')
    is_mask = image.dtype.kind in "iu" and image.max() == 1
    return image.astype(bool) if is_mask else image
