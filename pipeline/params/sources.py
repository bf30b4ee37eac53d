"""`datasets.NAME.source`: where the frames come from. docs/reference/inputs.md shows the folder layouts."""

import re
from pathlib import Path
from typing import Annotated, Any, Literal, get_args

from pydantic import AfterValidator, BeforeValidator, Field, PositiveFloat, model_validator

from pipeline import paths
from pipeline.params.edits import Edit
from pipeline.params.section import Count, CountOrZero, Fraction, FrameRange, Pixels, Rate, Section


class SampleStreet(Section):
    """The built-in rendered street. Needs no files."""

    kind: Literal["sample_street"]
    city: CountOrZero | Annotated[list[CountOrZero], Field(min_length=1)]
    """Random seed for the colours, facades, light and weather of the whole dataset. With a list, clips take turns."""
    seed: CountOrZero
    """Random seed for the streets."""
    width: Pixels
    height: Pixels
    """Size of the rendered frames, before they are scaled to the size of the clips."""
    train_clips: Count
    train_frames: Count
    test_clips: Count
    test_frames: Count
    long_frames: CountOrZero
    """Length of an additional long test clip; 0 = none."""
    strides: list[Count]
    """Optical flow is stored from each frame to the one k frames earlier, for each k in this list."""
    frames_per_second: Count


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
    def _is_possible(self) -> "Packing":
        if self.objects and (self.divisor or self.classes in ("grey", "index", "colour", "mask", *self.objects)):
            raise ValueError("objects need the classes in another channel, and no divisor")
        return self


READING = 4
"""What `vid2vid new` writes as `source.reading`."""
ALWAYS_RIGHT = ("accurate_colours", "ignore_flashes", "cut_at_gaps", "caption_tables", "use_numbers")
"""The settings that `reading: 1` turns on."""


def checked_pattern(pattern: str) -> str:
    if unknown := [word for word in re.findall(r"\{\w*\}", pattern) if word not in ("{name}", "{frame}")]:
        raise ValueError(f"{unknown[0]} is unknown: a pattern may have {{name}}, {{frame}} and *")
    return pattern


GROUP = "{group}"


def checked_group_pattern(pattern: str) -> str:
    if set(re.findall(r"\{\w*\}", pattern)) != {GROUP}:
        raise ValueError("it must have {group}, and may have *, as in '*/{group}' for the second folder")
    return pattern


Patterns = Annotated[
    list[Annotated[str, AfterValidator(checked_pattern)]],
    BeforeValidator(lambda value: [value] if isinstance(value, str) else value),
]


