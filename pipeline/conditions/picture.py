"""Pictures: the frames of ordinary video, as uint8 `h w 3`. A model that sees them learns an edit: see pipeline/trained/edit/."""

from dataclasses import dataclass

import numpy as np

from pipeline import params, paths
from pipeline.conditions import condition
from pipeline.conditions.transform import Transform
from pipeline.errors import InputError
from pipeline.io.images.pixels import Picture


@dataclass(frozen=True)
class InputVideo(condition.Condition):
    stage, name, title = "picture", "picture", "pictures"  # the stage `clips` writes picture.zip

    @property
    def channels(self) -> int:
        return 3

    def augmented(self, maps: np.ndarray, transform: Transform) -> np.ndarray:
        return transform.rgb(maps)

    def draw(self, one: np.ndarray) -> list[Picture]:
        return [one]

    def stages(self, entry: params.Entry) -> dict[str, params.Backend]:
        return {}

    def training_statistics(self, dataset: str, source: params.Source) -> condition.TrainingStatistics:
        """The keyframes that somebody has edited, at the size of the footage, and the things. A pair of videos has none."""
        from pipeline.apps.edit import stored_parts
        from pipeline.apps.edit.keyframes.keyframe import as_arrays

        clips = paths.stage(dataset, "clips")
        marked = stored_parts.marked_footage(clips)
        stored = {thing.name: thing.settings for thing in marked.things} if marked else {}
        if isinstance(source, params.Edit) and source.things != stored:  # a newly added face would not be blurred
            raise InputError(f"the things of {dataset} have changed since its last run: run `vid2vid run {dataset}` first")
        return as_arrays(stored_parts.all_keyframes(clips)) | (marked.as_arrays() if marked else {})
