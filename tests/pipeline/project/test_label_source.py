"""Exports of labelling tools: `vid2vid new`, then the labels that the stage `clips` would store."""

import json
import shutil
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine import raw_scan
from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.io.images import is_lossy
from pipeline.io.palettes import class_lists
from pipeline.io.palettes.colours import voc_colour
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import find_sequences, open_sequence
from pipeline.project import new_from_footage
from pipeline.project.raw_data.label_values import LabelSurvey, guess_packing
from pipeline.runtime.progress import notice
from tests.conftest import REPOSITORY

pytestmark = pytest.mark.slow

NAMES = np.array(["background", "Straße", "race-car"])
COLOURS = np.array([(0, 0, 0), (250, 50, 83), (36, 179, 83)], np.uint8)
LABELMAP = "# label:color_rgb:parts:actions\nrace-car:36,179,83::\nbackground:0,0,0::\nStraße:250,50,83::\n"
FRAMES, SOME = 20, (0, 4, 9)


def truth(t: int) -> np.ndarray:
    """A car drives over a road."""
    ids = np.zeros((32, 48), np.uint8)
    ids[16:], ids[12:20, t : t + 8] = 1, 2
    return ids


def save(pixels: np.ndarray | Image.Image, path: Path) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    (pixels if isinstance(pixels, Image.Image) else Image.fromarray(pixels)).save(path)


def indexed(ids: np.ndarray) -> Image.Image:
    image = Image.fromarray(ids)
    image.putpalette([value for index in range(256) for value in voc_colour(index)])
    return image


def write_frames(folder: Path) -> None:
    noise = np.random.default_rng(0).integers(0, 255, (32, 48, 3)).astype(np.uint8)
    for t in range(FRAMES):
        save(noise, folder / f"frame {t}.jpg")


@pytest.fixture
def raw(project):
    shutil.copy(REPOSITORY / "params.yaml", paths.PARAMS)
    notice.cache_clear()
    return project / "raw"


def labels_read(raw: Path) -> dict[int, list]:
    """Returns the name of the class at each pixel of the labelled frames."""
    new_from_footage.run("mine", raw, "street", quick=True)
    (sequence,) = find_sequences(load(paths.PARAMS).entry("mine").source, raw_files.names(raw))
    footage = open_sequence(sequence, raw)
    assert footage.num_frames == FRAMES
    names = np.array([one.name for one in footage.palette.classes])
    return {t: names[frame.label].tolist() for t, frame in enumerate(footage.frames) if frame.label is not None}


def expected(frames) -> dict[int, list]:
    return {t: NAMES[truth(t)].tolist() for t in frames}


@pytest.mark.parametrize(
    ("inside", "encoding", "labelled"),
    [("", "utf-8", range(FRAMES)), ("job_7", "utf-8-sig", SOME), ("", "utf-8", range(FRAMES - 1))],
)
def test_an_export_of_cvat(raw, inside, encoding, labelled):
    """Frames that nobody has labelled have black masks."""
    write_frames(raw / inside / "JPEGImages")
    for t in range(FRAMES):
        for folder in ("SegmentationClass", "SegmentationObject"):
            save(COLOURS[truth(t) * (t in labelled)], raw / inside / folder / f"frame {t}.png")
    (raw / inside / "labelmap.txt").write_text(LABELMAP, encoding=encoding, newline="\r\n")
    assert labels_read(raw) == expected(labelled)
    assert load(paths.PARAMS).entry("mine").segmentation.backend == ("given" if len(labelled) == FRAMES else "trained")


@pytest.mark.parametrize("folder", ["SegmentationClass", "SegmentationClassPNG"])
def test_an_export_of_labelme(raw, folder):
    write_frames(raw / "JPEGImages")
    for t in SOME:
        save(indexed(truth(t)), raw / folder / f"frame {t}.png")
        save(COLOURS[truth(t)], raw / "SegmentationClassVisualization" / f"frame {t}.jpg")
    (raw / "class_names.txt").write_text("_background_\nStraße\nrace-car", encoding="utf-8")
    assert labels_read(raw) == expected(SOME)


def test_dvc_sees_an_edit_of_the_palette(raw):
    test_an_export_of_labelme(raw, "SegmentationClass")
    before = raw_scan.scan("mine")
    paths.palette("mine").write_text(paths.palette("mine").read_text().replace("race-car", "car"))
    assert [row["path"] for row in raw_scan.scan("mine") if row not in before] == ["/palette/mine.palette.yaml"]


