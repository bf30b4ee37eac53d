import numpy as np
import pandas as pd

from pipeline import params
from pipeline.dataset.conditioning import Maps
from pipeline.io import arrays, palettes
from pipeline.training.added_things import random_thing
from pipeline.training.windows import Windows
from tests.pipeline.dataset.mapped_clips import TRAINING

CAR = 8


def test_a_thing_is_moved_as_a_whole_unless_the_frame_cuts_it_off():
    instance, rgb = np.zeros((30, 40), np.uint16), np.random.default_rng(0).integers(0, 255, (30, 40, 3))
    instance[5:25, :10] = 1
    assert random_thing(np.random.default_rng(0), {"instance": instance}, 0) is None
    instance[10:17, 20:28] = 2
    for seed in range(50):
        thing = random_thing(np.random.default_rng(seed), {"instance": instance, "rgb": rgb}, 0)
        assert [np.ptp(at) + 1 for at in thing.pixels.nonzero()] == [7, 8]
        assert np.array_equal(thing.values["rgb"].reshape(7, 8, 3), rgb[10:17, 20:28])


def test_frames_labels_and_flow_show_the_same_added_things(tmp_path):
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
    windows, added = Windows(tmp_path, tmp_path, Maps(tmp_path, tmp_path), index, params.Train(**settings), past_frames=2), 0
    for number in range(1, 21):
        label, rgb, flow = (windows[number][name][0, -1].numpy() for name in ("label", "real", "optical_flow"))
        is_still = flow[..., 0] == 0
        assert np.array_equal(label == CAR, rgb[..., 0] == 200)
        assert np.array_equal(label == CAR, is_still | (car[0] == 1))
        added += is_still.sum()
    assert added > 10 * 64
