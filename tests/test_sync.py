"""`vid2vid run --sync` between clones, with folders as the git remote, the DVC remote and the source of the footage."""

import json
import os
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import chdir
from pathlib import Path
from queue import Queue
from unittest import mock

import numpy as np
import pytest

from flows import driver, environment, stage_locks
from flows.sync import synced_run, transfer
from pipeline.__main__ import main
from pipeline.io import dvc_lock, video
from tests.conftest import IN_PROCESS, REPOSITORY, change_params
from tests.support.streets import frame
from tests.support.teams import TINY, sh

pytestmark = pytest.mark.slow

IDENTITY = "git config user.name a && git config user.email a@example.org"
PREPROCESS = "--stage dataset"


def add_video(lab, number):
    frames = [np.roll(frame(t), 20 * number + t, axis=1) for t in range(20)]
    video.write_mp4(lab / f"bucket/{number}.mp4", frames, "10/1", 20)


def sync(clone, options=""):
    with chdir(clone), mock.patch.dict(os.environ, {environment.API_URL: "", "GIT_CONFIG_GLOBAL": os.devnull}):
        main(f"run m --sync {options}".split())


def upstream(lab):
    return sh(lab / "origin.git", "git rev-parse --short=8 main").strip()


def commit_settings(clone, changes):
    change_params(clone / "params.yaml", changes)
    sh(clone, "git commit -qam settings", "git pull -q --rebase", "git push -q")


@pytest.fixture(scope="module")
def preprocessed(tmp_path_factory):
    """All remotes have relative paths, so a test can work in a copy."""
    lab = tmp_path_factory.mktemp("lab")
    sh(lab, "mkdir bucket footage", "git init -q --bare -b main origin.git")
    add_video(lab, 0)
    footage = lab / "footage"
    sh(footage, "git init -q -b main", IDENTITY, "dvc init -q", "dvc import-url -q ../bucket raw")
    sh(footage, "vid2vid new raw --task edges --quick --resolution low --name m", "dvc remote add -d lab ../remote")
    change_params(footage / "params.yaml", {"machine": IN_PROCESS, "datasets": {"m": TINY}})
    sh(footage, "git add .", "git commit -qm m", "git remote add origin ../origin.git", "git push -qu origin main")
    sync(footage, PREPROCESS)
    for name in ("gpu", "laptop"):
        sh(lab, f"git clone -q origin.git {name}", f"cd {name}", IDENTITY, "git remote set-url origin ../origin.git")
    return lab


@pytest.fixture
def lab(preprocessed, tmp_path):
    return shutil.copytree(preprocessed, tmp_path / "lab")


def test_a_new_video_becomes_a_report_although_the_branch_moves(lab, capsys):
    footage, gpu, laptop = (lab / name for name in ("footage", "gpu", "laptop"))
    sync(gpu, "--stage train")
    add_video(lab, 1)
    sync(footage, PREPROCESS)
    with pytest.raises(SystemExit, match="may not train: the training data has 1 new video"):
        sync(laptop, "--no-training")

    with mock.patch.object(driver, "prepare", side_effect=KeyboardInterrupt), pytest.raises(SystemExit):
        sync(gpu)
    start = upstream(lab)
    commit_settings(laptop, {"machine": {"workers_per_gpu": 3}})
    sh(gpu, "echo mine > notes.txt", "git add notes.txt")
    on_gpu = f"V2V_MACHINE_DEVICE=cuda PYTHONPATH={REPOSITORY} {sys.executable} -m tests.gpu_path command"
    printed = sh(gpu, f"{on_gpu} run m --sync")
    assert "without a pull" in printed and "to the branch results/m/" in printed
    assert f"on commit {start}" in printed and f"as commit {upstream(lab)}" in printed
    assert printed.count("train@m: 1 computed") == 1 and '"operations": 0' not in printed
    assert sh(gpu, "git status --short") == "A  notes.txt\n" and not (gpu / "raw").exists()

    end = upstream(lab)
    sync(laptop, "--no-training")
    sync(footage, PREPROCESS)
    assert upstream(lab) == end and "cuda" not in (laptop / "dvc.lock").read_text()
    assert (laptop / "reports/m/index.html").read_bytes() == (gpu / "reports/m/index.html").read_bytes()
    record = json.loads((laptop / "data/m/train/networks/made_by.json").read_text())
    assert (record["machine"]["device"], record["dataset"]["videos"]) == ("cuda", 2)
    assert not list((lab / "remote").rglob(dvc_lock.file_md5(lab / "bucket/1.mp4")[2:]))