@pytest.mark.parametrize(("folder", "as_image"), [("SegmentationClass", indexed), ("labels", np.asarray)])
def test_names_are_not_guessed(raw, capsys, folder, as_image):
    write_frames(raw / "images")
    for t in SOME:
        save(as_image(truth(t)), raw / folder / f"frame {t}.png")
    assert labels_read(raw)[4] == [[f"class {id_}" for id_ in row] for row in truth(4)]
    assert "class_names.txt" in capsys.readouterr().err


@pytest.mark.parametrize("form", ["labels/{name}/frame {t}.png", "Masks/frame {t}_{name}.png"])
@pytest.mark.parametrize("white", [1, 255])
def test_one_mask_for_each_class(raw, form, white):
    """The road goes on behind the car."""
    write_frames(raw / "images")
    for t in SOME:
        save((np.indices((32, 48))[0] >= 16) * np.uint8(white), raw / form.format(name=NAMES[1], t=t))
        save((truth(t) == 2) * np.uint8(white), raw / form.format(name=NAMES[2], t=t))
    assert labels_read(raw) == expected(SOME)


def test_masks_that_are_black_on_white_are_refused(raw):
    write_frames(raw / "images")
    for id_ in (1, 2):
        save(
            (truth(0) != id_) * np.uint8(255) | (np.indices((32, 48))[0] > 24) * np.uint8(255),
            raw / f"labels/{id_}/frame 0.png",
        )
    with pytest.raises(InputError, match="paint each class white on black"):
        labels_read(raw)


def write_tasks(folder: Path, task_of: dict[int, int]) -> None:
    """The road has two regions, and an older annotation has everything as a car."""
    for t, task in task_of.items():
        left = np.arange(48) < 20
        regions = {"Straße-0": (truth(t) == 1) & left, "Straße-1": (truth(t) == 1) & ~left, "race-car-0": truth(t) == 2}
        for name, pixels in regions.items():
            save(pixels * np.uint8(255), folder / f"task-{task}-annotation-{task + 90}-by-a@b.example-brush-{name}.png")
        save(np.full((32, 48), 255, np.uint8), folder / f"task-{task}-annotation-9-by-1-brush-race-car-0.png")


@pytest.mark.parametrize(
    ("frames", "masks", "short"), [("images", "labels", False), ("images", ".", True), (".", ".", False)]
)
def test_masks_of_label_studio_with_its_list_of_tasks(raw, frames, masks, short):
    write_frames(raw / frames)
    write_tasks(raw / masks, task_of := dict(zip(SOME, (712, 711, 3), strict=True)))
    images = {task: {"image": f"/data/upload/2/0a1b2c3d-frame_{t}.jpg"} for t, task in task_of.items()}
    (raw / "project-2.json").write_text(
        json.dumps([{"id": task, **(one if short else {"data": one})} for task, one in images.items()])
    )
    (raw / "camera.json").write_text('{"lens": 35}')
    assert labels_read(raw) == expected(SOME)


def test_tasks_of_a_storage_keep_their_folders(raw):
    write_frames(raw / "images" / "day1")
    write_tasks(raw / "labels", {4: 7})
    (raw / "tasks.json").write_text('[{"id": 7, "image": "/data/local-files/?d=film/day2/frame%204.jpg"}]')
    with pytest.raises(InputError, match="does not name exactly one of the frames for task 7"):
        labels_read(raw)
    (raw / "images" / "day1").rename(raw / "images" / "day2")
    assert labels_read(raw) == expected([4])


def test_tasks_of_a_first_project_are_the_frames_in_their_order(raw, capsys):
    write_frames(raw / "images")
    write_tasks(raw / "labels", {t: t + 1 for t in SOME})
    assert labels_read(raw) == expected(SOME)
    assert "task 10 is images/frame 9.jpg" in capsys.readouterr().err


@pytest.mark.parametrize("tasks", [(1, 2, 3), (7, 9, 12), (1, 5, 400)])
def test_other_tasks_need_their_list(raw, tasks):
    write_frames(raw / "images")
    write_tasks(raw / "labels", dict(zip(SOME, tasks, strict=True)))
    with pytest.raises(
        InputError, match="do not say which frames they belong to: export the project from Label Studio as JSON"
    ):
        labels_read(raw)


