"""Pictures: the frames of ordinary video, as uint8 `h w 3`. A model that sees them learns an edit: see pipeline/trained/edit/."""

from dataclasses import dataclass

import numpy as np

from pipeline import params, paths
from pipeline.conditions import condition
from pipeline.conditions.transform import Transform
from pipeline.io import manifest


@dataclass(frozen=True)
class Picture(condition.Condition):
    stage, name, title = "picture", "picture", "pictures"  # the stage `clips` writes picture.zip

    @property
    def channels(self) -> int:
        return 3

    def augmented(self, maps: np.ndarray, transform: Transform) -> np.ndarray:
        return transform.rgb(maps)

    def draw(self, one: np.ndarray) -> list[condition.Picture]:
        return [one]

    def stages(self, entry: params.Entry) -> dict[str, params.Backend]:
        return {}

    def usual(self, dataset: str, source: params.Source) -> condition.Usual:
        """The keys that somebody has edited, at the size of the footage. A pair of videos has none."""
        from pipeline.editing.parts import Part  # slow to import

        clips = paths.stage(dataset, "clips")
        keys = {row["first_frame"]: key for row in manifest.clips(clips, "test") if (key := Part.read(clips / row["clip"]).first)}
        fields = {field: np.stack([vars(key)[field] for key in keys.values()]) for field in ("source", "edited", "changed") if keys}
        return {"frames": np.array([*keys]), **fields} if keys else {}
