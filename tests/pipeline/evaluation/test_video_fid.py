import numpy as np
import pytest
import torch
from scipy.linalg import sqrtm

from models.i3d import i3d
from models.resnext3d import resnext101
from pipeline import params
from pipeline.errors import InputError
from pipeline.evaluation import video_scores
from pipeline.evaluation.real_clips import real_clips
from pipeline.evaluation.scoring import score
from pipeline.evaluation.video_fid import KineticsNetwork, frechet_distance, preprocess
from tests.support.synthesized_clips import EVALUATION, SynthesizedClips

RANDOM = np.random.default_rng(0)


def with_scipy(real: np.ndarray, fake: np.ndarray) -> float:
    """The formula of the Fréchet distance with SciPy's matrix root."""
    c1, c2 = np.cov(real.T), np.cov(fake.T)
    return float(np.sum((real.mean(0) - fake.mean(0)) ** 2) + np.trace(c1 + c2 - 2 * sqrtm(c1 @ c2).real))


def test_frechet_distance_equals_the_formula_with_scipys_matrix_root():
    real, fake = RANDOM.normal(size=(60, 8)) @ RANDOM.normal(size=(8, 8)), RANDOM.normal(2, 3, size=(40, 8))
    assert frechet_distance(real, fake) == pytest.approx(with_scipy(real, fake), rel=1e-9)
    assert frechet_distance(real, RANDOM.permutation(real)) == pytest.approx(0, abs=1e-12)


def test_frechet_distance_is_precise_with_fewer_samples_than_dimensions():
    """The samples lie in 3 of 200 dimensions, so the distance is the same as in these 3."""
    real, fake = RANDOM.normal(size=(5, 3)), RANDOM.normal(2, 3, size=(7, 3))
    rotation = np.linalg.qr(RANDOM.normal(size=(200, 200))).Q[:3]
    assert frechet_distance(real @ rotation, fake @ rotation) == pytest.approx(with_scipy(real, fake), rel=1e-12)


@pytest.mark.slow
def test_video_fid_compares_the_windows_of_all_clips(monkeypatch, tmp_path):
    class MeanColour:
        def __init__(self, p: params.VideoNetwork, device: str) -> None: ...

        def window_features(self, window: np.ndarray) -> np.ndarray:
            return window.mean(axis=(0, 1, 2))

    monkeypatch.setattr(video_scores, "KineticsNetwork", MeanColour)
    clips = SynthesizedClips(tmp_path)
    test = real_clips(**clips.folders("clips", "optical_flow", "dataset", "synthesize"))
    real, fake = (
        np.stack(
            [
                clips.frames(stage, clip)[t : t + 4].mean(axis=(0, 1, 2))
                for clip in ("drive-1", "drive-2")
                for t in (0, 2)
            ]
        )
        for stage in ("clips", "synthesize")
    )

    def scores(window_frames: int) -> dict:
        network = params.VideoNetwork(name="i3d", weights="", window_frames=window_frames, window_stride=2)
        p = EVALUATION.model_copy(update={"video_network": network})
        return score(
            lambda clip: {"real": clip.rgb, "fake": clip.open_synthesized(clips.folder("synthesize"))}, test, p, "cpu"
        )

    found = scores(4)
    assert found["fake"]["video_fid"] == pytest.approx(frechet_distance(real, fake), rel=1e-5)
    assert found["real"]["video_fid"] == pytest.approx(frechet_distance(real[::2], real[1::2]), rel=1e-5)
    assert (found["test"]["video_fid_network"], found["test"]["video_fid_windows"]) == ("i3d", 4)
    with pytest.raises(InputError, match="needs at least 2 windows of 7 frames, but the test clips have 0"):
        scores(7)


@pytest.mark.parametrize(
    ("name", "side", "white"), [("i3d", 224, (1, 1, 1)), ("resnext101", 112, (140.2252, 147.2646, 155.525))]
)
def test_colours_are_scaled_as_in_the_training_of_the_network(name, side, white):
    video = preprocess(name, torch.full((5, 3, 30, 40), 255, dtype=torch.uint8))
    assert video.shape == (3, 5, side, side)
    torch.testing.assert_close(video[:, 4, 0, 0], torch.tensor(white, dtype=torch.float32))


@pytest.mark.slow
@pytest.mark.parametrize(("name", "build", "head"), [("i3d", i3d, "logits"), ("resnext101", resnext101, "fc")])
def test_features_are_the_inputs_of_the_last_layer(name, build, head, tmp_path):
    torch.manual_seed(0)
    whole, frames, inputs = build().eval(), RANDOM.integers(0, 256, (10, 96, 128, 3), np.uint8), []
    torch.save(whole.state_dict(), tmp_path / "w.pth")
    getattr(whole, head).register_forward_pre_hook(lambda layer, found: inputs.append(found[0]))
    with torch.inference_mode():
        whole(preprocess(name, torch.from_numpy(frames).movedim(-1, 1))[None])
    p = params.VideoNetwork(name=name, weights=str(tmp_path / "w.pth"), window_frames=10, window_stride=10)
    np.testing.assert_allclose(
        KineticsNetwork(p, "cpu").window_features(frames), inputs[0].flatten(), rtol=1e-4, atol=1e-5
    )
