"""Datasets as they are unpacked: `vid2vid new`, then the frames and labels that the stage `clips` would store."""

import re
from functools import partial
from pathlib import Path

import numpy as np
import pytest

from pipeline import paths
from pipeline.__main__ import main
from pipeline.io import palettes
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import find_sequences
from tests.conftest import change_params
from tests.support.new_project import (
    empty_project,  # noqa: F401
    new,
)
from tests.support.streets import assert_labels_fit, frame, kinds, label, objects, read, write

pytestmark = pytest.mark.slow

ALL = range(20)


def in_channel(t: int, palette: str, channel: int = 0, with_objects: int | None = None) -> np.ndarray:
    rgba = np.zeros((48, 96, 4), np.uint8)
    rgba[..., channel], rgba[..., 3] = label(t, palette), 255
    if with_objects is not None:
        rgba[..., with_objects] = objects(t)
    return rgba


def test_imaginaire():
    for split in ("train", "val"):
        write(f"raw/{split}/images/seq1/{{:06d}}.jpg", frame)
        write(f"raw/{split}/seg_maps/seq1/{{:06d}}.png", label)
    entry = new()
    assert (entry.source.frames, entry.source.labels, entry.segmentation.backend) == ("*/images", "*/seg_maps", "given")
    assert_labels_fit({"train-seq1": ALL, "val-seq1": ALL})


@pytest.mark.parametrize("task", ["street", "edges"])
def test_vspw_has_a_folder_for_each_video(task, capsys):
    for video in ("10_abc", "11_def"):
        write(f"raw/data/{video}/origin/{{:08d}}.jpg", frame)
        write(f"raw/data/{video}/mask/{{:08d}}.png", lambda t: kinds(t) * 20 + 4)
    source = new(f"--task {task} --quick").source
    assert read().keys() == {"10_abc", "11_def"}
    if task == "street":
        assert palettes.load(source.palette).names() == {id_: f"class {id_}" for id_ in range(4, 105, 20)}
        np.testing.assert_array_equal(read()["11_def"][7].label, kinds(7) * 20 + 4)
    else:
        assert "The label images in data/*/mask are not used" in capsys.readouterr().err


def test_labels_in_two_splits_belong_to_the_frames_for_training(capsys):
    for sequence, split in (("0000", "train"), ("0002", "val")):
        write(f"raw/training/image_02/{sequence}/{{:06d}}.png", frame)
        write(f"raw/testing/image_02/{sequence}/{{:06d}}.png", frame, range(21))
        write(f"raw/truth/{split}/{sequence}/{{:06d}}.png", lambda t: in_channel(t, "cityscapes_train", 0, 2)[..., :3])
    assert new().source.palette == "cityscapes_train"
    assert_labels_fit({"0000": ALL, "0002": ALL})
    assert re.search(r"testing/image_02/{name}/{frame}.png +42  not used", capsys.readouterr().out)


@pytest.mark.parametrize(("palette", "channel"), [("carla", 0), ("carla_old", 0), ("carla", 2)])
def test_carla_has_ids_in_one_channel(palette, channel, capsys):
    write("raw/rgb/{:06d}.png", frame)
    write("raw/depth/{:06d}.png", lambda t: 255 - frame(t))
    write("raw/semantic/{:06d}.png", partial(in_channel, palette=palette, channel=channel))
    assert new().source.palette == palette
    assert_labels_fit({"rgb": ALL})
    assert "depth, from the files beside the footage" in capsys.readouterr().out


def test_cameras_that_drop_frames_are_paired_by_their_numbers(capsys):
    write("raw/cam0/rgb_{:06d}.png", frame, set(range(40)) - {12})
    write("raw/cam1/seg2_{:06d}.png", label, set(range(40)) - {25})
    entry = new()
    assert_labels_fit({"cam0": sorted(set(range(40)) - {12, 25})})
    assert find_sequences(entry.source, raw_files.names(Path("raw")))[0].parameters["shots"] == [12, 24]
    assert entry.segmentation.backend == "given" and "2 files are left out" in capsys.readouterr().err


