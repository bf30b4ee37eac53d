"""Settings of the stages from `segmentation_model` to `dataset`."""

from pathlib import Path
from typing import Annotated, Any, ClassVar, Literal, get_args

from pydantic import Field, NonNegativeFloat, PositiveFloat

from pipeline.params.section import Ascending, Count, CountOrZero, Few, Fraction, Pixels, Section, Size

DeepLabArchitecture = Literal["deeplabv3_mobilenet_v3_large", "deeplabv3_resnet50", "deeplabv3_resnet101"]
DEEPLABV3 = get_args(DeepLabArchitecture)
FineArchitecture = Literal["fine", "fine_dinov2"]
FINE = get_args(FineArchitecture)
WITH_EFFICIENTNET = (*FINE, "efficientnet_lite0")
"""The architectures whose backbone is a frozen EfficientNet-Lite0."""
HUB_EFFICIENTNET = "efficientnet_lite0.ra_in1k"
GOOGLE_EFFICIENTNET = "efficientnet_lite0-imagenet"
"""The names of its two sets of weights in weights.csv."""
IRIS_WEIGHTS = "iris-landmarks"


class SegmentationModel(Section):
    """The network that labels the frames of a dataset, and its training."""

    not_in_key: ClassVar[frozenset[str]] = frozenset({"save_every"})

    architecture: Literal[FineArchitecture, "dinov2", "efficientnet_lite0", DeepLabArchitecture] | None = "fine_dinov2"
    """DeepLabV3 takes hours on a GPU. The others train a small head on frozen networks, in a minute.
    `fine` and `fine_dinov2` use only `backbone_weights`, `enlarge`, `max_side`, `label_every`, `scale_range`,
    `balance` and `seed`.
    Without any labels, `dinov2` finds the parts of the scene. Of the settings below, it uses `label_every`, `parts`
    and `balance`. null = no model, for datasets with given labels. Then `evaluate` does not compute the mIoU."""
    pretrained_weights: str | None = None
    """A finished model that replaces `architecture` and the training: OWNER/MODEL@COMMIT on the Hugging Face hub, or a
    folder that `save_pretrained` of transformers has written. Only its classes that occur in the dataset are used."""
    backbone_weights: str | None = "efficientnet_lite0.ra_in1k"
    """For DeepLabV3, the path or name of the weights to start from: a classifier with the same backbone, of torchvision
    or timm, or a DeepLabV3. `resnet50.a1_in1k` is on the Hugging Face hub. null or the default = random weights.
    `fine`, `fine_dinov2` and `efficientnet_lite0` take only `efficientnet_lite0.ra_in1k`, which is on the hub.
    Otherwise, they use Google's weights from a Python package."""
    enlarge: PositiveFloat = 2.0
    """Frames are upscaled by this factor before the network sees them, because it misses thin objects otherwise."""
    max_side: Pixels | None = None
    """The model learns and predicts on frames with at most this shorter side, before `enlarge`; null = any size."""
    label_every: Count = 10
    """The model learns from the labels of frames 0, n, 2n, ... of each training sequence, and from each still once."""
    parts: Few = 16
    """The number of parts that `dinov2` finds if there are no labels.
    Cars, people and other objects that it knows come in addition."""
    crop: Size | None = None
    """Size of the training images in pixels, before `enlarge`; null = the stored size."""
    scale_range: Annotated[list[PositiveFloat], Field(min_length=2, max_length=2), Ascending] = Field(
        default=[1.0, 1.5]
    )
    """Training images are scaled by a random factor from this range, then cropped or padded."""
    balance: Fraction = 0.5
    """How much more the pixels of rare classes count: their weight is 1 / (number of pixels of the class) ** balance.
    `dinov2`, `fine` and `fine_dinov2` take its square root, because rare objects would get too wide labels."""
    steps: Count = 150
    batch_size: Annotated[int, Field(ge=2, le=10_000)] = 2
    learning_rate: PositiveFloat = 0.05
    optimizer: Literal["sgd", "adamw"] = "sgd"
    """DeepLabV3's paper has `sgd`. In a short training, `adamw` with a `learning_rate` of 0.001 learns more."""
    save_every: Count = 20
    """Steps between saved states, from which a stopped training resumes. A GPU reports its loss only then."""
    precision: Literal["float32", "bfloat16"] = "float32"
    """Of the training. bfloat16 needs a GPU from Ampere on to be fast."""
    seed: CountOrZero = 0

    @property
    def needs_labels(self) -> bool:
        return self.architecture != "dinov2" and not self.pretrained_weights

    @property
    def efficientnet(self) -> str:
        """The name of the weights of the frozen EfficientNet-Lite0, for the architectures that have one."""
        return HUB_EFFICIENTNET if self.backbone_weights == HUB_EFFICIENTNET else GOOGLE_EFFICIENTNET


