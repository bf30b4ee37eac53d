"""A training reads and pins only what it uses."""

from contextlib import nullcontext
from unittest.mock import Mock

import pytest
import torch
from safetensors.torch import load_file

from pipeline import params, paths
from pipeline.io import arrays
from pipeline.training import batch, parts
from pipeline.training.devices import Devices
from pipeline.training.timing import Stopwatch
from pipeline.training.windows import Windows
from tests.support.tiny_trainings import PHASES, section


def weights(out):
    (file,) = paths.networks(out).glob("*generator.safetensors")
    return load_file(file)


@pytest.mark.slow
@pytest.mark.parametrize("stage", ["train", "train_image_generator"])
def test_a_training_of_single_frames_reads_no_optical_flow_and_learns_the_same(folder, monkeypatch, stage):
    p, opened, reading = params.per_frame(section(steps=2)).model_dump(), set(), arrays.reading
    monkeypatch.setattr(arrays, "reading", lambda file: opened.add(file.name) or reading(file))
    without = weights(folder.train(f"{stage} without flow", stage, **p))
    assert "frames.zip" in opened and "optical_flow.zip" not in opened
    monkeypatch.setattr(parts, "_needs_flow", lambda *_: True)
    monkeypatch.setattr(Windows, "_uses_flow", lambda *_: True)
    torch.testing.assert_close(weights(folder.train(f"{stage} with flow", stage, **p)), without, rtol=0, atol=0)
    assert "optical_flow.zip" in opened


def test_a_window_of_one_frame_has_optical_flow_only_if_it_has_a_past(folder):
    windows = folder.windows(section(window_frames=1, sequence_frames=2, start_from_nothing=1.0))
    assert ["optical_flow" in windows[number] for number in (1, 2, 3)] == [False, True, False]


def test_pinned_memory_is_emptied_once_in_each_phase(folder, monkeypatch):
    windows, devices = folder.windows(section(**PHASES)), Devices("cuda")
    monkeypatch.setattr(torch._C, "_host_emptyCache", empty := Mock(), raising=False)
    monkeypatch.setattr(torch.cuda, "device", nullcontext)
    monkeypatch.setattr(torch.Tensor, "pin_memory", lambda tensor: tensor)
    monkeypatch.setattr(batch, "Stopwatch", lambda _: Stopwatch(torch.device("cpu")))
    monkeypatch.setattr(batch, "_make_batch", lambda *given, make=batch._make_batch: make(*given[:3], Devices("cpu")))
    numbers = range(1, windows.schedule.steps + 1)
    for_diagnostics = batch.sequence_starts(windows, numbers, devices)
    for _ in batch.batches(windows, numbers, devices):
        for_diagnostics()
    assert empty.call_count == 3
