import errno
import os
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from ruamel.yaml import YAML

from pipeline import paths
from pipeline.errors import InputError
from pipeline.project.edit_params import copy_entry, editing, loads, parsed, put

NEW = {"steps": 5, "crop": None, "sizes": [1, 2]}


def values(text: str):
    return YAML(typ="safe", pure=True).load(text)


def set_value(place: list[str], value: object, **options: bool) -> None:
    with editing() as content:
        put(content, place, value, **options)


def changed(text: str, place: list[str], value: object, **options: bool) -> str:
    paths.PARAMS.write_text(text)
    set_value(place, value, **options)
    return paths.PARAMS.read_text()


@pytest.mark.parametrize(
    ("old", "expected"),
    [
        ("g:\n  # about x\n  x: {k: 'v'}   # eol\n", "g:\n  # about x\n  x: {k: 'v'}   # eol\n  NEW\n"),
        ("g:\n  x:\n    - 1  # eol\n\n# about b\nb: 2\n", "g:\n  x:\n    - 1  # eol\n  NEW\n\n# about b\nb: 2\n"),
        ("g:\n  x: {}\n\n# about b\nb: 2\n", "g:\n  x: {}\n  NEW\n\n# about b\nb: 2\n"),
        ("g:\n  new:\n    k: 1\n  # about b\n  b: 2\n", "g:\n  NEW\n  # about b\n  b: 2\n"),
        ("g: {x: {k: 1}, y: 2}   # one line\n", "g: {x: {k: 1}, y: 2, NEW} # one line\n"),
        ("g: {}   # none\na: 1\n", "g:      # none\n  NEW\na: 1\n"),
        ("g:\na: 1\n", "g:\n  NEW\na: 1\n"),
        ("# ü 😀\na: 1", "# ü 😀\na: 1\ng:\n  NEW\n"),
        ("a: &a {k: 1}\ng: &g\n  x: *a\nh: *a\n", "a: &a {k: 1}\ng: &g\n  x: *a\n  NEW\nh: *a\n"),
    ],
)
def test_only_the_new_entry_is_added(project, old, expected):
    assert changed(old, ["g", "new"], NEW) == expected.replace("NEW", "new: {steps: 5, crop: null, sizes: [1, 2]}")


def test_the_released_file_keeps_its_form(project):
    text = paths.release("params.yaml").read_text()
    assert changed(text, ["machine", "threads"], 7) == text.replace("threads: 2", "threads: 7")


@pytest.mark.parametrize("name", ["runs", "true", "null", "2024", "1e3", "2024-01-01", "NA", "~", "a: b"])
def test_names_stay_text(project, name):
    assert values(changed("g:\n", ["g", name], {"owner": name})) == {"g": {name: {"owner": name}}}


@pytest.mark.parametrize(
    "old",
    [
        "a: &a {x: {k: 1}}\ng: *a\n",
        "g: &g {x: {k: 1}}\nh: *g\n",
        "g: &g\n  x: {k: 1}\nh:\n  <<: *g\n",
        "a: &a\n  x: {k: 1}\ng:\n  <<: *a\n  y: 1\nh: *a\n",
        "a: &a {}\ng: {x: *a, y: *a}\n",
    ],
)
@pytest.mark.parametrize("name", ["k", "new"])
def test_other_values_never_change(project, old, name):
    before = values(old)
    expected = {**before, "g": {**before["g"], "x": {**before["g"]["x"], name: "y"}}}
    assert values(changed(old, ["g", "x", name], "y")) == expected


def test_a_file_without_a_change_is_not_written(project):
    assert changed("g:\n     x:   1", ["g", "x"], 1) == "g:\n     x:   1"


def test_a_copy_has_comments_and_no_aliases(project):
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
        changed("g:\n  old: 1\n", ["g", "new"], copy, first=True)
        == "g:\n  new:\n    # about y\n    y: {k: 1}\n    z: [1, null]      # about z\n    k: 1\n\n  old: 1\n"
    )


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_accents_and_line_ends_stay(project, encoding):
    paths.PARAMS.write_bytes("name: Zoë\r\n".encode(encoding))
    set_value(["b"], 2)
    assert paths.PARAMS.read_bytes() == "name: Zoë\r\nb: 2\r\n".encode()


@pytest.mark.slow
def test_edits_in_parallel_all_count(project):
    paths.PARAMS.write_text("a: 1\n")

    def add(n: int) -> None:
        with editing() as content:
            time.sleep(0.01)
            put(content, ["g", f"n{n}"], n)

    with ThreadPoolExecutor(8) as threads:
        list(threads.map(add, range(16)))
    assert sorted(values(paths.PARAMS.read_text())["g"].values()) == list(range(16))


def test_a_link_and_the_permissions_stay(project):
    (project / "real.yaml").write_text("a: 1\n")
    (project / "real.yaml").chmod(0o640)
    paths.PARAMS.symlink_to("real.yaml")
    set_value(["b"], 2)
    assert paths.PARAMS.is_symlink() and (project / "real.yaml").read_text() == "a: 1\nb: 2\n"
    assert (project / "real.yaml").stat().st_mode & 0o777 == 0o640


def test_a_full_disk_changes_nothing(project, monkeypatch):
    def full(_: int) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr(os, "fsync", full)
    paths.PARAMS.write_text("a: 1\n")
    with pytest.raises(InputError, match=r"params\.yaml cannot be changed: .*No space left on device"):
        set_value(["b"], 2)
    assert paths.PARAMS.read_text() == "a: 1\n" and not list(project.glob(".unfinished*"))


def test_unwritten_settings_have_plain_values_and_follow_an_edited_anchor():
    content = loads(
        "datasets:\n  a: {train: &a {seed: &n 0x10, steps: 1}}\n  'b': {train: {<<: *a, x: [1e-3, !!str 5]}}"
    )
    put(content, ["datasets", "a", "train", "steps"], 2, inherited=True)
    assert repr(parsed(content).as_written("train", "b")[1]) == "{'seed': 16, 'steps': 2, 'x': [0.001, '5']}"
