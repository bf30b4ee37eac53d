"""Trains tiny networks on clips of moving stripes."""

import math
import os
import shutil
import signal
import sys
from contextlib import nullcontext

import pandas as pd
import pytest
import torch
from safetensors.torch import load_file

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.inference.generator import TrainedImageGenerator, save_generator
from pipeline.training import objectives, setup, trainer
from pipeline.training.devices import Devices
from tests.support.quick_bfloat16 import quick_bfloat16
from tests.support.tiny_trainings import PHASES, SMALL, TINY, VALIDATION, section, terms, weights
from tests.support.training_runs import call_in_step, files


@pytest.fixture(autouse=True)
def deterministic():
    torch.use_deterministic_algorithms(True)
    yield
    torch.use_deterministic_algorithms(False)


@pytest.mark.slow
@pytest.mark.parametrize("optimizer", ["adam", "muon"])
def test_an_interrupted_training_gives_exactly_the_same_result(folder, monkeypatch, optimizer):
    """It continues with step 7, in the middle of a sequence."""
    settings = {**PHASES, "batch_size": 2, "ema_decay": 0.5, "start_from_nothing": 0.5, "validation": VALIDATION}
    settings |= {"checkpoints": {"every": 3, "keep": 2}, "optimizer": optimizer}
    whole, killed = folder.train(f"whole {optimizer}", **settings), f"killed {optimizer}"
    with monkeypatch.context() as patched, pytest.raises(SystemExit):
        call_in_step(7, sys.exit, patched)
        folder.train(killed, **settings)
    assert folder.saved_step(killed) == 6
    assert files(folder.train(killed, **settings)) == files(whole)


@pytest.mark.slow
def test_a_state_in_the_memory_layout_of_older_releases_gives_the_same_result(folder, monkeypatch):
    with monkeypatch.context() as patched, pytest.raises(SystemExit):
        call_in_step(3, sys.exit, patched)
        folder.train("new layout", steps=4)
    saved = torch.load(paths.training_state(folder.work("new layout")))
    for name in ("generator_optimizer", "discriminator_optimizer"):
        for state in saved["parts"][name]["state"].values():
            state.update({key: value.contiguous() for key, value in state.items()})
    shutil.copytree(folder.work("new layout"), folder.work("old layout"))
    torch.save(saved, paths.training_state(folder.work("old layout")))
    torch.testing.assert_close(
        *(weights(folder.train(name, steps=4)) for name in ("old layout", "new layout")), rtol=0, atol=0
    )


@pytest.mark.slow
def test_after_a_signal_the_training_finishes_its_step_and_saves(folder, monkeypatch):
    received = []
    before = signal.signal(signal.SIGTERM, lambda *_: received.append(True))
    try:
        call_in_step(3, lambda: os.kill(os.getpid(), signal.SIGTERM), monkeypatch)
        with pytest.raises(SystemExit):
            folder.train("stopped", save_every=100)
    finally:
        signal.signal(signal.SIGTERM, before)
    assert received == [True] and folder.saved_step("stopped") == 3


def test_a_nan_stops_the_training_before_it_is_saved(folder, monkeypatch):
    total = trainer.total
    for module in (objectives, trainer):
        monkeypatch.setattr(module, "total", lambda terms, weights: total(terms, weights) * math.nan)
    with pytest.raises(
        InputError, match="diverged at step 1: NaN or infinite .*generator_total, generator_gradient.*; try"
    ):
        folder.train("nan")
    assert not paths.training_state(folder.work("nan")).exists()


ABLATIONS = {
    "foreground": ({"generator": {**TINY["generator"], "foreground": False}}, set()),
    "warping": ({"generator": {**TINY["generator"], "warping": False}}, {"optical_flow", "flow_warp", "mask"}),
    "video": (
        {"video_discriminator": {**SMALL, "strides": []}},
        {f"video_{name}/{stride}" for name in ("gan", "feature_matching", "real", "fake") for stride in (1, 2)},
    ),
}


