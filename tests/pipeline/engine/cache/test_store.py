import errno
import fcntl
import signal
import subprocess
import sys

import pytest

from pipeline import paths
from pipeline.engine import raw_scan, runner
from pipeline.engine.cache import store_admin
from pipeline.errors import InputError
from pipeline.io import manifest
from pipeline.io.store import ALL_RESULTS, SIZES, Store
from tests.conftest import IN_PROCESS, PARAMS_TEXT, change_params
from tests.support.labelled_footage import footage  # noqa: F401
from tests.support.processes import wait_for


def write(store: Store, key: str) -> None:
    with store.writing(key) as folder:
        (folder / "deep").mkdir()
        (folder / "deep" / "x.txt").write_text(key)


def test_finished_result_is_read_only(tmp_path):
    store = Store(tmp_path)
    with store.writing("ab12") as folder:
        (folder / "x.txt").write_text("done")
        assert not store.has("ab12")
    assert (store.path("ab12") / "x.txt").stat().st_mode & 0o222 == 0


def test_nothing_is_stored_after_an_exception(tmp_path):
    store = Store(tmp_path)
    with pytest.raises(OSError, match="disk full"), store.writing("ab12") as folder:
        (folder / "x.txt").write_text("half")
        raise OSError("disk full")
    assert not store.has("ab12") and list(store.temporary.iterdir()) == []


def test_links_remain_when_a_result_is_removed(tmp_path):
    store = Store(tmp_path / "store")
    write(store, "ab12")
    store.link("ab12", tmp_path / "out")
    linked = tmp_path / "out" / "deep" / "x.txt"
    assert linked.samefile(store.path("ab12") / "deep" / "x.txt")
    store.remove("ab12")
    assert linked.read_text() == "ab12"
    with pytest.raises(InputError, match="was removed from the store during the run"):
        store.link("ab12", tmp_path / "again")


def test_two_processes_can_store_the_same_result(tmp_path):
    store = Store(tmp_path)
    with store.writing("ab12") as slow:
        (slow / "x.txt").write_text("equal")
        write(store, "ab12")
    assert store.has("ab12") and list(store.temporary.iterdir()) == []


WRITER = """
import sys, time
from pathlib import Path
from pipeline.io.store import ALL_RESULTS, Store
for n in range(1000):
    with Store(Path(sys.argv[1])).writing(f"{n:04x}") as folder:
        (folder / "a").write_text("x" * 1000)
        time.sleep(0.002)
        (folder / "b").write_text("y" * 1000)
"""


def test_killed_process_leaves_only_complete_results(tmp_path):
    store = Store(tmp_path)
    writer = subprocess.Popen([sys.executable, "-c", WRITER, str(tmp_path)])
    wait_for(lambda: len(list(store.keys())) >= 3 or writer.poll() is not None)
    assert writer.poll() is None
    writer.send_signal(signal.SIGKILL)
    writer.wait()
    assert {path.stat().st_size for key in store.keys() for path in (store.path(key) / "a", store.path(key) / "b")} == {
        1000
    }


def test_only_one_process_can_hold_a_lock(tmp_path):
    refused = pytest.raises(TimeoutError, match="output is used by another process")
    with Store(tmp_path).locked("output", 0.0), refused, Store(tmp_path).locked("output", 0.2):
        pass
    with Store(tmp_path).locked("output", 0.0):
        pass


def test_read_only_store_raises(tmp_path):
    (tmp_path / "file").touch()
    with (
        pytest.raises(InputError, match=r"cannot be written \(Not a directory\)"),
        Store(tmp_path / "file").locked("output"),
    ):
        pass


def test_a_drive_without_locks_is_named(tmp_path, monkeypatch):
    def no_locks(*_: object) -> None:
        raise OSError(errno.ENOLCK, "No locks available")

    monkeypatch.setattr("fcntl.flock", no_locks)
    refused = pytest.raises(
        InputError, match=rf"^{tmp_path}/locks/\w+ cannot be locked \(No locks available\): set V2V_STORE "
    )
    with refused, Store(tmp_path).locked("output"):
        pass


def test_prune(project, capsys):
    store = Store(paths.store())
    write(store, "aa01")
    write(store, "bb02")
    manifest.write(paths.stage("mine", "segmentation"), [{"clip": "a", "key": "aa01"}])
    store.claim(["cc03"])
    unfinished = store.work("cc03")
    with (
        store.locked(ALL_RESULTS, shared=True),
        pytest.raises(InputError, match="is used by another process: nothing was removed"),
    ):
        store_admin.prune()
    store_admin.prune()
    assert list(store.keys()) == ["aa01"] and unfinished.exists()
    assert "1 unfinished training runs or videos kept: --unfinished removes them, too" in capsys.readouterr().out
    store_admin.prune(unfinished=True)
    assert not unfinished.exists()


@pytest.mark.parametrize("folder", ["data/mine", "data/mine/train"])
def test_prune_removes_nothing_if_an_output_cannot_be_reached(project, folder):
    write(store := Store(paths.store()), "aa01")
    (link := project / folder).parent.mkdir(parents=True, exist_ok=True)
    link.symlink_to("x" * 300)  # unlike permissions, this also stops root
    with pytest.raises(OSError, match="too long"):
        store_admin.prune()
    assert list(store.keys()) == ["aa01"]


