"""Published datasets keep their splits, classes and objects.

Folders, file names, packings and the shapes of the frames follow the documents in known_datasets.yaml.
The pictures are small.
"""

import json
from pathlib import Path

import cv2
import numpy as np
import pytest
from PIL import Image
from pycocotools import mask as coco_mask

from pipeline import paths
from pipeline.__main__ import main
from pipeline.io import arrays, manifest, palettes
from pipeline.io.annotations import shape_files
from pipeline.io.palettes.colours import voc_colour
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files
from pipeline.project.raw_data import known_datasets
from tests.conftest import IN_PROCESS, REPOSITORY, change_params
from tests.support.new_project import empty_project, new, splits  # noqa: F401
from tests.support.raw_videos import write_video
from tests.support.streets import frame, kinds, label, objects, read, write

pytestmark = pytest.mark.slow

KITTI, HD, CAMVID, SYNTHIA = (159, 48), (96, 54), (96, 72), (96, 57)
FEW = range(10)


def sized(draw, size):
    return lambda t: cv2.resize(draw(t), size, interpolation=cv2.INTER_NEAREST)


def of_kinds(values, dtype=np.uint8):
    """Takes the values of road, building, vegetation, sky, person and car."""
    return lambda t: np.array(values, dtype)[kinds(t)]


def assert_read(sequence, names, numbers=None, size=(96, 48), t=0):
    """Compares the first frame of a sequence, which has the number t."""
    first = read()[sequence][0]
    name_of = palettes.load(load(paths.PARAMS).entry("x").source.palette).names()
    for kind, name in enumerate(names):
        pixels = sized(kinds, size)(t) == kind
        assert {name_of.get(id_) for id_ in first.label[pixels]} == {name}
        assert numbers is None or {*first.instance[pixels]} == {numbers[kind]}


STREET = ["road", "building", "vegetation", "sky", "person", "car"]
STEP = of_kinds([(0, 0, 0), (2, 0, 0), (8, 0, 0), (10, 0, 0), (11, 0, 3), (13, 1, 44)])


def write_kitti_step():
    """As downloaded, with a twentieth of the frames. Training and testing have other drives of the same name."""
    for sequence, split, count in (("0001", "train", 22), ("0002", "val", 11)):
        write(f"raw/training/image_02/{sequence}/{{:06d}}.png", sized(frame, KITTI), range(count))
        write(f"raw/kitti-step/panoptic_maps/{split}/{sequence}/{{:06d}}.png", sized(STEP, KITTI), range(count))
    write("raw/testing/image_02/0002/{:06d}.png", sized(frame, KITTI), range(12))


@pytest.mark.parametrize("task", ["street", "edges"])
def test_kitti_step_as_downloaded(task, capsys):
    write_kitti_step()
    new(f"--task {task}")
    assert splits() == {"0001": "train", "0002": "test"}
    assert "1 for testing, published as val: 0002" in capsys.readouterr().out
    if task == "street":
        assert_read("0002", STREET, [0, 0, 0, 0, 3, 300], KITTI)


def test_classes_and_objects_reach_the_data_set():
    write_kitti_step()
    new()
    own = {"clips": {"width": 159, "height": 48}, "segmentation_model": {"architecture": None}}
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"x": own}})
    for stage in ("clips", "segmentation_model", "segmentation", "optical_flow", "instances"):
        main(["stage", stage, "--dataset", "x"])
    stored = arrays.reading(Path("data/x/instances/0002_000000/instances.zip"))
    np.testing.assert_array_equal(stored["instance"][7], sized(of_kinds([0, 0, 0, 0, 3, 300], np.uint16), KITTI)(7))
    assert {id_: one["class"] for id_, one in stored.attributes["objects"].items()} == {"3": 11, "300": 13}


def test_a_test_split_without_labels_is_left_out(capsys):
    for name in ("train/0000", "val/0002", "test/0000"):
        write(f"raw/images/{name}/{{:06d}}.png", sized(frame, KITTI), FEW)
        write(f"raw/panoptic_maps/{name}/{{:06d}}.png", sized(STEP, KITTI), () if "test" in name else FEW)
    assert new().segmentation.backend == "given"
    assert "1 left out, without labels: test/0000" in capsys.readouterr().out
    for name in ("val/0006", "test/0001"):  # added later
        write(f"raw/images/{name}/{{:06d}}.png", frame, FEW)
    assert splits() == {"train-0000": "train", "val-0002": "test", "val-0006": "test"}