class OwnFiles(Section):
    """Settings that all sources share whose files may lie anywhere in a folder."""

    reading: Annotated[int, Field(ge=0, le=READING)] = 0
    """The version of the rules by which files are read. `vid2vid new` writes the newest.
    1 = duplicate files count once, stored video has colours that older readers understand, and `accurate_colours`,
    `ignore_flashes`, `cut_at_gaps`, `caption_tables` and `use_numbers` default to true.
    2 = also detects dissolves, wipes, dim cuts and rolling credits, and processes long videos in parallel chunks.
    3 = also keeps all frames of a video that is 1 to 5 % slower than `frames_per_second`, and gives that rate to a
    stream that stores none.
    4 = also takes no passing object, change of exposure or sudden motion for a transition, and measures the `motion` of
    dark footage."""
    footage: Patterns = []  # noqa: RUF012  # pydantic copies it
    """Patterns of the files in `path` that are footage, such as `'{name}_src.mp4'` or `'{name}/rgb/{frame}.png'`.
    One that begins with `!` leaves files out. Without any, all videos or images are footage."""
    maps: dict[str, Patterns] = {}  # noqa: RUF012
    """Patterns of the files of each given map, such as `{depth: '{name}_depth.npz'}`. `{name}` pairs them with their
    footage. They are never footage themselves, also if `extra_maps` does not use them."""
    last_frames: dict[str, CountOrZero] = {}  # noqa: RUF012
    """The last frame to use, counted from 0, by the name of a sequence. `vid2vid new` lists the targets that are a few
    frames longer than their input."""
    group_by: Annotated[str, AfterValidator(checked_group_pattern)] | None = None
    """The pattern that names the group of a sequence, such as its speaker. It matches the start of the path:
    `'{group}'` is the first folder, `'*/{group}'` the second, and `'{group}_*'` the text before the first `_`."""
    test_groups: list[str] = []  # noqa: RUF012
    """Groups that are never trained on. Their sequences are for testing, also those that you add later."""

    @model_validator(mode="before")
    @classmethod
    def _with_settings_of_reading(cls, values: Any) -> Any:
        if isinstance(values, dict) and values.get("reading"):
            return cls.newest_reading() | values
        return values

    @classmethod
    def newest_reading(cls) -> dict[str, Any]:
        """Returns `reading` for a new dataset, and the settings that it stands for."""
        return {"reading": READING} | {name: True for name in ALWAYS_RIGHT if name in cls.model_fields}

    @model_validator(mode="after")
    def _maps_have_footage(self) -> "OwnFiles":
        if self.maps and not self.footage:
            raise ValueError("maps needs the pattern of the footage, too, such as footage: '{name}.mp4'")
        return self

    @model_validator(mode="after")
    def _test_groups_have_a_pattern(self) -> "OwnFiles":
        if self.test_groups and not self.group_by:
            raise ValueError("test_groups needs the pattern of the groups, too, such as group_by: '{group}'")
        return self

    def as_settings(self) -> dict[str, Any]:
        """Returns the settings for params.yaml: without defaults, and without those that `reading` stands for."""
        implied = {name for name in ALWAYS_RIGHT if self.reading and getattr(self, name, False)}
        settings = self.model_dump(exclude_defaults=True, exclude=implied)
        return {name: settings[name] for name in ("kind", "path")} | settings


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
    frames: str
    """Folder of images in `path`. Each subfolder is a sequence. Without subfolders, the folder is a single sequence.
    `*` stands for any one folder or a part of its name, as in `data/*/origin` and `*annot`."""
    labels: str | None
    """Folder of label images in `path`, with the same subfolders, and the names or numbers of their frames; null =
    none."""
    label_suffix: str = ""
    """What the name of a label image adds to that of its frame, such as `_mask`. Both may then share a folder."""
    gif_labels: bool = False
    """Whether GIF files in `labels` are label images."""
    labels_cover: Literal["all", "some"]
    """Whether all frames have label images, or only some.
    With `all`, a missing one is an error, but see `use_numbers`."""
    palette: str | None
    """Name of a built-in palette or path of a palette file; required if there are labels."""
    splits: str | None
    """CSV file in `path` with the columns sequence and split (train, test or none).
    It replaces the settings that begin with `test`."""
    test_sequences: list[str]
    """Subfolders for testing."""
    test_frames: CountOrZero
    """Number of frames for testing at the end of all other sequences."""
    take_every: Count
    """Use every n-th image."""
    frames_per_second: Rate
    """Frame rate after `take_every`."""
    scene_threshold: PositiveFloat | None
    """Split sequences at cuts. 3 works for most footage; a higher threshold finds fewer cuts. null = no cuts."""
    ignore_flashes: bool = False
    """Do not take a flash for a cut, nor the next image of an animation that holds each for several frames."""
    cut_bars: bool = False
    """Cut off black bars that all frames of a sequence have."""
    skip_fades: bool = False
    """Leave out empty frames, fades from and to them, and title cards."""
    skip_controls: bool = False
    """Guess in each run that folders such as depth/ and normals/ are maps, and not sequences. `maps` replaces it."""
    masks: bool = False
    """Whether `labels` has a black-and-white mask for each class of a frame, in place of one label image."""
    background: Annotated[int, Field(ge=0, le=254)] | None = None
    """Id of the class of all pixels that nobody has marked. A label image without any other class counts as missing."""
    use_numbers: bool = False
    """The numbers in file names count frames. They pair frames and labels, and no clip crosses a gap in them.
    Label images without a frame are left out, and so are frames without a label image, if `labels_cover` is `all`."""
    sequences: str | None = None
    """The table of sequences and their splits that `vid2vid new` writes, as for the kind `videos`."""
    divide_by_lists: bool = False
    """Lists such as val.txt divide the frames of a folder into the sequences FOLDER/train, FOLDER/val and
    FOLDER/test."""
    packing: Packing | None = None
    """How the label images are read; null = it is guessed for each sequence, and objects are not read."""
    shapes: Literal["coco", "yolo"] | None = None
    """`labels` has outlines in this format, in place of label images."""
    confidence_and_track: bool = False
    """Each YOLO line ends with a confidence and a track id. false = its last two numbers are a point of the outline."""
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


