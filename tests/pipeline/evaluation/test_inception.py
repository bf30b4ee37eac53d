"""FID and KID against TorchMetrics. The published weights cannot be fetched in CI, so both get the same random ones."""

from dataclasses import replace

import numpy as np
import pytest
import torch

from pipeline import params
from pipeline.errors import InputError
from pipeline.evaluation import inception, scoring
from pipeline.params.metrics import BY_KEY
from tests.support.compared_clips import compared
from tests.support.scene import passing, wall
from tests.support.stand_ins import save_random_inception


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:Metric `Kernel Inception Distance` will save")
def test_fid_and_kid_equal_those_of_torchmetrics(tmp_path, monkeypatch):
    from torchmetrics.image.fid import FrechetInceptionDistance, NoTrainInceptionV3
    from torchmetrics.image.kid import KernelInceptionDistance

    save_random_inception(file := tmp_path / "inception.pth")
    monkeypatch.setitem(BY_KEY, "fid", replace(BY_KEY["fid"], weights=str(file)))
    real, fake = (np.stack(passing(wall(seed, 40), 40)[::10]) for seed in (0, 1))
    samples = {method: np.array(own) for method, own in inception.features(compared(tmp_path, real, fake)).items()}

    network = NoTrainInceptionV3("inception-v3-compat", ["2048"], str(file))
    network.num_features = 2048
    theirs = FrechetInceptionDistance(network), KernelInceptionDistance(network, subsets=1, subset_size=len(real))
    for metric in theirs:
        for frames in (real, fake):
            metric.update(torch.from_numpy(frames).movedim(-1, 1), real=frames is real)
    # Theirs sums the roots of rounding errors, because the covariances of so few frames are singular.
    assert inception.fid(samples["fake"], samples["real"]) == pytest.approx(theirs[0].compute().item(), rel=5e-3)
    assert inception.kid(samples["fake"], samples["real"]) == pytest.approx(theirs[1].compute()[0].item(), rel=1e-3)


@pytest.mark.parametrize(("key", "needed"), [("fid", 2048), ("kid", 100)])
def test_too_few_frames_get_no_number(tmp_path, key, needed):
    frames = np.zeros((99, 8, 8, 3), np.uint8)
    c = compared(tmp_path, frames, frames)
    with pytest.raises(InputError, match=f"{key} needs at least {needed} frames, but the videos have 99"):
        scoring.score(c.open_videos, [c.clip], params.Evaluate(metrics=[key]), "cpu")
