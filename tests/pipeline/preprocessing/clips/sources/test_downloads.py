"""The paper's datasets as people have them: half unpacked, copied or converted."""

import shutil
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from pipeline import params
from pipeline.errors import InputError
from pipeline.io import folders
from pipeline.preprocessing.clips.sources import find_sequences, open_sequence
from pipeline.preprocessing.clips.sources.cityscapes import TRAIN
from pipeline.preprocessing.clips.sources.dispatch import incomplete
from pipeline.preprocessing.clips.sources.faceforensics import originals
from tests.support.cityscapes import write_frames, write_snippet
from tests.support.raw_folder import grey, sequences_by_name, split_of, write

RAW = Path("raw")
STILLS = params.Cityscapes(kind="cityscapes", path="raw", stills=True)
SNIPPETS = params.Cityscapes(kind="cityscapes", path="raw")
APOLLO = params.Apolloscape(kind="apolloscape", path="raw")
STREET = ["sky", "building", "car", "void", "road", "road"]
"""The class of each row of pixels."""
LABEL_IDS, TRAINING_IDS = (23, 11, 26, 255, 7, 7), (10, 2, 13, 255, 0, 0)

pytestmark = pytest.mark.usefixtures("project")


def rows(ids) -> np.ndarray:
    return np.array(ids, np.uint8)[:, None].repeat(8, axis=1)


def write_still(city, ids=LABEL_IDS, *, number=0, ending="labelIds", image="png"):
    name = f"train/{city}/{city}_{number:06d}_000019"
    write(RAW, {f"leftImg8bit/{name}_leftImg8bit.{image}": grey(9), f"gtFine/{name}_gtFine_{ending}.png": rows(ids)})


def write_record(number, ids=(17, 97, 33, 255, 49, 49), road="road01_ins") -> str:
    name = f"Record{number:03d}/Camera 5/170927_06{number:02d}00000_Camera_5"
    write(RAW / road, {f"ColorImage/{name}.jpg": grey(9), f"Label/{name}_bin.png": rows(ids)})
    return f"{road}/ColorImage/{name}.jpg\t{road}/Label/{name}_bin.png\n"


def classes(source) -> list[list[str]]:
    found = []
    for sequence in sequences_by_name(source, RAW).values():
        footage = open_sequence(sequence, RAW)
        found.append([footage.palette.names().get(id_, "void") for id_ in next(footage.frames).label[:, 0].tolist()])
    return found


def causes(source, needed=("label",)) -> list[str]:
    return [line.partition(":")[0] for line in incomplete(source, folders.list_files(RAW), needed)]


@pytest.mark.parametrize(
    ("ids", "options"),
    [
        (LABEL_IDS, {}),
        (LABEL_IDS, {"image": "jpg"}),
        (TRAINING_IDS, {}),
        ((10, 2, 13, 19, 0, 0), {}),
        (TRAINING_IDS, {"ending": "labelTrainIds"}),
    ],
)
def test_converted_cityscapes_has_its_true_classes(ids, options):
    write_still("ulm", ids, **options)
    assert classes(STILLS) == [STREET] and not causes(STILLS)
    (sequence,) = sequences_by_name(STILLS, RAW).values()
    assert ("training_ids" in sequence.parameters) == (ids != LABEL_IDS)


def test_training_ids_with_a_colour_table_are_read_by_their_indices():
    write_still("ulm", TRAINING_IDS)
    image = Image.fromarray(rows(TRAINING_IDS))
    image.putpalette(np.random.default_rng(0).integers(0, 256, 768, np.uint8).tobytes())
    image.save(next(RAW.glob("gtFine/*/*/*.png")))
    assert classes(STILLS) == [STREET]


def test_half_converted_labels_are_refused():
    write_still("aachen", TRAINING_IDS)
    write_still("ulm")
    with pytest.raises(InputError, match=r"aachen.* has training ids, but .*ulm.* has not"):
        classes(STILLS)


def test_links_and_converted_copies_change_nothing():
    write_still("ulm")
    before = find_sequences(STILLS, folders.list_files(RAW))
    name = "train/ulm/ulm_000000_000019_gtFine"
    copies = (f"gtFine_19/{name}_labelIds.png", f"z/gtFine/{name}_labelIds.png", f"gtFine/{name}_labelTrainIds.png")
    write(RAW, dict.fromkeys(copies, rows(TRAINING_IDS)))
    (RAW / "z/leftImg8bit").symlink_to("../leftImg8bit")
    assert find_sequences(STILLS, folders.list_files(RAW)) == before


