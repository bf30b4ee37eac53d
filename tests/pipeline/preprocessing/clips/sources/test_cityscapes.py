from pathlib import Path

import pytest

from pipeline import params
from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.preprocessing.clips.sources import open_sequence
from pipeline.preprocessing.clips.sources.cityscapes import DEMO, TRAIN, VAL
from tests.support.cityscapes import CAR, write_frames, write_snippet, write_usual_download
from tests.support.raw_folder import sequences_by_name, split_of

SOURCE = params.Cityscapes(kind="cityscapes", path=".")


@pytest.fixture(scope="module")
def official(tmp_path_factory) -> Path:
    """In Hamburg, frame numbers continue from snippet to snippet."""
    root = tmp_path_factory.mktemp("cityscapes")
    write_snippet(root, TRAIN, "aachen_000001", 0)
    write_snippet(root, TRAIN, "hamburg_000000", 46059)
    write_snippet(root, TRAIN, "hamburg_000000", 46059 + 31)
    write_snippet(root, VAL, "lindau_000000", 0)
    write_frames(root, "leftImg8bit_sequence/test", "berlin_000000", range(30))
    write_frames(root, DEMO, "stuttgart_00_000000", range(1, 36))
    return root


def test_snippets_are_named_after_their_annotated_frame(official):
    assert split_of(SOURCE, official) == {
        "stuttgart_00_000000_000001": "all",
        "aachen_000001_000019": 0,
        "hamburg_000000_046078": 0,
        "hamburg_000000_046109": 0,
        "lindau_000000_000019": "all",
    }


def test_the_20th_frame_has_labels_and_single_objects(official):
    frames = list(open_sequence(sequences_by_name(SOURCE, official)["hamburg_000000_046109"], official).frames)
    assert [frame.rgb[0, 0, 0] for frame in frames] == [n % 200 for n in range(46090, 46120)]
    assert [t for t, frame in enumerate(frames) if frame.label is not None] == [19]
    assert frames[19].label[:2, 0].tolist() == [CAR, 7]
    assert frames[19].instance[:2, :2].tolist() == [[26001, 0], [0, 0]]


def test_incomplete_snippet_raises(tmp_path):
    write_frames(tmp_path, TRAIN, "ulm_000000", range(29))
    write_snippet(tmp_path, TRAIN, "ulm_000001", 0)
    broken, whole = sequences_by_name(SOURCE, tmp_path).values()
    assert (whole.name, whole.problem) == ("ulm_000001_000019", "")
    with pytest.raises(
        InputError, match=r"ulm_000000_000000_leftImg8bit\.png: this snippet has 29 frames instead of 30"
    ):
        open_sequence(broken, tmp_path)


def test_palettes_have_35_ids_and_19_learned_classes():
    all_ids, training_ids = palettes.load("cityscapes"), palettes.load("cityscapes_train")
    assert all_ids.num_labels == 35
    learned = [(c.name, c.colour, c.thing, c.foreground) for c in all_ids.classes if c.learned]
    assert learned == [(c.name, c.colour, c.thing, c.foreground) for c in training_ids.classes]


def test_the_usual_download_has_single_images_and_three_videos(tmp_path):
    write_usual_download(tmp_path)
    sequences = sequences_by_name(params.Cityscapes(kind="cityscapes", path=".", single_images=True), tmp_path)
    assert {
        name: one.parameters.get("image_split", one.parameters["test_frames"]) for name, one in sequences.items()
    } == {
        "stuttgart_00_000000_000001": "all",
        "stuttgart_01_000000_000101": 0,
        "stuttgart_02_000000_000201": 0,
        "ulm_000007_000019": "train_image",
        "lindau_000000_000019": "test_image",
    }
    (frame,) = open_sequence(sequences["ulm_000007_000019"], tmp_path).frames
    assert (frame.rgb[0, 0, 0], frame.label[0, 0]) == (9, CAR)
    assert set(split_of(SOURCE, tmp_path).values()) == {"all"}  # a stored entry reads the folder as before
