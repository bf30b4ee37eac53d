from functools import partial

import pandas as pd
import pytest
import torch

from pipeline import paths
from pipeline.context import TrainingContext
from pipeline.training import collapse, diagnostics, loop, rehearsal
from pipeline.training.trainer import Diverged
from tests.support import tiny_trainings
from tests.support.tiny_trainings import section

REAL = torch.rand(2, 3, 16, 16, generator=torch.Generator().manual_seed(0)) - 0.5


@pytest.mark.parametrize(
    ("fake", "real", "is_collapsed"),
    [
        pytest.param(torch.zeros_like(REAL), REAL, 1, id="flat"),
        pytest.param(REAL.flip(-1).sign(), REAL, 1, id="saturated"),
        pytest.param(REAL + 0.4, REAL, 0, id="another exposure"),
        pytest.param(REAL.flip(-1), REAL, 0, id="other detail"),
        pytest.param(REAL.flip(-1).sign(), REAL.sign(), 0, id="a drawing in black and white"),
    ],
)
def test_only_flat_or_saturated_frames_have_collapsed(fake, real, is_collapsed):
    measured = collapse.measure(fake, real)
    assert measured[collapse.COLLAPSED] == is_collapsed
    assert measured[collapse.PSNR] < measured[collapse.FLAT_PSNR] + collapse.MARGIN


def test_the_psnr_is_that_of_8_bits():
    assert collapse.measure(REAL + 2 / 255, REAL)[collapse.PSNR].item() == pytest.approx(48.13, abs=0.01)


@pytest.fixture
def settings(monkeypatch):
    for module in (collapse, diagnostics, loop):
        monkeypatch.setattr(module, "TEST_CYCLE", 5)
    monkeypatch.setattr(diagnostics, "MEASURE_EVERY", 5)
    return {"steps": 12, "discriminators": False, "log_every": 1, "save_every": 100, "learning_rate_scale": 1000}


@pytest.mark.slow
def test_a_collapsed_training_saves_and_stops_until_it_is_accepted(folder, settings):
    for step in (5, 10, 12, 12):
        with pytest.raises(Diverged, match=f"collapsed by step {step}: .* train.learning_rate_scale: 100,"):
            folder.train("collapsed", **settings)
        assert folder.saved_step("collapsed") == step
    out = folder.train("collapsed", **settings, accept_collapse=True)
    assert collapse.has_collapsed(pd.read_csv(paths.losses(out)))
    assert (paths.networks(out) / "remarks.txt").read_text().count("This model has collapsed") == 1
    assert section(accept_collapse=True).key_fields() == section().key_fields()


@pytest.mark.slow
def test_a_rehearsal_is_not_judged(folder, settings, monkeypatch, tmp_path):
    monkeypatch.setattr(tiny_trainings, "TrainingContext", partial(TrainingContext, trial=tmp_path / "log"))
    monkeypatch.setattr(rehearsal, "SHORTEST_TIMING", 0)
    losses = pd.read_csv(paths.losses(folder.train("tried", **settings)))
    assert losses[collapse.COLLAPSED].min() == 1