def test_bdd100k_has_flags_in_green_and_an_object_0():
    for split, video, flags in (("train", "b1c81faa-3df17267", 0), ("val", "b1c9c847-3bda4659", 12)):
        bitmask = of_kinds([*[(0, 0, 0, 0)] * 4, (1, flags, 1, 2), (3, flags, 0, 0)])
        name = f"{split}/{video}/{video}-{{:07d}}"
        write(f"raw/bdd100k/images/seg_track_20/{name}.jpg", sized(frame, HD), range(1, 11))
        write(f"raw/bdd100k/labels/seg_track_20/bitmasks/{name}.png", sized(bitmask, HD), range(1, 11))
        write(f"raw/bdd100k/labels/seg_track_20/colormaps/{name}.png", sized(STEP, HD), range(1, 11))
    assert new().source.frames_per_second == 5
    assert_read("val-b1c9c847-3bda4659", [*["background"] * 4, "pedestrian", "car"], [0, 0, 0, 0, 258, 65535], HD, t=1)


@pytest.mark.parametrize(("names", "task"), [("real", "street"), ("own", "street"), ("own", "edges")])
def test_camvid_has_a_folder_for_each_split(names, task):
    for split, name in {"train": "0006R0_f", "val": "0016E5_", "test": "Seq05VD_f"}.items():
        for folder, draw in ((split, frame), (f"{split}annot", of_kinds([3, 1, 5, 0, 9, 8]))):
            write(f"raw/{folder}/{name if names == 'real' else ''}{{:05d}}.png", sized(draw, CAMVID), range(0, 300, 30))
    new(f"--task {task}")
    assert splits() == {"train": "train", "test": "test"}
    if task == "street":
        assert_read("test", ["road", "building", "tree", "sky", "pedestrian", "car"], size=CAMVID)


@pytest.mark.parametrize(
    ("frames", "labels", "person"),
    [
        ("data/{}/origin", "data/{}/mask", np.uint8(61)),
        ("imgs/{}", "panomasks/{}", np.uint16(6100)),
        ("VIPSeg_720P/images/{}", "VIPSeg_720P/panomasks/{}", np.uint16(6100)),
    ],
)
def test_vspw_and_vipseg_have_lists_and_names(frames, labels, person):
    for split, video in {"train": "0_wHveSGjXyDY", "val": "127_-hIVCYO4C90"}.items():
        write(f"raw/{frames.format(video)}/{{:08d}}.jpg", sized(frame, HD), FEW)
        write(
            f"raw/{labels.format(video)}/{{:08d}}.png",
            sized(of_kinds([0, 1, 1, 255, person, 0], person.dtype), HD),
            FEW,
        )
        Path(f"raw/{split}.txt").write_text(f"{video}\n")
    Path("raw/label_num_dic_final.json").write_text('{"wall": "1", "others": "0", "person": "61"}')
    new()
    assert splits() == {"0_wHveSGjXyDY": "train", "127_-hIVCYO4C90": "test"}
    assert_read(
        "0_wHveSGjXyDY", [None, "wall", "wall", None, "person"], [0, 0, 0, 0, 6100] if person > 255 else None, HD
    )


@pytest.mark.parametrize(("folder", "car"), [("GT/LABELS", "car"), ("truth", "class 8")])
def test_synthia_has_colours_of_16_bits(folder, car):
    write("raw/SYNTHIA-SEQS-01-DAWN/RGB/Stereo_Left/Omni_F/{:06d}.png", sized(frame, SYNTHIA))
    values = sized(
        of_kinds([(3, 0, 0), (2, 0, 0), (6, 0, 0), (15, 0, 0), (10, 900, 0), (8, 300, 0)], np.uint16), SYNTHIA
    )
    (labels := Path(f"raw/SYNTHIA-SEQS-01-DAWN/{folder}/Stereo_Left/Omni_F")).mkdir(parents=True)
    for t in range(20):
        cv2.imwrite(str(labels / f"{t:06d}.png"), values(t)[..., ::-1])
    assert palettes.load(new().source.palette).names()[8] == car
    (frames,) = read().values()
    np.testing.assert_array_equal(np.dstack([frames[5].label, frames[5].instance]), values(5)[..., :2])


