import numpy as np
import pytest

from pipeline import params
from pipeline.context import StageContext
from pipeline.io import arrays, palettes
from pipeline.io.palettes import Class, Palette
from pipeline.maps.instance_tracking import InstanceTracker
from pipeline.maps.regions import DetectedObject, Objects
from pipeline.preprocessing.backends.instances.given import main_label
from pipeline.preprocessing.instances import run_clip
from pipeline.vision.warping import warped_ids

ROAD, CAR, PERSON = 0, 1, 2
PALETTE = Palette(
    "toy",
    (
        Class(ROAD, "road", (9, 9, 9), thing=False, foreground=False),
        Class(CAR, "car", (0, 0, 99), thing=True, foreground=True),
        Class(PERSON, "person", (99, 0, 0), thing=True, foreground=False),
    ),
    (),
)


def tracked(folder, frames, backend="components", instances=()):
    """Runs the stage on squares (x, y, class, dx, dy). (dx, dy) is their flow to the previous frame."""
    files = {
        "frames": ("rgb", {}, np.zeros((len(frames), 24, 40, 3), np.uint8)),
        "segmentation": ("label", {"palette": PALETTE.as_attributes()}, np.full((len(frames), 24, 40), ROAD, np.uint8)),
        "optical_flow": ("optical_flow_1", {"strides": [1]}, np.zeros((len(frames), 24, 40, 2), np.float16)),
    }
    for t, squares in enumerate(frames):
        for x, y, class_, *flow in squares:
            files["segmentation"][2][t, y : y + 5, x : x + 5] = class_
            files["optical_flow"][2][t, y : y + 5, x : x + 5] = flow or 0
    if len(instances):
        everywhere = {"linked": False, "labelled_frames": list(range(len(frames)))}
        files["instances"] = ("instance", everywhere, instances)
    for modality, (name, attributes, values) in files.items():
        arrays.write(folder / f"{modality}.zip", attributes, **{name: values})
    (folder / "out").mkdir()
    p = params.Instances(backend=backend, options={}, min_pixels=4, batch_size=2)
    run_clip(folder, folder, folder, p, StageContext(folder / "out"))
    return arrays.reading(folder / "out" / "instances.zip")


def test_two_cars_that_pass_each_other_keep_their_ids(tmp_path):
    """They move by more than their width in each frame."""
    right, left = [2 + 6 * t for t in range(5)], [32 - 6 * t for t in range(5)]
    result = tracked(tmp_path, [[(a, 2, CAR, -6, 0), (b, 9, CAR, 6, 0)] for a, b in zip(right, left, strict=True)])
    for t in range(5):
        assert (result["instance"][t][4, right[t] + 2], result["instance"][t][11, left[t] + 2]) == (1, 2)
    assert result.attributes["objects"] == {id_: {"class": CAR, "score": 1.0} for id_ in ("1", "2")}


def test_ids_are_not_reused_and_an_object_keeps_its_class(tmp_path):
    result = tracked(tmp_path, [[(3, 3, CAR)], [], [(20, 3, CAR)], [(3, 3, PERSON), (20, 3, PERSON)]])
    assert [sorted(np.unique(frame)) for frame in result["instance"]] == [[0, 1], [0], [0, 2], [0, 3, 4]]
    assert [about["class"] for about in result.attributes["objects"].values()] == [CAR, CAR, PERSON, PERSON]


@pytest.mark.parametrize(("hidden", "id_after"), [(10, 1), (11, 2)])
def test_a_hidden_car_keeps_its_id_for_ten_frames(tmp_path, hidden, id_after):
    """It moves while it is hidden."""
    frames = [[] if 2 <= t < 2 + hidden else [(2 + 2 * t, 3, CAR, -2, 0)] for t in range(hidden + 3)]
    assert [ids.max() for ids in tracked(tmp_path, frames)["instance"]] == [1, 1, *[0] * hidden, id_after]


def test_if_an_object_splits_the_larger_part_keeps_the_id():
    whole, parts = np.zeros((8, 20), np.uint16), np.zeros((8, 20), np.uint16)
    whole[2:6, 2:16] = 1
    parts[2:6, 2:7], parts[2:6, 8:16] = 1, 2
    tracker, still = InstanceTracker(), np.zeros((8, 20, 2), np.float32)
    tracker.update(Objects(whole, {1: DetectedObject(CAR, 0.5)}), still)
    after = tracker.update(Objects(parts, {1: DetectedObject(CAR, 0.5), 2: DetectedObject(CAR, 0.9)}), still)
    assert (after[3, 3], after[3, 10], tracker.things[1].score) == (2, 1, 0.9)


def test_given_instances_with_other_numbers_in_each_frame_are_tracked(tmp_path):
    """Two squares swap places, but the left one is always number 1."""
    frames = [[(5, 3, CAR), (12, 3, CAR)], [(12, 3, CAR, -7, 0), (5, 3, CAR, 7, 0)]]
    instances = np.zeros((2, 24, 40), np.uint16)
    instances[:, 3:8, 5:10], instances[:, 3:8, 12:17] = 1, 2
    result = tracked(tmp_path, frames, backend="given", instances=instances)
    assert [result["instance"][t][4, [6, 13]].tolist() for t in (0, 1)] == [[1, 2], [2, 1]]


def test_an_object_has_the_class_car_even_if_it_shows_more_pixels_of_wheels():
    street = palettes.load("sample_street")
    car, wheel = (next(c.id for c in street.classes if c.name == name) for name in ("car", "wheel"))
    assert main_label(np.array([wheel, wheel, car], np.uint8), street) == car
    assert main_label(np.array([wheel, wheel], np.uint8), street) == wheel


def test_warped_ids_are_0_where_the_flow_leaves_the_frame():
    flow = np.zeros((4, 6, 2), np.float32)
    flow[..., 0] = -2
    np.testing.assert_array_equal(warped_ids(np.ones((4, 6), np.uint16), flow), np.tile([0, 0, 1, 1, 1, 1], (4, 1)))
