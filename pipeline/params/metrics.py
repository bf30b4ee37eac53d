"""Declares all scores of metrics.json. `evaluate`, `tables`, `vid2vid score` and the pages read this table.

Functions are named as `module:function` in pipeline/evaluation/, so that pages and settings need not import torch.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from decimal import Decimal
from math import isnan
from typing import Any, Literal

PACKAGE = "pipeline.evaluation"
MIN_GROUPS = 10
"""Confidence intervals need this many test groups. Fewer say too little about their own spread."""

When = Literal["if asked", "always", "with labels", "with a segmenter", "with a video network", "elsewhere"]


@dataclass(frozen=True)
class Metric:
    """A score, such as the PSNR."""

    key: str
    """The name in metrics.json."""
    label: str
    """The same name in words, for pages and the terminal."""
    better: Literal["lower", "higher", "near 1"]
    """Which values are better."""
    sentence: str
    """Explains the score on the web pages. Names in braces are those of `test` in metrics.json."""
    function: str = ""
    """Takes a `Comparison`, and returns the `Scores` of its clip. The mean counts each clip by its length."""
    when: When = "if asked"
    """`if asked`: by `evaluate.metrics` or `--metrics`. `elsewhere`: by edits, or by older releases."""
    pool: str = ""
    """For a score of all clips together. `function` then returns `Samples`, and this one takes all those of a method,
    and the real ones."""
    of_sets: bool = False
    """Whether it also compares two sets of videos that have no partners."""
    check: str = ""
    """Takes all clips and the settings before any work, and raises InputError if they do not suit the score."""
    weights: str = ""
    """A name in weights.csv; * stands for any text."""
    min_side: int = 0
    """Of the frames, in pixels."""
    min_frames: int = 0
    """Of all videos together. Fewer get no score."""
    enough: int = 0
    """Fewer samples get a warning."""
    is_main: bool = False
    """Whether `dvc metrics show` lists it."""
    recorded: dict[str, Any] = field(default_factory=dict)
    """What its values depend on. `test` in metrics.json has these, the size of the frames and the number of samples."""

    @property
    def modules(self) -> list[str]:
        return [f"{PACKAGE}.{name.partition(':')[0]}" for name in (self.function, self.pool, self.check) if name]

    @property
    def label_and_arrow(self) -> str:
        """The arrow points to the better values."""
        return self.label + {"lower": " ↓", "higher": " ↑", "near 1": ""}[self.better]


METRICS = (  # the most important first
    Metric(
        "dino_frechet",
        "DINO Fréchet",
        "lower",
        "How unreal the frames look to DINOv2. A plausible window in another place is no error, but a blank wall is.",
        "realism:dino_frechet",
        weights="dinov2-small",
        is_main=True,
        recorded={"network": "DINOv2-small, last layer", "frames": 10, "patches": 432},
    ),
    Metric(
        "resnet_distance",
        "ResNet distance",
        "lower",
        "How different the frames look to a trained network, ResNet-50. 0: the same.",
        "default_scores:distances",
        "always",
        is_main=True,
    ),
    Metric(
        "frechet_distance",
        "Fréchet distance",
        "lower",
        "How unreal the details look, wherever they are. Any real frame scores well.",
        "default_scores:distances",
        "always",
    ),
    Metric(
        "flow_distance",
        "flow distance",
        "lower",
        "How different the movements are. 0: the same. 1: a still image.",
        "default_scores:distances",
        "always",
        is_main=True,
    ),
    Metric(
        "warping_error",
        "warping error",
        "lower",
        "Flicker along the real movement. Blurred video also has little.",
        "default_scores:frame_scores",
        "always",
        is_main=True,
    ),
    Metric(
        "own_flicker",
        "own flicker",
        "lower",
        "Flicker along the video's own movement. Unlike the warping error, it does not count wrong movement.",
        "default_scores:frame_scores",
        "always",
    ),
    Metric(
        "change_flicker",
        "change flicker",
        "lower",
        "How much the edit itself changes from frame to frame.",
        when="elsewhere",
        is_main=True,
    ),
    Metric(
        "coverage",
        "coverage",
        "higher",
        "How much of the edit could be tracked from a keyframe. 1: all of it, in every frame.",
        when="elsewhere",
    ),
    Metric(
        "sharpness",
        "sharpness",
        "near 1",
        "Amount of fine detail. 1: as much as in the real frames.",
        "default_scores:frame_scores",
        "always",
        is_main=True,
    ),
    Metric(
        "psnr",
        "PSNR",
        "higher",
        "How close each pixel is to the real one, in decibels. It favours blur over plausible detail.",
        "default_scores:frame_scores",
        "always",
        is_main=True,
    ),
    Metric(
        "miou",
        "mIoU",
        "higher",
        "How well a segmentation network predicts the labels of the frames. 1: all of them.",
        "map_scores:confusions",
        "with labels",
        pool="map_scores:miou",
    ),
    Metric(
        "pixel_accuracy",
        "pixel accuracy",
        "higher",
        "The share of pixels whose label that network predicts. Large classes count most.",
        "map_scores:confusions",
        "with a segmenter",
        pool="map_scores:pixel_accuracy",
    ),
    Metric(
        "video_fid",
        "video FID",
        "lower",
        "How different all videos look to the network {video_fid_network}, in {video_fid_windows} samples. "
        "Compare with that of the real video.",
        "video_scores:video_fid",
        "with a video network",
        pool="video_scores:frechet",
        of_sets=True,
        check="video_scores:check_video_fid",
    ),
    Metric(
        "ssim",
        "SSIM",
        "higher",
        "How similar brightness, contrast and structure are, at {ssim_size}. 1: the same.",
        "image_scores:ssim",
        min_side=11,
        recorded={"window": "Gaussian, 11x11, sigma 1.5"},
    ),
    Metric(
        "lpips",
        "LPIPS",
        "lower",
        "How different the frames look to AlexNet, at {lpips_size}. 0: the same.",
        "image_scores:lpips",
        weights="torchvision-alexnet-imagenet1k_v1",
        min_side=31,
        recorded={"network": "AlexNet, LPIPS 0.1"},
    ),
    Metric(
        "lpips_vgg",
        "LPIPS (VGG)",
        "lower",
        "How different the frames look to VGG16, at {lpips_vgg_size}. 0: the same.",
        "image_scores:lpips_vgg",
        weights="torchvision-vgg16-imagenet1k_v1",
        min_side=16,
        recorded={"network": "VGG16, LPIPS 0.1"},
    ),
    Metric(
        "fid",
        "FID",
        "lower",
        "How different all frames look to Inception-v3. It depends on their number, here {fid_samples}.",
        "inception:features",
        pool="inception:fid",
        of_sets=True,
        weights="inception-v3-fid",
        min_frames=2048,  # the covariance of fewer samples than features is singular
        recorded={"network": "Inception-v3 of 2015-12-05, 2048 features, at 299x299"},
    ),
    Metric(
        "kid",
        "KID",
        "lower",
        "Like FID, but without its bias for few frames. 0: no difference.",
        "inception:features",
        pool="inception:kid",
        of_sets=True,
        weights="inception-v3-fid",
        min_frames=100,
        recorded={"network": "Inception-v3 of 2015-12-05, 2048 features, at 299x299", "subsets": 100, "subset": 1000},
    ),
    Metric(
        "fvd",
        "FVD",
        "lower",
        "How different all videos look to I3D, in {fvd_samples} windows of 16 frames. "
        "It needs hundreds. If the real video has a value, that compares its two halves.",
        "video_scores:fvd",
        pool="video_scores:frechet",
        of_sets=True,
        check="video_scores:check_fvd",
        weights="i3d-kinetics400",
        enough=256,
        recorded={"network": "logits of I3D, Kinetics-400, at 224x224", "window": 16},
    ),
    Metric(
        "edge_f1",
        "edge F1",
        "higher",
        "How well the edges agree with those of the real frames, within a pixel. 1: all of them.",
        "map_scores:edge_f1",
        recorded={"detector": "Canny, 100 and 200", "tolerance": 1},
    ),
    Metric(
        "pck",
        "PCK",
        "higher",
        "The share of the body's keypoints that are near their real place, in {pck_samples} poses.",
        "map_scores:pck",
        pool="map_scores:correct_share",
        weights="mediapipe-*",
        enough=30,
        recorded={"network": "DETR and MediaPipe, 17 keypoints", "threshold": 0.05},
    ),
)
BY_KEY = {metric.key: metric for metric in METRICS}
OPTIONAL = [metric.key for metric in METRICS if metric.when == "if asked"]

FAKE = "fake"
"""The method of videos that `vid2vid score` compares with the real ones."""
TRAINING_FOOTAGE = "training footage"
"""`test.footage` in metrics.json, if all test clips were trained on."""
REAL = "real"
"""The method whose videos are the real ones. Its scores show the best possible values."""

FROZEN = ("copy_first_frame", "last_training_frame")
"""The methods that repeat one real frame."""

UNEDITED = "unedited"
"""The footage before an edit."""
WARPED_REFERENCE = "warped_reference"
"""The baseline of a model that takes a reference frame. Only such a model has it."""
CUSTOM_LABEL = "custom generator"
METHOD_LABELS = {
    "vid2vid": "vid2vid",
    WARPED_REFERENCE: "warped reference",
    "unchanged_input": "unchanged input",
    "enlarged": "generated frames, upscaled",
    "last_training_frame": "last training frame, frozen",
    "copy_first_frame": "copy first frame",
    "mean_colour_per_label": "mean colour per label",
    UNEDITED: "unedited footage",
    FAKE: "fake video",
    REAL: "real video",
}
"""Name of a method in metrics.json -> its name on the web pages. Of the baselines, the most telling comes first."""
BASELINE_MEANINGS = {
    WARPED_REFERENCE: "moves the reference frame along the maps",
    "unchanged_input": "is the model's input itself",
    "enlarged": "leaves out the step that adds detail",
    "last_training_frame": "repeats the last frame that the model has learned",
    "copy_first_frame": "repeats the first real frame of each test clip",
    "mean_colour_per_label": "fills each class with its mean colour in the training frames",
}


def method_labels(scores: Mapping[str, Any], *, is_custom: bool = False) -> dict[str, str]:
    """Returns the labels of the methods in metrics.json, where any trained model has the key vid2vid."""
    model = (CUSTOM_LABEL if is_custom else "vid2vid") + (" with reference" if WARPED_REFERENCE in scores else "")
    return {method: label for method, label in (METHOD_LABELS | {"vid2vid": model}).items() if method in scores}


def format_score(value: float | None, digits: int = 3) -> str:
    """Returns this many significant digits or a whole number, without an exponent."""
    if value is None or isnan(value):
        return "–"
    return f"{value:.0f}" if value >= 100 else format(Decimal(f"{value:.{digits}g}"), "f")
