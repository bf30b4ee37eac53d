"""`vid2vid new` reads the file names and class lists that datasets of stills come with."""

import json
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from flows import driver
from pipeline import paths
from pipeline.errors import InputError
from pipeline.io import manifest, palettes
from pipeline.io.palettes import class_lists
from pipeline.io.palettes.colours import voc_colour
from tests.conftest import change_params
from tests.support import streets
from tests.support.new_project import empty_project, new  # noqa: F401
from tests.support.raw_folder import write
from tests.support.tiny_datasets import run

pytestmark = pytest.mark.slow

STILLS = "--task street --quick --stills"


def write_pairs(image, label, draw=streets.kinds):
    """The numbers in the names repeat, so they cannot pair the files."""
    for t, name in enumerate(("harbour_1", "harbour_2", "park_1", "park_2")):
        streets.write(f"raw/{image.format(name, t)}", streets.frame, [10 * t])
        streets.write(f"raw/{label.format(name, t)}", draw, [10 * t])


@pytest.mark.parametrize(
    ("image", "label"),
    [
        ("images/{}.jpg", "masks/{}_mask.png"),
        ("701_StillsRaw_full/{}.png", "LabeledApproved_full/{}_L.png"),
        ("train/{}.jpg", "train/{}_gt_mask.png"),
        ("{}.png", "{}.seg.png"),
        ("{1}_sat.jpg", "{1}_mask.png"),
        ("images/{}.jpg", "labels/{}.gif"),
        ("{}.jpg", "{}_mask.gif"),
    ],
)
def test_labels_with_a_suffix_or_as_gif_belong_to_their_images(image, label, capsys):
    write_pairs(image, label, streets.label)
    new(STILLS)
    streets.assert_labels_fit({name: [10 * t] for t, name in zip(range(4), streets.read(), strict=True)})
    assert "left out" not in capsys.readouterr().err


@pytest.mark.parametrize("has_black_map", [False, True])
def test_gif_files_keep_their_ids_although_the_encoder_renumbers_them(has_black_map):
    labels = [np.uint8([0, 2, 10, 2, 0, 10])[streets.kinds(10 * t)] for t in range(4)]
    labels[2] *= not has_black_map
    Path("raw/labels").mkdir(parents=True)
    for name, label in zip("abcd", labels, strict=True):
        streets.write(f"raw/images/{name}.png", streets.frame, [0])
        image = Image.fromarray(label)
        image.putpalette([value for id_ in range(256) for value in voc_colour(id_)])
        image.save(f"raw/labels/{name}.gif")
    Path("list.txt").write_text("0: ground\n1: wall\n2: tree\n10: car\n")
    new(f"{STILLS} --palette list.txt")
    np.testing.assert_array_equal([frames[0].label for frames in streets.read().values()], labels)


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("a.txt", "1: wall\n3: Car\n255: ignore\n"),
        ("a.txt", "id name\n3 Car\n1 wall\n"),
        ("a.txt", "wall=1\nCar=3\n"),
        ("a.txt", "Car 3\nwall 1\n"),
        ("a.json", '[{"id": 1, "name": "wall"}, {"id": 3, "name": "Car"}]'),
        ("a.csv", "name;id\nwall;1\nCar;3\n"),
        ("_classes.csv", "Pixel Value, Class\n1, wall\n3, Car"),
        (
            "objectInfo150.txt",
            "Idx\tRatio\tTrain\tVal\tName\n1\t0.1576\t11664\t1172\twall\n3 \t0.0098\t3164\t306\tCar \n",
        ),
        ("a.json", '{"id2label": {"1": "wall", "3": "Car"}}'),
    ],
)
def test_lists_need_no_colours(name, text, capsys):
    Path(name).write_text(text)
    palette = class_lists.load(name)
    assert (palette.names(), palette.things, capsys.readouterr().err) == ({1: "wall", 3: "Car"}, [3], "")


@pytest.mark.parametrize(
    ("name", "text", "problem"),
    [
        ("a.csv", "id,name,color\n1,a,#008000\n2,b,#800000", "red, green and blue"),
        ("a.txt", "1: a\n1: b", "the id 1"),
        ("a.txt", "1: a\n300: b", "the id 300"),
        ("a.txt", "0: road\n255: car", "car has the id 255, which means no label"),
        ("a.json", "[1]", "Mapillary"),
    ],
)
def test_bad_lists_are_rejected(name, text, problem):
    Path(name).write_text(text)
    with pytest.raises(InputError, match=problem):
        class_lists.load(name)


def test_mapillary_names_its_classes_and_mask_rcnn_knows_them(capsys):
    write_pairs("training/images/{}.jpg", "training/v2.0/labels/{}.png")
    names = [name.title() for name in streets.NAMES.tolist()]
    labels = [{"readable": name, "color": [9, 9, n // 2], "instances": n > 3} for n, name in enumerate(names)]
    write(Path("raw"), {"config_v2.0.json": json.dumps({"labels": labels})})
    palette = palettes.load(new(STILLS).source.palette)
    assert ([*palette.names().values()], palette.things) == (names, [4, 5])

    change_params(paths.PARAMS, {"datasets": {"x": {"instances": {"backend": "torchvision_maskrcnn"}}}})
    driver.dry_run([driver.Target("instances", "x")])
    assert "dropped" not in capsys.readouterr().err


@pytest.mark.parametrize(
    ("image", "label", "cause"),
    [
        ("ADE_train_{1:08}.jpg", "ADE_train_{1:08}_seg.png", "the full ADE20K packs"),
        ("CelebA-HQ-img/{1}.jpg", "CelebAMask-HQ-mask-anno/0/{1:05}_skin.png", "one mask per face part"),
    ],
)
def test_unsupported_datasets_name_the_cause(image, label, cause):
    write_pairs(image, label, lambda t: np.dstack([streets.kinds(t)] * 3))
    with pytest.raises(SystemExit, match=cause):
        new(STILLS)


def test_numbers_stay_in_names_that_would_repeat_without_them():
    Path("a.txt").write_text("1 euro\n2 euro\n50 cent\n")
    assert class_lists.load("a.txt").names() == {0: "1 euro", 1: "2 euro", 2: "50 cent"}


def test_other_masks_do_not_replace_the_labels():
    write_pairs("images/{}.jpg", "labels/{}.png", lambda t: streets.GRAIN[..., 0].clip(0, 1).astype(np.uint8))
    write_pairs("images/{}.jpg", "roi/{}_roi.png")
    assert new(f"{STILLS} --palette camvid").source.labels == "labels"


@pytest.mark.parametrize("bad", ["images/a.jpg", "labels/a.png"])
def test_a_bad_first_still_is_left_out(bad):
    write_pairs("images/{}.jpg", "labels/{}.png")
    write_pairs("images/a.jpg", "labels/a.png")
    photo = np.random.default_rng(0).integers(0, 256, (48, 96, 3), np.uint8)
    write(Path("raw"), {bad: photo if "labels" in bad else "damaged"})
    new(STILLS)
    run("x", "clips")
    assert len(manifest.clips(paths.stage("x", "clips"))) == 4