def test_absent_footage_is_still_listed():
    write_still("ulm")
    write(RAW, {"road01_ins_train.lst": write_record(1)})
    files = folders.list_files(RAW)
    shutil.rmtree(RAW)
    assert len(find_sequences(STILLS, files)) == len(find_sequences(APOLLO, files)) == 1


def test_stills_are_compared_with_their_labels_one_by_one():
    for city, number in (("aachen", 0), ("aachen", 1), ("ulm", 0)):
        write_still(city, number=number)
    write(RAW, {"gtFine/test/bonn/bonn_000000_000019_gtFine_labelIds.png": rows(LABEL_IDS)})
    assert not causes(STILLS, ["label", "instance"])
    next(RAW.glob("gtFine/train/aachen/*")).unlink()
    shutil.rmtree(RAW / "leftImg8bit/train/ulm")
    assert causes(STILLS) == ["raw has images without labels in aachen (1)", "raw has labels without images in ulm (1)"]


def test_snippets_need_only_the_ground_truth_in_use():
    write_snippet(RAW, TRAIN, "aachen_000000", 0)
    write_snippet(RAW, TRAIN, "ulm_000000", 0)
    write_frames(RAW, TRAIN, "bochum_000000", range(30))
    assert causes(SNIPPETS) == ["raw has snippets without labels in bochum (1)"] and not causes(SNIPPETS, [])
    shutil.rmtree(RAW / TRAIN / "ulm")
    assert causes(SNIPPETS, []) == ["raw has labels without snippets in ulm (1)"]


def test_moved_snippets_are_named_and_serve_as_stills():
    write_snippet(RAW, TRAIN, "ulm_000000", 0)
    (RAW / "leftImg8bit_sequence").rename(RAW / "leftImg8bit")
    assert causes(SNIPPETS) == ["raw has its snippets in leftImg8bit"] and not causes(STILLS)


def test_apolloscape_has_a_sky_in_each_archive():
    write_record(1)
    write_record(1, (255, 97, 33, 255, 49, 49), "road02_seg")
    write_record(2, (255,) * 6, "road02_seg")
    write_record(1, (0, 20, 1, 255, 9, 9), "road03_seg")
    write_record(1, (255, 20, 1, 255, 9, 9), "road04_seg")
    filled = ["sky", "building", "car", "sky", "road", "road"]
    assert classes(APOLLO) == [STREET, filled, ["void"] * 6, STREET, filled]
    intact = sequences_by_name(APOLLO, RAW)["road01_ins-Record001-Camera_5"]
    assert intact.parameters.keys() == {"test_frames", "frames_per_second", "shots", "palette"}


def test_apolloscape_follows_its_lists_and_counts_copies_once():
    for split, numbers in {"train": [1, 2, 4], "val": [3], "test": [5, 6]}.items():
        write(RAW, {f"public_image_lists/road01_ins_{split}.lst": "".join(map(write_record, numbers))})
    write_record(8)
    shutil.copytree(RAW / "road01_ins", RAW / "backup/road01_ins")
    expected = {1: 0, 2: 0, 3: "all", 4: 0, 8: "all"}
    assert split_of(APOLLO, RAW) == {f"road01_ins-Record00{n}-Camera_5": split for n, split in expected.items()}
    assert {len(sequence.files) for sequence in sequences_by_name(APOLLO, RAW).values()} == {1}


def test_half_unpacked_apolloscape_names_its_records():
    write_record(1)
    write_record(2)
    shutil.rmtree(RAW / "road01_ins/Label/Record001")
    shutil.rmtree(RAW / "road01_ins/ColorImage/Record002")
    assert causes(APOLLO) == [
        "raw has images without labels in road01_ins/Record001/Camera 5 (1)",
        "raw has labels without images in road01_ins/Record002/Camera 5 (1)",
    ]


def test_only_originals_of_faceforensics_are_used_and_each_once():
    kept = ["original/000.mp4", "x/c23/videos/000.mp4", "x/c40/videos/001.mp4", "FaceSwap/me.mp4", "raw/a.mp4", "a.mp4"]
    others = ["Deepfakes/000_001.mp4", "DeepFakeDetection/c23/01_02__talking__AB.mp4", "x/c40/videos/000.mp4"]
    assert sorted(originals([*others, *kept])) == sorted(kept)


def test_shifted_training_ids_are_refused():
    write_still("ulm", [(id_ + 1) % 256 for id_ in TRAINING_IDS])
    with pytest.raises(InputError, match="shows no street, with the published ids or with training ids"):
        classes(STILLS)