@pytest.mark.parametrize("folder", ["data", "reports", "data/mine", "data/mine/train"])
def test_prune_removes_nothing_if_the_drive_of_an_output_is_not_mounted(project, folder):
    write(store := Store(paths.store()), "aa01")
    (link := project / folder).parent.mkdir(parents=True, exist_ok=True)
    link.symlink_to(project / "unmounted")
    if paths.DATA.is_dir():
        paths.files_table("mine").touch()
    with pytest.raises(InputError, match=f"^{folder} is a broken link"):
        store_admin.prune()
    assert list(store.keys()) == ["aa01"]


def test_a_prune_that_cannot_read_another_project_can_be_repeated(project):
    write(store := Store(paths.store()), "aa01")
    (other := store.root / "projects/other").symlink_to("x" * 300)
    with pytest.raises(OSError, match="too long"):
        store_admin.prune()
    other.unlink()
    store_admin.prune()
    assert not list(store.keys())


@pytest.mark.slow
def test_prune_keeps_what_a_failed_stage_has_finished(footage):  # noqa: F811
    (footage / "frames/seq03/5.png").write_text("damaged")
    raw_scan.scan("mine")
    change_params(
        paths.PARAMS,
        {
            "machine": IN_PROCESS,
            "datasets": {"mine": {"source": {"skip_fades": False}, "clips": {"max_left_out": 0.0}}},
        },
    )
    first = runner.run("clips", "mine")
    store_admin.prune()
    second = runner.run("clips", "mine")
    assert (first.computed, len(first.failed), second.computed, second.reused) == (11, 1, 0, 11)
    store_admin.prune(unfinished=True)
    assert not list(Store(paths.store()).keys())


def test_results_from_dvc_pull_are_added_to_the_store(project):
    paths.PARAMS.write_text(PARAMS_TEXT)
    store = Store(paths.store())
    for stage, clip in (("segmentation", "a"), ("evaluate", "")):
        file = paths.stage("smoke", stage) / clip / "x.txt"
        file.parent.mkdir(parents=True)
        file.write_text("result")
        manifest.write(paths.stage("smoke", stage), [{"clip": clip or manifest.WHOLE, "key": f"{stage[:2]}01"}])
    raw_scan.scan("smoke")
    assert {key: [file.name for file in store.path(key).glob("x*")] for key in ("se01", "ev01")} == {
        "se01": ["x.txt"],
        "ev01": ["x.txt"],
    }


@pytest.mark.parametrize("damage", ["removed", "cut short", "broken link"])
def test_an_incomplete_result_is_replaced(tmp_path, damage):
    store = Store(tmp_path)
    write(store, "ab12")
    file = store.path("ab12") / "deep" / "x.txt"
    file.unlink()
    if damage == "cut short":
        file.write_text("ab")
    if damage == "broken link":  # as older releases left it, without a list of the files
        file.symlink_to("gone")
        (store.path("ab12") / SIZES).unlink()
    assert not store.has("ab12")
    write(store, "ab12")
    assert store.has("ab12") and file.read_text() == "ab12"


@pytest.mark.parametrize(("recorded", "is_stored"), [(6, True), (9, False)])
def test_only_whole_downloads_are_stored_and_as_real_files(project, recorded, is_stored):
    paths.PARAMS.write_text(PARAMS_TEXT)
    (cached := project / "cached").write_text("result")
    (folder := paths.stage("smoke", "segmentation") / "a").mkdir(parents=True)
    (folder / "x.txt").symlink_to(cached)
    manifest.write(folder.parent, [{"clip": "a", "key": "se01"}])
    (project / "dvc.lock").write_text(
        f"stages: {{segmentation@smoke: {{outs: [{{path: {folder}, size: {recorded}}}]}}}}"
    )
    raw_scan.scan("smoke")
    cached.unlink()
    assert Store(paths.store()).has("se01") is is_stored


def test_links_in_an_older_store_become_files(project):
    paths.PARAMS.write_text(PARAMS_TEXT)
    (cached := project / "cached").write_text("result")
    for folder in (entry := Store(paths.store()).path("se01"), output := paths.stage("smoke", "segmentation") / "a"):
        folder.mkdir(parents=True)
        (folder / "x.txt").symlink_to(cached)
    manifest.write(output.parent, [{"clip": "a", "key": "se01"}])
    raw_scan.scan("smoke")
    cached.unlink()
    assert (entry / "x.txt").read_text() == "result"


@pytest.mark.parametrize("shared", [True, False])
def test_locks_follow_the_rules_of_nfs(tmp_path, monkeypatch, shared):
    """NFS turns flock into a POSIX lock, which checks the mode of the file: see flock(2)."""
    monkeypatch.setattr(fcntl, "flock", fcntl.lockf)
    with Store(tmp_path).locked("a", shared=shared):
        assert len(list(tmp_path.glob("locks/*"))) == 1
