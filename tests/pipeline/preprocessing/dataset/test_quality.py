"""The maps of a view that moves one pixel with each frame. Each test adds a known error to them."""

import pytest

from tests.support.quality_clip import FRAMES, HEIGHT, WIDTH, Clip

PAIRS = FRAMES - 1


def finding(value: float, worst: float, frame: int, what: str = "") -> dict:
    return {
        "value": pytest.approx(value, abs=1e-4),
        "worst": pytest.approx(worst, abs=1e-4),
        "frame": frame,
        "what": what,
    }


def test_exact_maps_have_no_errors(tmp_path):
    assert Clip().measure(tmp_path) == {
        "unsure_flow": finding(1 / WIDTH, 1 / WIDTH, 1),
        **{name: finding(0, 0, 1) for name in ("label_flicker", "object_breaks")},
    }


def test_unsure_optical_flow(tmp_path):
    clip = Clip()
    clip.confidence[1:] = 128
    clip.confidence[3] = 127
    assert clip.measure(tmp_path)["unsure_flow"] == finding(1 / PAIRS, 1, 3)


def test_flickering_labels(tmp_path):
    clip = Clip()
    clip.label[4, :10] = 3  # a quarter of the picture changes, and changes back
    share = 10 * WIDTH / (HEIGHT * WIDTH)
    assert clip.measure(tmp_path)["label_flicker"] == finding(2 / PAIRS * share, share, 4)
    clip.label[4, :10] = 255  # void
    assert clip.measure(tmp_path, "void")["label_flicker"]["value"] == 0


def test_objects_that_end_or_begin(tmp_path):
    clip = Clip()
    clip.instance[3, 10:20, :12] = 2  # at the border
    clip.instance[4, 28:40, 20:30] = 3  # at the border
    clip.instance[5, 5, 20] = 4  # a single pixel
    assert clip.measure(tmp_path)["object_breaks"]["value"] == 0
    clip.instance[5, 5, 20:23] = 4
    assert clip.measure(tmp_path, "larger")["object_breaks"]["what"] == "object 4 begins"
    clip = Clip()
    clip.instance[5:] *= 9
    assert clip.measure(tmp_path, "another id")["object_breaks"] == finding(
        2 / PAIRS * 100, 2, 5, "object 1 ends, object 9 begins"
    )


def test_lost_faces(tmp_path):
    clip = Clip()
    clip.lost = {"missing": [1, 4, 5], "carried": [3]}
    assert clip.measure(tmp_path)["lost_faces"] == finding(4 / FRAMES, 3, 3, "missing 1, 4-5; carried 3")
    clip.lost = {"missing": [], "carried": []}
    assert clip.measure(tmp_path, "none lost")["lost_faces"] == finding(0, 0, 0)