class Backend(Section):
    """Settings of a stage that can use different libraries."""

    backend: str
    """Name of a file in pipeline/preprocessing/backends/STAGE/, without .py; or the path of a custom .py backend."""
    options: dict[str, Any] = Field(default={})
    """Keyword arguments of `build` in the file of the backend."""

    @property
    def own_file(self) -> Path | None:
        """None for a built-in backend."""
        return Path(self.backend).expanduser() if str(self.backend).endswith(".py") else None

    def with_options[B: Backend](self: B, **defaults: Any) -> B:
        """Returns the settings with these options, unless they have other values."""
        return self.model_copy(update={"options": defaults | self.options})


class OptionalBackend(Backend):
    """Settings of a stage that a dataset can do without."""

    backend: str | None = None  # type: ignore[assignment]
    """null = the dataset has no such maps."""


class Map(OptionalBackend):
    """Settings of a stage whose maps a generator sees."""


class AnnotatedMap(Map):
    """Settings of labels and instances, which some clips of a dataset may have as ground truth."""

    prefer_given: bool = True
    """Clips with ground truth in every frame keep it, and the backend runs only on the other clips."""


class Segmentation(AnnotatedMap):
    backend: str | None = "trained"  # type: ignore[assignment]
    weights_from: str
    """Dataset whose segmentation model labels the frames and scores the synthesized videos."""
    batch_size: Count = 4
    """Frames per batch. DINOv2 sees only some frames of a batch.
    With 1, it sees all, which takes two to three times as long."""
    keep_given: bool = True
    """In the clips that the backend runs on, frames with ground truth keep it. false = it labels all their frames,
    which flickers less."""
    fill_unlabelled: bool = True
    """With `keep_given`, pixels without a label in a labelled frame get the predicted label."""
    votes: Annotated[int, Field(ge=0, le=30)] = 0
    """Against flicker, this many frames before and after each frame vote on its labels, along the optical flow.
    The ground truth does not change."""
    max_side: Pixels | None = None
    """Labels are predicted and voted on at this shorter side, and then upscaled. The ground truth keeps its resolution.
    null = at the size of the clips."""


class Instances(AnnotatedMap):
    backend: str | None = "components"  # type: ignore[assignment]
    min_pixels: Count = 20
    """Objects with fewer pixels are ignored."""
    batch_size: Count = 4
    """Frames per batch."""


class OpticalFlow(OptionalBackend):
    backend: str | None = "opencv_dis"
    options: dict[str, Any] = Field(default={"preset": "medium"})
    strides: Annotated[list[Count], Field(min_length=1)] = Field(default=[1, 3])
    """For each k in this list, flow is computed from every frame to the one k frames earlier."""
    scale: Annotated[float, Field(ge=0.125, le=4)] = 1.0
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

    carry: CountOrZero = 2
    """Longest gap, in frames, that is filled by interpolation (edges) or repetition (pose)."""
    missing: Literal["refuse", "cut", "keep"] = "cut"
    """Clips with longer gaps: `cut` them to the longest part without gaps, or `refuse` them.
    Poses can `keep` them as empty maps, from which a model would learn to draw a person from nothing."""


class Pose(Gaps):
    people: Few | Literal["all"] = 1
    """Number of people to keep, starting with the main person.
    `all`: also everybody else who is found in 4 successive frames, up to 255 in a clip."""
    skeleton: Literal["openpose", "dwpose"] = "openpose"
    """How exported videos draw poses. It is stored with the poses; `export-dataset --skeleton` chooses another."""
    batch_size: Count = 4
    """Frames per batch."""


class Edges(Gaps):
    smooth: NonNegativeFloat = 1.0
    """Standard deviation, in frames, of the Gaussian that smooths landmarks; 0 = no smoothing."""
    face_only: bool = False
    """Whether a face sketch leaves out the edges of hair, clothes and background, as a model with a reference needs."""


class Limits(Section):
    """The page suggests to exclude clips with values above these. null = no limit."""

    unsure_flow: PositiveFloat | None = 0.5
    """Mean share of pixels whose optical flow has a confidence below 128 (of 255)."""
    label_flicker: PositiveFloat | None = 0.1
    """Mean share of pixels whose label differs from the previous label warped by optical flow."""
    object_breaks: PositiveFloat | None = 50.0
    """Objects that appear or disappear inside the frame, per 100 frames."""
    lost_faces: PositiveFloat | None = 0.2
    """Share of frames without a face."""
    lost_people: PositiveFloat | None = 0.2
    """Share of frames without a person."""


class QualityPage(Section):
    limits: Limits = Limits()
    clips: Count = 4
    """For each measure, the page has images of this many clips, the worst first."""
    picture_width: Pixels = 240
    previews: CountOrZero = 100
    """This many clips get a video on the page, the most doubtful first."""


class Dataset(Section):
    exclude: list[str] = Field(default=[])
    """Names of clips to leave out."""
    min_frames: Count = 8
    """Clips are left out if the face or person is visible in fewer frames in a row."""
    map_motion: bool = False
    """Also store the motion of the maps, from each frame of a clip to its first, for `train.generator.reference`."""
