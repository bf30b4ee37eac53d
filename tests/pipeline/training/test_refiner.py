"""The refiner in the training loop, after a coarse generator."""

import json
import shutil
import sys
from itertools import permutations

import numpy as np
import pandas as pd
import pytest
import torch

from models.refiner import RefinedGenerator
from pipeline import paths
from pipeline.errors import InputError
from pipeline.inference.first_frames import SingleFrames
from pipeline.inference.generate import generate, read_frame_maps
from pipeline.inference.generator import TrainedGenerator, TrainedImageGenerator
from pipeline.io import arrays
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.tensors import frames_to_tensor
from pipeline.maps.conditions.transform import Transform
from pipeline.training import blank_steps, networks, parts, setup
from pipeline.training.devices import Devices
from pipeline.training.windows import Windows
from tests.support.tiny_trainings import TINY, VALIDATION, Folder, section, weights
from tests.support.training_ranks import train_alone, train_in_two
from tests.support.training_runs import call_in_step, files, short_perceptual_network

REFINER = {"coarse_side": 16, "width": 8, "crop": 16, "single_frame_steps": 2, "steps": 5, "sequence_frames": 3}
SETTINGS = {
    "generator": {**TINY["generator"], "foreground": False},
    "refiner": REFINER,
    "steps": 3,
    "discriminators": False,
    "checkpoints": {"every": 2, "keep": 5},
}
"""Steps 1 to 3 train the generator, 4 and 5 the refiner on single frames, and 6 to 10 on sequences."""


@pytest.fixture(scope="module")
def edges(tmp_path_factory):
    return Folder(tmp_path_factory.mktemp("edges"), has=("canny",))


@pytest.fixture(autouse=True)
def quickly():
    with short_perceptual_network():
        yield


@pytest.fixture(scope="module")
def baseline(edges):
    return edges.train("baseline", phases=edges.root / "phases", **SETTINGS)


@pytest.fixture
def phases(edges, baseline, tmp_path):
    """A cache with the states of the baseline."""
    return shutil.copytree(edges.root / "phases", tmp_path / "phases")


def with_refiner(**changes):
    return SETTINGS | {"refiner": REFINER | changes}


def video_of(networks, edges, clip="a"):
    generator, maps = TrainedGenerator(networks, "cpu"), edges.stages["maps"].for_clip(clip)
    return np.array(list(generate(generator.maker, read_frame_maps(maps, range(len(maps)), generator))))


def test_the_refiner_follows_the_other_phases_or_replaces_them():
    assert [phase.steps for phase in section(**SETTINGS).phases()] == [3, 2, 5]
    assert [phase.steps for phase in section(**with_refiner(coarse_side=None)).phases()] == [2, 5]
    assert [phase.steps for phase in section(**SETTINGS).for_comparison().phases()] == [3]
    own = section(**with_refiner(weights={"perceptual": 1.5}), step_share=0.5).refiner_settings()
    assert [phase.steps for phase in own.phases()] == [2, 1, 3] and own.weights.perceptual == 1.5
    with pytest.raises(ValueError, match="unknown weight perceptal; did you mean perceptual"):
        section(**with_refiner(weights={"perceptal": 1.0}))


@pytest.mark.slow
def test_crops_of_the_base_frames_are_what_the_refiner_sees_at_inference(edges, tmp_path):
    p = section(**with_refiner(crop=32, crops=1, batch_size=1, sequence_frames=11, steps=11))
    data = parts.TrainingData.read(**edges.stages, p=p.validation)
    options = {"image": None, "network": setup.VideoGenerator, "reader": Windows}
    training = parts.build(p, data, Devices("cpu"), tmp_path / "work", **options)
    training.save_model(tmp_path / "coarse", step=1)
    _, batch = next(training.batches([7]))
    differences = []  # at each place from which the crop may have been cut
    for clip in edges.index["clip"]:
        real = frames_to_tensor(arrays.reading(edges.stages["clips"] / clip / "frames.zip")["rgb"][:])
        crops = real.unfold(-1, 32, 1).movedim(-2, 1)
        for t, left in (crops == batch.real[0, 0]).flatten(2).all(dim=2).nonzero().tolist():
            upscaled = frames_to_tensor(video_of(tmp_path / "coarse", edges, clip))[t, ..., left : left + 32]
            differences.append((upscaled - batch.extra["base"][0, 0]).abs().mean())
    assert min(differences) < 1 / 127.5


