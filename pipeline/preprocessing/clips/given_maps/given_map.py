"""Crops and scales a map that a user has brought, as the stage `clips` has done with the frames of a clip."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from pipeline import params, sample_world
from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.io.images.pixels import resize_channels
from pipeline.maps.values import clip_stuck_pixels
from pipeline.preprocessing.clips import telecine
from pipeline.preprocessing.clips.given_maps.paired_maps import PairedMaps, pair_with_frames
from pipeline.preprocessing.clips.given_maps.reading import Values
from pipeline.preprocessing.clips.sources import SourceSequence
from pipeline.vision.boxes import Box
from pipeline.vision.fitting import SAME_ASPECT, crop_box, cropped_share, fit_map, fit_smoothly


@dataclass(frozen=True)
class GivenMap:
    """One map of one sequence."""

    name: str
    sequence: SourceSequence
    root: Path
    files: list[str]
    p: params.Clips
    layer: str | None = None
    as_shown: bool = False

    def paired(self) -> PairedMaps:
        return pair_with_frames(self.sequence, self.root, self.files, self.name, self.layer)

    def read_for_clip(
        self,
        clip: arrays.ArrayFile,
        *,
        smooth: bool,
        bicubic: bool = False,
        clip_stuck: bool = False,
        direct: bool = False,
    ) -> Iterator[Values]:
        """Yields the map of each frame of a clip, in the size of the clip. `clip` is its frames.zip.

        The backend `given` documents the options.
        """
        is_video = self.sequence.kind in ("videos", "faceforensics")
        if is_video and not telecine.is_undone_in(clip) and telecine.find_cadence(self.root / self.sequence.files[0]):
            raise InputError(
                f"the clips of {self.sequence.name} still have the repeated frames of their video, so {self.name} "
                "cannot be paired with them: run the dataset with `--recompute clips`"
            )
        first = clip.attributes["first_frame"]
        frames = range(first, first + len(clip["rgb"]))
        sequence = replace(self.sequence, parameters=self.sequence.parameters | clip.attributes.get("aligned", {}))
        size, maps = replace(self, sequence=sequence)._read(frames)
        crop = self._crop_of(clip)
        picture = Box(*crop["picture"]) if crop["picture"] else Box(0, 0, *size)
        fixed = crop_box(picture.width, picture.height, self.p.crop, self.sequence.name)
        smoothly = cv2.INTER_CUBIC if bicubic else cv2.INTER_LINEAR

        def fit_to_clip(t: int, values: np.ndarray) -> np.ndarray:
            box = (Box(*crop["boxes"][t]) if crop["boxes"] else fixed).moved(picture.left, picture.top)
            interpolation = smoothly if smooth else cv2.INTER_NEAREST_EXACT
            if smooth and direct:
                is_whole = box == Box(0, 0, *size) and not self.p.full_size
                if is_whole and cropped_share(values.shape[1::-1], size) <= SAME_ASPECT:
                    return fit_smoothly(values, self.p.width, self.p.height, bicubic=bicubic)
                if len(values) > size[1]:
                    interpolation = cv2.INTER_AREA
            whole = resize_channels(values, size, interpolation)
            return fit_map(whole, box, self.p.width, self.p.height, self.p.full_size, smooth=smooth)

        return map(fit_to_clip, range(len(frames)), map(clip_stuck_pixels, maps) if clip_stuck else maps)

    def _read(self, frames: range) -> tuple[tuple[int, int], Iterator[Values]]:
        """Returns the width and height of the footage, and the maps of these frames."""
        if street := self.sequence.parameters.get("render"):
            return (street["width"], street["height"]), sample_world.render_depth(frames, **street)
        pairs = self.paired()
        is_depth = self.name in params.DEPTH_MAPS
        return pairs.size, pairs.read(frames, grey=is_depth, name=self.name, as_shown=self.as_shown)

    def _crop_of(self, clip: arrays.ArrayFile) -> dict[str, Any]:
        """Returns how the frames were cropped. Clips of release 0.5 and older do not say it."""
        parameters = clip.attributes.get("inputs", {}).get("parameters", self.sequence.parameters)
        cuts_bars = parameters.get("cut_bars") and not self.sequence.is_still
        if "crop" not in clip.attributes and (cuts_bars or self.sequence.kind == "faceforensics"):
            raise InputError(
                f"the clips of {self.sequence.name} are too old to say how {self.name} must be cropped: "
                "run the dataset with `--recompute clips`"
            )
        return dict(clip.attributes.get("crop", {"picture": None, "boxes": None}))

    def holds_distances(self) -> bool:
        """Returns whether this is a depth map with real distances.

        A video in colours holds a picture of the depth, however many bits it has.
        """
        if self.name != "depth":
            return False
        return not self.files or not self.paired().maps.is_colour_video
