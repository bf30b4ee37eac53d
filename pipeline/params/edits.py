"""`datasets.NAME.source` of an edit: its footage, keyframes and things."""

from pathlib import Path
from typing import Annotated, Any, Literal

from pydantic import Field, PositiveFloat, model_validator

from pipeline.params.section import Count, CountOrZero, FrameRange, Rate, Section

Carry = Literal["auto", "grade", "paint", "look"]


SPELLINGS = {"color": "colour", "cut-out": "cut_out", "cut out": "cut_out", "cutout": "cut_out"}
REFINED_ACTIONS = {"shadow": ("remove",), "steady": ("cut_out", "colour")}
"""A flag of a thing -> the values of `do` with which it has an effect. With others, it defaults to false."""


def _default_flags(do: object) -> dict[str, bool]:
    return {flag: do in actions for flag, actions in REFINED_ACTIONS.items()}


class Thing(Section):
    """What is done with a thing.
    `horse: remove` is short for `horse: {do: remove}`, and `dog: "#2060ff"` for a colour.
    """

    do: Literal["remove", "cut_out", "blur", "colour", "mask"]
    """`mask` changes nothing, and only writes the masks of all frames."""
    colour: Annotated[str, Field(pattern=r"^#[0-9a-fA-F]{6}$")] | None = None
    """Red, green and blue, as in "#2060ff"; null = the colours that a keyframe gives it."""
    invert: bool = False
    """Do it to everything but the thing."""
    still: bool = False
    """Do not track the masks, but hold them still in the image, as over a time stamp."""
    shadow: bool = True
    """With `remove`: also find the shadow that it casts, and remove that."""
    steady: bool = True
    """With `cut_out` or `colour`: average its edge over 7 frames where the image stands still, against flicker."""
    strength: Annotated[float, Field(ge=0.1, le=3)] = 1.0
    """With `blur`: a factor for its width. Below 1, a face may be recognized."""
    frames: FrameRange | None = None
    """Do it only from the first to the last of these frames; null = in all."""
    absent: list[FrameRange] = []  # noqa: RUF012  # pydantic copies it
    """The ranges of frames in which it cannot be seen, as in [[72, 104]]. Nothing is done with it there."""

    @model_validator(mode="before")
    @classmethod
    def _expand_short_forms(cls, given: Any) -> Any:
        if given is None:
            raise ValueError('say what is done: remove, cut_out, blur, colour, or a colour in quotes, as in "#2060ff"')
        if isinstance(given, str):
            given = {"do": "colour", "colour": given} if given.startswith("#") else {"do": given}
        if not isinstance(given, dict):
            return given
        named = {SPELLINGS.get(name, name): value for name, value in given.items()}
        if isinstance(named.get("do"), str):
            named["do"] = SPELLINGS.get(named["do"], named["do"])
        if isinstance(absent := named.get("absent"), list) and absent and all(isinstance(end, int) for end in absent):
            named["absent"] = [absent]  # a single range
        return _default_flags(named.get("do")) | named

    @model_validator(mode="after")
    def _is_possible(self) -> Thing:
        if self.invert and self.do == "remove":
            raise ValueError("everything but a thing cannot be removed: use `do: cut_out` without invert")
        return self

    def key_fields(self) -> dict[str, Any]:
        """Returns the values that keys, clips and models store. A flag is present only if it is true."""
        return self._with_flags_unlike(dict.fromkeys(REFINED_ACTIONS, False))

    @classmethod
    def from_key_fields(cls, fields: dict[str, Any]) -> Thing:
        return cls.model_validate(dict.fromkeys(REFINED_ACTIONS, False) | fields)

    def as_settings(self) -> dict[str, Any]:
        """Returns the settings for params.yaml, without defaults."""
        return self._with_flags_unlike(_default_flags(self.do))

    def _with_flags_unlike(self, absent: dict[str, bool]) -> dict[str, Any]:
        flags = {flag: getattr(self, flag) for flag, value in absent.items() if getattr(self, flag) != value}
        return self.model_dump(exclude={*absent}, exclude_defaults=True) | flags

    @property
    def hides_itself(self) -> bool:
        """Whether the thing must not be seen, so that a frame without its mask would reveal it."""
        return self.do == "cut_out" if self.invert else self.do in ("blur", "remove")

    @property
    def hides_footage(self) -> bool:
        """Whether the result lacks a part of the footage: the thing, or all else."""
        return self.do in ("blur", "remove", "cut_out")


class PaintLimit(Section):
    """Shows a painted region only in some frames."""

    key: CountOrZero
    """The frame in which it is painted."""
    at: Annotated[list[CountOrZero], Field(min_length=2, max_length=2)]
    """x and y of a painted pixel there."""
    frames: FrameRange | None
    """The first and the last frame that show it; null = none does."""
    strokes: bool = False
    """Whether it is in the strokes of that frame, such as frame_0010.strokes.png, and not in its keyframe."""


class Edit(Section):
    """Footage of which some or all frames have been edited.
    The model learns the edit, and applies it to the other frames.
    """

    kind: Literal["edit"]
    path: str
    """A video, or a folder with its frames."""
    keys: str | None = None
    """Folder of keyframes, each with the number of its frame in its name. null = take them from `truth`."""
    truth: str | None = None
    """The edited video, or a folder with all of its frames, to compare the result with; null = there is none."""
    truth_keys: Count = 12
    """Without `keys`, this many frames of `truth` are learned from.
    They are spread over the first four fifths; the rest is scored."""
    frames_per_second: Rate = 25.0
    """Only for a folder of frames."""
    scene_threshold: PositiveFloat | None = 3.0
    """The threshold for cuts, as for the kind `videos`. No edit is propagated across a cut."""
    carry: Carry = "auto"
    """How keyframes are carried to other frames.
    `auto` takes each apart into a grade, paint and a look; only a look needs training.
    `grade` keeps only the change of all colours, `paint` sticks all local changes to their surfaces, and `look` trains
    on all. Without `keys`, the default is `look`."""
    carry_at: dict[int, Carry] = {}  # noqa: RUF012  # pydantic copies it
    """Replaces `carry` for the keyframes of these frames, as in {50: paint}."""
    things: dict[Annotated[str, Field(pattern=r"^[^./][^/]*$")], Thing] = {}  # noqa: RUF012
    """What is done with each object, such as `horse: remove`. Its masks are in data/NAME.things/THING/."""
    places: list[PaintLimit] = []  # noqa: RUF012

    @model_validator(mode="before")
    @classmethod
    def _pairs_are_looks(cls, values: Any) -> Any:
        return {"carry": "look", **values} if isinstance(values, dict) and values.get("keys") is None else values

    @model_validator(mode="after")
    def _has_edited_frames(self) -> Edit:
        if self.keys is None and self.truth is None:
            raise ValueError("keys and truth are both null, but one must name the edited frames")
        if self.keys is None and self.things:
            raise ValueError("things need a folder for keyframes, beside which their masks are; it may be empty")
        return self

    @property
    def things_folder(self) -> Path:
        """data/shot.keys -> data/shot.things"""
        keys = Path(str(self.keys)).expanduser()
        return keys.with_name(f"{keys.name.removesuffix('.keys')}.things")