@pytest.mark.slow
def test_an_interrupted_training_gives_exactly_the_same_result(edges, monkeypatch):
    """It continues with the refiner's first step, and then in the middle of a sequence."""
    settings = with_refiner(discriminators=True) | {"ema_decay": 0.5, "validation": VALIDATION, "save_every": 1}
    whole = edges.train("whole", **settings)
    for step in (4, 8):
        with monkeypatch.context() as patched, pytest.raises(SystemExit):
            call_in_step(step, sys.exit, patched)
            edges.train("killed", **settings)
        assert edges.saved_step("killed") == step - 1
    assert files(edges.train("killed", **settings)) == files(whole)
    assert list(pd.read_csv(paths.training_validation(whole))["step"]) == [4, 6, 8, 10]
    assert not list(edges.root.glob(".*.base"))


@pytest.mark.slow
def test_another_refiner_keeps_the_phases_of_the_generator(edges, baseline, phases, monkeypatch):
    changed = with_refiner(width=4, optimizer="adam", weights={"temporal_warp": 0.0})
    expected = edges.train("uncached", **changed)
    call_in_step(3, lambda: pytest.fail("the generator is trained again"), monkeypatch)
    second = weights(edges.train("second", phases=phases, **changed))
    torch.testing.assert_close(second, weights(expected), rtol=0, atol=0)
    assert all(torch.equal(weight, second[name]) for name, weight in weights(baseline).items() if "coarse." in name)


@pytest.mark.slow
def test_discriminators_can_be_added_to_a_trained_refiner(edges, phases):
    changed = with_refiner(discriminators=True)
    cached, expected = edges.train("added", phases=phases, **changed), edges.train("at once", **changed)
    torch.testing.assert_close(weights(cached), weights(expected), rtol=0, atol=0)


@pytest.mark.slow
def test_the_best_model_does_not_depend_on_an_earlier_run_with_other_refiner_steps(edges, tmp_path):
    def train(name, cache):
        settings = SETTINGS if name == "refined" else with_refiner(single_frame_steps=0, steps=0)
        return edges.train(f"{name} in {cache}", phases=tmp_path / cache, validation=VALIDATION, **settings)

    fresh = {name: train(name, cache=name) for name in ("coarse", "refined")}
    for before, after in permutations(fresh):
        cached = train(after, cache=before)
        assert paths.training_validation(cached).read_text() == paths.training_validation(fresh[after]).read_text()
        torch.testing.assert_close(weights(cached), weights(fresh[after]), rtol=0, atol=0)


@pytest.mark.slow
def test_another_input_scale_takes_no_step_and_reaches_every_saved_model(edges, monkeypatch, tmp_path):
    edges.train("twice", phases=tmp_path, validation=VALIDATION, **with_refiner(input_scale=2))
    call_in_step(10, lambda: pytest.fail("the refiner is retrained"), monkeypatch)
    out = edges.train("four times", phases=tmp_path, validation=VALIDATION, **with_refiner(input_scale=4))
    assert [json.loads(file.read_text())["input_scale"] for file in out.rglob("generator.json")] == [4] * 6


@pytest.mark.slow
def test_the_frozen_generator_is_saved_once(edges, baseline):
    assert all(
        name.startswith("refiner/") for name in torch.load(paths.training_state(edges.work("baseline")))["parts"]
    )
    inodes = [file.stat().st_ino for file in (edges.root / "phases").rglob("finished.pt")]
    assert len(inodes) > 1 and len(set(inodes)) == 1


