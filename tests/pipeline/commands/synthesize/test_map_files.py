"""Writes maps as plain files, reads them, and compares the result."""

import zlib
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.instances import InstanceCondition
from pipeline.maps.conditions.labels import LabelCondition
from pipeline.maps.conditions.maps import MapKind, Maps
from pipeline.maps.conditions.pose import PoseCondition
from pipeline.maps.keypoints import face_sketch
from tests.support import streets
from tests.support.face_landmarks import with_eyes
from tests.support.map_folders import store_maps
from tests.support.mapped_clips import CAR, PALETTE
from tests.support.raw_folder import write_openpose

SIZE = (32, 48)
TRAINED_ON = MapKind(LabelCondition(PALETTE), InstanceCondition())
LANDMARKS = np.stack([np.linspace(8, 40, 68), 14 + 8 * np.sin(np.arange(68))], axis=1).astype(np.float32)
RGB = np.random.default_rng(0).integers(0, 256, (*SIZE, 3), np.uint8)
CARS = np.zeros(SIZE, np.uint8)
CARS[2:8, 2:8] = CARS[2:8, 20:30] = CARS[20, 20] = CAR
LINES = np.where(CARS, 255, 0).astype(np.uint8)
TWO_PEOPLE = np.random.default_rng(0).uniform(1, 30, (2, 137, 3)).astype(np.float32)


def write(root: Path, files: dict[str, np.ndarray]) -> Path:
    for name, values in files.items():
        path = root / name
        path.parent.mkdir(exist_ok=True)
        if path.suffix == ".txt":
            np.savetxt(path, values, delimiter=",")
        elif path.suffix == ".json":
            write_openpose(path, values)
        else:
            Image.fromarray(values).save(path)
    return root


def read(root: Path) -> Maps:
    (root / "stored").mkdir()
    kinds = {"edges": EdgeCondition(), "landmarks": FaceCondition(), "openpose": PoseCondition(2)}
    other = next((MapKind(kind) for name, kind in kinds.items() if (root / name).is_dir()), None)
    return store_maps(root, root / "stored", other or TRAINED_ON, palette="camvid")


@pytest.mark.parametrize(("dtype", "background"), [(np.uint8, (0, 255)), (np.uint16, (0,))])
def test_instance_ids_are_kept_except_for_background_and_void(tmp_path, dtype, background):
    label, ids = np.full(SIZE, CAR, np.uint8), np.arange(32 * 48).reshape(SIZE).astype(dtype)
    label[:, :5] = PALETTE.void[0]
    maps = read(write(tmp_path, {"labels/0.png": label, "instances/0.png": ids}))
    assert (maps.read([0])["label"][0, :, :5] == 255).all() and (maps.read([0])["label"][0, :, 5:] == CAR).all()
    np.testing.assert_array_equal(
        maps.read([0])["instance"][0], np.where(np.isin(ids, background) | (label != CAR), 0, ids)
    )


def test_instances_are_made_from_labels_if_there_are_no_instance_images(tmp_path):
    ids = read(write(tmp_path, {"labels/0.png": CARS})).read([0])["instance"][0]
    assert set(np.unique(ids)) == {0, 1, 2} and ids[3, 3] != ids[3, 25]
    assert ids[20, 20] == 0  # a single pixel


def test_objects_without_instance_images_keep_their_ids(tmp_path):
    more = CARS.copy()
    more[:2, 40:] = CAR  # another car, above the others
    first, second = read(write(tmp_path, {"labels/0.png": CARS, "labels/1.png": more})).read([0, 1])["instance"]
    assert (second[CARS == CAR] == first[CARS == CAR]).all() and second[0, 44] == 3


@pytest.mark.parametrize(
    "drawing",
    [
        255 - LINES,
        np.dstack([0 * LINES] * 3 + [LINES]),
        np.where(LINES[..., None], (200, 0, 0), (240, 235, 220)).astype(np.uint8),
    ],
)
def test_dark_lines_on_paper_or_on_nothing_are_lines(tmp_path, drawing):
    np.testing.assert_array_equal(read(write(tmp_path, {"edges/0.png": drawing})).read([0])["edge"][0, ..., 0], LINES)


def test_frames_are_in_the_order_of_their_numbers(tmp_path):
    edges = read(write(tmp_path, {"edges/10.png": LINES, "edges/9.png": 0 * LINES})).read([0, 1])["edge"]
    np.testing.assert_array_equal(edges[..., 0], [0 * LINES, LINES])


def test_faces_are_drawn_from_landmarks(tmp_path):
    maps = read(write(tmp_path, {"landmarks/0.txt": LANDMARKS, "images/0.png": RGB}))
    np.testing.assert_array_equal(maps.read([0])["edge"][0], face_sketch.draw(RGB, LANDMARKS))


@pytest.mark.parametrize(("trained", "given"), [(True, True), (True, False), (False, True)])
def test_a_model_gets_irises_if_it_trained_on_them(tmp_path, capsys, trained, given):
    (points,), rgb = with_eyes([1], gaze=4), np.zeros((400, 400, 3), np.uint8)
    write(tmp_path, {"landmarks/0.txt": points[:68], "images/0.png": rgb})
    if given:
        write(tmp_path, {"irises/0.txt": points[68:]})
    else:
        points[68:] = (213.5, 229), (298.5, 229)
    maps = store_maps(tmp_path, tmp_path, kind := MapKind(FaceCondition(trained)))
    assert maps.kind == kind == MapKind.from_attributes(kind.as_attributes())
    np.testing.assert_array_equal(maps.read([0])["edge"][0], face_sketch.draw(rgb, points if trained else points[:68]))
    assert ("look straight ahead" in capsys.readouterr().err) != given