class VideoFiles(OwnFiles):
    """Settings that Videos and FaceForensics share."""

    path: str
    """A folder, or a single video."""
    frames_per_second: Rate | None
    """Convert videos to this frame rate; null = use all frames, which requires a constant frame rate."""
    scene_threshold: PositiveFloat | None
    """Split videos at cuts.
    3 works for most videos; a higher threshold finds fewer cuts. null = videos have no cuts."""
    splits: str | None
    """CSV file in `path` with the columns sequence and split (train, test or none).
    It replaces the settings that begin with `test`."""
    test_frames: CountOrZero
    """Number of frames for testing at the end of all other videos."""
    sequences: str | None = None
    """CSV file in the project, which `vid2vid new` writes, with the columns sequence and split.
    `train` follows the settings that begin with `test`, `train_only` ignores `test_frames`, `test` is all for testing,
    and `none` is left out. A sequence without a row follows its published split."""
    accurate_colours: bool = False
    """Round accurately when frames are converted to RGB. false = videos are read 1 to 2 levels too dark."""
    ignore_flashes: bool = False
    """Do not take a flash for a cut, nor the next image of an animation that holds each for several frames."""
    cut_bars: bool = False
    """Cut off black bars that all frames of a file have."""
    restore_bars: bool = False
    """Put the bars that were cut off back around a cut-out person, and around the whole frame of a portrait."""
    skip_fades: bool = False
    """Leave out empty frames, fades from and to them, and title cards."""
    cut_at_gaps: bool = False
    """A gap of more than half a second in the timestamps ends a shot. false = repeated frames fill it."""
    skip_controls: bool = False
    """Guess in each run which videos are maps, such as X_depth.mp4 or pose/X.mp4 beside X.mp4, and leave them out, with
    those that a table names. `footage` and `maps` replace it."""
    caption_tables: bool = False
    """Also read captions from metadata.csv, .jsonl and .json, and from prompt.txt with videos.txt."""
    single_pass: bool = False
    """Find cuts, bars and fades in one pass, and let the decoder shrink the frames. It is faster,
    and gives slightly different pixels. `vid2vid new` sets it for footage that it does not read whole."""


class Videos(VideoFiles):
    """Any videos."""

    kind: Literal["videos"]
    test_videos: list[str]
    """Files or folders for testing."""
    frame_range: FrameRange | None = None
    """The first and the last frame to use of each video, counted from 0 at `frames_per_second`; null = all."""
    cut_out: bool = False
    """Clips show only the person, in a box that tracks them; results put them before the real background.
    For one video of one shot."""
    real_pixels: bool = False
    """With `cut_out`: SAM 2 tracks the outline, and results are made of real frames of the person, which the model
    holds."""
    same_person: bool = False
    """With `cut_out`: recognize one person by their clothes, and look only at the frames of the clips. They may fill an
    upright image, or reach beyond it. false = take the nearest person in every frame of the video."""
    mask: str | None = None
    """With `real_pixels`: a mask of the person, with the number of its frame in its name; null = it is found from the
    pose."""


class FaceForensics(VideoFiles):
    """FaceForensics, FaceForensics++ and other videos of talking people. Clips are cropped to a face."""

    kind: Literal["faceforensics"]
    folders: Annotated[list[str], Field(min_length=1)]
    """Folders of original videos in `path`, with their subfolders.
    Use only one of raw, c23 and c40: they have the same videos."""
    test_share: Fraction
    """Fraction of the people for testing.
    A person is a group of `group_by`, or else the id in the file's name.
    They are chosen by a hash, so the split does not change when videos are added."""
    face_every: Count
    """Run the face detector on every n-th frame."""
    face_lost: CountOrZero
    """A clip is not used if the detector misses the face in more than this many of the frames on which it runs."""
    face_enlarge: PositiveFloat
    """Clips are cropped to a square around the face. Its side is this many times the width of the face."""
    face_follow: PositiveFloat | None
    """The square tracks the face, smoothed by a Gaussian of this many frames; null = it does not move."""
    one_crop: bool = False
    """Use only the longest shot of a video, with the same square for all of its clips, as a portrait needs."""


