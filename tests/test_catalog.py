"""The catalog has the settings of the paper and its reference implementation (arXiv:1808.06601, NVIDIA/vid2vid)."""

import pytest

from pipeline import params
from tests.pipeline.params.settings import changed

CATALOG = changed({})


def test_the_catalog_has_an_entry_for_every_kind_of_source():
    # only `new` can size an edit
    assert {CATALOG.entry(name).source.kind for name in CATALOG.catalog()} == set(params.SOURCE_KINDS) - {"edit"}


@pytest.mark.parametrize(
    ("name", "size", "strides", "scales", "image_scales"),
    [
        ("cityscapes", (2048, 1024), [1, 3, 9], 3, 4),
        ("apolloscape", (1024, 512), [1, 3, 9], 2, 3),
        ("faceforensics", (512, 512), [1, 3, 9], 1, 3),
        ("dance", (512, 720), [1, 3, 9, 27], 2, 3),
    ],
)
def test_networks_and_losses_are_those_of_the_paper(name, size, strides, scales, image_scales):
    entry = CATALOG.entry(name)
    train = entry.train
    assert (entry.clips.width, entry.clips.height) == size
    assert entry.optical_flow.strides == strides
    assert entry.optical_flow.options == {"model": "flownet2", "weights": "ptlflow-flownet2-things"}
    assert (train.generator.scales, train.generator.width, train.generator.past_frames) == (scales, 128, 2)
    assert (train.image_discriminator.scales, train.image_discriminator.width) == (image_scales, 64)
    assert (train.video_discriminator.strides, train.video_discriminator.width) == ([1, 3, 9], 64)
    terms = (
        "image_feature_matching",
        "video_feature_matching",
        "perceptual",
        "optical_flow",
        "flow_warp",
        "temporal_warp",
    )
    assert [getattr(train.weights, term) for term in terms] == [10] * 6
    assert (train.weights.reconstruction, train.vgg_weights) == (0, "torchvision-vgg19-imagenet1k_v1")


def test_cityscapes_is_trained_from_coarse_to_fine_for_the_epochs_of_the_reference():
    train = CATALOG.entry("cityscapes").train
    steps = {scales: sum(phase.steps for phase in train.phases() if phase.scales == scales) for scales in (1, 2, 3)}
    clips = 2975
    assert steps == {1: 20 * clips, 2: 20 * clips, 3: 10 * clips}
    assert {phase.scales: phase.learning_rate for phase in train.phases()} == {1: 2e-4, 2: 1e-4, 3: 5e-5}
    assert (train.generator.architecture, train.generator.foreground, train.generator.norm) == (
        "paper",
        True,
        "instance",
    )


def test_the_face_discriminator_for_dancers_has_twice_the_weight():
    train = CATALOG.entry("dance").train
    assert train.face_discriminator == params.FaceDiscriminator(width=64, layers=3, scales=1, side=0.25)
    for term in ("gan", "feature_matching", "real", "fake"):
        assert getattr(train.weights, f"face_{term}") == 2 * getattr(train.weights, f"image_{term}")