def test_frames_may_have_different_numbers_of_people(tmp_path):
    surface = np.dstack([LINES // 28, LINES // 51, LINES // 85])  # V, U, part: 9, 5, 3
    points = {"openpose/0.json": TWO_PEOPLE[:0], "openpose/1.json": TWO_PEOPLE}
    poses = read(write(tmp_path, {"densepose/0.png": surface, "densepose/1.png": surface, **points})).read([0, 1])[
        "pose"
    ]
    assert poses[0][3, 3, :6].tolist() == [round(3 * 255 / 24), 5, 9, 0, 0, 0]
    assert poses[..., 3:6].any(axis=(1, 2, 3)).tolist() == [False, True]


@pytest.mark.parametrize(
    ("files", "problem"),
    [
        (
            {"labels/0.png": CARS, "labels/1.png": CARS, "instances/0.png": CARS},
            "numbers of files differ: 2 in labels, 1 in instances",
        ),
        ({"labels/0.png": CARS, "labels/1.png": CARS[:8, :9]}, "labels/1.png is 9x8, but the first frame is 48x32"),
        ({"labels/0.png": CARS + 90}, "labels/0.png has the id 90, which is not in the palette camvid"),
        ({"labels/0.png": RGB}, "labels/0.png: .* is not in the palette camvid, and no single channel has its ids"),
        (
            {"labels/0.png": CARS, "instances/0.png": RGB},
            "instance of .*0.png has colours, but needs one channel with the ids of objects",
        ),
        ({"openpose/0.json": TWO_PEOPLE}, "the frames of the video are needed, too: put them into .*images"),
        ({"landmarks/0.txt": LANDMARKS}, "the frames of the video are needed, too"),
        ({"labels/0.json": TWO_PEOPLE}, "labels: found no files that end in .png"),
    ],
)
def test_bad_files_raise_an_error(tmp_path, files, problem):
    write(tmp_path, files)
    with pytest.raises(InputError, match=problem):
        read(tmp_path)


STREET = MapKind(LabelCondition(PALETTE), InstanceCondition(), EdgeCondition())


@pytest.mark.parametrize(
    ("name", "given", "frames"), [("a.png", "a.png", 50), ("a.png", ".", 1), ("labels/a.png", ".", 1)]
)
def test_a_map_of_play_has_its_things_and_edges(tmp_path, name, given, frames):
    """The browser has changed the colours a little."""
    instance, edge = (
        np.where(CARS, 20_000 + (np.arange(48) > 4), 0).astype("<i4"),
        np.where(RGB[..., 0] > 200, 255, 0).astype(np.uint8),
    )
    with (write(tmp_path, {name: PALETTE.paint(CARS) ^ 1}) / name).open("ab") as file:
        file.write(zlib.compress(instance.tobytes() + edge.tobytes()))
    (tmp_path / "stored").mkdir()
    maps = store_maps(tmp_path / given, tmp_path / "stored", STREET)
    found = maps.read([frames - 1])
    assert (len(maps), maps.kind) == (frames, STREET)
    assert (found["label"] == CARS).all() and (found["edge"][..., 0] == edge).all()
    assert (found["instance"] == np.where(CARS, instance - 19_999, 0)).all()


def test_without_edges_the_borders_of_the_classes_are_used(tmp_path):
    label = np.where(np.indices(SIZE)[1] > 9, CAR, 0).astype(np.uint8)
    (write(tmp_path, {"labels/0.png": label}) / "stored").mkdir()
    edge = store_maps(tmp_path, tmp_path / "stored", STREET, palette="camvid").read([0])["edge"]
    assert (edge[0, ..., 0] == np.where(np.arange(48) == 9, 255, 0)).all()


@pytest.mark.parametrize(
    ("given", "of_model"),
    [("cityscapes_train", "cityscapes"), ("cityscapes", "cityscapes_train"), ("carla", "cityscapes")],
)
def test_labels_get_the_ids_of_the_model(tmp_path, given, of_model):
    write(tmp_path, {"labels/0.png": streets.label(0, given)})
    maps = store_maps(tmp_path, tmp_path, MapKind(LabelCondition(palettes.load(of_model))))
    np.testing.assert_array_equal(maps.read([0])["label"][0], streets.label(0, of_model))


def test_the_palette_of_the_model_keeps_the_ids(tmp_path):
    write(tmp_path, {"labels/0.png": (ids := streets.label(0, "cityscapes_train"))})
    maps = store_maps(tmp_path, tmp_path, MapKind(LabelCondition(palettes.load("cityscapes"))), palette="cityscapes")
    np.testing.assert_array_equal(maps.read([0])["label"][0], ids)


def test_files_with_other_numbers_are_not_one_frame(tmp_path):
    write(tmp_path, {f"labels/a{t}.png": CARS for t in (0, 1, 3)} | {f"instances/b{t}.png": CARS for t in (1, 2, 3)})
    with pytest.raises(InputError, match="a1.png and .*b2.png would be one frame"):
        read(tmp_path)
