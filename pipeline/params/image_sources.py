"""The source `frames`: folders of images, and how their labels are read."""

from typing import Annotated, Literal

from pydantic import Field, PositiveFloat, model_validator

from pipeline.params.own_files import OwnFiles
from pipeline.params.section import Count, CountOrZero, Fraction, Rate, Section

Channel = Literal["red", "green", "blue", "alpha"]


class Packing(Section):
    """Where label images have the class of a pixel, and the number of its object."""

    classes: Literal["grey", "index", "colour", "mask"] | Channel
    """The grey value, the index in the colour table, the colour of the palette, or a channel of 8 or 16 bits.
    `mask`: 0 is the background, and each other value is an object."""
    objects: list[Channel] = []  # noqa: RUF012  # pydantic copies it
    """The channels with the number of the object, the highest byte first."""
    first_object: Literal[0, 1] = 1
    """The smallest number in `objects` that stands for an object."""
    divisor: Count | None = None
    """Values above 255 are objects: class * divisor + number. Smaller ones are classes."""
    divide_all: bool = False
    """With `divisor`: small values are divided, too, and the number 0 is no object."""

    @property
    def has_objects(self) -> bool:
        return bool(self.objects or self.divisor or self.classes == "mask")

    @property
    def is_plain(self) -> bool:
        return self.classes in ("grey", "index", "colour") and not self.divisor

    @model_validator(mode="after")
    def _is_possible(self) -> Packing:
        if self.objects and (self.divisor or self.classes in ("grey", "index", "colour", "mask", *self.objects)):
            raise ValueError("objects need the classes in another channel, and no divisor")
        return self


class Stills(Section):
    """The images are not a video. Each one with labels becomes a clip of `clips.frames` frames, by a simulated zoom and
    pan. Images without labels are left out."""

    videos: list[str] = []  # noqa: RUF012  # pydantic copies it
    """Real videos: subfolders of `frames`, and video files in `path`, which are converted to `frames_per_second`."""
    test_share: Fraction = 0.0
    """Share of the training stills that are held out for testing."""
    max_train: Count | None = None
    max_test: Count | None = None
    """The largest number of stills in each split; null = all. The hashes of their names decide which are used."""


class Frames(OwnFiles):
    """Folders of images, optionally with label images."""

    kind: Literal["frames"]
    path: str
    frames: str = "."
    """Folder of images in `path`. Each subfolder is a sequence. Without subfolders, the folder is a single sequence.
    `*` stands for any one folder or a part of its name, as in `data/*/origin` and `*annot`."""
    labels: str | None = None
    """Folder of label images in `path`, with the same subfolders, and the names or numbers of their frames; null =
    none."""
    label_suffix: str = ""
    """What the name of a label image adds to that of its frame, such as `_mask`. Both may then share a folder."""
    gif_labels: bool = False
    """Whether GIF files in `labels` are label images."""
    labels_cover: Literal["all", "some"] = "some"
    """Whether all frames have label images, or only some.
    With `all`, a missing one is an error, but see `use_numbers`."""
    palette: str | None = None
    """A built-in palette, or the path of a list of classes such as class_names.txt; required if there are labels."""
    splits: str | None = None
    """CSV file in `path` with the columns sequence and split (train, test or none).
    It replaces the settings that begin with `test`."""
    test_sequences: list[str] = []  # noqa: RUF012  # pydantic copies it
    """Subfolders for testing."""
    test_frames: CountOrZero | Literal["end"] | None = None
    """Number of frames for testing at the end of all other sequences. `end` = a fifth of each.
    null = the first run chooses the split as `vid2vid new` does, and writes it into the entry."""
    take_every: Count = 1
    """Use every n-th image."""
    frames_per_second: Rate = 25.0
    """Frame rate after `take_every`."""
    scene_threshold: PositiveFloat | None = 3.0
    """Split sequences at cuts. 3 works for most footage; a higher threshold finds fewer cuts. null = no cuts."""
    cut_bars: bool = True
    """Cut off black bars that all frames of a sequence have."""
    skip_fades: bool = True
    """Leave out empty frames, fades from and to them, and title cards."""
    masks: bool = False
    """Whether `labels` has a black-and-white mask for each class of a frame, in place of one label image."""
    background: Annotated[int, Field(ge=0, le=254)] | None = None
    """Id of the class of all pixels that nobody has marked. A label image without any other class counts as missing."""
    use_numbers: bool = True
    """The numbers in file names count frames. They pair frames and labels, and no clip crosses a gap in them.
    Label images without a frame are left out, and so are frames without a label image, if `labels_cover` is `all`."""
    sequences: str | None = None
    """The table of sequences and their splits that `vid2vid new` writes, as for the kind `videos`."""
    divide_by_lists: bool = False
    """Lists such as val.txt divide the frames of a folder into the sequences FOLDER/train, FOLDER/val and
    FOLDER/test."""
    packing: Packing | None = None
    """null = it is guessed for each sequence, and objects are not read."""
    shapes: Literal["coco", "yolo"] | None = None
    """`labels` has outlines in this format, in place of label images."""
    confidence_and_track: bool | None = None
    """Each YOLO line ends with a confidence and a track id. false = its last two numbers are a point of the outline.
    null = the lines of each sequence decide."""
    objects_tracked: bool = False
    """Whether a number in the labels means the same object in all frames. false = the stage `instances` assigns new
    ids."""
    stills: Stills | None = None
    """null = each folder is a video."""

    @property
    def has_labels_beside_frames(self) -> bool:
        return self.frames == self.labels and bool(self.label_suffix or self.gif_labels)

    def has_stills_in(self, folder: str) -> bool:
        return self.stills is not None and folder not in self.stills.videos
