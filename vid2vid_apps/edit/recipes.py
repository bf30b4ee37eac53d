"""How long the look of a new edit is trained."""

from dataclasses import dataclass
from typing import Any

from pipeline.params.entry_defaults import QUICK_EDIT_SIDE, QUICK_EDIT_TRAINING, edit_training
from pipeline.project.estimates import describe_time_on_two_cores


@dataclass(frozen=True)
class EditRecipe:
    """The settings with which `vid2vid new` adds an edit."""

    side: int
    """The network sees frames whose longer side has at most this many pixels."""
    truth_keys: int
    """How many frames of a pair of videos are learned from."""
    train: dict[str, Any]


QUICK_EDIT = EditRecipe(side=QUICK_EDIT_SIDE, truth_keys=12, train=QUICK_EDIT_TRAINING)
GOOD_EDIT = EditRecipe(side=1280, truth_keys=32, train=edit_training(1500, 700))


def expected_edit_time(train: dict[str, Any], num_frames: int, size: tuple[int, int]) -> str:
    """Returns in words how long the training and the drawing of a look take.

    Two cores take 0.06 seconds for a plain step, and 0.2 with the perceptual loss.
    Drawing a frame takes 0.3 seconds, and 0.25 more for each megapixel. Starting the stages takes 40 seconds.
    """
    steps = train["steps"] + sum(phase["steps"] for phase in train["earlier_phases"])
    seconds_per_step = 0.2 if train["weights"]["perceptual"] else 0.06
    seconds_per_frame = 0.3 + 0.25 * size[0] * size[1] / 1e6
    seconds = 40 + steps * seconds_per_step + num_frames * seconds_per_frame
    return describe_time_on_two_cores(seconds)
