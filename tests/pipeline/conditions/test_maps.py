import json

import pytest

from pipeline.conditions import maps
from pipeline.conditions.maps import MapKind, Maps
from pipeline.extraction import face_sketch
from pipeline.io import arrays, palettes

PALETTE = palettes.load("camvid")


@pytest.mark.parametrize(
    ("missing_faces", "missing_people", "used"),
    [
        ([], [], range(10)),
        ([0], [9], range(1, 9)),
        ([8, 2], [3], range(4, 8)),
        ([3], [7], range(3)),  # 0..2 and 4..6 are equally long
        (list(range(10)), [], range(0)),
    ],
)
def test_usable_frames_are_the_longest_part_without_a_gap(missing_faces, missing_people, used, tmp_path):
    for stage, missing in {"edges": missing_faces, "pose": missing_people}.items():
        with arrays.writing(tmp_path / f"{stage}.zip", {"missing": missing}):
            pass
    assert Maps(edges=tmp_path, pose=tmp_path).usable_frames(10) == used


@pytest.mark.parametrize(
    ("kind", "channels", "names", "text"),
    [
        (MapKind(PALETTE, True, 0, 0), 12, ["label maps"], "labels of palette camvid with instances"),
        (MapKind(None, False, 15, 0), 15, ["face sketches"], "face sketches"),
        (MapKind(None, False, 1, 6), 7, ["edges", "poses"], "edges and poses of 6 channels"),
    ],
)
def test_map_kinds_have_names_and_can_be_saved_as_json(kind, channels, names, text):
    assert (kind.channels, kind.names(), str(kind)) == (channels, names, text)
    assert MapKind.from_attributes(json.loads(json.dumps(kind.as_attributes()))) == kind


def test_face_sketches_have_the_expected_number_of_channels():
    assert maps.FACE_CHANNELS == face_sketch.CHANNELS
