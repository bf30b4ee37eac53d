"""Tests float16 and torch.compile on the CPU."""

from functools import partial

import pandas as pd
import pytest
import torch
from safetensors.torch import load_file
from torch.amp.grad_scaler import GradScaler

from pipeline import paths
from pipeline.training import setup
from tests.support.mapped_clips import TRAINING
from tests.support.quick_bfloat16 import quick_bfloat16
from tests.support.tiny_trainings import TINY

pytestmark = pytest.mark.slow


@quick_bfloat16()
def test_float16_gives_the_loss_terms_and_gradients_of_float32(folder, monkeypatch):
    monkeypatch.setattr(setup, "GradScaler", partial(GradScaler, init_scale=2.0**8))
    half, single = (
        pd.read_csv(paths.losses(folder.train(precision, precision=precision, steps=1, log_every=1)))
        for precision in ("float16", "float32")
    )
    pd.testing.assert_frame_equal(half, single, rtol=0.02, atol=1e-3)


@quick_bfloat16()
def test_after_an_overflow_weights_are_unchanged_and_the_scale_is_halved(folder, monkeypatch):
    monkeypatch.setattr(setup, "GradScaler", partial(GradScaler, init_scale=2.0**60))
    before, after = (
        load_file(
            paths.networks(folder.train(f"rate {rate}", precision="float16", steps=1, learning_rate=rate))
            / "generator.safetensors"
        )
        for rate in (1e-30, 1.0)
    )
    torch.testing.assert_close(after, before, rtol=0, atol=1e-12)
    assert torch.load(paths.training_state(folder.work("rate 1.0")))["parts"]["scaler"]["scale"] == 2.0**59


def test_torch_compile_does_not_change_loss_terms_and_gradients(folder, monkeypatch):
    """Uses the backend aot_eager and few networks, because the default backend takes minutes."""
    one_scale = {"width": 4, "layers": 2, "scales": 1}
    settings = {
        "generator": {**TINY["generator"], "foreground": False, "warping": False},
        "image_discriminator": one_scale,
        "video_discriminator": {**one_scale, "strides": []},
        "weights": {**TRAINING.weights.model_dump(), "perceptual": 0.0},
        **{"window_frames": 1, "sequence_frames": 1, "steps": 1, "log_every": 1},
    }
    expected = pd.read_csv(paths.losses(folder.train("uncompiled", **settings)))
    monkeypatch.setattr(torch, "compile", partial(torch.compile, backend="aot_eager"))
    compiled = pd.read_csv(paths.losses(folder.train("compiled", compile=True, **settings)))
    pd.testing.assert_frame_equal(compiled, expected, rtol=1e-3)
