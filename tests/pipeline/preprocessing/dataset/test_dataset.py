from dataclasses import replace
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from pipeline import params, paths
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.io.split_table import read_index
from pipeline.preprocessing.clips.clip_table import class_shares
from pipeline.preprocessing.dataset import dataset
from tests.support import mapped_clips
from tests.support.mapped_clips import MappedClips


def run(clips: MappedClips, split: str = "train", exclude: list[str] | None = None) -> Path:
    p, out = params.Dataset(exclude=exclude or [], min_frames=4), clips.folder("dataset")
    dataset.run_split(
        split,
        clips.folder("clips"),
        optical_flow=clips.folder("optical_flow"),
        p=p,
        maps=clips.maps(),
        context=StageContext(out),
    )
    return out


@pytest.mark.parametrize("has", [{"face"}, {"iuv", "points"}, {"canny", "labels"}])
def test_the_longest_part_without_a_gap_is_used(has, tmp_path):
    clips = MappedClips(tmp_path, has)
    clips.add("whole", "train", 3)  # may be shorter than min_frames
    clips.add("cut", "train", 9, missing=[1, 8])
    clips.add("gone", "train", 8, missing=[3, 7])
    out = run(clips)
    assert read_index(out, "train")[["clip", "start", "num_frames"]].values.tolist() == [["whole", 0, 3], ["cut", 2, 6]]
    reason = "only 3 frames in a row show a face or person; dataset.min_frames is 4"
    assert pd.read_csv(paths.clips_left_out(out)).values.tolist() == [["gone", "train", 8, reason]]
    assert (out / "train_classes.csv").exists() == ("labels" in has)


def test_class_shares_are_those_of_the_used_frames(tmp_path):
    clips = MappedClips(tmp_path, {"labels", "face"})
    clips.add("a", "train", 9, missing=[0, 1])
    out = run(clips)
    label = arrays.reading(clips.folder("segmentation") / "a" / "segmentation.zip")["label"][2:]
    shares = pd.read_csv(out / "train_classes.csv").set_index("id")["share"]
    assert shares[8] == pytest.approx((label == 8).mean(), abs=1e-6)


def test_a_class_name_is_no_formula(tmp_path, monkeypatch):
    first, *others = mapped_clips.PALETTE.classes
    palette = replace(mapped_clips.PALETTE, classes=(replace(first, name="=1+1"), *others))
    monkeypatch.setattr(mapped_clips, "PALETTE", palette)
    clips = MappedClips(tmp_path, {"labels"})
    clips.add("a", "train", 4)
    table = run(clips) / "train_classes.csv"
    assert pd.read_csv(table)["class"][0] == "'=1+1" and class_shares(table)["=1+1"] > 0


def test_maps_that_are_blank_in_all_training_clips_stop_the_run(tmp_path):
    clips = MappedClips(tmp_path, {"canny"})

    def add(name, *, edge_in=()):
        clips.add(name, "train", 4)
        file = clips.folder("edges") / name / "edges.zip"
        stored = arrays.reading(file)
        edge, attributes = np.zeros_like(stored["edge"][:]), stored.attributes
        edge[[*edge_in], 3, 5] = 255
        arrays.close_files()
        arrays.write(file, attributes, edge=edge)

    add("dim")
    with pytest.raises(InputError, match="blank in all training clips.*lower the thresholds of canny"):
        run(clips)
    add("lamp", edge_in=[3])
    assert read_index(run(clips), "train")["clip"].tolist() == ["dim", "lamp"]


def test_excluded_clips_are_left_out(tmp_path):
    clips = MappedClips(tmp_path, {"iuv"})
    clips.add("a", "train", 6)
    clips.add("b", "train", 6)
    clips.add("c", "test", 6, missing=list(range(6)))
    assert read_index(run(clips, exclude=["a"]), "train")["clip"].tolist() == ["b"]
    with pytest.raises(InputError, match="dataset.exclude: there is no clip d"):
        run(clips, exclude=["d"])
    with pytest.raises(InputError, match="there are no test clips"):
        run(clips, "test", exclude=["c"])
    with pytest.raises(InputError, match="all test clips are left out; the first is c: only 0 frames in a row"):
        run(clips, "test")


def test_clips_with_different_maps_or_sizes_are_rejected(tmp_path):
    face, canny = MappedClips(tmp_path, {"face"}), MappedClips(tmp_path, {"canny"})
    face.add("a", "train", 6)
    canny.rows = face.rows
    canny.add("b", "train", 6)
    with pytest.raises(InputError, match="b: the maps are edges, but those of a are face sketches"):
        run(face)
    face.write("a", "edges", "edges", {}, [{"edge": np.zeros((32, 48, 15), np.uint8)}])
    with pytest.raises(
        InputError, match=r"a: edge of edges has shape \(1, 32, 48\), but the frames have \(6, 32, 48\)"
    ):
        run(face)
