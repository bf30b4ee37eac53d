"""Converts the maps that users give, in files or in Python, to those that a model has learned from."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import numpy as np
import scipy  # loads ndimage on first use, which is slow
import torch

from pipeline.errors import InputError
from pipeline.inference.generate import FrameMaps, require_large_enough
from pipeline.inference.generator import TrainedGenerator
from pipeline.io.annotations.street_palettes import RENDERED, named_palette
from pipeline.io.palettes import VOID, Palette
from pipeline.io.palettes.class_names import canonical, closest_class
from pipeline.io.palettes.palette import UnknownId
from pipeline.maps import regions
from pipeline.maps.instance_tracking import InstanceTracker
from pipeline.runtime.progress import notice

FORGETTING_FRAMES = 120
"""Objects that are gone are forgotten after this many frames, so that an endless video does not run out of ids."""


class LabelConverter:
    """Gives each class the model's closest class. The pixels of other classes take the nearest known label."""

    def __init__(self, given: Palette, wanted: Palette) -> None:
        if wanted.name == RENDERED and given != wanted:  # rendered streets show too little terrain to learn it
            wanted = replace(wanted, classes=tuple(c for c in wanted.classes if c.name != "terrain"))
        self._new_ids = np.full(VOID + 1, VOID, np.uint8)
        self._is_filled = np.zeros(VOID + 1, bool)
        self._unreported: dict[int, str] = {}
        for id_, name in (given.names() | {VOID: "void"}).items():
            if id_ != VOID and (match := closest_class(name, wanted)):
                self._new_ids[id_] = id_ if given == wanted else match.id  # a palette may repeat a name
                if canonical(match.name) != canonical(name):
                    self._unreported[id_] = f"{name} -> {match.name}"
            elif wanted.name == RENDERED or canonical(name) != canonical("void"):  # the renderer labels every pixel
                self._is_filled[id_] = True
                self._unreported[id_] = f"{name} -> nearest label"

    def convert(
        self, given: np.ndarray, instance: np.ndarray | None, source: str
    ) -> tuple[np.ndarray, np.ndarray | None]:
        """Returns the labels and the instances. `source` says in messages where they are from."""
        if occurring := [id_ for id_ in self._unreported if id_ in given]:
            notice(f"Classes that the model lacks are replaced: {', '.join(map(self._unreported.pop, occurring))}")
        label, holes = self._new_ids[given], self._is_filled[given]
        if not holes.any():
            return label, instance
        if label.min() == VOID:
            raise InputError(f"{source}: has no class that the model knows: correct the palette, or remove this map")
        rows, columns = scipy.ndimage.distance_transform_edt(label == VOID, return_distances=False, return_indices=True)
        instance = None if instance is None else np.where(holes, instance[rows, columns], instance)
        return np.where(holes, label[rows, columns], label), instance


class RegionTracker:
    """Makes instances of the labels' regions."""

    def __init__(self, palette: Palette, min_pixels: int, *, tracks: bool) -> None:
        """`tracks`: each keeps its id, and so its appearance. Models without an encoder see only the borders."""
        self._things, self._min_pixels = palette.things, min_pixels
        self._tracker, self._num_frames = InstanceTracker() if tracks else None, 0

    def instances(self, label: np.ndarray) -> np.ndarray:
        objects = regions.components(label, self._things, self._min_pixels)
        if not self._tracker:
            return objects.instance
        if self._num_frames % FORGETTING_FRAMES == 0:
            self._tracker.start_segment()
        self._num_frames += 1
        return self._tracker.update(objects, np.zeros((*label.shape, 2), np.float32))


