"""Two processes that train together give the same result as a single one."""

import shutil
from pathlib import Path

import pandas as pd
import pytest
import torch
from safetensors.torch import load_file
from torch.multiprocessing.spawn import ProcessExitedException

from pipeline import paths
from tests.support.custom_generators import UNEVEN, write_generator
from tests.support.processes import wait_for
from tests.support.tiny_trainings import TINY, VALIDATION, Folder, weights
from tests.support.training_ranks import join, start_two, train_alone, train_in_two

pytestmark = pytest.mark.slow

LAST_STEP = 9


def assert_equal(ours: Path, theirs: Path, tolerance: float) -> None:
    """Ignores biases before an instance norm: they have no effect and change only by rounding errors."""
    all_weights = [load_file(paths.networks(out) / "generator.safetensors") for out in (ours, theirs)]
    relevant = [
        {name: x for name, x in found.items() if "head" in name or not name.endswith(".bias")} for found in all_weights
    ]
    torch.testing.assert_close(*relevant, rtol=0, atol=tolerance)
    tables = [pd.read_csv(paths.losses(out)) for out in (ours, theirs)]
    assert len(tables[0]) == LAST_STEP
    pd.testing.assert_frame_equal(*tables, rtol=1e-5, atol=1e-8)


@pytest.fixture(scope="module")
def two(folder: Folder) -> Path:
    return train_in_two(folder, "in two processes")


def test_two_processes_give_the_result_of_one_and_can_resume_as_one(tmp_path: Path, two: Path) -> None:
    folder = Folder(tmp_path)
    one = train_alone(folder, "one")
    assert_equal(two, one, 1e-8)

    processes = start_two(folder, "stopped")
    wait_for(paths.preview(folder.work("stopped"), 3).exists)
    processes.processes[1].terminate()
    with pytest.raises(ProcessExitedException, match="SIGTERM"):
        join(processes)
    assert 3 <= folder.saved_step("stopped") < LAST_STEP
    shutil.copytree(folder.work("stopped"), folder.work("resumed"))
    assert_equal(train_in_two(folder, "stopped"), two, 0)
    assert_equal(train_alone(folder, "resumed"), one, 1e-8)


def test_the_face_discriminator_is_trained_if_only_one_process_sees_a_face(tmp_path: Path) -> None:
    """Only one of the clips has heads. With this seed, only one process sees it in the first step."""
    folder = Folder(tmp_path, ("labels", "iuv"), headless="ac")
    faces = {
        "face_discriminator": {"width": 4, "layers": 2, "scales": 1, "side": 0.25},
        "seed": 4,
        "steps": 1,
        "earlier_phases": [],
    }
    faces |= {"generator": {**TINY["generator"], "warping": False}}
    two, one = (
        pd.read_csv(paths.losses(train(folder, train.__name__, **faces))) for train in (train_in_two, train_alone)
    )
    names = [name for name in one if name.startswith("face_")] + ["discriminator_gradient"]
    assert len(names) == 5 and (one[names] > 0).all(axis=None)
    pd.testing.assert_frame_equal(two[names], one[names], rtol=1e-4)


def test_two_processes_go_on_from_the_last_unchanged_phase(tmp_path: Path, two: Path) -> None:
    folder, phases = Folder(tmp_path), tmp_path / "phases"
    train_in_two(folder, "shorter", phases=phases, steps=2)
    assert_equal(train_in_two(folder, "longer", phases=phases), two, 0)
    assert "continues after step 6 of 9" in (tmp_path / "longer.log").read_text()


def test_two_processes_resume_a_custom_generator_that_uses_other_layers_in_each(tmp_path: Path) -> None:
    folder = Folder(tmp_path)
    settings = {"generator": {**TINY["generator"], "file": write_generator(tmp_path / "mine.py")}}
    settings |= {"earlier_phases": [], "steps": 4, "decay_from": 1.0}
    whole = weights(train_in_two(folder, "whole", **settings))
    train_in_two(folder, "resumed", **settings | {"steps": 2})
    torch.testing.assert_close(weights(train_in_two(folder, "resumed", **settings)), whole, rtol=0, atol=0)


def test_two_processes_share_their_weights_and_may_return_other_terms(tmp_path: Path) -> None:
    (file := tmp_path / "mine.py").write_text(UNEVEN)
    settings = {"generator": {**TINY["generator"], "file": str(file)}, "earlier_phases": [], "steps": 3}
    out = train_in_two(Folder(tmp_path), "uneven", **settings, accumulate=2)
    losses = pd.read_csv(paths.losses(out))
    assert losses["first_loss"].tolist() == losses["second_loss"].tolist() and losses["first_loss"].nunique() == 3
    assert losses["extra_loss"].tolist() == [7] * 3
    assert weights(out)["module.unused"] == 1


RECORDING_LOSS = """
import os, torch
from models.video_generator import VideoGenerator

def write(name, value):
    with open(f"{os.path.dirname(__file__)}/{name}{os.environ['RANK']}.txt", "a") as file:
        print(value, file=file)

def record(module, inputs):
    if isinstance(module, VideoGenerator):
        write("trained" if torch.is_grad_enabled() else "measured", len(inputs[0]))
        if torch.is_grad_enabled():
            write("weights", sum(x.sum().item() for x in module.parameters()))

def loss(fake, *_):
    write("random", noise := torch.rand(()).item())
    return (fake * noise).mean()

def build():
    torch.nn.modules.module.register_module_forward_pre_hook(record)
    return loss
"""


def test_each_process_computes_only_its_share_with_its_own_random_numbers_and_the_same_weights(tmp_path: Path) -> None:
    def recorded(name: str) -> list[str]:
        return (tmp_path / f"{name}.txt").read_text().split()

    (file := tmp_path / "recording.py").write_text(RECORDING_LOSS)
    settings = {"losses": {"noise": {"file": str(file), "weight": 1.0}}, "batch_size": 4, "window_frames": 1}
    settings |= {"generator": TINY["generator"], "earlier_phases": [], "steps": 20, "preview_every": 20}
    out = train_in_two(Folder(tmp_path), "shares", **settings, validation=VALIDATION | {"every": 20, "frames": 2})
    assert pd.read_csv(paths.losses(out))["image_auc"].count() == 1
    assert recorded("trained0") == recorded("trained1") == ["2"] * 20
    assert recorded("measured0") == ["1", "2", "1", "1"]  # the test loss, the AUCs, and two windows of the validation
    assert recorded("weights0") == recorded("weights1") and len(set(recorded("weights0"))) == 20
    assert len({*recorded("random0"), *recorded("random1")}) == 40
