"""The parameters of a sequence: all that `open_sequence` and the stage `clips` need besides its files."""

from typing import Any, Literal, TypedDict, cast

from pipeline import params

TestFrames = int | Literal["all", "end"]
"""The number of frames at the end of a sequence that are for testing. The frames before are for training.
"end" = planning.py chooses the number, when it knows the shots."""


class ShapeParameters(TypedDict, total=False):
    """How labels in the formats of COCO and YOLO are drawn."""

    images: list[str]
    """For each frame with labels, its name in the COCO file. Empty strings for YOLO."""
    cover: Literal["all", "some"]
    """`source.labels_cover`."""
    tracked: bool
    """Whether a track id means the same object in all frames."""
    confidence_and_track: bool
    """Flag: each YOLO line ends with a confidence and a track id."""


class SequenceParameters(TypedDict, total=False):
    """`SourceSequence.parameters`. Each source sets only some of them.

    The dict is hashed into the key of the clips, where an absent name differs from None or False. So a flag is
    stored only if it is true, and read with `.get(name)`. A new parameter must be absent unless it changes the clips.
    Most are copies of the setting `source.NAME`, which pipeline/params/ explains in full.
    """

    # All sources.
    test_frames: TestFrames
    """Edits have none."""
    frames_per_second: Any
    """Its type depends on the source. Videos: the rate to convert them to, a float, or None to use all frames.
    Images and the rendered street: their rate, a str such as "30000/1001". Edits: that of a folder, a float."""

    # Cuts, bars and fades: videos, faceforensics and frames. Edits have the first.
    scene_threshold: float | None
    """A higher one finds fewer cuts; None = none are looked for."""
    cut_bars: bool
    """Flag: cut off black bars."""
    skip_fades: bool
    """Flag: leave out empty frames, fades and title cards."""

    # Video files: videos and faceforensics.
    stated_rate: float
    """`source.frames_per_second`, for a stream that stores no rate."""
    single_pass: bool
    """Flag: the decoder may shrink the frames."""

    # Only videos. The last three are for the application in vid2vid_apps/person/.
    frame_range: list[int]
    """The first and the last frame to use. `source.last_frames` also sets it for folders of images."""
    offset: int
    """From `source.offsets`, also for folders of images: frame t of the input shows frame t + offset of the target."""
    cut_out: bool
    """Flag: clips show only the person."""
    real_pixels: bool
    """Flag: SAM 2 follows the outline of the person."""
    mask: str
    """The path of a mask of the person."""

    # Stills: frames and cityscapes.
    still: str
    """The name of the image, which seeds its simulated camera move."""

    # Labels that differ from the dataset's description: cityscapes and apolloscape.
    training_ids: bool
    """Flag: the label images number only the learned classes, from 0."""
    void_is_sky: bool
    """Flag: the sky has no id of its own in the label images, but 255."""

    # Only cityscapes.
    image_split: str
    """The split of a single labelled image: see `manifest.TRAIN_IMAGE`."""

    # Only faceforensics.
    face_every: int
    """The detector runs on every n-th frame."""
    face_lost: int
    """In how many of these frames of a clip the face may be missing."""
    face_enlarge: float
    """The side of the crop, in widths of the face."""
    face_follow: float | None
    """The crop follows the face, smoothed over this many frames; None = it does not move."""
    one_crop: bool
    """Flag: use only the longest shot, with one crop for all clips."""

    # Images: frames, paired, cityscapes and apolloscape. The rendered street has the first.
    palette: dict[str, Any] | None
    """The arguments of `Palette`; None = there are no labels."""
    shots: list[int]
    """The first frame of each shot except the first, as far as the names of the files tell."""

    # Only frames.
    pages: list[int]
    """For files with several pages, such as TIFF stacks: the page of each frame."""
    background: int
    """The class id of pixels that nobody has marked."""
    packing: dict[str, Any]
    """The arguments of `params.Packing`."""
    tracked: bool
    """Whether an object has the same number in all frames. It is stored with `packing`, also if it is false."""
    shapes: ShapeParameters
    masks: Any
    """Frames: a dict from the first mask of each frame to the (file, class id) of all its masks.
    Edits: a list of the files in the folder of the things."""

    # Only paired.
    no_instance: int
    """The value of pixels without an object; absent = 255."""
    instances_linked: bool
    """Flag: an instance id means the same object in all frames."""

    # Only sample_street.
    render: dict[str, Any]
    """The arguments of `sample_world.render`."""

    # Only edits: see vid2vid_apps/edit/clips.py.
    files: list[str]
    """The names of the files of the footage."""
    keys: list[str] | None
    """The files of the keyframes; None = keyframes are taken from `truth`."""
    truth: list[str] | None
    """The files of the edited copy of all frames; None = there is none."""
    truth_keys: int
    """How many keyframes are taken from `truth`."""
    carry: params.Carry
    """How keyframes are carried to other frames; absent = "look"."""
    carry_at: dict[int, params.Carry]
    """Replaces `carry` for the keyframes of these frames."""
    places: list[dict[str, Any]]
    """The fields of each `params.PaintLimit`."""
    things: list[tuple[str, dict[str, Any]]]
    """The name of each thing, and the fields of its `params.Thing`."""


def copy_settings(source: params.Section, names: set[str], *, omit_defaults: bool = False) -> SequenceParameters:
    """Returns these settings of the source as parameters of the same names. Skips those that the source lacks."""
    return cast("SequenceParameters", source.model_dump(include=names, exclude_defaults=omit_defaults))