class MapConverter:
    """Checks the arrays of successive frames, and gives them the types that the stages store."""

    def __init__(self, generator: TrainedGenerator, name: str, *, palette: str, min_pixels: int) -> None:
        """`palette`: that of the given labels; empty = the model's own. `min_pixels`: of a missing instance."""
        if palette and not generator.kind.palette:
            raise InputError(f"{name} was trained on {generator.kind}, which have no classes: leave out the palette")
        self._generator, self._name, self._palette, self._min_pixels = generator, name, palette, min_pixels
        self._num_frames = -1
        self._given = None if palette else generator.kind.palette
        self._labels: LabelConverter | None = None
        self.reset()

    def reset(self) -> None:
        """Begins a shot, which may have another size."""
        palette, tracks = self._generator.kind.palette, bool(self._generator.mixtures)
        self._regions = RegionTracker(palette, self._min_pixels, tracks=tracks) if palette else None
        self._blank: FrameMaps = {}

    def __call__(self, given: Any, *, keeps_tensors: bool = False) -> dict[str, Any]:
        """`keeps_tensors`: tensors that need no conversion stay on their device."""
        maps = self._by_name(given)
        if keeps_tensors and self._are_ready(maps):
            return {name: _as_stored(maps[name], blank) for name, blank in self._blank.items()}
        arrays = {name: np.asarray(x.cpu() if torch.is_tensor(x) else x) for name, x in maps.items()}
        what = {name: f"{name} of frame {self._num_frames}" for name in maps}
        maps = {name: _convert_map(values, self._blank[name], what[name]) for name, values in arrays.items()}
        if own := self._generator.kind.palette:
            self._given = self._given or named_palette(self._palette, [maps["label"]])
            maps["label"] = _stored_labels(maps["label"], self._given, what["label"])
            if self._palette:
                self._labels = self._labels or LabelConverter(self._given, own)
                converted = self._labels.convert(maps["label"], maps.get("instance"), what["label"])
                maps["label"], maps["instance"] = converted
        if self._regions and "instance" in self._blank and maps.get("instance") is None:
            maps["instance"] = self._regions.instances(maps["label"])
        return {name: maps[name] for name in self._blank}

    def _are_ready(self, maps: dict[str, Any]) -> bool:
        """Returns whether the maps are tensors that need no conversion. The labels are checked on their device."""
        if self._palette or not all(_is_ready(maps.get(name), blank) for name, blank in self._blank.items()):
            return False
        if not self._given:
            return True
        label = maps["label"]
        return bool(torch.isin(label, label.new_tensor([*self._given.names(), VOID])).all())

    def _by_name(self, given: Any) -> dict[str, Any]:
        kind = self._generator.kind
        names = [condition.name for condition in kind]
        by_name = given if isinstance(given, Mapping) else {names[0]: given}
        maps = {name: values for name, values in by_name.items() if values is not None}
        optional = {"instance"} if kind.palette else set()
        if not set(names) - optional <= set(maps) <= set(names) or np.ndim(maps[names[0]]) < 2:
            wanted = [f"{name} (optional)" if name in optional else name for name in names]
            raise InputError(
                f"{self._name} was trained on {kind}: each frame needs the images {', '.join(wanted)}, and no others"
            )
        self._num_frames += 1
        what, shape = f"{names[0]} of frame {self._num_frames}", tuple(np.shape(maps[names[0]]))
        if not self._blank:
            require_large_enough(shape, self._generator, f"{what}, whose first axes must be height and width")
            self._blank = kind.blank(*shape[:2])
        if shape[:2] != (before := self._blank[names[0]].shape[:2]):
            raise InputError(f"{what} has the shape {shape}, but the shot began with {before}: reset a stream first")
        return maps


def _stored_labels(label: np.ndarray, palette: Palette, what: str) -> np.ndarray:
    try:
        return palette.store_labels(label, what, {id_: id_ for id_ in [*palette.names(), VOID]})
    except UnknownId as error:
        raise InputError(
            f"{what} has the id {error.id}, which is not in the palette {palette.name}: "
            f"name its palette with palette=, or give unknown pixels the id {VOID}"
        ) from None


def _is_ready(values: Any, blank: np.ndarray) -> bool:
    """Instance ids are only compared with each other, so any integer type will do."""
    if not (torch.is_tensor(values) and blank.shape in (values.shape, (*values.shape, 1))):
        return False
    return str(values.dtype) == f"torch.{blank.dtype}" or (blank.dtype == np.uint16 and not values.is_floating_point())


def _as_stored(values: torch.Tensor, blank: np.ndarray) -> torch.Tensor:
    return (values.int() if blank.dtype == np.uint16 else values).reshape(blank.shape)


def _convert_map(values: np.ndarray, blank: np.ndarray, what: str) -> np.ndarray:
    """Returns the values with the type and shape of `blank`, or raises InputError. A single channel needs no axis."""
    if blank.dtype.kind == "f":
        wanted, has_them = "numbers", values.dtype.kind in "iuf"
    else:
        most = np.iinfo(blank.dtype).max
        wanted = f"integers from 0 to {most}"
        has_them = values.dtype.kind in "iu" and 0 <= values.min(initial=0) <= values.max(initial=0) <= most
    if blank.shape not in (values.shape, (*values.shape, 1)) or not has_them:
        raise InputError(f"{what} is {values.dtype} {values.shape}, but must have the shape {blank.shape} and {wanted}")
    return values.astype(blank.dtype).reshape(blank.shape)
