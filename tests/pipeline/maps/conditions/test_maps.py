import json
import subprocess
import sys

import numpy as np
import pytest

from pipeline.io import arrays, palettes
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.instances import InstanceCondition
from pipeline.maps.conditions.labels import LabelCondition
from pipeline.maps.conditions.maps import MapKind, Maps
from pipeline.maps.conditions.pose import PoseCondition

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
        (
            MapKind(LabelCondition(PALETTE), InstanceCondition()),
            12,
            ["label maps"],
            "labels of palette camvid and instances",
        ),
        (MapKind(FaceCondition()), 15, ["face sketches"], "face sketches"),
        (MapKind(EdgeCondition(), PoseCondition(2)), 19, ["edges", "poses"], "edges and poses of 18 channels"),
    ],
)
def test_map_kinds_have_names_and_can_be_saved_as_json(kind, channels, names, text):
    assert (kind.channels, kind.names(), str(kind)) == (channels, names, text)
    assert MapKind.from_attributes(json.loads(json.dumps(kind.as_attributes()))) == kind


def test_generator_json_lists_absent_maps():
    stored = {"palette": None, "instances": False, "edges": 15, "pose": 0}
    assert MapKind.from_attributes(stored) == MapKind(FaceCondition())
    assert MapKind(FaceCondition()).as_attributes() == stored


def test_a_missing_face_is_held(tmp_path):
    arrays.write(
        tmp_path / "edges.zip", {"missing": [0, 1, 4, 5]}, edge=np.arange(7, dtype=np.uint8).reshape(7, 1, 1, 1)
    )
    assert [maps["edge"].item() for maps in Maps(edges=tmp_path).read_each_frame(range(7))] == [2, 2, 2, 3, 3, 3, 6]


@pytest.mark.slow
def test_conditions_are_imported_without_torch():
    code = "import sys, pipeline.maps.conditions.maps; sys.exit('torch' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", code]).returncode == 0
