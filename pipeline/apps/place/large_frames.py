"""large.zip: frames of a clip at the size of the footage, if the data set has `clips.full_size`.

A test clip has all of its frames there. A training clip has those that can become references: see pipeline/apps/place/detail/.
"""

from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

from pipeline.clips.sources import SourceFrame
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture

FILE = "large.zip"


def stored_on_the_way(
    frames: Iterable[SourceFrame], clip: Path, chosen: range, to_picture: Callable[[SourceFrame], Picture]
) -> Iterator[SourceFrame]:
    """Yields all frames of a clip, and writes the chosen ones to its folder."""
    with arrays.writing(clip / FILE, {"frames": list(chosen)}, fast=True) as writer:
        for t, frame in enumerate(frames):
            if t in chosen:
                writer.append("rgb", to_picture(frame))
            yield frame


def numbers(clip: Path) -> list[int]:
    """Returns which frames of the clip in this folder are stored."""
    return arrays.reading(clip / FILE).attributes["frames"] if (clip / FILE).is_file() else []


def read(clip: Path) -> arrays.ArrayView:
    """Returns the stored frames. The folder may also be that of a synthesized clip."""
    return arrays.reading(clip / FILE)["rgb"]
