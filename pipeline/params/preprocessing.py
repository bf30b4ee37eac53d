"""Settings of the stages from `clips` to `dataset`."""

from collections.abc import Sequence
from pathlib import Path
from typing import Annotated, Any, ClassVar, Literal, get_args

from pydantic import Field, NonNegativeFloat, PositiveFloat, model_validator

from pipeline.params.section import Ascending, Count, CountOrZero, Few, Fraction, Pixels, Section, Size

MOST_REFERENCES = 48
"""Real frames that a model of label maps holds. Each takes memory, and time in every search."""
LARGEST_RESULT = 4096
"""Pixels a side. The references of a model then take 1.3 GB of memory."""

DeepLabArchitecture = Literal["deeplabv3_mobilenet_v3_large", "deeplabv3_resnet50", "deeplabv3_resnet101"]
DEEPLABV3 = get_args(DeepLabArchitecture)
FineArchitecture = Literal["fine", "fine_dinov2"]
FINE = get_args(FineArchitecture)
WITH_EFFICIENTNET = (*FINE, "efficientnet_lite0")
"""The architectures whose backbone is a frozen EfficientNet-Lite0."""
HUB_EFFICIENTNET = "efficientnet_lite0.ra_in1k"
GOOGLE_EFFICIENTNET = "efficientnet_lite0-imagenet"
"""The names of its two sets of weights in weights.csv."""

FullSize = Annotated[list[Annotated[int, Field(ge=16, le=LARGEST_RESULT)]], Field(min_length=2, max_length=2)]


def has_similar_shape(size: Sequence[int], other: Sequence[int]) -> bool:
    """Returns whether squeezing one width and height to the other changes shapes by at most a tenth."""
    return 1 / 1.1 <= size[0] / size[1] * other[1] / other[0] <= 1.1


def is_turned(size: Sequence[int], clips: Sequence[int]) -> bool:
    """Returns whether only one of these widths and heights is upright. Square clips suit all footage."""
    is_upright, clips_are_upright = size[1] > size[0], clips[1] > clips[0]
    return clips[0] != clips[1] and is_upright != clips_are_upright


