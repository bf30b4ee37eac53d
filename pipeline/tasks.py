"""The tasks of `vid2vid new --task`: see "Add a task" in CONTRIBUTING.md.

A task's name is also a tag, which selects its overlays in params/recipes.yaml.
"""

from dataclasses import dataclass
from typing import Literal

OptionGroup = Literal["all", "footage", "maps", "labels", "reference", "estimate_depth", "pairs", "edit", "cut_out"]
"""Each option in cli/new.py belongs to one. `footage` chooses the clips and the training; `maps` chooses files."""

LOW = "low"
SOURCE = "source"
"""The values of --resolution, besides a shorter side such as 720p."""
OF_BUDGET = "budget"
"""A default resolution that grows with the budget: see `Budget.resolution`."""
KEYPOINT_RESOLUTION = "480p"


@dataclass(frozen=True)
class Task:
    name: str
    options: tuple[OptionGroup, ...] = ("footage", "maps")
    """The groups of options that it takes. `labels`, `pairs` and `estimate_depth` also say what it learns from."""
    resolution: str = LOW
    """The default of --resolution."""
    input_map: str = ""
    """The extra map that the generator learns from. Its files lie beside the footage, or are named with --map."""
    has_keypoints: bool = False
    """Whether keypoints warp a reference. The model then needs no refiner, and defaults to KEYPOINT_RESOLUTION."""
    crops_face: bool = False
    """Whether the clips show a square around the face."""
    application: str | None = None
    """It takes over `new`, unless an option asks for a plain model."""
    max_application_videos: int | None = None
    """Footage with more videos gets a plain model. None = no limit."""
    advice: str = ""
    """What `new` prints if no option has chosen the kind of model."""

    def takes(self, group: OptionGroup) -> bool:
        return group == "all" or group in self.options

    @property
    def learns_from_labels(self) -> bool:
        return self.takes("labels")

    @property
    def learns_from_pairs(self) -> bool:
        return self.takes("pairs")

    @property
    def estimates_depth(self) -> bool:
        """Whether a model computes the depth, if the footage has none."""
        return self.takes("estimate_depth")

    def is_input(self, word: str) -> bool:
        """Returns whether files that are named with this word hold the `input_map`: `normal`, or `depth_est`."""
        return bool(self.input_map) and (word.startswith(self.input_map) or f"{word}s" == self.input_map)


TASKS = {
    task.name: task
    for task in (
        Task("edit", ("edit", "cut_out"), application="edit"),
        Task("portrait", (), crops_face=True, application="portrait"),
        Task("street", ("footage", "maps", "labels", "reference"), application="place"),
        Task(
            "person",
            ("footage", "maps", "cut_out", "reference"),
            has_keypoints=True,
            application="person",
            max_application_videos=1,
        ),
        Task(
            "face",
            ("footage", "maps", "reference"),
            resolution="480p",
            has_keypoints=True,
            crops_face=True,
            advice="For the video of one person, --task portrait is faster, and has the size of the footage.",
        ),
        Task("edges", ("footage", "maps", "reference"), resolution=OF_BUDGET),
        Task("depth", ("footage", "maps", "reference", "estimate_depth"), input_map="depth"),
        Task("pairs", ("footage", "pairs"), resolution=SOURCE),
    )
}
