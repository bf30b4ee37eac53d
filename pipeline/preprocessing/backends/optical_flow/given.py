"""The optical flow of the raw data."""

from collections.abc import Iterator
from pathlib import Path

from pipeline.preprocessing.backends import _source_maps
from pipeline.preprocessing.backends.optical_flow import KnownMotion, Motion


def build(clips: Path) -> KnownMotion:
    maps = _source_maps.read(clips, "optical_flow")

    def motions(strides: list[int]) -> Iterator[dict[int, Motion]]:
        for t in range(len(maps[f"optical_flow_{strides[0]}"])):
            yield {k: Motion(maps[f"optical_flow_{k}"][t], maps[f"confidence_{k}"][t]) for k in strides}

    return KnownMotion(motions)
