"""`vid2vid run --sync` between clones, with folders as the git remote, the DVC remote and the source of the footage."""

import json
import os
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import chdir
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from queue import Queue
from threading import Thread
from unittest import mock

import numpy as np
import pytest

from flows import driver, environment, stage_locks
from flows.sync import git, synced_run, transfer, unattended
from pipeline import paths
from pipeline.__main__ import main
from pipeline.io import dvc_lock, video
from pipeline.params.file import load
from tests.conftest import AT_START, IN_PROCESS, REPOSITORY, change_params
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


def results_branches(lab):
    return sh(lab / "origin.git", "git branch --list 'results/*'").split()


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
    on_gpu = f"V2V_MACHINE_DEVICE=cuda PYTHONPATH={REPOSITORY}:{AT_START} {sys.executable} -m tests.gpu_path command"
    printed = sh(gpu, f"{on_gpu} run m --sync")
    assert "without a pull" in printed and "to the branch results/m/" in printed
    assert f"on commit {start}" in printed and f"as commit {upstream(lab)}" in printed
    assert printed.count("train@m: 1 computed") == 1 and '"operations": 0' not in printed
    assert sh(gpu, "git status --short") == "A  notes.txt\n" and not (gpu / "raw").exists()
    assert not results_branches(lab)

    end = upstream(lab)
    sync(laptop, "--no-training")
    sync(footage, PREPROCESS)
    assert upstream(lab) == end and "cuda" not in (laptop / "dvc.lock").read_text()
    assert (laptop / "reports/m/index.html").read_bytes() == (gpu / "reports/m/index.html").read_bytes()
    record = json.loads((laptop / "data/m/train/networks/made_by.json").read_text())
    assert (record["machine"]["device"], record["dataset"]["videos"]) == ("cuda", 2)
    assert not list((lab / "remote").rglob(dvc_lock.file_md5(lab / "bucket/1.mp4")[2:]))


def test_each_clone_continues_the_model_of_the_last_one(lab, capsys):
    footage, gpu, laptop = (lab / name for name in ("footage", "gpu", "laptop"))
    fine_tune, networks = "--stage train --fine-tune", Path("data/m/train/networks")
    with pytest.raises(SystemExit, match="m has no model here to continue: train one with `vid2vid run m`"):
        sync(gpu, fine_tune)
    sync(gpu, "--stage train")
    weights = (gpu / networks / "generator.safetensors").read_bytes()
    add_video(lab, 1)
    sync(footage, PREPROCESS)
    with mock.patch.object(driver, "prepare", side_effect=KeyboardInterrupt), pytest.raises(SystemExit):
        sync(gpu, fine_tune)
    assert sh(gpu, "git status --short") == "" and "Fine-tune m" in sh(lab / "origin.git", "git log -1")

    sync(laptop, fine_tune)  # it has neither the footage nor the start
    with chdir(laptop):
        p = load(paths.PARAMS).entry("m").train
    assert p.step_share == 0.25 and (laptop / p.initial_weights / "generator.safetensors").read_bytes() == weights
    record = json.loads((laptop / networks / "made_by.json").read_text())
    assert [ancestor["name"] for ancestor in record["ancestors"]] == [p.initial_weights]
    assert (len(record["initial_files"]), len(record["training_files"])) == (1, 2)
    end = upstream(lab)
    sync(laptop, fine_tune)
    assert upstream(lab) == end and sh(laptop, "git status --short") == ""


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
    [results] = results_branches(lab)
    assert f"only on the branch {results}" in capsys.readouterr().out and upstream(lab) == moved
    assert "1.mp4" in sh(lab / "origin.git", f"git show {results}:data/m.files.csv")
    sync(footage, PREPROCESS)
    assert upstream(lab) != moved and sh(footage, "git status --short") == ""
    assert results_branches(lab) == [results]


