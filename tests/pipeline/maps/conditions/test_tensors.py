import numpy as np
import pytest
import torch

from pipeline.io import arrays, palettes
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.maps import MapKind, Maps
from pipeline.maps.conditions.pose import PoseCondition
from pipeline.maps.conditions.tensors import (
    foreground_from_maps,
    frames_to_tensor,
    maps_as_tensors,
    maps_to_picture,
    network_input,
    tensor_to_frames,
    window_input,
)
from pipeline.maps.keypoints.pose_map import POSITION_CHANNELS
from tests.support.mapped_clips import maps_to_tensor

ARRAYS = {"segmentation": "label", "instances": "instance", "edges": "edge", "pose": "iuv"}
LABEL = np.array([[8, 8, 255, 0]], np.uint8)  # car, car, void, sky
INSTANCE = np.array([[1, 1, 2, 2]], np.uint16)
EDGE = np.array([[[51], [255], [0], [204]]], np.uint8)  # h w channel
IUV = np.array([[[0, 0, 0], [24, 51, 102], [0, 0, 0], [24, 0, 255]]], np.uint8)


def clip(root, **frames) -> Maps:
    """Writes one frame for each stage."""
    for stage, frame in frames.items():
        attributes = {"palette": palettes.load("camvid").as_attributes(), "height": 1, "width": 4}
        with arrays.writing(root / f"{stage}.zip", attributes) as writer:
            writer.append(ARRAYS[stage], frame)
    return Maps(**dict.fromkeys(frames, root))


def test_frames_are_converted_to_tensors_and_back():
    rgb = np.random.default_rng(0).integers(0, 256, (2, 4, 5, 3), dtype=np.uint8)
    image = frames_to_tensor(rgb)
    assert image.shape == (2, 3, 4, 5)
    assert image[0, 1, 2, 3].item() == pytest.approx(rgb[0, 2, 3, 1] / 127.5 - 1, abs=1e-6)
    np.testing.assert_array_equal(tensor_to_frames(image), rgb)
    assert tensor_to_frames(torch.tensor([-1.5, 0.0, 1.5]).reshape(3, 1, 1)).ravel().tolist() == [0, 128, 255]


def test_the_channels_are_labels_instances_edges_and_poses(tmp_path):
    maps = clip(tmp_path, segmentation=LABEL, instances=INSTANCE, edges=EDGE, pose=IUV)
    found = maps_to_tensor(maps, [0, 0])
    assert found.shape == (2, maps.kind.channels, 1, 4) == (2, 11 + 1 + 1 + 3 + POSITION_CHANNELS, 1, 4)
    torch.testing.assert_close(found[0], found[1], rtol=0, atol=0)
    assert found[0, :11].sum(dim=0).tolist() == [[1, 1, 0, 1]] and found[0, 8].tolist() == [[1, 1, 0, 0]]
    assert found[0, 11].tolist() == [[0, 1, 1, 0]]
    assert found[0, 12, 0].tolist() == pytest.approx([0.2, 1, 0, 0.8])
    assert found[0, 14, 0].tolist() == pytest.approx([0, 0.2, 0, 0])
    assert foreground_from_maps(found[0], maps.kind).tolist() == [[[1, 1, 0, 0]]]  # cars


def test_a_window_has_the_same_values_in_the_layout_of_the_first_layer(tmp_path):
    maps = clip(tmp_path, segmentation=LABEL, instances=INSTANCE, edges=EDGE, pose=IUV)
    stored = {name: torch.stack([x, x.flip(2)]) for name, x in maps_as_tensors(maps.read([0, 0, 0])).items()}
    stored["edge"][:, 1] //= 2
    window = window_input(stored, maps.kind)
    torch.testing.assert_close(window, network_input(stored, maps.kind), rtol=0, atol=0)
    assert window.flatten(1, 2).is_contiguous(memory_format=torch.channels_last)


def test_the_foreground_of_poses_is_the_area_around_the_body():
    kind = MapKind(PoseCondition(1))
    maps = torch.ones(kind.channels, 50, 60)  # the channels of the position are 1 everywhere
    maps[:3] = 0
    maps[1, 20, 30] = 0.5
    margin = 5  # a tenth of the height
    expected = torch.zeros(1, 50, 60)
    expected[:, 20 - margin : 21 + margin, 30 - margin : 31 + margin] = 1
    torch.testing.assert_close(foreground_from_maps(maps, kind), expected)
    assert foreground_from_maps(maps, MapKind(FaceCondition())) is None


def test_pictures_show_edges_above_poses_above_labels(tmp_path):
    maps = clip(tmp_path, segmentation=LABEL, edges=EDGE // 255 * 255, pose=IUV)
    car, white, black = (
        maps.kind.palette.paint(np.array([8], np.uint8)[None])[0, 0].tolist(),
        [255, 255, 255],
        [0, 0, 0],
    )
    assert maps.picture(0)[0].tolist() == [car, white, black, [255, 0, 255]]
    np.testing.assert_array_equal(maps_to_picture(maps_to_tensor(maps, [0])[0], maps.kind), maps.picture(0))