def test_a_failed_push_is_finished_and_other_settings_leave_a_results_branch(lab, capsys):
    footage, start = lab / "footage", upstream(lab)
    add_video(lab, 1)
    sh(lab, "mv remote unmounted", "touch remote")
    with mock.patch.object(transfer, "pull"), pytest.raises(SystemExit, match=r"`dvc push` failed.*To abandon"):
        sync(footage, PREPROCESS)
    assert upstream(lab) == start

    sh(lab, "rm remote", "mv unmounted remote")
    commit_settings(lab / "laptop", {"datasets": {"m": {"clips": {"width": 48}}}})
    moved = upstream(lab)
    sync(footage, PREPROCESS)
    results = sh(lab / "origin.git", "git branch --list 'results/m/*'").strip()
    assert f"only on the branch {results}" in capsys.readouterr().out and upstream(lab) == moved
    assert "1.mp4" in sh(lab / "origin.git", f"git show {results}:data/m.files.csv")
    sync(footage, PREPROCESS)
    assert upstream(lab) != moved and sh(footage, "git status --short") == ""


@pytest.mark.parametrize(
    ("command", "problem"),
    [
        ("git switch -q --detach", "needs a branch"),
        ("git remote remove origin", "has no upstream"),
        ("mv ../remote ../unmounted", "mount its drive"),
        ("git config --unset user.email", "needs a git identity"),
        ("dvc remote remove lab && git commit -qam m && git push -q", "needs a default DVC remote"),
        ("echo >> params.yaml", "commit and push params.yaml"),
        ("git commit -qm mine --allow-empty", "commits that are not pushed"),
        ("echo mine > raw/notes.txt", "would delete .*notes.txt"),
    ],
)
def test_a_clone_that_cannot_sync_stops_before_any_work(lab, monkeypatch, command, problem):
    for name in ("EMAIL", "GIT_AUTHOR_EMAIL", "GIT_COMMITTER_EMAIL"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("GIT_CONFIG_NOSYSTEM", "1")
    add_video(lab, 1)
    sh(lab / "footage", command)
    with pytest.raises(SystemExit, match=problem):
        sync(lab / "footage", PREPROCESS)
    assert not (lab / "footage/raw/1.mp4").exists() and not (lab / "footage" / synced_run.UNFINISHED).exists()


def test_nothing_is_pulled_by_a_dry_run_or_under_a_running_stage(lab, monkeypatch):
    add_video(lab, 1)
    sync(lab / "footage", f"{PREPROCESS} --dry")
    monkeypatch.chdir(lab / "footage")
    said = Queue()
    monkeypatch.setattr(stage_locks.log, "say", said.put)
    run = synced_run.SyncedRun([driver.Target("clips", "m")])
    with ThreadPoolExecutor(1) as thread, stage_locks.using_workspace():
        pulling = thread.submit(run.begin)
        assert said.get(timeout=60) == "waiting for the other runs in this clone to end"
        assert not Path("raw/1.mp4").exists()
    pulling.result()
    assert Path("raw/1.mp4").exists()


def test_a_clone_recovers_from_wrong_settings_and_from_another_unfinished_run(lab, capsys):
    gpu, laptop = lab / "gpu", lab / "laptop"
    commit_settings(laptop, {"unknown": 1})
    with pytest.raises(SystemExit, match="unknown section"):
        sync(gpu)
    sh(laptop, "git revert --no-edit HEAD", "git push -q")
    (gpu / synced_run.UNFINISHED).write_text('{"run": "train@other on the branch main"}')
    sh(gpu, "mkdir raw", "cp ../bucket/0.mp4 raw/old.mp4")
    with pytest.raises(SystemExit, match=r"differs from the preprocessed one in 0\.mp4"):
        sync(gpu)
    assert "abandoning the unfinished synced run up to train@other" in capsys.readouterr().err
