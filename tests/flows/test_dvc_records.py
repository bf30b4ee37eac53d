"""The recorder writes the dvc.lock that DVC itself would write."""

import os
import threading
from pathlib import Path

import pytest
from dvc.dvcfile import Lockfile
from dvc.repo import Repo
from dvc_data.hashfile import hash as dvc_hash

from flows.dvc_records import LARGE_FILE_BYTES, Recorder
from flows.stage import _locking_files
from pipeline.engine.targets import Target
from tests.flows.tiny_project import DATASET
from tests.support.stored_projects import FILM

pytestmark = pytest.mark.slow

STORED = (FILM.folder / "dvc.lock").read_text().partition("  optical_flow@")[0]
ANCHORS = "  a:\n    cmd: &id001\n    - echo\n  b:\n    cmd: *id001\n"


@pytest.mark.parametrize(
    "before",
    ["schema: '2.0'\nstages: {}\n", STORED, STORED + ANCHORS, f"# a comment\n{STORED}", STORED.replace("\n", "\r\n")],
    ids=["empty", "stored", "anchors", "comment", "CRLF"],
)
def test_the_lock_file_is_that_of_dvc_after_every_stage(project, monkeypatch, before):
    monkeypatch.chdir(project.root)
    ours, theirs = Path("dvc.lock"), Path("expected.lock").absolute()
    for file in (ours, theirs):
        file.write_text(before)
    recorder = Recorder()
    for number, stage in enumerate(["clips", "segmentation", "clips"]):
        target = Target(stage, DATASET)
        with recorder.recording(target):
            target.folder.mkdir(parents=True, exist_ok=True)
            (target.folder / str(number)).write_text("result")
        Lockfile(recorder._repo, str(theirs)).dump_stages(recorder._unwritten)
        recorder.write()
        assert ours.read_bytes() == theirs.read_bytes()
    assert Recorder().is_recorded(target)


@pytest.mark.parametrize("is_under_dvc", [False, True])
def test_large_results_are_hashed_once_and_in_other_threads(project, monkeypatch, is_under_dvc):
    monkeypatch.chdir(project.root)
    target, threads, file_md5 = Target("clips", DATASET), [], dvc_hash.file_md5

    def noting_thread(file, *more, **named):
        if not file.startswith("memory:") and Path(file).stat().st_size > LARGE_FILE_BYTES:
            threads.append(threading.current_thread())
        return file_md5(file, *more, **named)

    monkeypatch.setattr(dvc_hash, "file_md5", noting_thread)
    with _locking_files(target) if is_under_dvc else (recorder := Recorder()).recording(target):
        for clip in "abc":
            (target.folder / clip).mkdir(parents=True)
            (target.folder / clip / "frames.zip").write_bytes(os.urandom(LARGE_FILE_BYTES + 1))
    if is_under_dvc:
        Repo().commit(str(target), force=True)
    else:
        recorder.write()
    assert Recorder().is_recorded(target)
    assert len(threads) == 3 and threading.main_thread() not in threads
