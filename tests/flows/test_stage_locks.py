"""Claims in DVC's file rwlock. DVC's own function reads and writes the same file."""

import json
import os
from contextlib import nullcontext
from pathlib import Path

import psutil
import pytest
from dvc.fs import localfs
from dvc.lock import LockError
from dvc.rwlock import rwlock

from flows import stage_locks
from flows.stage_locks import DVC_TMP, RWLOCK, FilesInUse
from pipeline import paths
from pipeline.engine.targets import Target

CLIPS, EDGES = Target("clips", "a"), Target("edges", "a")
NO_SUCH_PROCESS = 2**22 + 1


@pytest.fixture(autouse=True)
def empty_project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(stage_locks, "HANDOVER_SECONDS", 0.0)
    paths.PARAMS.touch()
    DVC_TMP.mkdir(parents=True)


def claiming(target: Target):
    read = [str(CLIPS.folder.absolute())] if target == EDGES else []
    return stage_locks.claiming(target, read, [str(target.folder.absolute())], nullcontext)


def leave_claim(pid: int, cmd: str, path: Path = CLIPS.folder) -> None:
    RWLOCK.write_text(json.dumps({"write": {str(path.absolute()): {"pid": pid, "cmd": cmd}}}))


def owners() -> list[str]:
    return [owner["cmd"] for owner in json.loads(RWLOCK.read_text())["write"].values()]


@pytest.mark.parametrize("text", ["", '{"write": {"/a": {"pi', "[]", "\0\0"])
def test_a_damaged_file_is_mended_so_that_dvc_reads_it(text):
    RWLOCK.write_text(text)
    with (
        claiming(CLIPS),
        pytest.raises(LockError, match="vid2vid, for clips@a"),
        rwlock(str(DVC_TMP), localfs, "dvc", [str(CLIPS.folder.absolute())], [], False),
    ):
        pass
    assert owners() == []


@pytest.mark.parametrize("pid", [os.getpid(), os.getppid(), NO_SUCH_PROCESS], ids=["own", "reused", "unused"])
@pytest.mark.parametrize("cmd", ["vid2vid, for clips@a", "/bin/dvc repro clips@a"])
def test_the_claim_of_an_ended_run_is_removed_whoever_has_its_process_id(pid, cmd):
    leave_claim(pid, cmd)
    with claiming(EDGES):
        assert owners() == ["vid2vid, for edges@a"]


@pytest.mark.parametrize("pid", [os.getpid(), NO_SUCH_PROCESS], ids=["own", "unused"])
@pytest.mark.parametrize("cmd", ["vid2vid, for clips@a", "/bin/dvc repro clips@a"])
def test_a_live_run_on_another_machine_keeps_its_claim(pid, cmd):
    leave_claim(pid, cmd, CLIPS.folder / "manifest.csv")
    with stage_locks.file_lock(CLIPS.folder), pytest.raises(FilesInUse, match="is busy"), claiming(EDGES):
        pass
    assert owners() == [cmd]


def test_a_live_command_of_dvc_keeps_its_claim():
    leave_claim(os.getppid(), " ".join(psutil.Process().parent().cmdline()))
    with pytest.raises(FilesInUse), claiming(CLIPS):
        pass


def test_a_live_run_keeps_its_stage_if_the_file_is_emptied():
    with claiming(CLIPS):
        RWLOCK.write_text("")
        with pytest.raises(FilesInUse, match="another run computes clips@a"), claiming(CLIPS):
            pass


def test_a_dvc_that_has_gone_on_to_its_next_stage_meanwhile_keeps_its_claim(monkeypatch):
    leave_claim(NO_SUCH_PROCESS, "dvc repro")
    monkeypatch.setattr("time.sleep", lambda seconds: leave_claim(NO_SUCH_PROCESS, "dvc repro", EDGES.folder))
    with pytest.raises(FilesInUse, match="data/a/edges is busy"), claiming(EDGES):
        pass
