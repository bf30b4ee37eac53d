"""`clips`: the size, length and storage of the clips, and the filters that drop some of them."""

from collections.abc import Sequence
from typing import Annotated, Literal

from pydantic import AfterValidator, ConfigDict, Field, NonNegativeFloat, model_validator

from pipeline.params.section import Count, CountOrZero, Fraction, MayBeEmpty, Pixels, Section

MOST_REFERENCES = 48
"""Real frames that a model of label maps holds. Each takes memory, and time in every search."""
LARGEST_RESULT = 4096
"""Pixels a side. The references of a model then take 1.3 GB of memory."""
MOST_ENLARGED = 1.25
"""If frames are upscaled by more than this factor, a message says so: it takes time and memory, and adds no detail."""

FullSize = Annotated[list[Annotated[int, Field(ge=16, le=LARGEST_RESULT)]], Field(min_length=2, max_length=2)]


def has_similar_shape(size: Sequence[int], other: Sequence[int]) -> bool:
    """Returns whether squeezing one width and height to the other changes shapes by at most a tenth."""
    return 1 / 1.1 <= size[0] / size[1] * other[1] / other[0] <= 1.1


def is_turned(size: Sequence[int], clips: Sequence[int]) -> bool:
    """Returns whether only one of these widths and heights is upright. Square clips suit all footage."""
    is_upright, clips_are_upright = size[1] > size[0], clips[1] > clips[0]
    return clips[0] != clips[1] and is_upright != clips_are_upright


def _checked_crop(crop: list[int]) -> list[int]:
    if len(crop) not in (2, 4) or not all(16 <= side <= 16_384 for side in crop[-2:]):
        raise ValueError("it must be [width, height] or [left, top, width, height], with sides of 16 to 16384 pixels")
    return crop


class Interval(Section):
    min: NonNegativeFloat | None = None
    max: NonNegativeFloat | None = None
    """Clips with a value below `min` or above `max` are dropped; null = no limit."""

    def violated_by(self, value: float) -> Literal["min", "max", ""]:
        if self.min is not None and value < self.min:
            return "min"
        return "max" if self.max is not None and value > self.max else ""

    def __str__(self) -> str:
        limits = {"at least": self.min, "at most": self.max}
        return " and ".join(f"{words} {value:g}" for words, value in limits.items() if value is not None)

    @model_validator(mode="before")
    @classmethod
    def _names_its_limits(cls, value: object) -> object:
        if isinstance(value, int | float | list):
            raise ValueError("name the limit, as in {min: 0.1} or {min: 0.1, max: 2}")
        return value

    @model_validator(mode="after")
    def _is_not_empty(self) -> Interval:
        if self.min is not None and self.max is not None and self.min > self.max:
            raise ValueError(f"min is {self.min:g}, above max, which is {self.max:g}")
        return self


class Filters(Section):
    """Limits on the statistics of a clip, such as `{motion: {min: 0.1}}`."""

    model_config = ConfigDict(use_attribute_docstrings=True)  # the quality page shows them

    motion: Interval = Interval()
    """How fast the image moves, in percent of its longer side per second."""
    sharpness: Interval = Interval()
    """The standard deviation of the Laplacian, in grey levels, at the resolution of the clips."""
    brightness: Interval = Interval()
    """The mean grey level, from 0 to 1."""
    upscaling: Interval = Interval()
    """The factor by which the footage, or the face in it, is upscaled. It is 1 if the footage is large enough."""

    def limits(self) -> dict[str, Interval]:
        """Returns the intervals that have a limit, by the name of the statistic."""
        return {name: interval for name, interval in self if interval.min is not None or interval.max is not None}


STATISTICS = tuple(Filters.model_fields)


class Clips(Section):
    width: Pixels = 256
    height: Pixels = 128
    """Size of the clips in pixels.
    Source frames are downscaled or upscaled until they cover this size, and the rest is cropped evenly."""
    crop: Annotated[list[CountOrZero], AfterValidator(_checked_crop)] | None = None
    """Crop source frames before they are scaled, and after black bars are cut off: to `[width, height]` around their
    centre, or to the box `[left, top, width, height]`. null = no crop."""
    frames: Annotated[int, Field(ge=2, le=1_000_000_000)] = 30
    """Frames per training clip. Frames at the end of a shot that do not fill a clip are dropped.
    A test clip is a whole shot, but see `spread` and `max_test_frames`."""
    stride: Count | None = None
    """Frames between the starts of two training clips; null = same as `frames`."""
    spread: bool = False
    """Draw clips from all parts of a sequence: a training clip for every `stride` frames, and `max_test_frames` in
    clips of about 50 frames if it is all for testing. With `fit_to_shots`, only their surroundings are searched for
    cuts, if they are a small part of a video. false = clips begin at the start."""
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
    """Maximum number of test frames of each sequence; null = all. See `spread` for their places.
    Where they are not spread, a value below `frames` counts as `frames`."""
    max_repeated: Fraction | None = 0.8
    """A clip is left out if more than this share of its frames repeat the one before, or if it shows one image for
    most of its length. `left_out.csv` lists them. null = all are kept."""
    storage: Literal["lossless", "video"] = "lossless"
    """`video` stores training frames as H.264, in less than a tenth of the space. They lose a little colour detail,
    and are slower to read. Maps are extracted from the decoded frames. Test clips and ground truth stay exact."""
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
    filters: Annotated[Filters, MayBeEmpty] = Filters()
    """Drop clips before their maps are extracted. A changed limit cuts no video again."""

    not_in_key = frozenset({"max_left_out", "filters"})

    @property
    def has_default_size(self) -> bool:
        return (self.width, self.height) == (Clips().width, Clips().height)

    def stores_video(self, split: str) -> bool:
        return self.storage == "video" and split == "train"

    def may_leave_out(self, bad: int, total: int) -> bool:
        return bad < total and (bad - 1) / total < self.max_left_out

    @model_validator(mode="after")
    def _clips_do_not_overlap(self) -> Clips:
        if self.stride is not None and self.stride < self.frames:
            raise ValueError(f"stride is {self.stride}, less than frames: clips must not overlap")
        return self

    @model_validator(mode="after")
    def _full_size_is_larger(self) -> Clips:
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
