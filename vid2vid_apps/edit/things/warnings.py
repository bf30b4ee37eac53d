"""What people must check before they rely on a result. The terminal, the page and the report say the same."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from pipeline.runtime.frame_lists import format_frames
from vid2vid_apps.edit.layers import Drawn
from vid2vid_apps.edit.things.thing import FollowedThing
from vid2vid_apps.shared.shots import LOST

UNMARKED = "{name} is not followed in frames {frames}, because their shot has no mask: add one if it is there"
UNSURE = "{name} is lost or unsure in frames {frames}: look at them, and add a mask of one that is wrong"
PAINT_UNSURE = "the {name} is lost or unsure in frames {frames}: paint it in one of them, too"
WEAK = "the blur of {name} is too weak to hide a face in frames {frames}: for that, set its strength to 1 or more"


class Warnings:
    """Collects the frames in which a thing or paint is lost, unsure or too weakly blurred."""

    def __init__(self, things: Sequence[FollowedThing]) -> None:
        self._things = things
        self._frames = defaultdict[tuple[str, str], list[int]](list)
        """By the name of the thing and the sentence."""

    def check(self, drawn: Drawn, t: int, number: int) -> None:
        for name, coverage in drawn.coverage.items():
            if coverage < LOST and name.startswith("paint"):
                self._frames[name, PAINT_UNSURE].append(number)
        for thing in (thing for thing in self._things if t in thing.frames and t not in thing.absent):
            if thing.settings.do == "blur" and thing.settings.strength < 1 and not thing.settings.invert:
                self._frames[thing.name, WEAK].append(number)
            if not thing.masks:
                self._frames[thing.name, UNMARKED].append(number)
            elif drawn.coverage[coverage_name(thing.name)] < LOST:
                self._frames[thing.name, UNSURE].append(number)

    def __iter__(self) -> Iterator[str]:
        """Returns the warnings. Each names all its frames, however many there are."""
        return (
            sentence.format(name=name, frames=format_frames(numbers))
            for (name, sentence), numbers in self._frames.items()
        )


def coverage_name(name: str) -> str:
    """Returns the name of a thing's coverage."""
    return f"thing {name}"
