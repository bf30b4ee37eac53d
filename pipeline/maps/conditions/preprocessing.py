"""How the maps of a model are found in a video. An exported model has these settings in finding.json."""

from typing import Any

import numpy as np
from pydantic import PositiveFloat, model_validator

from pipeline import params
from pipeline.params import earlier
from pipeline.params.section import Count, CountOrZero, Pixels, Section, Size
from pipeline.runtime.progress import notice
from pipeline.vision.fitting import SAME_ASPECT, crop_box, cropped_share

CHANGED = "changed"
"""Stands for a user's backend that is no longer the one which made the maps of the training."""


class FaceCrop(Section):
    """See the settings `face_...` of params.FaceForensics."""

    every: Count
    enlarge: PositiveFloat
    follow: PositiveFloat | None


class Preprocessing(Section):
    width: Pixels
    height: Pixels
    """Size of the training clips."""
    face_crop: FaceCrop | None
    """null = the whole frame is used."""
    stages: dict[str, dict[str, Any]]
    """The stages that find the maps, in their order, with their sections of params.yaml. Extra maps follow."""
    scene_threshold: PositiveFloat | None = None
    """For edits: see params.VideoFiles."""
    search_height: Pixels | None = None
    """Poses are found in frames of this height; null = that of the clips."""
    cut_bars: bool = False
    """See params.VideoFiles."""
    footage_size: Size | None = None
    """See params.Synthesize."""
    crop: list[CountOrZero] | None = None
    """See params.Clips. It applies to frames of `footage_size`."""
    decoder_scales: bool = False
    """Whether the decoder downscales the frames, as with `source.single_pass`."""

    @model_validator(mode="before")
    @classmethod
    def _without_removed_settings(cls, stored: Any) -> Any:
        if isinstance(stored, dict) and "stages" in stored:
            stored = {name: value for name, value in stored.items() if name != "ignore_flashes"}
            stored["stages"] = earlier.without_removed(stored["stages"])
        return stored

    def has_footage_aspect(self, width: int, height: int) -> bool:
        size = self.crop[-2:] if self.crop else self.footage_size
        return size is not None and cropped_share((width, height), size) <= SAME_ASPECT

    def cropped(self, frame: np.ndarray) -> np.ndarray:
        """Applies `clips.crop` to a frame that has the size of the training footage."""
        height, width = frame.shape[:2]
        if not self.crop or [width, height] == self.crop[-2:]:
            return frame
        if [width, height] != self.footage_size:
            notice(f"clips.crop is not applied, because the training footage is not known to be {width}x{height}")
            return frame
        notice("the video is cropped by clips.crop, as in the training")
        return frame[crop_box(width, height, self.crop, "the video").slices]

    def section(self, stage: str) -> Any:
        if stage in params.SECTIONS:
            return params.SECTIONS[stage].model_validate(self.stages[stage])
        values = self.stages[params.checked_map_name(stage)]
        return params.ExtraMap.model_validate(values | {"backend": values.get("backend") or "given"})

    @property
    def extra_maps(self) -> list[str]:
        return [name for name in self.stages if name not in params.SECTIONS]

    @property
    def extra_map_options(self) -> dict[str, dict[str, Any]]:
        return {name: self.section(name).options for name in self.extra_maps}

    @property
    def video_is_map(self) -> bool:
        """Whether the model has learned from given pictures alone, so that nothing has to be found in a video."""
        return [(p["backend"], p.get("meaning")) for p in self.stages.values()] == [("given", "picture")]

    def without_code(self) -> Preprocessing:
        """Sets backends to null that are files of a project.

        The folder of a model may come from anybody, so it must not run code.
        """
        stages = {
            stage: values | {"backend": None} if self.section(stage).own_file else values
            for stage, values in self.stages.items()
        }
        return self.model_copy(update={"stages": stages})

    @property
    def unavailable(self) -> list[str]:
        """The stages whose backend has been taken out."""
        return [stage for stage, values in self.stages.items() if values["backend"] in (None, CHANGED)]

    @model_validator(mode="after")
    def _stages_have_back_ends(self) -> Preprocessing:
        if not all(isinstance(self.section(stage), params.Backend) for stage in self.stages):
            raise ValueError("one of the stages extracts no maps")
        return self


def for_new_video[B: params.Backend](section: B, backend: str, **options: Any) -> B:
    """Returns the settings of a stage, with this backend if the dataset reads the maps from its raw data."""
    is_given = section.backend is None or section.backend.endswith("given")
    changes: dict[str, Any] = {"backend": backend, "options": options} if is_given else {}
    if isinstance(section, params.Gaps):
        changes["missing"] = "cut"  # a missing face or person is no error here, because the last one is held
    return section.model_copy(update=changes)
