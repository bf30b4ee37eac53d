"""Reads recipes.yaml, which declares the settings that `vid2vid new --task` writes."""

from collections.abc import Collection, Mapping
from copy import deepcopy
from dataclasses import dataclass
from functools import reduce
from typing import Any, Literal

from pipeline import params
from pipeline.params import yaml_file
from pipeline.params.file import CATALOG, merge
from pipeline.project.scored_footage import MAX_SHARE

Sections = dict[str, dict[str, Any]]
"""The settings of a dataset that differ from the defaults, by section."""

BudgetName = Literal["quick", "cpu", "gpu"]
Tag = Literal[
    BudgetName,
    "labels",  # the model learns from label maps
    "ground_truth",  # the user has labels: dense_labels, sparse_labels or stills
    "dense_labels",  # for every frame
    "sparse_labels",  # for some frames
    "stills",
    "given_instances",  # dense labels or stills also tell objects apart
    "clustered_labels",  # the labels are clusters of DINOv2's features
    "pretrained_labels",  # --weights-from names a finished segmentation model
    "dino_labels",  # DINOv2 predicts the labels of the test clips
    "real_edges",  # the model of a street sees the edges of the real frames
    "adversarial",  # labels without real edges, with a refiner or from stills
    "refiner",
    "refiner_alone",  # the input of a pair is the base frame
    "restoring",  # the input of a pair has the detail or the colours of its target
    "large_frames",  # see resolution.LARGE_SIDE
    "other_trainer",  # see Choices.keeps_all
    "diffusion",  # --for diffusion
    "short_clips",  # too short for a training window
    "reference",  # --reference
    "keypoint_reference",  # --reference for a person or a face
    "own_network",  # a custom generator that our losses train
    "own_objective",  # a custom generator with a method `loss`
    "application",  # a place or a cut-out person
]


@dataclass(frozen=True)
class Budget:
    """How much footage a new dataset uses."""

    pixels: int
    """The number of pixels in a frame of the generator."""
    train_frames: int
    """From longer footage, clips with about this many frames are used, evenly spread."""
    test_frames: int
    """The maximum number of frames for testing."""
    resolution: str = "low"
    """The default of --resolution for edges, and for streets that get a refiner."""
    test_share: float = MAX_SHARE
    """The largest share of a video that is for testing, if it is also trained on."""
    test_stills: int | None = None
    train_pixels: int | None = None
    test_pixels: int | None = None
    """Limits for a whole split. None = no limit."""
    follows_training: bool = False
    """Whether a plain model of videos gets as many frames as its training reads, in place of `train_frames`."""
    for_fvd: bool = False
    """Whether a plain model of videos gets a test set that suffices for FVD, in place of `test_frames`."""
    name: BudgetName = "cpu"

    def limit_stills(self, stills: params.Stills) -> params.Stills:
        """More scenes matter more than more frames, so a still counts as only two frames of the budget."""
        return stills.model_copy(update={"max_train": self.train_frames // 2, "max_test": self.test_stills})


_DECLARED = yaml_file.read(CATALOG.with_name("recipes.yaml"))
BUDGETS: dict[BudgetName, Budget] = {name: Budget(name=name, **limits) for name, limits in _DECLARED["budgets"].items()}
OVERLAYS: dict[str, Sections] = _DECLARED["overlays"]
QUICK_ENTRIES: dict[str, dict[str, Any]] = _DECLARED["quick_entries"]
QUICK_CHANGES: dict[str, str] = _DECLARED["quick_changes"]
COMMENTS: dict[str, str] = _DECLARED["comments"]


def settings_for(tags: Collection[str], overlays: Mapping[str, Sections] = OVERLAYS) -> Sections:
    """Merges the overlays that match the tags and the task's name, at any depth. Later overlays win."""

    def holds(condition: str) -> bool:
        has_tag = condition.removeprefix("not ") in tags
        return not has_tag if condition.startswith("not ") else has_tag

    matching = [overlay for name, overlay in overlays.items() if all(map(holds, name.split(", ")))]
    return deepcopy(reduce(merge, matching, {}))