class Clips(Section):
    width: Pixels
    height: Pixels
    """Size of the clips in pixels.
    Source frames are downscaled or upscaled until they cover this size, and the rest is cropped evenly."""
    crop: Size | None
    """Crop source frames to this size around their centre, before they are scaled; null = no crop."""
    frames: Annotated[int, Field(ge=2, le=1_000_000_000)]
    """Frames per training clip. Frames at the end of a shot that do not fill a clip are dropped.
    Each test clip is a whole shot."""
    stride: Count | None
    """Frames between the starts of two training clips; null = same as `frames`."""
    full_size: FullSize | None = None
    """Size of the results of a model of label maps, usually that of the footage.
    The model then holds real frames of this size, whose pixels replace those that it generates.
    The clips show the same image, squeezed by up to a tenth. null = results have the size of the clips."""
    reference_every: Count = 4
    """With `full_size`, every nth training frame is stored at that size, and always the last of a sequence.
    The model takes up to 48."""
    large_test_frames: Count | None = None
    """With `full_size`, about this many test frames of each sequence are stored at that size: the first ones of each
    shot, and at least 10 of each. Only these are scored and shown in the report. The generated video has all frames.
    null = all."""
    keep_rest: bool = False
    """Keep the frames at the end of a shot that fill no clip, in one more clip that overlaps the one before it."""
    max_test_frames: Count | None = None
    """Maximum number of test frames of each sequence, taken from the start; null = all."""
    max_repeated: Fraction | None = None
    """A clip is left out if more than this share of its frames repeat the one before, or if it shows one image for
    most of its length. `left_out.csv` lists them. null = all are kept."""
    storage: Literal["lossless", "video"] = "lossless"
    """`video` stores the frames as H.264, in less than a tenth of the space. They lose a little colour detail, and are
    slower to read. Maps are extracted from the decoded frames, and ground truth stays exact."""
    video_format: Literal[1, 2] = 1
    """The rules of `storage: video`. 1 = all clips are stored as video that exports can copy.
    2 = only training clips are, and test clips stay lossless. It is faster, and allows odd sizes."""
    fit_to_shots: bool = False
    """Choose the clips when the shots of a video are known. Test frames come from its last shots that fill a clip, and
    at least half of the usable frames stay for training. Short shots get shorter clips, down to 10 frames."""
    skip_short: bool = False
    """`left_out.csv` lists each shot that is shorter than a clip, and none counts for `max_left_out`."""
    same_orientation: bool = False
    """Leave out upright footage if the clips are wide, and the other way round. Bars that are cut off do not count."""
    max_left_out: Fraction = 0.0
    """Largest share of the videos or sequences that may be left out because they are damaged, empty or too short.
    It is rounded up to whole sequences. `left_out.csv` lists them. 0 = any of them stops the stage."""

    not_in_key = frozenset({"max_left_out"})

    def video_format_of(self, split: str) -> int | None:
        """Returns the format in which the clips of this split are stored as video, or None if they are lossless."""
        is_video = self.storage == "video" and (self.video_format == 1 or split == "train")
        return self.video_format if is_video else None

    def may_leave_out(self, bad: int, total: int) -> bool:
        return bad < total and (bad - 1) / total < self.max_left_out

    @model_validator(mode="after")
    def _clips_do_not_overlap(self) -> "Clips":
        if self.stride is not None and self.stride < self.frames:
            raise ValueError(f"stride is {self.stride}, less than frames: clips must not overlap")
        return self

    @model_validator(mode="after")
    def _video_has_an_even_size(self) -> "Clips":
        if self.storage == "video" and self.video_format == 1 and (self.width % 2 or self.height % 2):
            raise ValueError(f"storage is video, which needs an even width and height, not {self.width}x{self.height}")
        return self

    @model_validator(mode="after")
    def _full_size_is_larger(self) -> "Clips":
        if self.full_size and (self.full_size[0] < self.width or self.full_size[1] < self.height):
            raise ValueError(
                f"full_size is {self.full_size}, smaller than the clips of {self.width}x{self.height}: set it to null"
            )
        if self.full_size and not has_similar_shape(self.full_size, (self.width, self.height)):
            raise ValueError(
                f"full_size is {self.full_size}, but the clips of {self.width}x{self.height} have another shape: "
                "change either"
            )
        return self