@pytest.mark.parametrize("archive", ["raw", "raw/vkitti_2.0.3_{}"])
def test_virtual_kitti_names_its_colours(archive):
    rgb, classes, text = (Path(archive.format(one), "Scene01/clone") for one in ("rgb", "classSegmentation", "textgt"))
    text.mkdir(parents=True)
    colours = {"Road": (100, 60, 100), "Building": (140, 140, 140), "Tree": (0, 199, 0), "Sky": (90, 200, 255)}
    colours |= {"Undefined": (0, 0, 0), "Car": (255, 127, 80)}
    write(f"{rgb}/frames/rgb/Camera_0/rgb_{{:05d}}.jpg", sized(frame, KITTI))
    write(
        f"{classes}/frames/classSegmentation/Camera_0/classgt_{{:05d}}.png",
        sized(of_kinds([*colours.values()]), KITTI),
    )
    (text / "colors.txt").write_text(
        "Category r g b\n" + "".join(f"{n} {r} {g} {b}\n" for n, (r, g, b) in colours.items())
    )
    new()
    assert_read("Camera_0", colours, size=KITTI)


def test_davis_has_masks_and_a_sequence_that_shows_a_train():
    Path("raw/ImageSets/480p").mkdir(parents=True)
    mask = sized(lambda t: np.uint8(255 * (t < 8)) * (kinds(t) == 5), HD)  # the object leaves
    for split, names in {"train": ["bear", "train"], "val": ["cows"], "trainval": ["bear", "cows", "train"]}.items():
        lines = [
            f"/JPEGImages/480p/{name}/{t:05d}.jpg /Annotations/480p/{name}/{t:05d}.png \n"
            for name in names
            for t in FEW
        ]
        Path(f"raw/ImageSets/480p/{split}.txt").write_text("".join(lines))
    for name in names:
        write(f"raw/JPEGImages/480p/{name}/{{:05d}}.jpg", sized(frame, HD), FEW)
        write(f"raw/Annotations/480p/{name}/{{:05d}}.png", mask, FEW)
    assert new().segmentation.backend == "given"
    assert splits() == {"bear": "train", "train": "train", "cows": "test"}
    assert_read("cows", [*["background"] * 5, "object"], [0, 0, 0, 0, 0, 1], HD)


@pytest.mark.parametrize(
    ("draw", "names", "numbers"),
    [
        # CARLA
        (
            of_kinds([(1, 9, 7), (3, 80, 7), (9, 5, 90), (11, 0, 0), (12, 200, 0), (14, 2, 1)]),
            STREET,
            [0, 0, 0, 0, 200, 258],
        ),
        (of_kinds([7, 11, 21, 23, 24001, 26000], np.uint16), STREET, [0, 0, 0, 0, 24001, 26000]),
        (
            of_kinds([40000, 41000, 41000, 41000, 1, 2001], np.uint16),
            ["class 40", *["class 41"] * 3, "class 0"],
            [0, 0, 0, 0, 1],
        ),
        (of_kinds([(255, 0, 0), *[(0, 0, 0)] * 5]), ["colour 255 0 0", "colour 0 0 0"], None),  # a rider in Cityscapes
        # each class counts from 1
        (lambda t: np.dstack([objects(t) > 0, 0 * kinds(t), label(t)]), STREET, [0, 0, 0, 0, 1, 65535]),
        # CamVid has these ids, too
        (of_kinds([11, 6, 6, 4, 0, 8]), [f"class {id_}" for id_ in (11, 6, 6, 4, 0, 8)], None),
        (of_kinds([(200, 1, 30), *[(30, 30, 200)] * 5]), ["colour 200 1 30", "colour 30 30 200"], None),
    ],
)
def test_packings_of_other_data_sets(draw, names, numbers):
    write("raw/images/{}.png", frame)
    write("raw/labels/{}.png", draw)
    new()
    assert_read("images", names, numbers)


def with_colour_table(files):
    for file in files:
        with Image.open(file) as image:
            image.putpalette([level for index in range(256) for level in voc_colour(index)])
            image.save(file)


def test_the_unsupervised_masks_of_davis_are_objects():
    write("raw/DAVIS/JPEGImages/480p/bear/{:05d}.jpg", frame)
    write("raw/DAVIS/Annotations_unsupervised/480p/bear/{:05d}.png", objects)
    with_colour_table(Path("raw").rglob("*.png"))
    assert new().source.objects_tracked
    assert_read("bear", [*["background"] * 4, "object", "object"], [0, 0, 0, 0, 2, 1])


@pytest.mark.parametrize("frames", ["training/image_02", "images"])
def test_the_ignored_regions_of_mots_have_no_label(frames):
    write(f"raw/{frames}/0002/{{:06d}}.png", frame)
    write("raw/instances/0002/{:06d}.png", of_kinds([0, 10000, 0, 0, 2003, 1000], np.uint16))
    assert new().source.objects_tracked
    assert_read("0002", ["background", None, "background", "background", "pedestrian", "car"], [0, 0, 0, 0, 2003, 1000])


