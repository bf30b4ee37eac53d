"""Pairs real and generated frames for metrics."""

from pipeline.evaluation.real_clips import Comparison, RealClip
from pipeline.io import arrays
from tests.support.synthesized_clips import EVALUATION


def compared(folder, real, fake):
    arrays.write(folder / "frames.zip", {}, rgb=real)
    clip = RealClip("a", range(len(real)), 0, folder, None)
    return Comparison(clip, lambda clip: {"real": clip.rgb, "fake": fake.__getitem__}, EVALUATION, "cpu")
