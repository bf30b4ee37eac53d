"""Names and explanations of the scores and methods in metrics.json."""

from dataclasses import dataclass
from typing import Literal


@dataclass(frozen=True)
class Metric:
    """A score, such as the PSNR."""

    key: str
    """The name in metrics.json."""
    label: str
    """The name on the web pages."""
    better: Literal["lower", "higher", "near 1"]
    """Which values are better."""
    sentence: str
    """Explains the score on the web pages. Names in braces are those of `test` in metrics.json."""

    @property
    def label_and_arrow(self) -> str:
        """The arrow points to the better values."""
        return self.label + {"lower": " ↓", "higher": " ↑", "near 1": ""}[self.better]


METRICS = (  # the most important first
    Metric(
        "resnet_distance",
        "distance",
        "lower",
        "How different the frames look to a trained network, ResNet-50. 0: the same.",
    ),
    Metric(
        "frechet_distance",
        "Fréchet distance",
        "lower",
        "How unreal the details look, wherever they are. Any real frame scores well.",
    ),
    Metric(
        "flow_distance", "motion distance", "lower", "How different the movements are. 0: the same. 1: a still picture."
    ),
    Metric(
        "warping_error", "flicker", "lower", "How much colours change between frames. Blurred video also has little."
    ),
    Metric(
        "own_flicker",
        "flicker along its own motion",
        "lower",
        "How much colours change, if the video may move in its own way.",
    ),
    Metric("change_flicker", "flicker of the edit", "lower", "How much the edit itself changes from frame to frame."),
    Metric(
        "coverage",
        "coverage",
        "higher",
        "How much of the edit could be followed from a keyframe. 1: all of it, in every frame.",
    ),
    Metric("sharpness", "sharpness", "near 1", "Amount of fine detail. 1: as much as in the real frames."),
    Metric("psnr", "PSNR", "higher", "How close each pixel is to the real one, in decibels."),
    Metric("miou", "mIoU", "higher", "How well a segmentation network finds the labels in the frames. 1: all of them."),
    Metric(
        "video_fid",
        "video FID",
        "lower",
        "How different all videos look to the network {video_fid_network}, in {video_fid_windows} samples. "
        "Compare with that of the real video.",
    ),
    # Scores of older releases, by HED, a network that finds edges.
    Metric(
        "perceptual_distance",
        "distance (HED)",
        "lower",
        "How different the frames look to the network HED. 0: the same.",
    ),
    Metric(
        "motion_distance",
        "motion distance (HED)",
        "lower",
        "The same for the changes between frames. A still picture has 1. "
        "Good video can have more, if its details differ.",
    ),
)

FAKE = "fake"
"""The method of videos that `vid2vid score` compares with the real ones."""
REAL = "real"
"""The method whose videos are the real ones. Its scores show the best possible values."""

UNEDITED = "unedited"
"""The footage before an edit."""
METHOD_LABELS = {
    "vid2vid": "vid2vid",
    "enlarged": "generated frames, enlarged",
    "last_training_frame": "last training frame, frozen",
    "copy_first_frame": "copy first frame",
    "mean_colour_per_label": "mean colour per label",
    UNEDITED: "unedited footage",
    FAKE: "fake video",
    REAL: "real video",
}
"""Name of a method in metrics.json -> its name on the web pages."""
