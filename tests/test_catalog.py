"""The catalog has the settings of the paper and its reference implementation (arXiv:1808.06601, NVIDIA/vid2vid)."""

import pytest

from pipeline import params
from tests.support.settings import changed

CATALOG = changed({})


def test_the_catalog_has_an_entry_for_every_kind_of_source():
    # only `new` can size an edit
    assert {CATALOG.entry(name).source.kind for name in CATALOG.catalog()} == set(params.SOURCE_KINDS) - {"edit"}


@pytest.mark.parametrize(
    ("name", "size", "strides", "scales", "image_scales"),
    [
        ("cityscapes", (2048, 1024), [1, 3], 3, 4),
        ("apolloscape", (1024, 512), [1, 3], 2, 3),
        ("faceforensics", (512, 512), [1, 3], 1, 3),
        ("dance", (512, 720), [1, 2, 3, 4, 6, 9, 12], 2, 3),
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
    assert (train.video_discriminator.strides, train.video_discriminator.width) == ([1, 3], 64)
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
    assert (train.generator.norm, train.initialization, entry.optical_flow.round_trip) == ("paper", "paper", False)
    assert (train.generator.architecture, train.generator.foreground) == (
        "paper",
        name in ("cityscapes", "apolloscape"),
    )
    assert (train.discriminators_see, train.generator.flow_from_maps) == ("maps_and_frames", False)
    assert train.weights.image_gan == 1
    # The reference has two modes: --no_first_img, and --use_single_G.
    mode = train.start_from_nothing, train.weights.mask, entry.synthesize.first_frame
    assert mode == ((1, 1, "itself") if name == "dance" else (0, 0, "image_generator"))


def test_an_entry_that_names_nothing_gets_the_corrected_defaults():
    e = CATALOG.entry("videos")
    assert (e.clips.max_repeated, e.segmentation_model.architecture) == (0.8, "fine_dinov2")
    assert e.train.generator.flow_from_maps
    assert (e.train.initial_channels, e.train.discriminators_see) == ("by_name", "features")


def test_the_face_discriminator_for_dancers_has_the_weights_of_the_reference():
    """It doubles only the generator's terms, and divides feature matching by the image discriminator's scales."""
    train = CATALOG.entry("dance").train
    size = {"width": 64, "layers": 3, "scales": 1, "side": 0.25}
    assert train.face_discriminator == params.FaceDiscriminator(**size, sees_raw=False, from_scales=2)
    weights = [getattr(train.weights, f"face_{term}") for term in ("gan", "feature_matching", "real", "fake")]
    assert weights == pytest.approx([2, 20 / 3, 0.5, 0.5])
