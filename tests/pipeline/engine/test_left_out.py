"""Bad videos among good ones."""

import errno
from pathlib import Path
from unittest.mock import Mock

import av
import pytest

from flows.driver import dry_run
from pipeline import paths
from pipeline.engine import raw_scan, runner
from pipeline.engine.targets import Target
from pipeline.errors import BadFootage, InputError
from pipeline.io import images, manifest, video
from pipeline.preprocessing.clips.sources import Footage
from pipeline.project import new_from_footage
from pipeline.project.clip_length import choose_clips_and_test_frames
from pipeline.project.recipes import BUDGETS
from tests.conftest import IN_PROCESS, PARAMS_TEXT, change_params
from tests.support.raw_videos import CLIPS, write_video


@pytest.fixture
def raw(project):
    paths.PARAMS.write_text(PARAMS_TEXT)
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    Path("raw").mkdir()
    write_video(Path("raw/good.mp4"), 30)
    return Path("raw")


def run_clips():
    raw_scan.scan("mine")
    return runner.run("clips", "mine")


@pytest.mark.slow
def test_all_bad_videos_are_named_and_left_out_up_to_the_share(raw, capsys):
    write_video(raw / "short.mp4", 21)
    (raw / "empty.mp4").touch()
    (raw / "cut.mp4").write_bytes((raw / "good.mp4").read_bytes()[:3000])
    new_from_footage.run("mine", raw, "edges", quick=True)
    printed = capsys.readouterr().out
    assert all(
        words in printed
        for words in ("3 of 4 sequences", "short: has 21 frames", "empty.mp4: is empty", "cut.mp4: is ")
    )
    assert "1 computed, 0 reused, 0 failed" in str(run_clips())
    reasons = {row["clip"]: row["reason"] for row in manifest.read_left_out(paths.stage("mine", "clips"))}
    assert set(reasons) == {"cut", "empty", "short"} and reasons["empty"] == "empty.mp4: is empty"
    assert [step.is_outdated for step in dry_run([Target("clips", "mine")])] == [False]

    for share in (0.0, 0.5):
        change_params(paths.PARAMS, {"datasets": {"mine": {"clips": {"max_left_out": share}}}})
        stopped = run_clips()
        assert (stopped.reused, len(stopped.failed)) == (1, 3) and "clips.max_left_out to 0.75" in stopped.errors()


@pytest.mark.slow
@pytest.mark.parametrize("error", [OSError(errno.ENOSPC, "full"), MemoryError(), RuntimeError("a bug")], ids=repr)
def test_a_fault_of_the_machine_leaves_nothing_out(raw, monkeypatch, error):
    new_from_footage.run("mine", raw, "edges", quick=True)
    run_clips()
    write_video(raw / "later.mp4", 31)
    monkeypatch.setattr("pipeline.io.arrays.Writer.append", Mock(side_effect=error))
    assert [outcome.name for outcome in run_clips().failed] == ["later"]
    assert {row["sequence"] for row in manifest.read(paths.stage("mine", "clips"))} == {"good"}


@pytest.mark.parametrize(
    "error", [av.error.MemoryError(errno.ENOMEM, "Cannot allocate memory"), av.error.OSError(errno.ESTALE, "Stale")]
)
def test_a_file_that_the_machine_cannot_read_is_not_called_damaged(raw, monkeypatch, error):
    for function in ("av.open", "PIL.Image.open"):
        monkeypatch.setattr(function, Mock(side_effect=error))
    for read in (video.properties, images.read_size):
        with pytest.raises((InputError, OSError, MemoryError)) as raised:
            read(raw / "good.mp4")
        assert not isinstance(raised.value, BadFootage)


@pytest.mark.parametrize(("length", "shots"), [(1, ()), (15, ()), (22, ()), (150, tuple(range(12, 150, 12)))])
def test_an_unusual_video_does_not_shorten_the_clips_of_others(length, shots):
    usual = {name: Footage(iter(()), 150, "25/1") for name in "abc"}
    assert choose_clips_and_test_frames(
        {**usual, "d": Footage(iter(()), length, "25/1", shots=shots)}, BUDGETS["quick"], CLIPS
    ) == choose_clips_and_test_frames(usual, BUDGETS["quick"], CLIPS)
