"""What people must check before they rely on a thing being hidden. The terminal and the report say the same."""

from collections.abc import Iterator, Sequence

from pipeline.frame_lists import format_frames

ORIGINALS = (
    "only the result is blurred: the report, the keys, data/{dataset}/ and an exported model hold original frames, so do not share them"
)


def title(name: str) -> str:
    """Returns the name of a thing's coverage."""
    return f"thing {name}"


def about(name: str, *, unsure: Sequence[int], unmarked: Sequence[int]) -> Iterator[str]:
    """Takes the numbers of frames, and names all of them."""
    if unmarked:
        yield f"{name} is not followed in frames {format_frames(unmarked)}, because their shot has no mask: add one if it is there"
    if unsure:
        yield f"{name} is lost or unsure in frames {format_frames(unsure)}: look at them, and add a mask of one that is wrong"
