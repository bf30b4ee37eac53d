"""Compares the schedules, input and first weights of the paper's entries with NVIDIA's code: see README.md."""

from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import torch
from PIL import Image

from models.blocks import InstanceNorm
from pipeline.maps.conditions.tensors import frames_to_tensor, network_input
from pipeline.training import setup
from pipeline.training.batch import Batch, StepInput, batches
from pipeline.training.devices import Devices
from pipeline.training.schedule import Schedule
from tests.support.settings import changed
from tests.support.tiny_trainings import PHASES, TINY, section

CATALOG = changed({})
EPOCHS = pd.read_csv(Path(__file__).with_name("epochs.csv"))
STREETS = ["street/train_512", "street/train_1024", "street/train_2048"]


@pytest.mark.parametrize(
    ("name", "scripts", "sequences"),
    [
        ("cityscapes", STREETS, 2975),
        ("apolloscape", STREETS[:2], 2975),
        ("faceforensics", ["face/train_512"], 720),
        ("dance", ["pose/train_256p", "pose/train_512p"], 6300 // 8),
    ],
)
def test_each_epoch_has_the_steps_frames_and_rate_of_its_script(name, scripts, sequences):
    entry, done = CATALOG.entry(name), 0
    schedule = Schedule(entry.train.phases(), entry.clips.frames - entry.train.generator.past_frames)
    for epoch in EPOCHS[EPOCHS["script"].isin(scripts)].itertuples():
        first, last = schedule[done + 1], schedule[done + sequences * epoch.steps]
        assert first.starts_sequence and last.first_frame + epoch.window_frames == epoch.sequence_frames, epoch
        for step in (first, last):
            assert step.sequence_frames == epoch.sequence_frames, epoch
            assert step.learning_rate == pytest.approx(epoch.learning_rate), epoch
            for setting in ("scales", "only_finest", "batch_size", "window_frames", "norm_groups"):
                assert getattr(step.phase, setting) == getattr(epoch, setting), epoch
        done = last.number
    assert done == schedule.steps


def test_the_model_for_first_frames_has_the_schedule_of_pix2pixhd():
    """Its train_512p.sh has 100 + 100 epochs. train_1024p_24G.sh has 50 + 50, the first 10 for the enhancer alone."""
    entry, done = CATALOG.entry("cityscapes"), 0
    p = entry.train_image_generator.apply_to(entry.train)
    schedule = Schedule(p.phases(), 30)
    for scales, half in ((1, 100), (2, 50)):
        for epoch in range(2 * half):
            for step in (schedule[done + 1], schedule[done + 2975]):
                assert step.learning_rate == pytest.approx(2e-4 * min(1, 2 - epoch / half))
                assert (step.phase.scales, step.phase.only_finest) == (scales, scales == 2 and epoch < 10)
            done += 2975
    assert (schedule.steps, p.generator.norm, p.image_discriminator.scales) == (done, "instance", 3)


@pytest.mark.parametrize("start_from_nothing", [0.0, 1.0])
def test_a_coarser_phase_scales_frames_and_maps_as_pillow_does(folder, start_from_nothing):
    p = section(**PHASES, downscaling="paper", start_from_nothing=start_from_nothing)
    windows = folder.windows(p)
    window = windows[1]
    batch = Batch.from_window(window, windows.schedule[1], folder.kind, torch.device("cpu"), p)

    def halved(name, method):
        return np.stack([Image.fromarray(frame).resize((24, 16), method) for frame in window[name][0].numpy()])

    maps = {name: torch.from_numpy(halved(name, Image.Resampling.NEAREST)) for name in ("label", "instance")}
    assert torch.equal(batch.maps[0], network_input(maps, folder.kind))
    levels = (batch.real[0] - frames_to_tensor(halved("real", Image.Resampling.BICUBIC))) * 127.5
    assert levels.abs().max().round() <= 1
    assert batch.optical_flow[0, :, 0].unique().tolist() == [0.5]


def test_the_first_weights_have_the_distributions_of_the_reference(folder):
    p = section(generator={**TINY["generator"], "width": 16, "norm": "paper"}, initialization="paper")
    trainer = setup.vid2vid_trainer(p, folder.kind, Devices("cpu"))
    layers = [*trainer.generator.modules(), *trainer.discriminators.modules()]
    for layer in (one for one in layers if isinstance(one, torch.nn.Conv2d)):
        assert layer.weight.std().item() == pytest.approx(0.02, rel=0.15)
        assert 0 < layer.bias.abs().max() <= layer.weight[0].numel() ** -0.5
    factors = torch.cat([one.weight for one in layers if isinstance(one, InstanceNorm)])
    assert (factors.mean().item(), factors.std().item()) == pytest.approx((1, 0.02), abs=0.003)


@pytest.mark.slow
def test_when_the_scales_are_joined_only_the_optimizer_of_the_generator_is_new(folder):
    phases = [{"scales": 1}, {"scales": 1}, {"only_finest": True}]
    p = section(generator=PHASES["generator"], steps=1, earlier_phases=phases, reset_optimizers="new_scale")
    devices, ages = Devices("cpu"), []
    trainer = setup.vid2vid_trainer(p, folder.kind, devices)
    for step, batch in batches(folder.windows(p), range(1, 5), devices):
        trainer.step(StepInput(step, batch, None), p, devices)
        ages.append([max(int(state["step"]) for state in one.state.values()) for one in trainer.optimizers.values()])
    assert ages == [[1, 1], [2, 2], [1, 1], [1, 2]]
