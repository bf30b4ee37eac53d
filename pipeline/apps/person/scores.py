"""The stage `evaluate` of a person. It compares whole frames, without black bars, which would raise the scores."""

from dataclasses import dataclass, replace
from functools import lru_cache
from pathlib import Path
from typing import Any

from pipeline.apps.person.figure.screen import Backdrop, real_frames
from pipeline.evaluation import evaluate
from pipeline.evaluation.real_clips import ReadFrame, RealClip
from pipeline.io.images.pixels import Picture


def run(**others: Any) -> None:
    evaluate.run(**others, scored_as=WholeClip.of)


@dataclass(frozen=True)
class WholeClip(RealClip):
    scene: Backdrop

    @classmethod
    def of(cls, clip: RealClip) -> RealClip:
        """The stored optical flow is that of the box, so it is left out."""
        scene = Backdrop.of(clip.folder)
        return cls(clip.name, clip.times, clip.given, clip.folder, None, replace(scene, bars=())) if scene else clip

    def rgb(self, t: int) -> Picture:
        return real_frames(self.folder)[self.times[t]]

    def open_synthesized(self, stage: Path) -> ReadFrame:
        made = self.scene.made(stage / self.name, self.times.start - self.given)
        return lru_cache(2)(lambda t: made(self.given + t))