@pytest.mark.slow
def test_the_ablations_of_the_paper_remove_their_loss_terms(folder):
    full = folder.train("full")
    assert terms(full) == {
        *{f"image_{name}" for name in ("gan", "feature_matching", "real", "fake")},
        *{"reconstruction", "perceptual", "temporal_warp"},
        *set.union(*(lost for _, lost in ABLATIONS.values())),
    }
    for name, (changes, lost) in ABLATIONS.items():
        without = folder.train(f"without-{name}", **changes)
        assert terms(full) - terms(without) == lost
    assert not any(".foreground." in name for name in weights(folder.root / "without-foreground"))


@pytest.mark.slow
def test_the_last_checkpoints_and_the_best_generator_are_kept(folder):
    out = folder.train("kept", checkpoints={"every": 2, "keep": 2}, validation=VALIDATION)
    assert sorted(path.name for path in paths.checkpoints(out).iterdir()) == ["0000004", "0000006"]
    table = pd.read_csv(paths.training_validation(out))
    assert table["step"].tolist() == [2, 4, 6]
    best = int(table.loc[table["temporal_warp"].idxmin(), "step"])
    every = folder.train("every", checkpoints={"every": 2, "keep": 3}, validation=VALIDATION | {"take": "last"})
    expected = load_file(paths.checkpoints(every) / f"{best:07d}" / "generator.safetensors")
    torch.testing.assert_close(weights(out), expected, rtol=0, atol=0)


@pytest.mark.slow
def test_the_result_is_the_moving_average_of_the_weights(folder):
    plain = folder.train("plain", steps=3, checkpoints={"every": 1, "keep": 3})
    assert pd.read_csv(paths.losses(plain))["step"].tolist() == [2, 3]  # the last row has the mean of fewer steps
    first, *later = [load_file(path / "generator.safetensors") for path in sorted(paths.checkpoints(plain).iterdir())]
    debiased = {name: (9 * first[name] + 12 * later[0][name] + 16 * later[1][name]) / 37 for name in first}
    torch.testing.assert_close(weights(folder.train("average", steps=3, ema_decay=0.75)), debiased)


def test_a_training_can_start_from_the_weights_of_another(folder, tmp_path):
    """The other one may lack finer scales."""
    devices, path = Devices("cpu"), str(tmp_path / "generator.safetensors")
    coarse = setup.vid2vid_trainer(section(seed=1), folder.kind, devices)
    save_generator(tmp_path, coarse.generator, coarse.arguments, coarse.kind)
    finer = setup.vid2vid_trainer(
        section(generator=PHASES["generator"], initial_weights=str(tmp_path)), folder.kind, devices
    ).generator.state_dict()
    assert all(torch.equal(finer[name], weight) for name, weight in coarse.generator.state_dict().items())
    with pytest.raises(InputError, match="train.initial_weights: .* does not fit train.generator"):
        setup.vid2vid_trainer(
            section(generator=TINY["generator"] | {"width": 8}, initial_weights=path), folder.kind, devices
        )


@pytest.mark.slow
def test_the_loss_decreases(folder, monkeypatch):
    monkeypatch.setattr("tests.support.tiny_trainings.short_perceptual_network", nullcontext)
    with quick_bfloat16():
        rarely = {"log_every": 10, "save_every": 100, "preview_every": 100}
        rarely["mobilenet_weights"] = None  # the bound is for the perceptual loss with torchvision's weights
        out = folder.train("long", steps=100, **rarely, learning_rate=0.01, sequence_frames=2, precision="bfloat16")
    losses = pd.read_csv(paths.losses(out))["reconstruction"]
    assert losses.iloc[-1] < 0.92 * losses.iloc[0]


@pytest.mark.slow
def test_generators_without_past_frames_can_be_trained(folder):
    alone = params.per_frame(section()).model_dump()
    assert not {name for name in terms(folder.train("alone", **alone)) if name.startswith("video_")}
    image = TrainedImageGenerator(paths.networks(folder.train("image", "train_image_generator")), "cpu")
    assert image.kind == folder.kind
