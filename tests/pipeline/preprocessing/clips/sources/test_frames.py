from collections.abc import Sequence
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from pipeline import params
from pipeline.errors import InputError
from pipeline.preprocessing.clips.sources import find_sequences, open_sequence
from tests.support.raw_folder import footage, grey, ids, sequences_by_name, split_of, write


def source(**changes: object) -> params.Frames:
    values = {
        "kind": "frames",
        "skip_fades": False,  # the frames are plain
        "path": ".",
        "frames": "images",
        "labels": "labels",
        "labels_cover": "all",
        "palette": "camvid",
    }
    values |= {
        "splits": None,
        "test_sequences": [],
        "test_frames": 0,
        "take_every": 1,
        "frames_per_second": 15,
        "scene_threshold": None,
    }
    return params.Frames(**{**values, **changes})


def test_frames_are_sorted_by_number_and_matched_with_labels_by_name(tmp_path):
    for n in (1, 2, 10):
        write(tmp_path, {f"images/frame{n}.jpg": grey(10 * n), f"labels/frame{n}.png": ids(n)})
    (found,) = footage(source(), tmp_path).values()
    frames = list(found.frames)
    assert [round(frame.rgb.mean() / 10) for frame in frames] == [1, 2, 10]
    assert [frame.label[0, 0] for frame in frames] == [1, 2, 10]


def test_splits_of_folders(tmp_path):
    for name in ("a", "b"):
        write(tmp_path, {f"images/{name}/{t}.png": grey(t) for t in range(3)})
    assert split_of(source(labels=None, test_frames=1, test_sequences=["b"]), tmp_path) == {"a": 1, "b": "all"}
    with pytest.raises(InputError, match=r"source\.test_sequences: there is no folder c in images; there are a, b"):
        sequences_by_name(source(labels=None, test_sequences=["c"]), tmp_path)


def test_sequences_may_share_labels_by_a_link_but_not_frames(tmp_path):
    write(tmp_path, {"images/day/0.png": grey(0), "images/night/0.png": grey(1), "labels/day/0.png": ids(1)})
    for link in ("images/latest", "labels/latest", "labels/night"):
        (tmp_path / link).symlink_to("day")
    found = sequences_by_name(source(path=str(tmp_path)), tmp_path)
    assert {name: sequence.truth["label"] for name, sequence in found.items()} == {
        "day": {0: "labels/day/0.png"},
        "night": {0: "labels/night/0.png"},
    }


def test_a_notice_names_images_that_are_left_out(tmp_path, capsys):
    write(tmp_path, {"images/0.png": grey(0), "images/1.pgm": "", "notes.gif": ""})
    assert sequences_by_name(source(labels=None), tmp_path)["images"].files == ("images/0.png",)
    assert capsys.readouterr().err == "images: left out images/1.pgm: convert these images to PNG\n"


def test_take_every(tmp_path):
    write(tmp_path, {f"images/{t}.png": grey(t) for t in range(5)} | {"labels/2.png": ids(7)})
    (found,) = footage(source(take_every=2, frames_per_second=7.5, labels_cover="some"), tmp_path).values()
    assert (found.num_frames, found.frames_per_second) == (3, "15/2")
    assert [(frame.rgb[0, 0, 0], frame.label is not None) for frame in found.frames] == [
        (0, False),
        (2, True),
        (4, False),
    ]


def test_label_images_with_a_colour_table(tmp_path):
    write(tmp_path, {"images/0.png": grey(0), "labels/0.png": ids(5)})
    image = Image.open(tmp_path / "labels/0.png")
    image.putpalette([7, 8, 9] * 256)
    image.save(tmp_path / "labels/0.png")
    (found,) = footage(source(), tmp_path).values()
    assert (next(found.frames).label == 5).all()


TWO_SIZES = {"images": grey(0), "labels": ids(0)}


@pytest.mark.parametrize(
    ("files", "problem"),
    [
        (
            {"images/0.png": grey(0)},
            r"images/0\.png: has no label image .*; if this is intended, set source\.labels_cover to some",
        ),
        ({"labels/0.png": ids(0)}, r"labels/0\.png: has no frame with the same name \(0 frames, 1 label images"),
        ({"images/0.png": grey(0), "images/0.jpg": grey(0)}, "two images differ only in the extension"),
        ({"images/0.png": grey(0), "labels/0.png": ids(12)}, r"0\.png: label id 12 .* is not in palette camvid"),
        ({"images/0.png": grey(0), "labels/0.png": grey(90)}, r"0\.png: label id 90 .* is not in palette camvid"),
        ({"images/0.png": grey(0), "labels/0.png": ids(0)[1:]}, r"0\.png: is 8x5, but the frame is 8x6"),
        ({"images/0.png": "no image", "labels/0.png": ids(0)}, r"images/0\.png: is not a readable image"),
        (
            {"images/0.png": grey(0), "images/1.png": grey(0)[1:], "labels/0.png": ids(0), "labels/1.png": ids(0)},
            r"1\.png: is 8x5, but the first",
        ),
    ],
)
def test_mismatched_files_raise(tmp_path, files, problem):
    write(tmp_path, files)
    (sequence,) = sequences_by_name(source(), tmp_path).values()
    with pytest.raises(InputError, match=problem):
        list(open_sequence(sequence, tmp_path).frames)