def test_vspw_keeps_its_names_despite_an_unknown_id_and_a_colour_table(capsys):
    for video in ("1_a", "2_b"):
        write(f"raw/data/{video}/origin/{{:08d}}.jpg", frame)
        write(f"raw/data/{video}/mask/{{:08d}}.png", of_kinds([0, 1, 253, 255, 61, 1]))
    with_colour_table(Path("raw/data/2_b").rglob("*.png"))
    Path("raw/label_num_dic_final.json").write_text('{"wall": "1", "others": "0", "person": "61"}')
    new()
    assert "id 253, so it means no label: you can change that in data/x.palette.yaml" in capsys.readouterr().err
    for video in ("1_a", "2_b"):
        assert_read(video, [None, "wall", None, None, "person"])


@pytest.mark.parametrize("option", ["", "--palette carla"])
def test_carla_keeps_its_names_despite_a_rock(option, capsys):
    write("raw/images/{}.png", frame)
    write("raw/labels/{}.png", of_kinds([(id_, 0, 0) for id_ in (1, 3, 9, 11, 29, 14)]))
    new(f"--task street {option}")
    assert ("id 29, so it is called class 29" in capsys.readouterr().err) == bool(option)
    assert_read("images", [*STREET[:4], "class 29" if option else "rock", "car"])


def test_own_classes_in_the_folders_of_davis_with_a_test_split_of_first_frames():
    for split in ("train", "val", "test"):
        write(f"raw/JPEGImages/480p/{split}/{{:05d}}.jpg", frame, FEW)
        write(f"raw/Annotations/480p/{split}/{{:05d}}.png", label, [0] if split == "test" else FEW)
    assert new("--task street --palette cityscapes").segmentation.backend == "given"
    assert splits() == {"train": "train", "val": "test"}
    assert_read("val", STREET)


def test_a_class_in_a_single_frame_is_found():
    write("raw/images/{:02d}.png", frame, range(44))
    write("raw/labels/{:02d}.png", lambda t: of_kinds([3, 1, 5, 0, 14 if t == 7 else 9, 8])(t), range(44))
    new()
    assert read()["images"][7].label.max() == 14


def car(t):
    return [t, 28, t + 16, 28, t + 16, 38, t, 38]


def test_coco_has_polygons_masks_and_a_file_for_each_split():
    write("raw/images/frame_{:06d}.png", frame, range(30))
    runs = coco_mask.encode(np.asfortranarray(kinds(0) == 4, np.uint8))
    Path("raw/annotations").mkdir()
    for split, times in {"train": range(20), "val": range(20, 30)}.items():
        outlines = [
            (t, *one) for t in times for one in ((7, [car(t)]), (2, runs | {"counts": runs["counts"].decode()}))
        ]
        content = {
            "categories": [{"id": 2, "name": "person"}, {"id": 7, "name": "car"}],
            "images": [{"id": t, "file_name": f"frame_{t:06d}.png", "width": 96, "height": 48} for t in times],
            "annotations": [
                {"image_id": t, "category_id": id_, "segmentation": outline, "attributes": {"track_id": id_ + 1}}
                for t, id_, outline in outlines
            ],
        }
        Path(f"raw/annotations/instances_{split}.json").write_text(json.dumps(content))
    assert palettes.load(new().source.palette).names() == {0: "background", 2: "person", 7: "car"}
    assert splits() == {"train": "train", "val": "test"}
    assert_read("val", [*["background"] * 4, "person", "car"], [0, 0, 0, 0, 3, 8], t=20)


def test_an_unrelated_json_file_may_have_any_encoding():
    write("raw/images/{}.png", frame)
    Path("raw/camera.json").write_text('{"place": "東京"}', encoding="shift_jis")
    assert new().source.labels is None


def test_yolo_has_no_file_for_a_frame_without_objects():
    for split in ("train", "valid"):
        write(f"raw/{split}/images/frame_{{:06d}}.png", frame, FEW)
        Path(f"raw/{split}/labels").mkdir()
        for t in range(9):
            Path(f"raw/{split}/labels/frame_{t:06d}.txt").write_text(
                " ".join(map(str, [0, *np.divide(car(t), [96, 48] * 4)]))
            )
    Path("raw/data.yaml").write_text("train: ../train/images\nval: ../valid/images\nnames: [car]\n")
    assert new().instances.backend == "given"
    assert splits() == {"train": "train", "valid": "test"}
    assert_read("valid", [*["background"] * 5, "car"], [0, 0, 0, 0, 0, 1])
    assert read()["valid"][9].label.min() == 1