class SegmentationModel(Section):
    """The network that labels the frames of a dataset, and its training."""

    not_in_key: ClassVar[frozenset[str]] = frozenset({"save_every"})

    architecture: Literal[FineArchitecture, "dinov2", "efficientnet_lite0", DeepLabArchitecture] | None
    """DeepLabV3 takes hours on a GPU. The others train a small head on frozen networks, in a minute.
    `fine` and `fine_dinov2` use only `backbone_weights`, `enlarge`, `max_side`, `label_every`, `scale_range`,
    `balance` and `seed`.
    Without any labels, `dinov2` finds the parts of the scene. Of the settings below, it uses `label_every`, `parts`,
    `join_kinds` and `balance`. null = no model, for datasets with given labels. Then `evaluate` does not compute the
    mIoU."""
    pretrained_weights: str | None = None
    """A finished model that replaces `architecture` and the training: OWNER/MODEL@COMMIT on the Hugging Face hub, or a
    folder that `save_pretrained` of transformers has written. Only its classes that occur in the dataset are used."""
    backbone_weights: str | None
    """For DeepLabV3, the path or name of the weights to start from: a classifier with the same backbone, of torchvision
    or timm, or a DeepLabV3. `resnet50.a1_in1k` is on the Hugging Face hub. null = random weights.
    `fine`, `fine_dinov2` and `efficientnet_lite0` take only `efficientnet_lite0.ra_in1k`, which is on the hub.
    Otherwise, they use Google's weights from a Python package."""
    enlarge: PositiveFloat
    """Frames are upscaled by this factor before the network sees them, because it misses thin objects otherwise."""
    max_side: Pixels | None = None
    """The model learns and predicts on frames with at most this shorter side, before `enlarge`; null = any size."""
    label_every: Count
    """The model learns from the labels of frames 0, n, 2n, ... of each training sequence, and from each still once."""
    parts: Few = 16
    """The number of parts that `dinov2` finds if there are no labels.
    Cars, people and other objects that it knows come in addition."""
    join_kinds: bool = False
    """Whether kinds of objects that look alike in the footage, such as a cup that is also taken for a bottle, become
    one class."""
    crop: Size | None
    """Size of the training images in pixels, before `enlarge`; null = the stored size."""
    scale_range: Annotated[list[PositiveFloat], Field(min_length=2, max_length=2), Ascending]
    """Training images are scaled by a random factor from this range, then cropped or padded."""
    balance: Fraction
    """How much more the pixels of rare classes count: their weight is 1 / (number of pixels of the class) ** balance.
    `dinov2`, `fine` and `fine_dinov2` take its square root, because rare objects would get too wide labels."""
    steps: Count
    batch_size: Annotated[int, Field(ge=2, le=1_000_000_000)]
    learning_rate: PositiveFloat
    optimizer: Literal["sgd", "adamw"] = "sgd"
    """DeepLabV3's paper has `sgd`. In a short training, `adamw` with a `learning_rate` of 0.001 learns more."""
    save_every: Count
    """Steps between saved states, from which a stopped training resumes."""
    precision: Literal["float32", "bfloat16"]
    seed: CountOrZero

    @property
    def needs_labels(self) -> bool:
        return self.architecture != "dinov2" and not self.pretrained_weights

    @property
    def efficientnet(self) -> str:
        """The name of the weights of the frozen EfficientNet-Lite0, for the architectures that have one."""
        return HUB_EFFICIENTNET if self.backbone_weights == HUB_EFFICIENTNET else GOOGLE_EFFICIENTNET

    @model_validator(mode="after")
    def _backbone_fits(self) -> "SegmentationModel":
        if self.backbone_weights == HUB_EFFICIENTNET and self.architecture in DEEPLABV3:
            raise ValueError(
                f"backbone_weights {HUB_EFFICIENTNET} does not fit {self.architecture}: "
                "choose weights that `vid2vid weights list` shows for it, or null"
            )
        return self


class Backend(Section):
    """Settings of a stage that can use different libraries."""

    backend: str
    """Name of a file in pipeline/preprocessing/backends/STAGE/, without .py; or the path of a custom .py backend."""
    options: dict[str, Any]
    """Keyword arguments of `build` in the file of the backend."""

    @property
    def own_file(self) -> Path | None:
        """None for a built-in back-end."""
        return Path(self.backend).expanduser() if str(self.backend).endswith(".py") else None


class OptionalBackend(Backend):
    """Settings of a stage that a data set can do without."""

    backend: str | None  # type: ignore[assignment]
    """null = the dataset has no such maps."""


class Map(OptionalBackend):
    """Settings of a stage whose maps a generator sees."""


class AnnotatedMap(Map):
    """Settings of labels and instances, which some clips of a dataset may have as ground truth."""

    prefer_given: bool = False
    """Clips with ground truth in every frame keep it, and the backend runs only on the other clips."""


