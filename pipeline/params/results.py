"""Settings of the stages from synthesis to the report."""

from typing import Annotated, Literal

from pydantic import AfterValidator, Field, model_validator

from pipeline.errors import InputError
from pipeline.params.metrics import BY_KEY, OPTIONAL, Metric
from pipeline.params.section import Count, CountOrZero, Section, Size

Crf = Annotated[int, Field(ge=0, le=51)]
"""H.264 quality of videos. 0 is lossless; higher values give smaller files."""


class Synthesize(Section):
    first_frame: Literal["itself", "image_generator", "given"] = "itself"
    """Where the first frames of a video come from: vid2vid itself, the image generator, or (`given`) the real video."""
    crf: Crf = 18
    """For the mp4. The frames are also saved without loss."""
    save_input: bool = False
    """Also save the maps as images. `evaluate` then scores them, as the baseline `unchanged_input`."""
    footage_size: Size | None = None
    """Width and height of the training footage. Inference scales and crops videos of this aspect ratio exactly as the
    stage `clips` does. null = every video keeps its aspect ratio."""

    not_in_key = frozenset({"footage_size"})


class VideoNetwork(Section):
    """A network for the video FID, which compares the features of real and generated videos."""

    name: Literal["i3d", "resnext101"]
    weights: str
    """Path of the weights, or their name in weights.csv.
    For resnext101: resnext-101-kinetics.pth of 3D-ResNets-PyTorch."""
    window_frames: Annotated[int, Field(ge=2)]
    """Frames that the network sees at a time. The networks were trained with 16 or more."""
    window_stride: Count
    """Frames between the starts of two windows."""


def checked_metrics(names: list[str]) -> list[str]:
    """Sorts the names, and drops those that are always computed, so that neither changes a key."""
    keys = [name.lower().replace("-", "_") for name in names]
    for key in keys:
        if key in BY_KEY and BY_KEY[key].when in ("with labels", "with a segmenter"):
            advice = "set evaluate.segmenter, or use `vid2vid compare --on DATASET --segmenter MODEL`"
            raise InputError(f"{key} needs the labels of a dataset, and a segmentation model: {advice}")
        if key not in BY_KEY or BY_KEY[key].when not in ("if asked", "always"):
            raise InputError(f"{key} is not a score to ask for: choose from {', '.join(OPTIONAL)}")
    return sorted(set(keys) & set(OPTIONAL))


class Evaluate(Section):
    stride: Count = 1
    """The warping error compares each frame with the one this many frames earlier.
    Must be one of `optical_flow.strides`."""
    pairs: Count = 5
    """Pairs of frames in each clip that the distances compare. They are the slowest scores."""
    video_network: VideoNetwork | None = None
    """null = no video FID, except by `vid2vid score --fid`."""
    metrics: Annotated[list[str], AfterValidator(checked_metrics)] = Field(default=[])
    """Further scores, such as [ssim, lpips, fvd]: see docs/reference/scores.md."""

    segmenter: str | None = None
    """The segmentation model that judges how well videos follow their labels: a dataset, a folder, or
    OWNER/MODEL@COMMIT on the Hugging Face hub. null = that of `segmentation.weights_from`, unless it has made the
    labels."""

    def asked_metrics(self) -> list[Metric]:
        return [BY_KEY[key] for key in self.metrics]


MethodName = Literal[
    "custom",
    "vid2vid",
    "pix2pix_hd",
    "covst",
    "each_alone",
    "no_foreground",
    "no_video_discriminator",
    "no_warping",
    "prednet",
    "mcnet",
    "predicted_maps",
]
"""pipeline/evaluation/baselines/methods.py explains them."""


ON_PIX2PIX_HD = ("pix2pix_hd", "covst")
"""The methods that have the generator of pix2pixHD."""


def continues_frames(method: str) -> bool:
    """Returns whether it is vid2vid or one of its ablations. Other methods take no first frames."""
    return method == "vid2vid" or method.startswith("no_")


class Tables(Section):
    """The comparison of `make tables`."""

    methods: list[MethodName] = Field(default=["vid2vid", "pix2pix_hd", "covst", "no_warping"])
    """`custom` is the generator of `train.generator.file`. It is compared whenever there is one, also if not listed."""
    seeds: Annotated[list[CountOrZero], Field(min_length=1)] = Field(default=[1])
    """Each method is trained once with each of these random seeds. `train.seed` replaces the first one, and
    vid2vid with that seed is the model of the stage `train`."""
    long_frames: Count = 600
    """Test clips with this many frames or more are scored in their own table."""

    def with_custom(self, has_custom: bool) -> Tables:
        others = [method for method in self.methods if method != "custom"]
        return self.model_copy(update={"methods": ["custom", *others] if has_custom else others})

    def with_first_seed(self, seed: int) -> Tables:
        """Replaces the first seed. If `seed` is a later one, it only moves to the front."""
        others = [other for other in self.seeds if other != seed] if seed in self.seeds else self.seeds[1:]
        return self.model_copy(update={"seeds": [seed, *others]})

    @model_validator(mode="after")
    def _vid2vid_is_compared(self) -> Tables:
        if "vid2vid" not in self.methods:
            raise ValueError("methods must contain vid2vid, with which the others are compared")
        return self


class Report(Section):
    clips: Count = 6
    """Test clips on the page, the longest first."""
    crf: Crf = 20
