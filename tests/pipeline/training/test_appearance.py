import shutil
import stat
from itertools import repeat

import numpy as np
import pandas as pd
import pytest
import torch

from models.feature_encoder import class_colours
from pipeline import paths
from pipeline.inference.examples import ExampleMaps
from pipeline.inference.generate import generate, with_appearances
from pipeline.inference.generator import TrainedGenerator, save_generator
from pipeline.inference.onnx import export
from pipeline.inference.onnx.step_module import StepByStep
from pipeline.maps.conditions.appearance_ids import appearance_classes
from pipeline.training import appearance, setup
from pipeline.training.devices import Devices
from tests.support.mapped_clips import CAR, PALETTE, ROAD, SKY
from tests.support.tiny_trainings import PHASES, section

ENCODER = {"width": 2, "downsamplings": 1}


@pytest.fixture(autouse=True)
def small_mixtures(monkeypatch: pytest.MonkeyPatch) -> None:
    """Larger ones take seconds."""
    monkeypatch.setattr(appearance, "SAMPLES", 1000)
    monkeypatch.setattr(appearance, "GAUSSIANS", 2)


def test_the_mixture_of_two_gaussians_is_found():
    """The first Gaussian has half as many instances, but each has six times as many pixels."""
    random = np.random.default_rng(1)
    means, deviations = np.array([[-0.5, 0, 0.2], [0.4, 0.1, -0.6]]), np.array([[0.03, 0.1, 0.05], [0.1, 0.02, 0.04]])
    features = np.concatenate(
        [random.normal(means[n], deviations[n], (count, 3)) for n, count in enumerate((1000, 2000))]
    )
    found = appearance.fit_mixture(features.astype(np.float32), np.repeat([6, 1], [1000, 2000]))
    order = np.argsort([mean[0] for mean in found["means"]])
    assert np.array(found["weights"])[order] == pytest.approx([0.75, 0.25], abs=0.03)
    np.testing.assert_allclose(np.array(found["means"])[order], means, atol=0.02)
    np.testing.assert_allclose(np.array(found["deviations"])[order], deviations, rtol=0.15)


def test_an_instance_has_its_most_frequent_label_and_other_pixels_have_an_instance_for_each_class():
    frames = [(np.uint8([[1, 1, 4]]), np.uint16([[0, 9, 9]])), (np.uint8([[4, 4, 2]]), np.uint16([[9, 0, 0]]))]
    expected = pd.DataFrame(
        {"label": [1, 2, 4, 4], "pixels": [1, 1, 1, 3]}, index=pd.Index([1, 2, 4, 9 + 256], name="id")
    )
    pd.testing.assert_frame_equal(appearance_classes(frames), expected)


@pytest.mark.slow
def test_the_encoder_is_trained_and_each_class_gets_a_mixture(folder):
    settings = {
        **PHASES,
        "earlier_phases": [{"scales": 1, "steps": 1}],
        "steps": 1,
        "appearance": ENCODER,
        "learning_rate": 0.01,
    }
    trained = TrainedGenerator(paths.networks(folder.train("looks", **settings)), "cpu")
    assert trained.mixtures.keys() == {str(SKY), str(ROAD), str(CAR)}
    untrained = setup.vid2vid_trainer(section(**settings), folder.kind, Devices("cpu")).generator.encoder.state_dict()
    assert all(
        (weight != untrained[name]).any()
        for name, weight in trained.network.encoder.state_dict().items()
        if "weight" in name
    )


