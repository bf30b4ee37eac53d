import numpy as np
import pytest
import torch
from torch.nn import functional as F

from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.preprocessing.segmenter.network import PatchSegmenter, Segmenter
from pipeline.preprocessing.segmenter.patches import FEATURES, PatchFeatures, fit_classifier, scale_to_patches, sharpen


def examples(seed: int) -> tuple[torch.Tensor, torch.Tensor]:
    """Features with unequal scales, and shares.

    Each of the four cells of a patch has the class 1 if its own feature is high.
    """
    noise = torch.randn(4, 30, 30, generator=torch.Generator().manual_seed(seed))
    high = F.pixel_shuffle(noise, 2) > 0
    return 5 + noise * torch.tensor([0.1, 1, 10, 100])[:, None, None], torch.cat([~high, high]).float()


@pytest.mark.slow
def test_the_layer_labels_each_cell_of_new_patches():
    (features, shares), (new, truth) = examples(0), examples(1)
    layer = fit_classifier([features], [shares], balance=0.5)
    assert (layer(new[None]).argmax(dim=1) == truth[1]).float().mean() > 0.96


@pytest.mark.slow
def test_patches_without_a_class_do_not_count():
    features, shares = examples(0)
    with_unknown = fit_classifier([features, examples(1)[0]], [shares, 0 * shares], balance=0.5)
    assert torch.equal(with_unknown.weight, fit_classifier([features], [shares], balance=0.5).weight)
    with pytest.raises(InputError, match="no pixel"):
        fit_classifier([features], [0 * shares], balance=0.5)


@pytest.mark.slow
def test_a_checkpoint_with_one_score_for_each_patch_opens(tmp_path):
    palette = palettes.load("camvid")
    layer = torch.nn.Conv2d(FEATURES, len(palette.learned), 1)
    older = PatchSegmenter(
        torch.nn.ModuleDict({"backbone": PatchFeatures(), "classifier": layer}), palette, "dinov2", 1.0
    )
    older.save(tmp_path / "network.safetensors")
    rgb = np.random.default_rng(0).integers(0, 255, (1, 32, 48, 3), np.uint8)
    expected = sharpen(
        layer(older.network.backbone(older.images(rgb))["out"]), torch.from_numpy(rgb).movedim(-1, 1) / 255
    )
    torch.testing.assert_close(Segmenter.load(tmp_path / "network.safetensors", "cpu").logits(rgb), expected)


def test_outlines_follow_the_picture():
    """A slanted edge runs through patches of 16 pixels. Enlarged scores have steps, sharpened ones follow the edge."""
    rows, columns = np.mgrid[:128, :192]
    truth = columns > 60 + rows / 2
    image = torch.from_numpy(np.where(truth, 0.8, 0.2)).float().expand(1, 3, -1, -1)
    share = F.interpolate(torch.from_numpy(truth)[None, None].float(), (8, 12), mode="area")
    scores = torch.cat([1 - share, share], dim=1)
    plain = F.interpolate(scores, (128, 192), mode="bicubic").argmax(dim=1)[0].numpy()
    found = sharpen(scores, image).argmax(dim=1)[0].numpy()
    assert (found != truth).sum() < 0.6 * (plain != truth).sum()
    assert (found != truth)[abs(columns - 60 - rows / 2) > 8].sum() == 0


def test_any_frame_becomes_about_600_patches():
    for height, width in ((120, 208), (1080, 1920), (300, 64)):
        rows, columns = (side / 14 for side in scale_to_patches(torch.zeros(1, 3, height, width)).shape[-2:])
        assert rows.is_integer()
        assert 500 < rows * columns < 700
        assert abs(columns / rows / (width / height) - 1) < 0.12


@pytest.mark.parametrize("enlarged", [1, 4])
def test_small_things_keep_their_outlines(enlarged: int):
    """Squares as large as two patches, in small and in large frames."""
    height, width = 136, 184
    label = np.zeros((height, width), np.uint8)
    for x in range(12, 160, 40):
        label[40:54, x : x + 14] = 1
    large = torch.from_numpy(label.repeat(enlarged, 0).repeat(enlarged, 1)).float()
    noise = torch.from_numpy(np.random.default_rng(0).uniform(0, 0.1, (1, 3, *large.shape)).astype(np.float32))
    share = F.interpolate(large[None, None], [21, 28], mode="area")
    found = sharpen(torch.cat([1 - share, share], dim=1), 0.3 + 0.4 * large + noise).argmax(dim=1)[0]
    assert (found == large).float().mean() > 0.99
    assert ((found == 1) & (large == 1)).sum() > 0.9 * large.sum()