def test_validation_needs_a_loss_that_the_refiner_has():
    with pytest.raises(ValueError, match="refiner.weights.perceptual must be above 0"):
        section(**with_refiner(weights={"perceptual": 0.0}), validation=VALIDATION | {"measure": "perceptual"})


def test_unknown_depth_is_averaged_as_a_model_averages_it():
    depth = ExtraMapCondition("depth", 1, "float32", 1.0, 4.0, True)
    values = np.array([[1, np.nan], [0, 1]], np.float32).reshape(1, 2, 2, 1)
    halving = Transform(slice(0, 2), slice(0, 2), (1, 1), flipped=False, area_interpolation=True)
    assert depth.levels(depth.augment(values, halving)).item() == pytest.approx(0.5)


@pytest.mark.slow
def test_checkpoints_and_states_use_only_what_has_been_trained(edges, baseline, tmp_path):
    saved = {step: paths.checkpoint(baseline, step) for step in (2, 4, 6)}
    refiners = [json.loads((folder / "generator.json").read_text())["refiner"] for folder in saved.values()]
    assert [refiner and refiner["each_alone"] for refiner in refiners] == [None, True, False]
    for step, folder in saved.items():
        stopped = edges.train(f"stop at {step}", **SETTINGS, stop_at=step)
        assert video_of(folder, edges).shape == (12, 32, 48, 3)
        assert np.array_equal(video_of(paths.networks(stopped), edges), video_of(folder, edges))
    assert not TrainedGenerator(paths.networks(baseline), "cpu").network.refiner.each_alone
    state = paths.training_state(edges.work("baseline"))
    assert networks.write_generator_of_state(state, section(**SETTINGS), edges.kind, tmp_path) == 10
    assert np.array_equal(video_of(tmp_path, edges), video_of(paths.networks(baseline), edges))


@pytest.mark.slow
def test_fine_tuning_starts_from_both_networks(edges, baseline, capsys):
    still = {"initial_weights": str(paths.networks(baseline)), "learning_rate": 1e-9}
    tuned = edges.train("tuned", **with_refiner(learning_rate=1e-9), **still)
    torch.testing.assert_close(weights(tuned), weights(baseline))
    edges.train("wider", **with_refiner(width=12), **still)
    assert "another width or other input channels, so the refiner starts from random" in capsys.readouterr().err
    with pytest.raises(InputError, match="has train.refiner.coarse_side 16: choose a model with the same"):
        edges.train("alone", **with_refiner(coarse_side=None), **still)


@pytest.mark.slow
def test_pix2pix_hd_learns_at_the_coarse_resolution_and_is_upscaled(edges):
    out = edges.train("image", stage="train_image_generator", **SETTINGS)
    generator = TrainedImageGenerator(paths.networks(out), "cpu")
    assert isinstance(generator.network, RefinedGenerator) and generator.network.refiner is None
    assert SingleFrames(generator)([*edges.stages["maps"].for_clip("a").read_each_frame(range(2))]).shape == (
        2,
        32,
        48,
        3,
    )


@pytest.mark.slow
def test_two_processes_give_the_result_of_one(edges):
    settings = SETTINGS | {"earlier_phases": []}
    one, two = (weights(train(edges, train.__name__, **settings)) for train in (train_alone, train_in_two))
    torch.testing.assert_close(
        *({name: w[name] for name in w if "refiner" in name} for w in (one, two)), atol=1e-5, rtol=0
    )


def test_the_memory_probe_takes_steps_of_the_true_sizes(edges, monkeypatch):
    shapes, step = [], setup.Trainer.step

    def record(self, step_input, *arguments):
        shapes.append(tuple(step_input.batch.real.shape))
        return step(self, step_input, *arguments)

    monkeypatch.setattr(setup.Trainer, "step", record)
    for phase in (0, 2):
        blank_steps.repeated_step(section(**SETTINGS), edges.kind, (48, 32), "cpu", phase=phase, max_frames=8)()
    assert set(shapes) == {(1, 2, 3, 16, 24), (4, 1, 3, 16, 16)}
