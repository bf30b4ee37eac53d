"""`datasets.NAME.source`: where the frames come from. docs/reference/inputs.md shows the folder layouts.

Lists all kinds of sources, and answers questions about any of them. Those with a fixed layout are defined here.
"""

from pathlib import Path
from typing import Annotated, Literal, get_args

from pydantic import Field

from pipeline import paths
from pipeline.params.edits import Edit
from pipeline.params.image_sources import Frames
from pipeline.params.section import Count, CountOrZero, Many, Pixels, Rate, Section
from pipeline.params.video_sources import FaceForensics, SequenceLimits, VideoFiles, Videos


class SampleStreet(Section):
    """The built-in rendered street. Needs no files."""

    kind: Literal["sample_street"]
    city: CountOrZero | Annotated[list[CountOrZero], Field(min_length=1)] = 3
    """Random seed for the colours, facades, light and weather of the whole dataset. With a list, clips take turns."""
    seed: CountOrZero = 1
    """Random seed for the streets."""
    width: Pixels = 256
    height: Pixels = 128
    """Size of the rendered frames, before they are scaled to the size of the clips."""
    train_clips: Many = 10
    train_frames: Many = 30
    test_clips: Many = 1
    test_frames: Many = 30
    long_frames: Annotated[int, Field(ge=0, le=10_000)] = 0
    """Length of an additional long test clip; 0 = none."""
    strides: list[Count] = [1, 3]  # noqa: RUF012  # pydantic copies it
    """Optical flow is stored from each frame to the one k frames earlier, for each k in this list."""
    frames_per_second: Count = 15


class Paired(Section):
    """The folder layout of NVIDIA's vid2vid code: see pipeline/preprocessing/clips/sources/paired.py."""

    kind: Literal["paired"]
    path: str
    palette: str | None = None
    """A built-in palette, or the path of a list of classes such as class_names.txt; needed for label maps."""
    test_frames: CountOrZero | Literal["end"] | None = None
    """Number of frames for testing at the end of each sequence in the `train_` folders.
    `end` = a fifth. null = the first run writes 0 if there are `test_` folders, and otherwise `end`."""
    frames_per_second: Rate = 25.0
    use_numbers: bool = True
    """The numbers in file names count frames. They pair the files, and no clip crosses a gap in them.
    Frames that lack a file are left out. false = files are paired by their order."""
    no_instance: Literal[0, 255] | None = None
    """The value of pixels without an object, in instance images of 8 bits.
    null = the first run writes the more frequent of the two."""
    instances_linked: bool = False
    """Whether an id in the instance images means the same object in all frames. false = objects are tracked, and get
    new ids."""


class Cityscapes(SequenceLimits):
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


class Apolloscape(SequenceLimits):
    """The official folders roadNN_ins and roadNN_seg of ApolloScape's scene parsing data."""

    kind: Literal["apolloscape"]
    path: str


Source = SampleStreet | Frames | Videos | FaceForensics | Paired | Cityscapes | Apolloscape | Edit
_SOURCE_BY_KIND = {get_args(source.model_fields["kind"].annotation)[0]: source for source in get_args(Source)}
SOURCE_KINDS = list(_SOURCE_BY_KIND)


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
    return paths.raw(palette) if palette and Path(palette).suffix else None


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
