"""The options of `vid2vid new --task` that say how footage is read."""

from dataclasses import dataclass

from pydantic import ValidationError

from pipeline import params
from pipeline.errors import InputError


@dataclass(frozen=True)
class Choices:
    """What is empty is found out from the files."""

    frames: str = ""
    labels: str = ""
    palette: str = ""
    packing: params.Packing | None = None
    few_sequences: bool = False
    keep_unlabelled: bool = False
    """Whether a model is to label the sequences that have no labels."""


def parse_packing(text: str) -> params.Packing | None:
    """Takes `red`, `red:green,blue` or `grey:1000`: where the classes are, and then the channels of the objects or a divisor."""
    if not text:
        return None
    classes, _, rest = text.lower().replace("gray", "grey").replace("color", "colour").partition(":")
    objects = {"divisor": int(rest)} if rest.isdecimal() else {"objects": rest.replace(",", " ").split()}
    try:
        return params.Packing.model_validate({"classes": classes, **objects})
    except ValidationError:
        raise InputError(
            f"--packing {text}: write grey, index, colour, mask or a channel; with objects, red:green,blue or grey:1000"
        ) from None
