import hashlib
import json
import os
import re
import signal
import subprocess
import sys
from threading import Barrier

import pytest

from pipeline import paths
from pipeline.engine import raw_scan
from pipeline.errors import InputError
from pipeline.io import manifest
from pipeline.preprocessing.clips import raw_files
from pipeline.runtime.hashing import file_sha256
from tests.conftest import REPOSITORY, change_params


def test_scan_hashes_only_changed_files(project, monkeypatch):
    (project / "elsewhere").mkdir()
    (project / "elsewhere/a\nb, 舞.png").write_bytes(b"1")
    (project / "raw").mkdir()
    (project / "raw/with space").symlink_to(project / "elsewhere")
    (project / "raw/b.png").write_bytes(b"22")
    (project / "raw/.hidden").write_bytes(b"3")
    table = raw_files.run("mine", project / "raw")
    assert [(row["path"], row["bytes"]) for row in table] == [("b.png", 2), ("with space/a\nb, 舞.png", 1)]
    assert raw_files.read(paths.files_table("mine")) == {row["path"]: row["sha256"] for row in table}

    hashed = []
    monkeypatch.setattr(raw_files, "file_sha256", lambda path: hashed.append(path.name) or file_sha256(path))
    assert raw_files.run("mine", project / "raw") == table
    assert hashed == []
    (project / "raw/b.png").write_bytes(b"23")
    os.utime(project / "raw/b.png", ns=(1, 1))
    assert raw_files.run("mine", project / "raw")[0]["sha256"] != table[0]["sha256"]
    assert hashed == ["b.png"]


def test_labels_that_cannot_be_reached_are_not_taken_for_deleted(project):
    (project / "a.mp4").write_bytes(b"1")
    paths.DATA.mkdir(exist_ok=True)
    paths.own_labels("mine").symlink_to("x" * 300)  # unlike permissions, this also stops root
    with pytest.raises(OSError, match="too long"):
        raw_files.run("mine", project / "a.mp4")


def test_an_edit_that_keeps_size_and_time_is_noticed(project):
    """As `exiftool -P` does."""
    (project / "raw").mkdir()
    photo = project / "raw/a.jpg"
    photo.write_bytes(b"1")
    (before,), state = raw_files.run("mine", project / "raw"), photo.stat()
    photo.write_bytes(b"2")
    os.utime(photo, ns=(state.st_atime_ns, state.st_mtime_ns))
    (after,) = raw_files.run("mine", project / "raw")
    assert (before["sha256"], after["sha256"]) == tuple(hashlib.sha256(content).hexdigest() for content in (b"1", b"2"))


def test_hashes_of_an_older_release_are_made_once_more(project, monkeypatch):
    (project / "raw").mkdir()
    photo, hashed = project / "raw/a.jpg", []
    photo.write_bytes(b"1")
    cache = paths.store() / "scans/mine.json"
    cache.parent.mkdir(parents=True)
    cache.write_text(json.dumps({"a.jpg": [1, photo.stat().st_mtime_ns, "old"]}))
    monkeypatch.setattr(raw_files, "file_sha256", lambda path: hashed.append(path.name) or "new")
    assert [raw_files.run("mine", project / "raw")[0]["sha256"] for _ in range(2)] == ["new", "new"]
    assert hashed == ["a.jpg"]


def test_a_spreadsheet_does_not_run_file_names_as_formulas(project):
    names = ["'=1.mp4", "+1.mp4", "-a.mp4", "007", "=1+1.mp4", "@a.mp4", "NA"]
    (project / "raw").mkdir()
    for name in names:
        (project / "raw" / name).touch()
    raw_files.run("mine", project / "raw")
    assert list(raw_files.read(paths.files_table("mine"))) == names
    assert not re.search("^[-=+@]", paths.files_table("mine").read_text(), re.MULTILINE)


def test_results_beside_the_footage_are_not_footage(project):
    folder = paths.DATA / "mine"
    for name in ("a.mp4", "more/b.mp4", "synthesize/clip/video.mp4"):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).touch()
    manifest.write(folder / "synthesize", [])
    assert raw_files.names(folder) == ["a.mp4", "more/b.mp4"] == raw_files.names(folder.resolve())


def test_built_in_source_has_an_empty_table(project):
    assert raw_files.run("smoke", None) == []
    assert raw_files.read(paths.files_table("smoke")) == {}


def test_missing_folder_or_table_raises(project):
    with pytest.raises(InputError, match=r"datasets\.mine\.source\.path: .*nowhere is not a folder"):
        raw_files.run("mine", project / "nowhere")
    with pytest.raises(InputError, match=r"mine\.files\.csv is missing: run `vid2vid scan mine`"):
        raw_files.read(paths.files_table("mine"))


