"""Recognizes the footage that things were marked in, also in a trimmed, scaled or compressed copy.

A model recognizes each of its frames, because a skipped thing could be a face.
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np
from jaxtyping import UInt8

from pipeline.errors import InputError
from vid2vid_apps.edit.keyframes.keyframe import READER_ERROR
from vid2vid_apps.edit.things.thing import MarkedThing, from_json, masks_of, to_json

THUMBNAIL = 32, 32
MEAN_DIFFERENCE = 2.5
"""In levels of 255.
Thumbnails of one frame differ by less in brightness on average, also after compression or scaling."""
LARGEST_DIFFERENCE = 12.0
"""In levels of 255. No pixel of such thumbnails differs this much."""

Thumbnails = UInt8[np.ndarray, "_ 32 32 3"]


@dataclass(frozen=True)
class MarkedFootage:
    things: Sequence[MarkedThing]
    thumbnails: Thumbnails
    """Of all frames."""
    shots: Sequence[range]

    def found_in(self, thumbnails: Thumbnails, size: tuple[int, ...], model: str) -> MarkedFootage:
        """Returns the things and the shots of a trimmed, scaled or compressed copy.

        Raises InputError for any other video.
        """
        start = self._start_of(thumbnails)
        if start is None:
            raise InputError(
                f"{model} has things, which are marked in other footage: "
                "for this video, make a dataset with its own masks"
            )
        kept = range(start, start + len(thumbnails))
        shots = [shot for shot in self.shots if shot.start < kept.stop and shot.stop > kept.start]
        for thing in self.things:
            needed = [t for t in thing.masks if thing.settings.still or any(t in shot for shot in shots)]
            if cut_off := [t for t in needed if t not in kept]:
                problem = (
                    f"{model} needs the mask of {thing.name} in frame {cut_off[0]}, "
                    f"but this video begins at frame {kept[0]}"
                )
                raise InputError(f"{problem} and ends at {kept[-1]}: edit the whole footage, and trim the result")
        things = [thing.restrict_to_shot(kept).moved(-start, size) for thing in self.things]
        return MarkedFootage(
            things, thumbnails, [range(max(shot.start - start, 0), min(shot.stop, kept.stop) - start) for shot in shots]
        )

    def _start_of(self, copy: Thumbnails) -> int | None:
        """Returns the frame with which the copy begins, if all of its frames are known.

        Of equally good ones, the earliest.
        """
        starts = range(len(self.thumbnails) - len(copy) + 1)
        possible = np.flatnonzero(np.isfinite(_differences(self.thumbnails[: len(starts)], copy[:1]))).tolist()
        totals = {start: _differences(self.thumbnails[start : start + len(copy)], copy).sum() for start in possible}
        return min((start for start in possible if np.isfinite(totals[start])), key=totals.__getitem__, default=None)

    def as_arrays(self) -> dict[str, np.ndarray]:
        """Returns it as a model stores it."""
        things = np.array(json.dumps(to_json(self.things)))
        shots = np.array([(shot.start, shot.stop) for shot in self.shots])
        return {
            "things": things,
            "masks": np.stack(masks_of(self.things)),
            "thumbnails": self.thumbnails,
            "shots": shots,
        }

    @classmethod
    def from_arrays(cls, stored: Mapping[str, np.ndarray]) -> MarkedFootage | None:
        if "things" not in stored:
            return None
        things = from_json(json.loads(str(stored["things"])), stored["masks"])
        return cls(things, stored["thumbnails"], [range(*ends) for ends in stored["shots"].tolist()])


def _differences(known: Thumbnails, given: Thumbnails) -> np.ndarray:
    """Returns the mean difference of each pair of frames.

    It is infinite if they differ by more than an offset in brightness.
    """
    difference = given.mean(axis=-1, dtype=np.float32) - known.mean(axis=-1, dtype=np.float32)
    error = np.abs(difference - difference.mean(axis=(1, 2), keepdims=True).clip(-READER_ERROR, READER_ERROR))
    is_same = (error.mean(axis=(1, 2)) < MEAN_DIFFERENCE) & (error.max(axis=(1, 2), initial=0) < LARGEST_DIFFERENCE)
    return np.where(is_same, np.abs(difference).mean(axis=(1, 2)), np.inf)