@pytest.mark.parametrize("track", [1, 2, 7])
def test_yolo_lines_may_end_with_a_confidence_and_a_track(track):
    write("raw/images/{}.png", frame)
    Path("raw/labels").mkdir()
    for t in range(20):
        numbers = [0, *np.divide(car(t), [96, 48] * 4), 0.91, track]
        Path(f"raw/labels/{t}.txt").write_text(" ".join(f"{number:g}" for number in numbers))
    assert new().source.objects_tracked
    assert_read("images", [*["background"] * 5, "class 0"], [0, 0, 0, 0, 0, track])
    written = paths.PARAMS.read_text()
    assert "confidence_and_track" in written
    paths.PARAMS.write_text("".join(line for line in written.splitlines(True) if "confidence_and_track" not in line))
    assert_read("images", [*["background"] * 5, "class 0"], [0, 0, 0, 0, 0, track])


def test_a_yolo_outline_may_end_at_the_bottom_of_the_frame():
    Path("road.txt").write_text("0 0.4 0.5 0.6 0.5 0.9 1 0.1 1")
    assert not shape_files.have_confidence_and_track([Path("road.txt")])


def write_videos(*names):
    for name in names:
        Path("raw", name).parent.mkdir(parents=True, exist_ok=True)
        write_video(Path("raw", name), 30)


@pytest.mark.parametrize("options", ["--task edges", "--like edges"])
def test_folders_of_videos_give_the_split(options, capsys):
    write_videos("Training/a.mp4", "Validation/b.mp4")
    new(options)
    assert splits() == {"Training-a": "train", "Validation-b": "test"}
    write_video(Path("raw/Validation/b.mp4"), 31)
    older = {"source": {"sequences": None, "test_frames": 10}, "clips": {"frames": 20}}
    change_params(paths.PARAMS, {"datasets": {"x": older}})
    assert splits() == {"Training-a": "both", "Validation-b": "test"}
    Path("raw/mine.csv").write_text("sequence,split\nTraining/a.mp4,test\nValidation/b.mp4,train\n")
    change_params(paths.PARAMS, {"datasets": {"x": {"source": {"splits": "mine.csv"}}}})
    main(["check", "x"])
    assert "x trains on Validation-b of the published split val" in capsys.readouterr().out


def test_faceforensics_is_tested_on_val_as_in_the_paper():
    write_videos("train/original/a.mp4", "val/original/b.mp4", "test/original/c.mp4")
    new("--like faceforensics")
    change_params(paths.PARAMS, {"datasets": {"x": {"source": {"folders": ["train/original", "val/original"]}}}})
    assert splits() == {"a": "train", "b": "test"}


def test_a_test_split_alone_is_not_trained_on():
    write_videos("test/a.mp4")
    with pytest.raises(SystemExit, match="split test, which is not trained on"):
        new("--task edges")


def test_the_usual_shape_decides(capsys):
    for name, size in {"a": (48, 96), "b": (96, 48), "c": (96, 48)}.items():
        write(f"raw/{name}/{{}}.png", sized(frame, size))
    clips = new("--task edges").clips
    assert (clips.width, clips.height) == (96, 48)
    assert "cropped   to the shape of 96x48: a (48x96)" in capsys.readouterr().out


def test_quick_neither_reads_nor_hashes_the_sequences_that_it_leaves_out(monkeypatch, capsys):
    monkeypatch.setattr("pipeline.project.raw_data.sequence_table.QUICK_SEQUENCES", {"train": 2, "test": 1})
    for number in range(9):
        write(f"raw/{number}/{{}}.jpg", frame, range(20 if number in (2, 6) else 70))
    Image.new("RGB", (9, 9)).save("raw/0/5.jpg")  # reading it would fail
    new("--task edges --quick")
    assert "6 left out, because of --quick: 0, 1, 3 and 3 more" in capsys.readouterr().out
    assert {file[0] for file, sha256 in raw_files.read(paths.files_table("x")).items() if sha256} == {*"268/"}
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    main(["stage", "clips", "--dataset", "x"])
    assert [(row["split"], row["num_frames"]) for row in manifest.read_table(paths.clip_list("x"))] == [
        ("train", 20),
        ("train", 20),
        ("test", 60),
    ]


def test_the_guide_has_a_row_for_each_known_data_set():
    guide = (REPOSITORY / "docs/reference/inputs.md").read_text()
    assert [
        row.name for row in known_datasets.table() if f"| {row.name}" not in guide and row.palette != "carla_old"
    ] == []
