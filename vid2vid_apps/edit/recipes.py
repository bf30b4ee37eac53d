"""How long the look of a new edit is trained."""

from dataclasses import dataclass
from typing import Any

from pipeline.project.estimates import describe_time_on_two_cores


@dataclass(frozen=True)
class EditRecipe:
    """The settings with which `vid2vid new` adds an edit."""

    side: int
    """The network sees frames whose longer side has at most this many pixels."""
    truth_keys: int
    """How many frames of a pair of videos are learned from."""
    train: dict[str, Any]


def _edit_training(plain_steps: int, sharp_steps: int) -> dict[str, Any]:
    """Crops of single frames. In the last steps, a discriminator sharpens painted strokes."""
    return {
        "generator": {"width": 24, "blocks": 2, "warping": False},
        "earlier_phases": [{"steps": plain_steps, "decay_from": 0.9, "discriminators": False}] if sharp_steps else [],
        **{"steps": sharp_steps or plain_steps, "discriminators": bool(sharp_steps)},
        # with features, each step would compute them
        "discriminators_see": "features" if sharp_steps else "maps_and_frames",
        **{"window_frames": 1, "sequence_frames": 1, "batch_size": 4, "learning_rate": 0.003, "optimizer": "muon"},
        "video_discriminator": {"strides": []},
        "weights": {"perceptual": 5.0 if sharp_steps else 0.0, "image_gan": 0.1},
        **{"save_every": 100, "preview_every": 250},
    }


EDIT_CROP = 128
QUICK_EDIT = EditRecipe(side=960, truth_keys=12, train=_edit_training(1200, 0))
GOOD_EDIT = EditRecipe(side=1280, truth_keys=32, train=_edit_training(1500, 700))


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