@pytest.mark.parametrize(
    ("frames", "form", "labelmap", "sentence"),
    [
        (
            "JPEGImages",
            "SegmentationClass/10{t}.png",
            LABELMAP,
            "0 of 3 label images have the name or number of a frame",
        ),
        (None, "SegmentationClass/frame {t}.png", LABELMAP, "has label images, but their frames were not found"),
        (
            "job 1/JPEGImages",
            "job {t}/SegmentationClass/frame {t}.png",
            LABELMAP,
            "several folders can be the frames and their labels",
        ),
        ("images", "labels/frame {t}_kind{t}.png", LABELMAP, "has several colours, but a mask shows one class"),
        (
            "JPEGImages",
            "SegmentationClass/frame {t}.png",
            LABELMAP + "bus:36,179,83::",
            "race-car and bus both have the colour",
        ),
        ("JPEGImages", "SegmentationClass/frame {t}.png", LABELMAP + "bus 1 2 3", "names no class"),
        (
            "JPEGImages",
            "SegmentationClass/frame {t}.png",
            LABELMAP.replace("250", "251"),
            r"the colour \(250, 50, 83\) is not in",
        ),
    ],
)
def test_exports_that_cannot_be_read(raw, frames, form, labelmap, sentence):
    if frames:
        write_frames(raw / frames)
    for t in SOME:
        save(COLOURS[truth(t)], raw / form.format(t=t))
    (raw / "labelmap.txt").write_text(labelmap, encoding="utf-8")
    with pytest.raises(InputError, match=sentence):
        labels_read(raw)
    assert "mine" not in load(paths.PARAMS).datasets()


@pytest.mark.parametrize("form", ["SegmentationClass/{t}.png", "labels/frame {t}_mask.png"])
def test_label_images_need_only_the_numbers_of_their_frames(raw, form):
    write_frames(raw / "images")
    for t in SOME:
        save(COLOURS[truth(t)], raw / form.format(t=t))
    (raw / "labelmap.txt").write_text(LABELMAP, encoding="utf-8")
    assert labels_read(raw) == expected(SOME)


@pytest.mark.parametrize(
    ("ending", "sentence"), [("png", "label images in painted are not used"), ("jpg", "painted has a few flat")]
)
def test_flat_colours_are_not_taken_for_footage_without_a_word(raw, capsys, ending, sentence):
    write_frames(raw / "camera")
    for t in range(FRAMES):
        save(COLOURS[truth(t)].repeat(8, axis=0).repeat(8, axis=1), raw / "painted" / f"frame {t}.{ending}")
    new_from_footage.run("mine", raw, "edges", quick=True)
    said = capsys.readouterr().err
    assert sentence in said and "camera has" not in said


@pytest.mark.parametrize(
    ("text", "names"),
    [
        ("name,id,r,g,b|sky,0,1,2,3|car,2,4,5,6|road,1,7,8,9", "sky,road,car"),
        ("Class Name R G B|sky 1 2 3|wet road 7 8 9|car 4 5 6", "sky,wet road,car"),
        ("Category(:id) r g b|Sky 1 2 3|Van:0 7 8 9|Van:1 4 5 6", "Sky,Van:0,Van:1"),
        ("zone 1 1 2 3|zone 2 7 8 9|zone 3 4 5 6", "zone 1,zone 2,zone 3"),
        (",name,value,r,g,b|0,car,2,4,5,6|1,sky,0,1,2,3|2,road,1,7,8,9", "sky,road,car"),
        ("#No. Label Name: R G B A|0 sky 1 2 3 0|2 car 4 5 6 0|1 road 7 8 9 0", "sky,road,car"),
        ("category,class,r,g,b|stuff,sky,1,2,3|stuff,road,7,8,9|thing,car,4,5,6", "sky,road,car"),
    ],
)
def test_new_takes_the_ids_of_a_class_table_and_fills_partial_labels(raw, text, names):
    write_frames(raw / "images")
    for t in SOME:
        save(truth(t), raw / "labels" / f"frame {t}.png")
    (raw / "a.csv").write_text(text.replace("|", "\n"))
    main(["new", str(raw), "--palette", str(raw / "a.csv"), "--task", "street", "--quick", "--name", "mine"])
    entry = load(paths.PARAMS).entry("mine")
    assert palettes.load(entry.source.palette).names() == dict(enumerate(names.split(",")))
    assert entry.segmentation.fill_unlabelled


