"""The stage `evaluate` of a person. It compares whole frames, without black bars, which would raise the scores."""

from dataclasses import dataclass, replace
from functools import lru_cache
from pathlib import Path
from typing import Any

from pipeline.evaluation import evaluate
from pipeline.evaluation.real_clips import ReadFrame, RealClip
from pipeline.io.images.pixels import Picture
from vid2vid_apps.person.figure.screen import Backdrop, real_frames


def run(**others: Any) -> None:
    evaluate.run(**others, scored_as=WholeClip.from_clip)


@dataclass(frozen=True)
class WholeClip(RealClip):
    backdrop: Backdrop

    @classmethod
    def from_clip(cls, clip: RealClip) -> RealClip:
        """Returns the clip with whole frames. The stored optical flow is that of the box, so it is left out."""
        backdrop = Backdrop.read(clip.folder)
        return (
            cls(clip.name, clip.times, clip.given, clip.folder, None, replace(backdrop, bars=())) if backdrop else clip
        )

    def rgb(self, t: int) -> Picture:
        return real_frames(self.folder)[self.times[t]]

    def open_synthesized(self, stage: Path) -> ReadFrame:
        generated = self.backdrop.open_synthesized(stage / self.name, self.times.start - self.given)
        return lru_cache(2)(lambda t: generated(self.given + t))
