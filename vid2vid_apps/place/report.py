"""The stage `report` of a place. It shows the film and the footage at their full size."""

from dataclasses import replace
from pathlib import Path
from typing import Any

from pipeline.evaluation.report import report
from pipeline.evaluation.report.players import PlayerVideo
from vid2vid_apps.place import large_frames


def run(**others: Any) -> None:
    report.run(**others, template="vid2vid_apps/place/report.html.j2", shown_as=_at_full_size)


def _at_full_size(
    videos: tuple[PlayerVideo, ...], clip: Path, synthesized: Path, first: int
) -> tuple[PlayerVideo, ...]:
    generated, maps, real = videos
    film, footage = large_frames.read(synthesized), large_frames.read(clip)
    small = PlayerVideo("small", "the network's own frames", generated.frame)
    return (
        replace(generated, frame=lambda t: film[t], num_frames=len(film)),
        maps,
        small,
        replace(real, frame=lambda t: footage[first + t]),
    )
