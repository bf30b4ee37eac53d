"""Trains generators that are files."""

import random

import numpy as np
import pandas as pd
import pytest
import torch

from pipeline import paths
from pipeline.inference.custom_generator import CustomGenerator, seeded
from pipeline.training import setup
from tests.support.custom_generators import EXAMPLES, write_generator
from tests.support.tiny_trainings import TINY, VALIDATION, section, terms, weights
from tests.support.training_runs import call_in_step


def custom(file, **options):
    return {"generator": {**TINY["generator"], "file": str(file), "options": options}, "ema_decay": 0.5}


def test_random_layers_resume_exactly_whatever_is_validated_in_between(folder, tmp_path, monkeypatch):
    settings = custom(write_generator(tmp_path / "mine.py")) | {"steps": 4, "decay_from": 0.0}
    whole = folder.train("custom", **settings, validation={**VALIDATION, "every": 4, "take": "last"})
    assert {"image_gan", "reconstruction"} <= terms(whole) and "flow_warp" not in terms(whole)

    settings["validation"] = {**VALIDATION, "every": 1, "take": "last"}
    with monkeypatch.context() as patch, pytest.raises(ZeroDivisionError):
        call_in_step(3, lambda: 1 / 0, patch)  # in the middle of a sequence
        folder.train("custom resumed", **settings)
    assert folder.saved_step("custom resumed") == 2
    torch.testing.assert_close(weights(folder.train("custom resumed", **settings)), weights(whole), rtol=0, atol=0)

    state = paths.training_state(folder.work("custom"))
    groups = torch.load(state)["parts"]["generator_optimizer"]["param_groups"]
    assert [group["lr"] for group in groups] == pytest.approx([0.01 / 5, 0.001 / 5])  # the last of 4 decaying steps
    untrained = setup.custom_generator(section(**settings), folder.kind).state_dict()
    unchanged = {name for name, weight in weights(whole).items() if torch.equal(weight, untrained[name])}
    assert unchanged == {"module.frozen.weight", "module.frozen.bias"}

    setup.write_generator_of_state(state, section(**settings), folder.kind, paths.networks(tmp_path))
    torch.testing.assert_close(weights(tmp_path), weights(whole), rtol=0, atol=0)


def test_the_numbers_of_a_step_seed_torch_numpy_and_python():
    def draw(*numbers):
        with seeded(torch.device("cpu"), *numbers):
            return np.array([torch.rand(()), np.random.rand(), random.random()])

    before = torch.get_rng_state()
    assert (draw(0, 5, 0) == draw(0, 5, 0)).all() and (draw(0, 5, 0) != draw(0, 5, 1)).all()
    assert torch.equal(torch.get_rng_state(), before)


def test_an_objective_replaces_our_losses_and_generates_only_previews(folder, monkeypatch):
    calls, forward = [], CustomGenerator.forward
    monkeypatch.setattr(CustomGenerator, "forward", lambda *a, **k: calls.append(1) or forward(*a, **k))
    settings = custom(EXAMPLES / "flow_matching.py", width=4, levels=1, steps=1)
    out = folder.train("objective", **settings, steps=20, preview_every=10, save_every=20, log_every=10)
    assert terms(out) == {"flow_matching_loss", "test_flow_matching_loss"}
    assert len(calls) == len([*paths.previews(out).iterdir()]) == 2
    losses = pd.read_csv(paths.losses(out))
    assert losses["generator_total"].tolist() == losses["flow_matching_loss"].tolist()
    assert losses["flow_matching_loss"].is_monotonic_decreasing
