import errno
import os
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from ruamel.yaml import YAML

from pipeline import paths
from pipeline.errors import InputError
from pipeline.project.edit_params import copy_entry, edit, put

NEW = YAML().load("{steps: 5, crop: null, sizes: [1, 2]}")


def values(text: str):
    return YAML(typ="safe", pure=True).load(text)


@pytest.mark.parametrize(
    ("old", "expected"),
    [
        ("a: 1\ng:\n  # about x\n  x: {k: 'v'}   # eol\n", "a: 1\ng:\n  NEW\n\n  # about x\n  x: {k: 'v'}   # eol\n"),
        ("g:   # mine\n    x: 1\nb: 2", "g:   # mine\n    NEW\n\n    x: 1\nb: 2"),
        ("g: {x: {k: 1}, y: 2}   # one line\n", "g: {NEW, x: {k: 1}, y: 2}   # one line\n"),
        ("g: {\n  x: 1,  # first\n}\n", "g: {\n  NEW, x: 1,  # first\n}\n"),
        ("g: {}   # none\na: 1\n", "g:   # none\n  NEW\na: 1\n"),
        ("b:\n    c: 1\ng: null", "b:\n    c: 1\ng:\n    NEW\n"),
        ("g:\r\na: 1\r\n", "g:\r\n  NEW\r\na: 1\r\n"),
        ("# ü 😀\na: 1", "# ü 😀\na: 1\n\ng:\n  NEW\n"),
        ("---\na: 1\n# end\n...\n", "---\na: 1\n# end\n\ng:\n  NEW\n...\n"),
        ('{"a": 1, "g": {"x": 2}}', '{"a": 1, "g": {NEW, "x": 2}}'),
        ("{a: 1, g: }", "{a: 1, g: {NEW}}"),
        ("{a: 1}", "{g: {NEW}, a: 1}"),
        ("  a: 1\n  g:\n     x: 1\n", "  a: 1\n  g:\n     NEW\n\n     x: 1\n"),
        ("a: &a {k: 1}\ng: &g\n  x: *a\nh: *a\n", "a: &a {k: 1}\ng: &g\n  NEW\n\n  x: *a\nh: *a\n"),
    ],
)
def test_only_the_new_entry_is_added(old, expected):
    changed = put(old, "g", "new", NEW)
    assert changed == expected.replace("NEW", "new: {steps: 5, crop: null, sizes: [1, 2]}")
    assert values(changed)["g"]["new"] == {"steps": 5, "crop": None, "sizes": [1, 2]}


@pytest.mark.parametrize("old", ["g:\n", "{g: {}}"])
@pytest.mark.parametrize("name", ["runs", "true", "null", "2024", "1e3", "2024-01-01", "NA", "~", "a: b"])
def test_names_stay_text(old, name):
    assert values(put(old, "g", name, {"owner": name})) == {"g": {name: {"owner": name}}}


def test_a_value_is_replaced_in_its_place():
    assert put("m: {a: 'x', b: 2} # c\n", "m", "a", "y") == "m: {a: y, b: 2} # c\n"
    assert put("m:\n  a: 1  # c\n", "m", "a", 2) == "m:\n  a: 2  # c\n"


@pytest.mark.parametrize(
    "old", ["a: &a {x: 1}\ng: *a\n", "a: &a\n  x: 1\ng:\n  <<: *a\n  y: 1\nh: *a\n", "? g\n: x: 1\n"]
)
def test_other_values_never_change(old):
    """Some forms are edited rightly, and the others are refused."""
    before = values(old)
    for name in ("x", "new"):
        try:
            changed = values(put(old, "g", name, "y"))
        except InputError as error:
            assert "cannot set g." in str(error)
        else:
            assert changed == {**before, "g": {**before["g"], name: "y"}}


def test_a_copy_has_comments_and_no_aliases():
    text = """\
a: &a {k: &one 1}
g:
  # about x
  x:
    <<: *a
    # about y
    y: *a
    z: [*one, null]   # about z

  # about w
  w: 1
"""
    copy = copy_entry(text, ["a", "none", "g"], "x")
    assert copy == {"k": 1, "y": {"k": 1}, "z": [1, None]}
    assert (
        put("g:\n", "g", "new", copy)
        == "g:\n  new:\n    # about y\n    y: {k: 1}\n    z: [1, null]      # about z\n    k: 1\n"
    )


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_encoding_and_line_ends_stay(project, encoding):
    paths.PARAMS.write_bytes("name: Zoë\r\n".encode(encoding))
    edit(lambda text: text + "b: 2\r\n")
    assert paths.PARAMS.read_bytes() == "name: Zoë\r\nb: 2\r\n".encode(encoding)


@pytest.mark.slow
def test_edits_in_parallel_all_count(project):
    paths.PARAMS.write_text("")

    def add_line(n: int) -> None:
        def change(text: str) -> str:
            time.sleep(0.01)
            return f"{text}{n}\n"

        edit(change)

    with ThreadPoolExecutor(8) as threads:
        list(threads.map(add_line, range(16)))
    assert sorted(map(int, paths.PARAMS.read_text().split())) == list(range(16))


def test_a_link_and_the_permissions_stay(project):
    (project / "real.yaml").write_text("a: 1\n")
    (project / "real.yaml").chmod(0o640)
    paths.PARAMS.symlink_to("real.yaml")
    edit(lambda text: text + "b: 2\n")
    assert paths.PARAMS.is_symlink() and (project / "real.yaml").read_text() == "a: 1\nb: 2\n"
    assert (project / "real.yaml").stat().st_mode & 0o777 == 0o640


def test_a_full_disk_changes_nothing(project, monkeypatch):
    def full(_: int) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr(os, "fsync", full)
    paths.PARAMS.write_text("a: 1\n")
    with pytest.raises(InputError, match=r"params\.yaml cannot be changed: .*No space left on device"):
        edit(lambda text: text + "b: 2\n")
    assert paths.PARAMS.read_text() == "a: 1\n" and not list(project.glob(".unfinished*"))