def test_repeated_names_and_ignored_numbers_are_reported(tmp_path, capsys):
    (path := tmp_path / "a.csv").write_text(",name,code,r,g,b\n0,car,7,1,2,3\n1,car,5,4,5,6")
    assert class_lists.read(path).names() == {0: "car", 1: "car"}
    printed = capsys.readouterr().err
    assert "column code is ignored" in printed and "several classes are named car" in printed


@pytest.mark.parametrize(
    "text",
    [
        "name,r,g,b,id|car,4,5,6,1|wet road,1,2,3,0",
        "name,r,g,b,a|wet road,1,2,3,255|car,4,5,6,255",
        "id r g b name|1 4 5 6 car|0 1 2 3 wet road",
        "sep=;|My classes|Class;B;G;R;note|wet road;3.0;2;1;x;|car;6;5;4",
        "wet road,1,2,3,|car,4,5,6,",
        "1 2 3\twet road|4 5 6\t\tcar",
        "# name r g b|1 car 4 5 6|0 wet road 1 2 3",
        "name colour|wet road 1 2 3|car 4 5 6",
        "1 car 4 5 6|0 wet road 1 2 3",
    ],
)
def test_class_tables_are_read_in_any_column_order(tmp_path, text):
    (path := tmp_path / "a.csv").write_text(text.replace("|", "\n"))
    assert {c.id: (c.name, *c.colour) for c in class_lists.read(path).classes} == {
        0: ("wet road", 1, 2, 3),
        1: ("car", 4, 5, 6),
    }


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("sky,1,2|road,1,2,3|car,4,5,6", "sky.*as its blue"),
        ("road,0,1,2,3|car,1,4,5,6", "add a header"),
        ("void 9 2 3 255|void 4 5 6 255|car 7 8 9 255", "add a header"),
        ("road 0 1 2 3|car 1 4 5 6", "add a header"),
        ("Full Name B G R|road 1 2 3|car 4 5 6", "one word per column"),
        ("name,id,r,g,b|road,1,1,2,3|car,1,4,5,6", "have the id 1"),
    ],
)
def test_an_unclear_class_table_is_rejected(tmp_path, text, problem):
    (path := tmp_path / "a.csv").write_text(text.replace("|", "\n"))
    with pytest.raises(InputError, match=problem):
        class_lists.read(path)


def write_labelled(raw: Path, write, names=NAMES) -> None:
    write_frames(raw / "images")
    (raw / "labels").mkdir()
    (raw / "class_names.txt").write_text("\n".join(names))
    for t in range(FRAMES):
        write(raw / f"labels/frame {t}", truth(t))


def test_lossless_webp_is_read_and_lossy_webp_is_refused(raw):
    write_labelled(raw, lambda path, ids: Image.fromarray(ids).save(f"{path}.webp", lossless=True))
    assert labels_read(raw) == expected(range(FRAMES))
    Image.fromarray(truth(0)).save(raw / "lossy.webp")
    assert is_lossy(raw / "lossy.webp")


def test_minus_one_means_no_label(raw):
    write_labelled(raw, lambda path, ids: Image.fromarray(np.where(ids, ids, np.int32(-1))).save(f"{path}.tif"))
    new_from_footage.run("mine", raw, "street", quick=True)
    (sequence,) = find_sequences(load(paths.PARAMS).entry("mine").source, raw_files.names(raw))
    assert np.array_equal(next(open_sequence(sequence, raw).frames).label, np.where(truth(0), truth(0), 255))


@pytest.mark.parametrize(
    ("write", "message"),
    [
        (np.save, "labels in this format cannot be read: save them as PNG"),
        (lambda path, ids: Image.fromarray(ids).save(f"{path}.pgm"), "labels in this format cannot be read"),
        (lambda path, ids: Image.fromarray(ids + 1).save(f"{path}.png"), "names 3 classes, .* also have the id 3"),
    ],
    ids=["npy", "pgm", "ids from 1"],
)
def test_labels_are_never_replaced_or_shifted(raw, write, message):
    write_labelled(raw, write)
    with pytest.raises(InputError, match=message):
        labels_read(raw)


def test_300_classes_are_not_taken_for_objects():
    assert guess_packing(LabelSurvey({(id_,) for id_ in range(300)})) is None
    assert guess_packing(LabelSurvey({(0,), (3,), (256,), (257,), (512,)})).divisor == 256