@pytest.mark.parametrize("scale", [2, 4])
def test_labels_of_another_size_are_scaled_without_smoothing(tmp_path, scale):
    label = np.random.default_rng(0).integers(0, 11, (12, 16)).astype(np.uint8)
    write(tmp_path, {"images/0.png": np.zeros((12 * scale, 16 * scale, 3), np.uint8), "labels/0.png": label})
    write(
        tmp_path,
        {
            "images/1.png": np.zeros((12 * scale, 16 * scale, 3), np.uint8),
            "labels/1.png": label.repeat(6, 0).repeat(6, 1),
        },
    )
    (found,) = footage(source(), tmp_path).values()
    for frame in found.frames:
        np.testing.assert_array_equal(frame.label, label.repeat(scale, 0).repeat(scale, 1))


def write_pages(path: Path, values: Sequence[int]) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    first, *others = (Image.fromarray(grey(value)) for value in values)
    first.save(path, save_all=True, append_images=others, lossless=True)


@pytest.mark.parametrize("ending", ["tif", "webp", "png"])
def test_each_page_is_a_frame(tmp_path, ending):
    for n in range(3):
        write_pages(tmp_path / f"images/{n}.{ending}", range(10 * n, 10 * n + 5))
    for take_every, expected in (
        (1, [0, 1, 2, 3, 4, 10, 11, 12, 13, 14, 20, 21, 22, 23, 24]),
        (2, [0, 2, 4, 11, 13, 20, 22, 24]),
    ):
        (found,) = footage(source(path=str(tmp_path), labels=None, take_every=take_every), tmp_path).values()
        assert [frame.rgb[0, 0, 0] for frame in found.frames] == expected
        assert found.num_frames == len(expected)


def test_a_single_stack_is_footage(tmp_path):
    """Microscopes write one file for each recording."""
    write_pages(tmp_path / "mine.tif", range(5))
    (sequence,) = find_sequences(source(path=str(tmp_path / "mine.tif"), frames=".", labels=None), ["mine.tif"])
    assert [frame.rgb[0, 0, 0] for frame in open_sequence(sequence, tmp_path).frames] == [*range(5)]


def test_pages_of_a_file_with_labels_are_refused(tmp_path):
    """There are labels for only one of them."""
    write_pages(tmp_path / "images/0.tif", range(5))
    write(tmp_path, {"labels/0.png": ids(0)})
    (sequence,) = sequences_by_name(source(path=str(tmp_path)), tmp_path).values()
    with pytest.raises(
        InputError, match=r"0\.tif: has 5 pages, but must be a single image here: save each page as a file of its own"
    ):
        list(open_sequence(sequence, tmp_path).frames)


def test_cuts_in_image_sequences(tmp_path):
    scenes = np.random.default_rng(0).integers(0, 256, (2, 40, 60, 3)).astype(np.uint8)
    write(tmp_path, {f"images/{t}.png": scenes[int(t >= 13)] for t in range(24)})
    (found,) = footage(source(labels=None, scene_threshold=3.0), tmp_path).values()
    assert found.shots == (13,)


def test_recordings_in_one_folder_do_not_share_a_clip(tmp_path):
    write(tmp_path, {f"images/drive{n}_{t:04d}.png": grey(t) for n in (1, 2) for t in range(3)})
    (found,) = footage(source(labels=None), tmp_path).values()
    assert found.shots == (3,)
    with_every_second_frame = sequences_by_name(source(labels=None, take_every=2), tmp_path)["images"]
    assert with_every_second_frame.parameters["shots"] == [2]


def test_images_of_two_cameras_are_refused(tmp_path):
    write(tmp_path, {f"images/{t}_{side}.png": grey(t) for side in ("left", "right") for t in range(3)})
    with pytest.raises(InputError, match=r"0_left\.png and images/0_right\.png: most frames have several images"):
        footage(source(labels=None), tmp_path)


def test_photos_in_other_formats_are_refused_if_there_is_no_copy(tmp_path):
    write(tmp_path, {"images/0.png": grey(0), "images/0.HEIC": "", "labels/0.png": ids(0)})
    assert sequences_by_name(source(), tmp_path)["images"].files == ("images/0.png",)
    write(tmp_path, {"images/1.HEIC": ""})
    with pytest.raises(InputError, match=r"images/1\.HEIC: HEIC photos cannot be read: convert them to JPEG or PNG"):
        sequences_by_name(source(), tmp_path)
