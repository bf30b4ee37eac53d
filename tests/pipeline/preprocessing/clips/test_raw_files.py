import hashlib
import json
import os
import re
import sys

import pytest

from pipeline import paths
from pipeline.errors import InputError
from pipeline.io import manifest
from pipeline.preprocessing.clips import raw_files
from pipeline.runtime.hashing import file_sha256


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