class Segmentation(AnnotatedMap):
    weights_from: str
    """Dataset whose segmentation model labels the frames and scores the synthesized videos."""
    batch_size: Count
    """Frames per batch. DINOv2 sees only some frames of a batch.
    With 1, it sees all, which takes two to three times as long."""
    keep_given: bool = False
    """Frames with ground truth keep it, and the backend labels only the others. false = it labels all, which flickers
    less."""
    fill_unlabelled: bool = False
    """With `keep_given`, pixels without a label in a labelled frame get the predicted label."""
    votes: Annotated[int, Field(ge=0, le=30)] = 0
    """Against flicker, this many frames before and after each frame vote on its labels, along the optical flow.
    The ground truth does not change."""
    max_side: Pixels | None = None
    """Labels are predicted and voted on at this shorter side, and then upscaled. The ground truth keeps its resolution.
    null = at the size of the clips."""


class Instances(AnnotatedMap):
    min_pixels: Count
    """Objects with fewer pixels are ignored."""
    batch_size: Count
    """Frames per batch."""
    match_synonyms: bool = False
    """Whether Mask R-CNN's classes match those of the palette in any spelling, and by synonyms: `Car`, `Pedestrian`."""


class OpticalFlow(OptionalBackend):
    strides: Annotated[list[Count], Field(min_length=1)]
    """For each k in this list, flow is computed from every frame to the one k frames earlier."""
    scale: Annotated[float, Field(ge=0.125, le=4)]
    """Frames are resized by this factor for the backend. The flow is read at the original size."""
    store_scaled: bool = False
    """With a `scale` below 1, training clips store the flow and its confidence at that resolution, and readers upscale
    them. Test clips keep the full size."""
    binary_confidence: bool = False
    """Store only whether the flow of a pixel is reliable: 0 or 255. Files are smaller.
    Training runs are the same, and so are scores without `clips.full_size`."""
    round_trip: bool = True
    """Flow is reliable where colours match. With true, it must also stay in the frame, and the flow in the other
    direction must lead back. false is NVIDIA's rule, and takes half the time."""
    coarse_strides: list[Count] = Field(default=[])
    """Those of `strides` that are stored at a quarter of the width and height, without confidence and so without a
    backward pass. That is enough for the video discriminators. 1, `evaluate.stride` and those in
    `train.augmentation.spacing` cannot be coarse."""


class Gaps(Map):
    """Settings of maps of faces and people, which can be missing in some frames."""

    carry: CountOrZero
    """Longest gap, in frames, that is filled by interpolation (edges) or repetition (pose)."""
    missing: Literal["refuse", "cut", "keep"]
    """Clips with longer gaps: `cut` them to the longest part without gaps, or `refuse` them.
    Poses can `keep` them as empty maps."""


class Pose(Gaps):
    people: Few | Literal["all"]
    """Number of people to keep, starting with the main person.
    `all`: also everybody else who is found in 4 successive frames, up to 255 in a clip."""
    skeleton: Literal["openpose", "dwpose"] = "openpose"
    """How exported videos draw poses. It is stored with the poses; `export-dataset --skeleton` chooses another."""
    batch_size: Count
    """Frames per batch."""


class Edges(Gaps):
    smooth: NonNegativeFloat
    """Standard deviation, in frames, of the Gaussian that smooths landmarks; 0 = no smoothing."""


class Limits(Section):
    """The page suggests to exclude clips with values above these. null = no limit."""

    unsure_flow: PositiveFloat | None
    """Mean share of pixels whose optical flow has a confidence below 128 (of 255)."""
    label_flicker: PositiveFloat | None
    """Mean share of pixels whose label differs from the previous label warped by optical flow."""
    object_breaks: PositiveFloat | None
    """Objects that appear or disappear inside the frame, per 100 frames."""
    lost_faces: PositiveFloat | None
    """Share of frames without a face."""
    lost_people: PositiveFloat | None
    """Share of frames without a person."""


class QualityPage(Section):
    limits: Limits
    clips: Count
    """For each measure, the page has images of this many clips, the worst first."""
    picture_width: Pixels


class Dataset(Section):
    exclude: list[str]
    """Names of clips to leave out."""
    min_frames: Count
    """Clips are left out if the face or person is visible in fewer frames in a row."""
