import pytest
import torch
from safetensors.torch import load_file, save_file

from models.image_generator import FrameByFrame
from models.video_generator import VideoGenerator
from pipeline.errors import InputError
from pipeline.inference.generator import TrainedGenerator, TrainedImageGenerator, save_generator
from pipeline.inference.initial_weights import load_generator_weights
from pipeline.io import palettes
from pipeline.maps.conditions.instances import InstanceCondition
from pipeline.maps.conditions.labels import LabelCondition
from pipeline.maps.conditions.maps import MapKind

KIND = MapKind(LabelCondition(palettes.load("camvid")), InstanceCondition())


@pytest.mark.parametrize("local_blocks", [0, 1])
def test_a_loaded_generator_is_the_saved_one(tmp_path, local_blocks):
    arguments = {
        "map_channels": KIND.channels,
        "width": 4,
        "downsamplings": 1,
        "blocks": 1,
        "local_blocks": local_blocks,
    }
    network = FrameByFrame(**arguments)
    save_generator(tmp_path, network, arguments, KIND)
    trained = TrainedImageGenerator(tmp_path, "cpu")
    maps = torch.rand(1, 2, KIND.channels, 17, 22)
    torch.testing.assert_close(trained.network(maps).image, network(maps).image, rtol=0, atol=1e-5)
    assert (trained.kind, trained.network.multiple) == (KIND, 4 if local_blocks else 2)


def small(architecture: str, **changes) -> VideoGenerator:
    sizes = {
        "map_channels": 2,
        "width": 4,
        "downsamplings": 1,
        "blocks": 2,
        "fine_blocks": 1,
        "scales": 1,
        "past_frames": 1,
    }
    return VideoGenerator(**{**sizes, "foreground": False, "warping": True, "architecture": architecture, **changes})


def test_a_slim_generator_begins_with_the_weights_of_a_larger_one(tmp_path):
    save_file(small("unet").state_dict(), tmp_path / "generator.safetensors")
    slim, two_scales = small("slim"), small("slim", scales=2, width=8)
    load_generator_weights(slim, tmp_path)
    assert torch.equal(
        slim.state_dict()["scales.0.head.0.weight"],
        load_file(tmp_path / "generator.safetensors")["scales.0.head.0.weight"],
    )
    with pytest.raises(InputError, match="does not fit train.generator"):
        load_generator_weights(two_scales, tmp_path)
    with pytest.raises(InputError, match="it lacks scales.0.foreground"):
        load_generator_weights(small("slim", foreground=True), tmp_path)


def test_missing_and_damaged_files_raise_an_error(tmp_path):
    with pytest.raises(InputError, match=r"no trained generator there \(generator.json is missing\)"):
        TrainedGenerator(tmp_path, "cpu")
    (tmp_path / "image_generator.json").write_text('{"maps": 3')
    with pytest.raises(InputError, match="the trained image generator is damaged, retrain it"):
        TrainedImageGenerator(tmp_path, "cpu")
