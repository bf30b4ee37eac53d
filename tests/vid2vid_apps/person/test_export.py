import numpy as np

from pipeline.io import arrays
from pipeline.maps.conditions.maps import Maps
from pipeline.preprocessing.dataset.export.clips import ExportClip
from vid2vid_apps.person.figure.screen import SCREENS, Backdrop


def test_other_trainers_get_the_real_background_also_beside_the_box(tmp_path):
    background = np.random.default_rng(0).integers(0, 256, (60, 100, 3), np.uint8)
    box = np.full((40, 30, 3), SCREENS[0])
    box[10:30, 10:20] = 128
    arrays.write(tmp_path / "frames.zip", {}, rgb=[box])
    Backdrop(background, SCREENS[0], np.array([[49.5, 29.5, 40]])).write(tmp_path, range(1))
    (frame,) = ExportClip({}, range(1), tmp_path, Maps()).with_background(margin=15)
    background[20:40, 45:55] = 128
    np.testing.assert_array_equal(frame, background[10:50, 20:80])
