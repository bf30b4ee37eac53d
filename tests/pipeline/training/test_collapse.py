import pandas as pd
import pytest
import torch

from pipeline import paths
from pipeline.training import collapse, diagnostics
from pipeline.training.trainer import Diverged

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


@pytest.mark.slow
def test_a_collapsed_training_saves_and_stops_once(folder, monkeypatch):
    for module in (collapse, diagnostics):
        monkeypatch.setattr(module, "TEST_CYCLE", 5)
    monkeypatch.setattr(diagnostics, "MEASURE_EVERY", 5)
    settings = {"steps": 12, "discriminators": False, "log_every": 1, "save_every": 100, "learning_rate_scale": 1000}
    with pytest.raises(Diverged, match="collapsed by step 5: .* train.learning_rate_scale: 100,"):
        folder.train("collapsed", **settings)
    assert folder.saved_step("collapsed") == 5
    out = folder.train("collapsed", **settings)
    assert pd.read_csv(paths.losses(out))["step"].max() == 12
    assert "no nearer to the real ones than one flat colour" in (paths.networks(out) / "remarks.txt").read_text()
