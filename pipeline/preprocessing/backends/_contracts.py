"""Checks what a user's backend returns against the contract in the `__init__.py` of its kind.

Tests do that for the built-in ones.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, NoReturn

import numpy as np

from pipeline.errors import InputError
from pipeline.io.keypoints import POINTS
from pipeline.io.palettes import VOID, Palette
from pipeline.maps.regions import DetectedObject, Objects
from pipeline.preprocessing.backends.edges import LandmarkDetector
from pipeline.preprocessing.backends.extra_maps import TYPES
from pipeline.preprocessing.backends.optical_flow import KnownMotion, Motion
from pipeline.preprocessing.backends.pose import Person, Poses
from pipeline.preprocessing.backends.segmentation import Labels
from pipeline.runtime.progress import notice
from pipeline.runtime.user_code import GUIDE


@dataclass(frozen=True)
class Contract:
    """The methods with the name of a kind take what `build` has returned, and return the same with checks."""

    kind: str
    file: Path

    def edges(self, built: Any) -> Any:
        def draw(rgb: np.ndarray) -> np.ndarray:
            edges = self._require_array(built(rgb), "edges", "uint8", (*rgb.shape[:2], 1))
            if edges.max() == 1:
                notice(
                    f"{self.file} returned edges of only 0 and 1, which the model can hardly see: "
                    "a line should have 255"
                )
            return edges

        def locate(rgb: Any) -> np.ndarray:
            points = built.locate(rgb)
            count = 70 if isinstance(points, np.ndarray) and points.shape[1:] == (70, 2) else 68
            return self._require_array(points, "landmarks", "float32", (sum(1 for _ in rgb), count, 2))

        if isinstance(built, LandmarkDetector):
            return replace(built, locate=locate)
        self._require_type(built, "the result of `build`", Callable)
        return draw

    def extra_maps(self, built: Any) -> Any:
        forms: list[tuple[str, int]] = []

        def find(rgb: np.ndarray) -> np.ndarray:
            maps = built(rgb)
            self._require_type(maps, "maps", np.ndarray)
            if maps.dtype.name not in TYPES or maps.shape[:-1] != rgb.shape[:-1] or not maps.size:
                shape = ", ".join(map(str, rgb.shape[:3]))
                self._refuse(f"{maps.dtype} {maps.shape}", f"the shape ({shape}, channels) in {' or '.join(TYPES)}")
            forms.append((maps.dtype.name, maps.shape[-1]))
            dtype, channels = forms[0]
            return self._require_array(maps, "a later batch", dtype, (*rgb.shape[:3], channels))

        self._require_type(built, "the result of `build`", Callable)
        return find

    def captions(self, built: Any) -> Any:
        def describe(rgb: np.ndarray) -> str:
            caption = built(rgb)
            self._require_type(caption, "the caption", str)
            return caption

        self._require_type(built, "the result of `build`", Callable)
        return describe

    def optical_flow(self, built: Any) -> Any:
        def motions(strides: list[int]) -> Iterator[dict[int, Motion]]:
            for by_stride in built.motions(strides):
                self._require_type(by_stride, "the result for a frame", dict)
                for k in strides:
                    self._require_type(by_stride.get(k), f"stride {k}", Motion)
                    size = np.shape(by_stride[k].confidence)[:2]
                    self._require_array(by_stride[k].confidence, "confidence", "uint8", size)
                    self._require_array(by_stride[k].optical_flow, "flow", "float32", (*size, 2))
                yield by_stride

        if isinstance(built, KnownMotion):
            return KnownMotion(motions)
        self._require_type(built, "the result of `build`", Callable)
        return lambda source, target: self._require_array(
            built(source, target), "flow", "float32", (*source.shape[:3], 2)
        )

    def segmentation(self, built: Any) -> Any:
        def find(rgb: np.ndarray) -> np.ndarray:
            labels = self._require_array(built.find(rgb), "labels", "uint8", rgb.shape[:3])
            if unknown := set(np.flatnonzero(np.bincount(labels.ravel())).tolist()) - {VOID, *built.palette.names()}:
                self._refuse(f"the label id {min(unknown)}", f"ids of its palette, or {VOID}")
            return labels

        self._require_type(built, "the result of `build`", Labels)
        self._require_type(built.palette, "the palette", Palette)
        return replace(built, find=find)

    def instances(self, built: Any) -> Any:
        def find(rgb: np.ndarray, labels: np.ndarray) -> list[Objects]:
            by_frame = self._require_per_frame(built(rgb, labels), Objects, len(rgb))
            for objects in by_frame:
                self._require_type(objects.things, "things", dict)
                instance = self._require_array(objects.instance, "instances", "uint16", rgb.shape[1:3])
                for number in filter(None, np.unique(instance).tolist()):
                    self._require_type(objects.things.get(number), f"things[{number}]", DetectedObject)
            # NumPy's numbers cannot be stored as JSON.
            return [
                replace(
                    objects,
                    things={int(n): DetectedObject(int(x.label), float(x.score)) for n, x in objects.things.items()},
                )
                for objects in by_frame
            ]

        self._require_type(built, "the result of `build`", Callable)
        return find

    def pose(self, built: Any) -> Any:
        def find(rgb: np.ndarray) -> list[list[Person]]:
            by_frame = self._require_per_frame(built.find(rgb), list, len(rgb))
            for person in (person for people in by_frame for person in people):
                self._require_type(person, "a person", Person)
                if built.keypoints:
                    self._require_array(person.keypoints, "keypoints", "float32", (POINTS, 3))
                if built.surface:
                    self._require_array(person.surface, "the surface", "uint8", rgb.shape[1:])
            return by_frame

        self._require_type(built, "the result of `build`", Poses)
        return replace(built, find=find)

    def _require_array(self, value: Any, what: str, dtype: str, shape: tuple[int, ...]) -> np.ndarray:
        if not isinstance(value, np.ndarray) or value.dtype != dtype or value.shape != shape:
            actual = f"{value.dtype} {value.shape}" if isinstance(value, np.ndarray) else type(value).__name__
            self._refuse(f"{actual} as {what}", f"a NumPy array of {dtype} {shape}")
        return value

    def _require_per_frame(self, values: Any, cls: type, frames: int) -> list[Any]:
        self._require_type(values, "the result for a batch", list)
        if len(values) != frames:
            self._refuse(f"{len(values)} results for {frames} frames", "one for each frame")
        for value in values:
            self._require_type(value, "the result for a frame", cls)
        return values

    def _require_type(self, value: Any, what: str, cls: Any) -> None:
        if not isinstance(value, cls):
            self._refuse(f"{type(value).__name__} as {what}", "a function" if cls is Callable else f"`{cls.__name__}`")

    def _refuse(self, actual: str, wanted: str) -> NoReturn:
        raise InputError(
            f"{self.file} returned {actual}, but the contract of {self.kind} asks for {wanted}: see {GUIDE}"
        )