def test_labels_inside_the_folder_of_their_frames():
    write("raw/{:03d}.png", frame)
    write("raw/gt/{:03d}.png", label)
    new()
    assert_labels_fit({"raw": ALL})


@pytest.mark.parametrize(
    ("files", "problem"),
    [
        (
            {"left/{}.png": frame, "right/{}.png": frame, "seg/{}.png": label},
            "--frames left --labels seg; --frames right --labels seg",
        ),
        ({"rgb_{}.png": frame, "seg_{}.png": label}, "seg_0.png is a label image among frames such as rgb_0.png"),
        ({"a/{}.png": frame, "b/9{}99.png": label}, "b has label images, but no frames have their names or numbers"),
    ],
)
def test_labels_never_become_footage(files, problem):
    for pattern, draw in files.items():
        write(f"raw/{pattern}", draw)
    with pytest.raises(SystemExit, match=problem):
        new()
    assert "x" not in load(paths.PARAMS).datasets()


def test_ids_that_make_a_street_in_two_palettes_need_a_choice():
    """8 is a car in CamVid and a sidewalk in CARLA's older tags, and 1 is a building in both."""
    write("raw/images/{}.png", frame)
    write("raw/labels/{}.png", lambda t: np.where(np.isin(kinds(t), (0, 4, 5)), 8, 1).astype(np.uint8))
    with pytest.raises(SystemExit, match="choose one with --palette camvid or --palette carla_old"):
        new()
    assert new("--task street --quick --palette carla_old").source.palette == "carla_old"


@pytest.mark.parametrize("palette", ["cityscapes_train", "cityscapes"])
@pytest.mark.parametrize("nothing", [0, 255])
def test_paired_folders_have_either_ids_and_either_background(palette, nothing):
    write("raw/train_B/a/{}.png", frame)
    write("raw/train_A/a/{}.png", partial(label, palette=palette))
    write(
        "raw/train_inst/a/{}.png",
        lambda t: np.where(objects(t), objects(t) - (nothing == 255), nothing).astype(np.uint8),
    )
    assert new("--like paired").source.palette == palette
    assert_labels_fit({"train-a": ALL})
    np.testing.assert_array_equal(read()["train-a"][3].instance, objects(3))


def test_paired_folders_pair_by_number_and_older_entries_get_a_notice(capsys):
    write("raw/train_B/a/rgb_{:06d}.png", frame, set(range(13)) - {1})
    write("raw/train_A/a/seg_{:06d}.png", label, set(range(13)) - {11})
    assert new("--like paired").instances.backend == "components"
    assert_labels_fit({"train-a": [0, *range(2, 11), 12]})
    change_params(paths.PARAMS, {"datasets": {"x": {"source": {"use_numbers": False}}}})
    np.testing.assert_array_equal(read()["train-a"][1].label, label(1))  # as it was stored: beside frame 2
    assert "are paired by their order, unless you set source.use_numbers to true" in capsys.readouterr().err


def test_files_that_may_count_from_another_number_need_a_choice():
    write("raw/train_B/a/rgb_{}.png", frame, range(1, 13))
    write("raw/train_A/a/seg_{}.png", label, range(12))
    new("--like paired")
    with pytest.raises(
        ValueError, match="number both alike; if files with the same number do, remove train_A/a/seg_0.png"
    ):
        read()


def test_no_clip_crosses_a_gap():
    numbers = [*range(12), *range(20, 24), 38, 39, *range(45, 57)]
    write("raw/images/{}.png", frame, numbers)
    write("raw/labels/{}.png", label, numbers)
    new()
    main(["stage", "clips", "--dataset", "x"])
    clips = [line.split(",") for line in paths.clip_list("x").read_text().splitlines()[1:]]
    assert [(split, first, length) for _, split, _, first, length, *_ in clips] == [
        ("train", "0", "12"),
        ("test", "18", "12"),
    ]