class Paired(Section):
    """The folder layout of NVIDIA's vid2vid code: see pipeline/preprocessing/clips/sources/paired.py."""

    kind: Literal["paired"]
    path: str
    palette: str | None
    """Name of a built-in palette or path of a palette file; required if there are label maps."""
    test_frames: CountOrZero
    """Number of frames for testing at the end of each sequence in the `train_` folders."""
    frames_per_second: Rate
    use_numbers: bool = False
    """The numbers in file names count frames. They pair the files, and no clip crosses a gap in them.
    Frames that lack a file are left out. false = files are paired by their order."""
    no_instance: Literal[0, 255] = 255
    """The value of pixels without an object, in instance images of 8 bits."""
    instances_linked: bool = False
    """Whether an id in the instance images means the same object in all frames. false = objects are tracked, and get
    new ids."""


class Cityscapes(Section):
    """The official folders leftImg8bit_sequence, gtFine and, optionally, leftImg8bit/demoVideo."""

    kind: Literal["cityscapes"]
    path: str
    single_images: bool = False
    """For the usual download, without leftImg8bit_sequence. The labelled images of leftImg8bit train and score the
    segmentation model. The first demo video is for testing, and the others are for training."""
    stills: bool = False
    """For the same download, instead of `single_images`. Each labelled image of `train` becomes a training clip, by a
    simulated zoom and pan. `val` scores the segmentation model. All demo videos are for testing; without them, the
    images of `val` become the test clips."""


class Apolloscape(Section):
    """The official folders roadNN_ins and roadNN_seg of ApolloScape's scene parsing data."""

    kind: Literal["apolloscape"]
    path: str


Source = SampleStreet | Frames | Videos | FaceForensics | Paired | Cityscapes | Apolloscape | Edit
_SOURCE_BY_KIND = {get_args(source.model_fields["kind"].annotation)[0]: source for source in get_args(Source)}
SOURCE_KINDS = list(_SOURCE_BY_KIND)
KINDS_WITH_READING = [kind for kind, source in _SOURCE_BY_KIND.items() if "reading" in source.model_fields]
"""The kinds of sources that have the setting `source.reading`."""


def raw_path(source: Source) -> Path | None:
    """Returns the folder or file of the raw data. The built-in street has none."""
    return None if isinstance(source, SampleStreet) else paths.raw(source.path)


def other_paths(source: Source) -> dict[str, Path]:
    """Returns the settings that name raw data outside of `path`."""
    named = {"keys": source.keys, "truth": source.truth} if isinstance(source, Edit) else {}
    if isinstance(source, Edit) and source.keys:
        if source.things or source.things_folder.is_dir():
            named["things"] = str(source.things_folder)
        if source.things and not Path(source.keys).expanduser().exists():  # git keeps no empty folder
            del named["keys"]
    if isinstance(source, Frames) and source.palette and source.palette.endswith(".palette.yaml"):
        named = {"palette": source.palette}  # `vid2vid new` has written it, and DVC must see edits
    if isinstance(source, Videos) and source.mask:
        named = {"mask": source.mask}
    if isinstance(source, Frames | VideoFiles):
        named["sequences"] = source.sequences
    return {setting: paths.raw(path) for setting, path in named.items() if path}


def palette_file(source: Source) -> Path | None:
    """Returns the file of the source's palette, unless that is built in."""
    palette = source.palette if isinstance(source, Frames | Paired) else None
    return paths.raw(palette) if palette and palette.lower().endswith((".yaml", ".yml")) else None


def is_sampled(source: Source) -> bool:
    """Returns whether `vid2vid new` leaves the search for shots to the stage `clips`, and only estimates counts."""
    return isinstance(source, VideoFiles) and source.single_pass


def cuts_out(source: Source) -> bool:
    return isinstance(source, Videos) and source.cut_out


def has_real_person(source: Source) -> bool:
    return isinstance(source, Videos) and source.real_pixels


def has_stills(source: Source) -> bool:
    return isinstance(source, Frames | Cityscapes) and bool(source.stills)


def has_labels(source: Source) -> bool:
    """Returns whether the source has label images."""
    match source:
        case VideoFiles() | Edit() | Frames(labels=None) | Paired(palette=None):
            return False
        case _:
            return True


def has_objects(source: Source) -> bool:
    """Returns whether the source can have the instances of every frame."""
    if isinstance(source, Frames):
        return bool(source.shapes or (source.packing and source.packing.has_objects))
    return isinstance(source, SampleStreet | Apolloscape | Paired)
