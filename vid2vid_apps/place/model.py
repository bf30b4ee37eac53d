"""The model of a street or another place, with `clips.full_size`.
Real pixels of its references replace the small frames that it generates.

vid2vid_apps/place/detail/ has the method.
"""

from collections.abc import Iterable, Iterator
from functools import cached_property
from itertools import chain, islice, repeat, tee
from pathlib import Path

import cv2
import numpy as np

from pipeline.inference.folder import REFERENCES
from pipeline.inference.generate import FrameMaps
from pipeline.inference.map_model import MapModel
from pipeline.inference.model import GivenMaps
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture, resized
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.labels import GivenPalette
from vid2vid_apps.place import large_frames
from vid2vid_apps.place.detail.film import render_film
from vid2vid_apps.place.detail.guides import SmallPlaceFrame
from vid2vid_apps.place.detail.references import PlaceReferences


class MapsOfVideo(Maps):
    """Maps, and the folder with the frames in which they were found. The result moves as these frames do."""

    def __init__(self, maps: Maps, clip: Path) -> None:
        super().__init__(**maps.folders)
        self.clip = clip


class PlaceModel(MapModel):
    frames_file = large_frames.FILE

    @cached_property
    def references(self) -> PlaceReferences:
        return PlaceReferences.load(self.folder.networks / REFERENCES)

    @property
    def full_size(self) -> tuple[int, int]:
        return self.references.size

    @property
    def map_size(self) -> tuple[int, int]:
        return self.references.clip_size

    def photographs(self) -> list[str]:
        """Returns sentences for the model card that say which files hold real pictures."""
        place = "the place, with the people and number plates that were there"
        return [f"The file `references.npz` holds photographs of {place}. Results are made of their pixels."]

    def generate(
        self, maps: GivenMaps, *, seed: int = 0, full_size: bool = False, palette: GivenPalette = ""
    ) -> Iterator[Picture]:
        if not full_size:
            return super().generate(maps, seed=seed, palette=palette)
        converted = self._convert_maps(maps, palette)
        small, kept = tee({name: self._at_clip_size(name, values) for name, values in one.items()} for one in converted)
        return self._with_detail(super().generate(small, seed=seed), kept)

    def _at_clip_size(self, name: str, values: np.ndarray) -> np.ndarray:
        """Resizes a map to the size of the training clips.

        The generator only knows things of the size that they had in the training. Thin edges stay.
        """
        size = self.references.clip_size
        if values.shape[1::-1] == size:
            return values
        if name == "edge":
            return (resized(values, size) > 0)[..., None] * np.uint8(255)
        return cv2.resize(values, size, interpolation=cv2.INTER_NEAREST_EXACT)

    def find_maps(self, frames: Iterable[Picture], out: Path, face: int | None = None) -> Maps:
        return MapsOfVideo(super().find_maps(frames, out, face), out)

    def _of_clip(self, maps: Maps, folder: Path) -> Maps:
        return MapsOfVideo(maps, folder)

    def _compose(self, maps: Maps, shots: list[range], made: Iterator[Picture], out: Path | None) -> Iterator[Picture]:
        """Yields the large frames. The stage stores them without loss, as far as there are real ones to score with."""
        clip = maps.clip if isinstance(maps, MapsOfVideo) else None
        filmed = arrays.reading(clip / "frames.zip")["rgb"] if clip else None
        large = chain.from_iterable(
            self._with_detail(
                islice(made, len(shot)), maps.read_each_frame(shot), filmed and map(filmed.__getitem__, shot)
            )
            for shot in shots
        )
        if not (out and clip):
            yield from large
            return
        scored = range(sum(map(len, shots)))[: len(large_frames.stored_numbers(clip)) or None]
        with arrays.writing(out / large_frames.FILE, {"frames": list(scored)}) as writer:
            for number, rgb in enumerate(large):
                if number in scored:
                    writer.append("rgb", rgb)
                yield rgb

    def _with_detail(
        self, made: Iterable[Picture], maps: Iterable[FrameMaps], filmed: Iterable[Picture] | None = None
    ) -> Iterator[Picture]:
        real: Iterable[Picture | None] = repeat(None) if filmed is None else filmed
        frames = (
            SmallPlaceFrame(rgb, frame_maps["label"], frame_maps.get("instance"), seen)
            for rgb, frame_maps, seen in zip(made, maps, real, strict=False)
        )
        return render_film(self.references, frames)
