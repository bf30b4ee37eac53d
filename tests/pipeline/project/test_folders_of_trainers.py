"""Folders of videos as people bring them: with tables, control videos, similar names and stalls."""

from fractions import Fraction
from pathlib import Path

import av
import numpy as np
import pandas as pd
import pytest

import vid2vid
from pipeline import paths
from pipeline.__main__ import main
from pipeline.errors import InputError
from pipeline.io import manifest
from pipeline.params.file import load
from pipeline.preprocessing.clips.sources.frames import group_by_sequence
from tests.conftest import change_params
from tests.support.new_project import empty_project, new, splits  # noqa: F401
from tests.support.small_datasets import build
from tests.support.streets import frame
from tests.support.trainer_folders import roles, write

pytestmark = pytest.mark.slow

OPTIONS = "--task edges --size 96x48 --clip-frames 9 --fps 16"
NO_FLOW = {"optical_flow": {"backend": None}}


def captions():
    clips = vid2vid.open_dataset("x").clips
    return dict(zip(clips["sequence"], clips["caption"], strict=True))


def test_a_table_gives_captions_and_controls(capsys):
    write("a.mp4", "a_depth.mp4", "b.mp4", "c.mp4")
    Path("raw/metadata.csv").write_text("video,control_video,prompt\na.mp4,c.mp4,007\nb.mp4,,old")
    Path("raw/b.txt").write_text("corrected")
    new(OPTIONS)
    build("x", NO_FLOW)
    assert captions() == {"a": "007", "b": "corrected"}
    printed = capsys.readouterr()
    assert roles(printed.out)["metadata.csv"] == (1, "captions")
    assert "the depth maps are not used: there are none for b" in printed.err

    change_params(paths.PARAMS, {"datasets": {"x": {"source": {"maps": None}}}})
    for footage in ([], ["{name}.*"]):
        build("x", {"source": {"footage": footage, "maps": {}}})
        assert captions() == {"a": "007", "b": "corrected"}
    build("x", {"source": {"footage": ["{name}.mp4"]}})
    assert captions() == {"a": "007", "a_depth": "", "b": "corrected"}


def test_unused_tables_are_named(capsys):
    write("a.mp4")
    for name, text in {"a.txt": "", "README.txt": "", "scores.tsv": "a\t1", "sets.txt": "x train\ny test"}.items():
        Path("raw", name).write_text(text)
    new(OPTIONS)
    printed = capsys.readouterr()
    assert "looks like a split, but is not used: sets.txt;" in printed.err
    assert roles(printed.out)["scores.tsv"] == (1, "not used")


@pytest.mark.parametrize(
    ("table", "options"),
    [("video,fold\nann.mp4,0\nbob.mp4,1", OPTIONS), ("video,split\nv_ann.mp4,test\nv_bob.mp4,train", "--like edges")],
)
def test_an_unusable_split_stops_new_and_run_until_it_is_ignored(table, options, capsys):
    write("ann.mp4", "bob.mp4")
    Path("raw/notes.csv").write_text(table)
    with pytest.raises(SystemExit, match="notes.csv: .*--ignore-split notes.csv"):
        new(options)
    assert new(f"{options} --ignore-split notes.csv").source.ignore_splits == ["notes.csv"]
    assert {*splits()} == {"ann", "bob"} and "looks like a split" not in capsys.readouterr().err
    change_params(paths.PARAMS, {"datasets": {"x": {"source": {"ignore_splits": []}}}})
    with pytest.raises(SystemExit, match=r"source.ignore_splits: \['notes.csv'\]"):
        main(["run", "x", "--dry"])


def test_a_table_decides_what_is_footage_and_its_unclear_split_is_refused():
    write("river.mp4", "river_flow.mp4")
    Path("raw/metadata.csv").write_text("video,caption_en,is_test\nriver.mp4,a river,0\nriver_flow.mp4,it flows,1")
    with pytest.raises(SystemExit, match="metadata.csv: the split of river.mp4 is unclear"):
        new(OPTIONS)
    Path("raw/metadata.csv").write_text("video,caption_en\nriver.mp4,a river\nriver_flow.mp4,it flows")
    new(OPTIONS)
    assert {*splits()} == {"river", "river_flow"}


