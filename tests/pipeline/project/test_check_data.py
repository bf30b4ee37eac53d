"""Tests of `vid2vid check`."""

import shutil

import pytest

from pipeline import paths
from pipeline.errors import InputError
from pipeline.project import check_data
from tests.conftest import change_params
from tests.support.labelled_footage import footage  # noqa: F401

pytestmark = pytest.mark.slow


def test_valid_folder_without_test_sequences(footage, capsys):  # noqa: F811
    change_params(paths.PARAMS, {"datasets": {"mine": {"source": {"test_groups": [], "test_frames": 0}}}})
    assert check_data.run("mine") == 0
    printed = capsys.readouterr().out
    assert "12 sequences, from 240 of 240 files" in printed
    assert "warning: mine has no sequence for testing" in printed


def test_all_problems_are_listed(footage, capsys):  # noqa: F811
    for n in range(12):
        (footage / f"labels/seq{n:02d}/1.png").rename(footage / f"labels/seq{n:02d}/x.png")
    assert check_data.run("mine") == 1
    lines = capsys.readouterr().out.splitlines()
    assert [line[:5] for line in lines[:12]] == [f"seq{n:02d}" for n in range(12)]
    assert "labels/seq00/x.png" in lines[0]


def test_empty_and_unreadable_files_are_listed(footage, capsys):  # noqa: F811
    (footage / "frames/seq00/0.png").write_bytes(b"")
    (footage / "frames/seq01/0.png").write_bytes(b"no image")
    (footage / "frames/seq02/1.png").write_bytes(b"")
    assert check_data.run("mine") == 1
    printed = capsys.readouterr().out
    assert printed.count("seq00") == 1 and "frames/seq00/0.png: is empty\n" in printed
    assert "frames/seq02/1.png: is empty\n" in printed
    assert "frames/seq01/0.png: is not a readable image" in printed


def test_clips_longer_than_the_footage(footage, capsys):  # noqa: F811
    paths.PARAMS.write_text(paths.PARAMS.read_text().replace("  frames: 10\n", "  frames: 12\n"))
    assert check_data.run("mine") == 1
    problem = "seq00: the longest shot for the split train has 10 frames, but clips.frames is 12: set it to 10 or less"
    assert f"{problem}\n" in capsys.readouterr().out


def test_recordings_and_crops_that_do_not_fit(footage, capsys):  # noqa: F811
    for t in range(10):  # two recordings in one folder
        (footage / f"frames/seq00/{t}.png").rename(footage / f"frames/seq00/drive{t // 5}_{t % 5:04d}.png")
        (footage / f"labels/seq00/{t}.png").rename(footage / f"labels/seq00/drive{t // 5}_{t % 5:04d}.png")
    assert check_data.run("mine") == 1
    assert "seq00: the longest shot for the split train has 5 frames" in capsys.readouterr().out
    paths.PARAMS.write_text(paths.PARAMS.read_text().replace("  crop: null\n", "  crop: [16, 16]\n", 1))
    assert check_data.run("mine") == 1
    assert "seq01: clips.crop is 16x16, but the frames are only 8x6" in capsys.readouterr().out


def test_empty_or_missing_folder_raises(footage):  # noqa: F811
    shutil.rmtree(footage)
    with pytest.raises(InputError, match=r"raw is not a folder"):
        check_data.run("mine")
    footage.mkdir()
    with pytest.raises(InputError, match="frames footage in raw"):
        check_data.run("mine")
