import numpy as np
import pandas as pd

from pipeline import params
from pipeline.io import arrays, palettes
from pipeline.maps.conditions.maps import Maps
from pipeline.training.added_objects import MAX_COVERED_SHARE, SCALES, crop_objects, paste_objects, random_objects
from pipeline.training.augmentation import borders
from pipeline.training.windows import Windows
from tests.support.mapped_clips import TRAINING

CAR = 8


def added(height, width, most, seed):
    """Adds a grey car of this size to a frame of 60x40 pixels."""
    car = np.zeros((1, 40, 60), np.uint8)
    car[:, 1 : height + 1, 2 : width + 2] = 1
    objects = crop_objects(
        {
            "instance": car,
            "label": CAR * car,
            "rgb": 200 * car[..., None].repeat(3, axis=-1),
            "edge": 0 * car[..., None],
        }
    )
    return random_objects(np.random.default_rng(seed), objects, most, (40, 60))


def test_objects_get_all_sizes_and_keep_their_shape_and_colour():
    objects = [obj for seed in range(100) for obj in added(10, 20, 2, seed) if not obj.is_brushed]
    height, width = np.array([[np.ptp(at) + 1 for at in obj.inside.nonzero()] for obj in objects]).T
    np.testing.assert_allclose([width.min() / 20, width.max() / 20], SCALES, atol=0.1)
    np.testing.assert_allclose(height, width / 2, atol=1)
    np.testing.assert_allclose(np.concatenate([obj.values["rgb"][obj.inside] for obj in objects]), 200, atol=0.1)


def test_a_drawn_object_has_the_border_that_the_page_draws():
    obj = next(obj for seed in range(100) for obj in added(10, 20, 1, seed) if obj.is_brushed)
    label, edge = (
        paste_objects(np.zeros((1, 40, 60)), "label", [obj]),
        paste_objects(np.zeros((1, 40, 60, 1)), "edge", [obj]),
    )
    np.testing.assert_array_equal(edge[..., 0], 255 * borders(label))


def test_large_objects_fit_into_the_frame_and_leave_some_of_it_free():
    for seed in range(30):
        assert sum(obj.inside.sum() for obj in added(38, 15, 12, seed)[:-1]) < MAX_COVERED_SHARE * 40 * 60


def test_frames_labels_and_flow_show_the_same_added_objects(tmp_path):
    car, clip = np.zeros((8, 32, 32), np.uint8), tmp_path / "a"
    car[:, 4:12, 4:12] = 1
    clip.mkdir()
    arrays.write(clip / "frames.zip", {}, rgb=200 * car[..., None].repeat(3, axis=-1))
    arrays.write(clip / "segmentation.zip", {"palette": palettes.load("camvid").as_attributes()}, label=CAR * car)
    arrays.write(clip / "instances.zip", {}, instance=car.astype(np.uint16))
    arrays.write(clip / "optical_flow.zip", {}, optical_flow_1=np.ones((*car.shape, 2), np.float16), confidence_1=car)
    settings = TRAINING.model_dump() | {"steps": 20, "discriminators": False}
    settings["augmentation"] |= {"add_things": 3, "flip": 0.0}
    index = pd.DataFrame({"clip": ["a"], "start": 0, "num_frames": 8, "height": 32, "width": 32})
    windows, added = (
        Windows(
            tmp_path,
            tmp_path,
            Maps(segmentation=tmp_path, instances=tmp_path),
            index,
            params.Train(**settings),
            past_frames=2,
        ),
        0,
    )
    for number in range(1, 21):
        label, rgb, flow = (windows[number][name][0, -1].numpy() for name in ("label", "real", "optical_flow"))
        assert not rgb[label != CAR].any() and (flow[label != CAR] == 1).all()
        # it stands still as far as it is seen
        np.testing.assert_allclose(rgb[car[0] == 0, 0] / 200, 1 - flow[car[0] == 0, 0], atol=0.02)
        added += (flow[..., 0] == 0).sum()
    assert added > 10 * 64