def test_an_exported_caption_is_unchanged():
    write("a.mp4")
    Path("raw/a.txt").write_text("-rf")
    new(OPTIONS)
    build("x", NO_FLOW)
    main(["export-dataset", "x", "out", "--videos"])
    assert set(pd.read_csv("out/metadata.csv")["caption"]) == {"-rf"}


def test_hmdb_has_the_split_as_a_number(capsys):
    write("walk/a.avi", "walk/b.avi", "walk/c.avi")
    Path("raw/walk_test_split1.txt").write_text("a.avi 1 \nb.avi 2 \nc.avi 0 \n")
    Path("raw/walk_test_split2.txt").write_text("a.avi 2 \nb.avi 0 \nc.avi 1 \n")
    new(OPTIONS)
    assert splits() == {"walk-a": "train", "walk-b": "test"}
    assert "is not used: walk_test_split2.txt;" in capsys.readouterr().err


def test_videos_with_similar_names_keep_names_of_their_own():
    write("Walk (1).mp4", "Walk [1].mp4", "clip.mp4", "clip.mov", "other.mp4")
    new(OPTIONS)
    before = {*splits()}
    write("clip.avi")
    assert len(before) == 5 and "other" in before and before < {*splits()}


def test_new_says_how_much_a_crop_loses(capsys):
    write("wide.mp4")
    new("--task edges --size 24x48 --clip-frames 9")
    printed = capsys.readouterr().out
    assert "loses 75% of wide" in printed and "--size 48x24" in printed


def test_a_gap_ends_a_shot_and_a_frozen_clip_is_listed(capsys):
    write("still.mp4", times=[0] * 9)
    with av.open("raw/stall.mkv", "w") as out:
        stream = out.add_stream("ffv1", rate=16, width=96, height=48, pix_fmt="bgr0")
        for t in range(18):
            picture = av.VideoFrame.from_ndarray(frame(t), format="rgb24")
            picture.pts, picture.time_base = t + 32 * (t >= 9), Fraction(1, 16)
            out.mux(stream.encode(picture))
    new(OPTIONS)
    build("x", NO_FLOW)
    windows = vid2vid.open_dataset("x", frames=9)
    assert windows.clips["clip"].tolist() == ["stall_000000", "stall_000041"]
    np.testing.assert_array_equal(np.concatenate([one["rgb"] for one in windows]), [frame(t) for t in range(18)])
    assert [row["clip"] for row in manifest.read_left_out(paths.stage("x", "clips"))] == ["still_000000"]

    build("x", {"clips": {"max_repeated": None}})
    main(["export-dataset", "x", "out", "--for", "diffusion"])
    assert "mostly repeat their frames: still_000000." in capsys.readouterr().out


@pytest.mark.parametrize("name", ["rgb", "caption", "edge"])
def test_a_data_set_that_changes_while_it_is_open_is_an_error(name):
    write("a.mp4")
    new(OPTIONS)
    build("x", NO_FLOW)
    windows = vid2vid.open_dataset("x", maps=[name])
    build("x", {})
    assert name in windows[0]  # the same results were written again
    if name == "rgb":
        write("a.mp4", times=range(1, 10))
    elif name == "caption":
        Path("raw/a.txt").write_text("new")
    build("x", {"edges": {"options": {"low": 50.0}}} if name == "edge" else {})
    with pytest.raises(InputError, match="has changed since it was opened"):
        windows[0]


def test_a_typed_entry_leaves_out_folders_of_maps():
    files = ["a/depth/0.png", "a/rgb/0.png"]
    source = load(paths.PARAMS).example("camvid").source.model_copy(update={"frames": ".", "labels": None})
    assert [*group_by_sequence(source, files)[0].values()] == [["a/rgb/0.png"]]
