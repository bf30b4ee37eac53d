import numpy as np
from PIL import Image

from pipeline.vision import visualize


def test_optical_flow_colours():
    flow = np.array([[(0, 0), (4, 0), (-4, 0), (8, 0)]], np.float16)
    found = visualize.optical_flow_colours(flow, full=4)[0].tolist()
    assert found == [[255, 255, 255], [255, 0, 0], [0, 255, 255], [255, 0, 0]]


def test_optical_flow_scale_ignores_outliers():
    flow = np.zeros((1, 200, 2), np.float16)
    flow[..., 0], flow[0, 0] = 2.5, 90
    confidence = np.full((1, 200), 255, np.uint8)
    assert visualize.saturation_length(flow, confidence) == 3
    assert visualize.saturation_length(flow, confidence * 0) == 1


def test_object_has_the_same_colour_in_all_frames():
    rgb = np.full((6, 6, 3), 100, np.uint8)
    instance = np.zeros((6, 6), np.uint16)
    instance[:3, :3] = 7
    here, moved = visualize.draw_objects(rgb, instance), visualize.draw_objects(rgb, np.roll(instance, 2, axis=1))
    assert (here[0, 0] == moved[0, 2]).all() and (here[5, 5] == 60).all()


def test_side_by_side_has_transparent_gaps(tmp_path):
    row = visualize.side_by_side([np.full((4, 5, 3), value, np.uint8) for value in (10, 20)], gap=3)
    assert row.shape == (4, 13, 4)
    assert (row[:, 5:8, 3] == 0).all() and (row[:, 8:, :3] == 20).all()
    visualize.save(tmp_path / "new" / "row.png", row)
    np.testing.assert_array_equal(np.asarray(Image.open(tmp_path / "new" / "row.png")), row)
