from pathlib import Path

import numpy as np

from pipeline import params
from pipeline.io import palettes
from pipeline.preprocessing.clips.sources import open_sequence
from pipeline.preprocessing.clips.sources.apolloscape import PUBLISHED_IDS
from tests.support.raw_folder import footage, grey, ids, sequences_by_name, split_of, write

SOURCE = params.Apolloscape(kind="apolloscape", path=".")
TIMES = ["061559861", "061600000", "061600139", "061603000"]
"""There are almost 3 s before the last frame."""


def write_record(root: Path, sequence: str, road: str = "road01_ins") -> None:
    """The labels show two cars, a group of cars, void and road."""
    label, instance = ids(49), ids(0, np.uint16)
    label[0, :4], instance[0, :4] = (33, 33, 161, 255), (33001, 33002, 161, 33003)
    camera = sequence[-1]
    for t, time in enumerate(TIMES):
        name = f"170908_{time}_Camera_{camera}"
        write(
            root,
            {
                f"{road}/ColorImage/{sequence}/{name}.jpg": grey(20 * t),
                f"{road}/Label/{sequence}/{name}_bin.png": label,
            },
        )
        if road.endswith("_ins"):
            write(root, {f"{road}/Label/{sequence}/{name}_instanceIds.png": instance})


def test_splits_by_record_number(tmp_path):
    for sequence in ("Record001/Camera 5", "Record001/Camera 6", "Record002/Camera 5"):
        write_record(tmp_path, sequence)
    assert split_of(SOURCE, tmp_path) == {
        "road01_ins-Record001-Camera_5": 0,
        "road01_ins-Record001-Camera_6": 0,
        "road01_ins-Record002-Camera_5": "all",
    }


def test_frame_rate_and_shots_from_file_names(tmp_path):
    write_record(tmp_path, "Record001/Camera 5")
    (found,) = footage(SOURCE, tmp_path).values()
    assert (found.frames_per_second, found.shots) == ("1000/139", (3,))


def test_frames_have_labels_and_single_objects(tmp_path):
    write_record(tmp_path, "Record001/Camera 5")
    write_record(tmp_path, "Record002/Camera 5", "road02_seg")
    (tmp_path / f"road01_ins/Label/Record001/Camera 5/170908_{TIMES[1]}_Camera_5_bin.png").unlink()
    with_instances, without = footage(SOURCE, tmp_path).values()
    frames = list(with_instances.frames)
    assert [round(frame.rgb.mean()) for frame in frames] == [0, 20, 40, 60]
    assert (
        [frame.label is not None for frame in frames]
        == [frame.instance is not None for frame in frames]
        == [True, False, True, True]
    )
    names = palettes.load("apolloscape").names() | {255: "void"}
    assert [names[id_] for id_ in frames[3].label[0, :5].tolist()] == ["car", "car", "car", "void", "road"]
    assert frames[3].instance[0, :5].tolist() == [33001, 33002, 0, 0, 0]
    assert next(without.frames).instance is None


def test_label_ids():
    published = [
        *range(2),
        17,
        *range(33, 41),
        *range(161, 169),
        49,
        50,
        *range(65, 68),
        *range(81, 87),
        *range(97, 101),
        113,
    ]
    assert sorted(id_ for group in PUBLISHED_IDS for id_ in group) == sorted(published)
    palette = palettes.load("apolloscape")
    assert len(PUBLISHED_IDS) == len(palette.classes) == 27 and len(palette.learned) == 22
    assert [PUBLISHED_IDS[id_][0] for id_ in palette.things] == list(range(33, 41))


def test_other_files_are_ignored(tmp_path):
    write(tmp_path, {"road01_ins/ColorImage/Record001/Camera 5/copy.jpg": grey(0)})
    write_record(tmp_path, "Record001/Camera 5")
    (sequence,) = sequences_by_name(SOURCE, tmp_path).values()
    assert open_sequence(sequence, tmp_path).num_frames == len(TIMES)