@pytest.mark.parametrize(
    ("command", "problem"),
    [
        ("git switch -q --detach", "needs a branch"),
        ("git remote remove origin", "has no upstream"),
        ("git switch -qc trial origin/main", "pulls from origin/main, .* `git push -u origin trial`"),
        ("git remote add fork ../fork.git && git config remote.pushDefault fork", "git push -u fork main"),
        ("git config remote.origin.push HEAD:refs/for/main", "redirects pushes to refs/for/main"),
        ("git config branch.main.remote file://a:SECRET@/missing", "^(?!.*SECRET).*needs a named remote"),
        ("echo '*.csv filter=lfs' > .gitattributes", "data/m.files.csv needs Git LFS"),
        (
            "echo '*.csv' > data/.gitignore && git rm -q data/*.csv && git commit -qm m && git push -q",
            r"must commit data/m.files.csv, .* data/.gitignore:1:\*.csv",
        ),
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


def test_a_cancelled_run_takes_in_new_settings(lab, capsys):
    with mock.patch.object(driver, "prepare", side_effect=KeyboardInterrupt), mock.patch.object(transfer, "pull"):
        with pytest.raises(SystemExit):
            sync(lab / "gpu")
        commit_settings(lab / "laptop", {"datasets": {"m": {"clips": {"width": 48}}}})
        with pytest.raises(SystemExit):
            sync(lab / "gpu")
    printed = capsys.readouterr().out
    assert "have changed on origin/main" in printed and f"Running on commit {upstream(lab)}" in printed


def test_a_protected_branch_gets_one_results_branch_until_it_is_merged(lab, capsys):
    footage, start = lab / "footage", upstream(lab)
    hook = lab / "origin.git/hooks/update"
    hook.write_text('#!/bin/sh\ntest "$1" != refs/heads/main\n')
    hook.chmod(0o755)
    add_video(lab, 1)
    for _ in range(2):
        sync(footage, "--stage clips")
        [results] = results_branches(lab)
        printed = capsys.readouterr()
        assert f"only on the branch {results}" in printed.out and "retrying" not in printed.err
    assert upstream(lab) == start
    assert "Superseded after" in max(footage.glob("runs/*.log"), key=os.path.getmtime).read_text().splitlines()[-1]

    sh(lab / "origin.git", f"git update-ref refs/heads/main {results}")
    sync(footage, "--stage clips")
    assert not results_branches(lab) and sh(footage, "git status --short") == ""


@pytest.mark.skipif(not shutil.which("git-lfs") and not os.environ.get("CI"), reason="Git LFS is not installed")
def test_lfs_files_reach_a_colleague_through_the_branch_that_git_would_push_to(lab, capsys):
    footage, laptop = lab / "footage", lab / "laptop"
    for clone in (footage, laptop):
        sh(clone, "git lfs install --local", f"git remote set-url origin file://{lab}/origin.git")
    sh(footage, "git switch -qc trial origin/main", "git config push.default upstream")
    sh(footage, "git lfs track '*.csv' dvc.lock", "git add .", "git commit -qm lfs", "git push -q")
    add_video(lab, 1)
    sync(footage, "--stage clips")
    assert "Pushed the results to origin/main" in capsys.readouterr().out
    assert "1.mp4" in sh(laptop, "git pull -q", "cat data/m.files.csv")
    assert sh(footage, "git status --short") == ""


def test_a_stage_that_was_committed_without_a_push_reaches_the_other_clones(lab):
    sh(lab / "footage", "vid2vid run m --stage optical_flow --recompute optical_flow")
    sh(lab / "footage", "git commit -qam flow", "git push -q")
    unpushed = lab / "footage/data/m/optical_flow/manifest.csv"
    sync(lab / "footage", "--stage clips")
    sync(lab / "laptop", "--stage optical_flow")
    assert (lab / "laptop/data/m/optical_flow/manifest.csv").read_text() == unpushed.read_text()


def test_a_new_branch_of_a_shallow_clone_can_sync(lab):
    sh(lab, f"git clone -q --depth 1 file://{lab}/origin.git shallow")
    sh(lab / "shallow", IDENTITY, "git switch -qc trial", "git push -qu origin trial")
    add_video(lab, 1)
    sync(lab / "shallow", "--stage clips")
    assert "1.mp4" in sh(lab / "origin.git", "git show trial:data/m.files.csv")


def test_a_branch_named_results_does_not_block_the_results(lab):
    sh(lab / "origin.git", "git branch results", "git config receive.hideRefs refs/heads/main")  # protects main
    add_video(lab, 1)
    sync(lab / "footage", "--stage clips")
    [results] = sh(lab / "origin.git", "git branch --list 'vid2vid-results/m/*'").split()
    assert "1.mp4" in sh(lab / "origin.git", f"git show {results}:data/m.files.csv")


@pytest.fixture
def failing_server(monkeypatch):
    """Yields a URL with a password. The first part of a request's path is the status of the answer, or `stall`."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            status = self.path.split("/")[1]
            if status == "stall":
                self.rfile.read()  # until the client has ended
            else:
                self.send_error(int(status))

        do_HEAD = do_GET

    monkeypatch.setattr(unattended, "RETRY_DELAYS", (0,))
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, args=[0.01]).start()
        yield f"http://a:SECRET@127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.mark.parametrize(("status", "retries"), [(503, 1), (403, 0)])
def test_only_network_failures_are_retried_and_no_token_is_shown(lab, failing_server, capsys, status, retries):
    sh(lab / "gpu", f"git remote set-url origin {failing_server}/{status}/?token=SECRET")
    with pytest.raises(SystemExit, match=r"^(?!.*SECRET).*cannot fetch from origin"):
        sync(lab / "gpu")
    warnings = [line for line in capsys.readouterr().err.splitlines() if "retrying" in line]
    assert len(warnings) == retries and "SECRET" not in str(warnings)


def test_git_asks_the_script_of_a_worker_for_its_token(lab, failing_server, monkeypatch):
    script = lab / "askpass"
    script.write_text(f'#!/bin/sh\necho "$1" > {lab}/asked\necho token\n')
    script.chmod(0o755)
    monkeypatch.setenv("GIT_ASKPASS", str(script))
    sh(lab / "gpu", f"git remote set-url origin {failing_server.replace(':SECRET', '')}/401/")
    with pytest.raises(SystemExit, match="Authentication failed"):
        sync(lab / "gpu")
    assert (lab / "asked").read_text().startswith("Password for")


def test_a_stalled_transfer_is_stopped_and_retried(lab, failing_server, monkeypatch):
    gpu = lab / "gpu"
    sh(gpu, f"dvc remote modify --local lab url {failing_server}/stall")
    monkeypatch.setattr(unattended, "STALL_SECONDS", 3)
    with mock.patch.object(unattended, "log") as log:
        log.warn.side_effect = lambda _: (gpu / ".dvc/config.local").unlink()  # the remote is back
        sync(gpu, "--stage clips")
    assert "without progress" in log.warn.call_args.args[0] and (gpu / "data/m/clips").is_dir()


def test_a_link_that_became_a_folder_is_committed_and_its_files_survive_a_restore(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    start = ("git init -q", "git config user.name test", "git config user.email test@example.invalid", "mkdir page")
    sh(tmp_path, *start, "ln -s ../output page/media", "git add .", "git commit -qm Link", "rm page/media")
    sh(tmp_path, "mkdir page/media", "ln -s ../../output/a page/media/a", "echo mine > page/media/notes.txt")
    files = [*git.removed_links([Path("page")]), "page/media/a"]
    assert git.git("ls-tree", "-r", "--name-only", git.commit_files(files, "Links")).split() == ["page/media/a"]
    git.restore(files)
    assert [file.name for file in Path("page/media").iterdir()] == ["notes.txt"]