def test_broken_links_and_invalid_names_raise(project):
    (project / "raw").mkdir()
    link = project / "raw/gone.png"
    link.symlink_to("nowhere.png")
    with pytest.raises(
        InputError, match=r"gone\.png: cannot be read \(No such file or directory\); remove it if it is a broken link"
    ):
        raw_files.run("mine", project / "raw")
    if sys.platform == "darwin":
        pytest.skip("APFS rejects names that are not UTF-8")
    link.rename(project / "raw" / os.fsdecode(b"caf\xe9.mp4"))
    with pytest.raises(InputError, match="the file name is not UTF-8 text: rename it"):
        raw_files.run("mine", project / "raw")


def test_a_file_is_read_again_only_if_it_or_the_settings_change(project):
    (paths.store() / "scans").mkdir(parents=True)
    file, calls = project / "a.txt", []

    def found(settings):
        return raw_files.read_cached(lambda: calls.append(1) or {"text": file.read_text()}, [file], settings)["text"]

    file.write_text("1")
    assert (found("a"), found("a"), len(calls)) == ("1", "1", 1)
    file.write_text("22")
    assert (found("a"), found("b"), len(calls)) == ("22", "22", 3)


def write_files(folder, names):
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(name)


def test_files_are_hashed_at_the_same_time(project, monkeypatch):
    write_files(project / "raw", "abc")
    together = Barrier(3, timeout=60)
    monkeypatch.setattr(raw_files, "cores", lambda: 3)
    monkeypatch.setattr(raw_files, "file_sha256", lambda path: (together.wait(), file_sha256(path))[1])
    hashes = [row["sha256"] for row in raw_files.run("mine", project / "raw")]
    assert hashes == [hashlib.sha256(name.encode()).hexdigest() for name in "abc"]


INTERRUPTED = """
import os, signal, sys, time
from pathlib import Path
from pipeline.preprocessing.clips import raw_files

def track(hashes, *_):
    yield next(hashes)
    os.kill(os.getpid(), number)
    yield from hashes

number, file_sha256 = int(sys.argv[1]), raw_files.file_sha256
signal.signal(signal.SIGINT, signal.default_int_handler)
raw_files.track, raw_files.cores = track, lambda: 1
raw_files.file_sha256 = lambda path: time.sleep(600) if path.name == "c" else file_sha256(path)
if number == signal.SIGKILL:
    raw_files.SAVE_SECONDS = 0
raw_files.run("mine", Path("raw"))
"""


@pytest.mark.slow
@pytest.mark.spawn
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL])
def test_an_interrupted_scan_ends_at_once_and_keeps_its_hashes(project, monkeypatch, number):
    write_files(project / "raw", "ad")
    raw_files.run("mine", project / "raw")
    write_files(project / "raw", "bc")
    variables = {**os.environ, "PYTHONPATH": str(REPOSITORY)}
    ended = subprocess.run([sys.executable, "-c", INTERRUPTED, str(int(number))], env=variables, timeout=120)
    assert ended.returncode in (-number, 128 + number)
    hashed = []
    monkeypatch.setattr(raw_files, "file_sha256", lambda path: hashed.append(path.name) or file_sha256(path))
    raw_files.run("mine", project / "raw")
    assert hashed == ["c"]


def test_unused_media_are_not_read_and_a_table_that_has_their_hashes_stays(project):
    snippets = [f"leftImg8bit_sequence/{split}/a/a_000000_000019_leftImg8bit.png" for split in ("test", "train")]
    names = ["README", "gtFine_trainvaltest.zip", *snippets]
    write_files(project / "raw", names)
    paths.PARAMS.write_text((REPOSITORY / paths.PARAMS).read_text())
    change_params(paths.PARAMS, {"datasets": {"smoke": {"source": None}}})
    change_params(paths.PARAMS, {"datasets": {"smoke": {"source": {"kind": "cityscapes", "path": "raw"}}}})
    assert [row["path"] for row in raw_scan.list_raw_files("smoke") if row["sha256"]] == [names[0], names[3]]
    complete = raw_files.run("smoke", project / "raw")
    assert all(row["sha256"] for row in complete)
    assert raw_scan.list_raw_files("smoke") == complete == raw_files.last_scan("smoke")
    (project / "raw" / names[3]).write_text(names[3].upper())
    assert raw_scan.list_raw_files("smoke")[3]["sha256"] == file_sha256(project / "raw" / names[3])
