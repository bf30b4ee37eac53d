"""The stage `report` of a person. It shows whole frames in place of the box."""

from dataclasses import replace
from pathlib import Path
from typing import Any

from pipeline.evaluation.report import report
from pipeline.evaluation.report.players import PlayerVideo
from pipeline.preprocessing.clips.fit import with_bars
from vid2vid_apps.person.figure.screen import PERSON_FILE, Backdrop, real_frames


def run(synthesize: Path, **others: Any) -> None:
    template = "vid2vid_apps/person/report.html.j2" if any(synthesize.glob(f"*/{PERSON_FILE}")) else "report.html.j2"
    report.run(synthesize=synthesize, **others, template=template, shown_as=_as_whole_frames)


def _as_whole_frames(
    videos: tuple[PlayerVideo, ...], clip: Path, synthesized: Path, first: int
) -> tuple[PlayerVideo, ...]:
    generated, maps, real = videos
    backdrop, filmed = Backdrop.read(clip), real_frames(clip)
    assert backdrop, "each clip of a cut-out person has a scene"
    return (
        replace(generated, frame=backdrop.open_synthesized(synthesized, first)),
        replace(maps, frame=lambda t: backdrop.on_black(maps.frame(t), first + t)),
        replace(real, frame=lambda t: with_bars(filmed[first + t], backdrop.bars)),
    )