def test_a_generator_with_an_encoder_can_start_from_the_weights_of_one_without(folder, tmp_path):
    """At first, it makes the same frames as the other, whatever the features are."""
    plain = setup.vid2vid_trainer(section(), folder.kind, Devices("cpu"))
    save_generator(tmp_path, plain.generator, plain.arguments, plain.kind)
    settings = section(appearance=ENCODER, initial_weights=str(tmp_path / "generator.safetensors"))
    with_encoder = setup.vid2vid_trainer(settings, folder.kind, Devices("cpu")).generator
    maps, foreground, past = (
        torch.rand(1, 4, folder.kind.channels, 32, 48),
        torch.rand(1, 4, 1, 32, 48),
        torch.rand(1, 2, 3, 32, 48),
    )
    frames = with_encoder(torch.cat([maps, torch.rand(1, 4, 3, 32, 48)], dim=2), foreground, past).image
    torch.testing.assert_close(frames, plain.generator(maps, foreground, past).image)


@pytest.mark.slow
def test_read_only_checkpoints_get_their_mixtures(folder):
    settings = {"appearance": ENCODER, "steps": 1, "checkpoints": {"every": 1, "keep": 1}}
    shutil.rmtree(folder.train("read_only", **settings))
    for file in paths.checkpoint(folder.work("read_only"), 1).iterdir():
        file.chmod(0o444)  # as links into the store are
    checkpoint = paths.checkpoint(folder.train("read_only", **settings), 1)
    assert {file.stat().st_mode & stat.S_IWUSR for file in checkpoint.iterdir()} == {stat.S_IWUSR}


def test_each_class_and_void_get_their_mean_colour_also_in_past_maps():
    one_hot = torch.tensor([[0.0, 1, 1], [1, 1, 0]]).view(1, 2, 1, 1, 3)
    frames = torch.tensor([0.2, 0.4, -1]).expand(1, 1, 3, 1, 3)
    torch.testing.assert_close(
        class_colours(frames, one_hot)[0, :, 0, 0], torch.tensor([[-1, 0.3, 0.3], [0.3, 0.3, -1]])
    )


def test_looks_are_distinct_frames_with_the_most_typical_first_and_a_colour_for_every_class():
    greys = np.array([[-0.8, 0], [0.5, 0.25], [0.5, 0.25]])
    shares = np.array([[1, 0], [0.75, 0.25], [0.75, 0.25]])
    looks = appearance.choose_looks(greys[..., None].repeat(3, axis=-1), shares)
    assert looks[..., 0].tolist() == [[0.5, 0.25], [-0.8, 0.25]]


@pytest.mark.slow
def test_a_look_colours_a_refined_video_and_the_step_of_play(folder):
    refiner = {
        "coarse_side": 16,
        "width": 8,
        "crop": 16,
        "single_frame_steps": 1,
        "steps": 0,
        "base_frames": "degraded",
    }
    trained = TrainedGenerator(
        paths.networks(folder.train("colours", appearance="colours", refiner=refiner, steps=1)), "cpu"
    )
    road = PALETTE.paint(np.uint8([[ROAD]]))[0, 0] // 2 + 70
    np.testing.assert_allclose(trained.looks[0][ROAD], road / 127.5 - 1, atol=0.03)

    trained.looks = [[colour] * len(trained.looks[0]) for colour in ([1, -1, -1], [-1, -1, 1])]
    maps = next(folder.stages["maps"].for_clip("a").read_each_frame(range(1)))

    def first_frame(seed):
        return next(generate(trained.maker, with_appearances(lambda: repeat(maps), trained, seed)))

    assert [first_frame(seed).mean(axis=(0, 1)).argmax() for seed in range(3)] == [0, 2, 0]
    example = export._arrays(trained, ExampleMaps({name: one[None] for name, one in maps.items()}))
    trained.network.refiner = None
    played = StepByStep(trained, {}).frame(**{name: values[-1] for name, values in example.items()})
    np.testing.assert_array_equal(played, first_frame(1))


@pytest.mark.parametrize("value", ["colors", {"width": 4}])
def test_a_mistake_in_the_setting_gives_one_error(value):
    with pytest.raises(ValueError, match=r"1 validation error for Train\nappearance(\.downsamplings)?\n"):
        section(appearance=value)
