"""No command deletes a file of the user, and text of the user stays text in what the commands write."""

import argparse
import html
import json
import shutil
from contextlib import chdir
from pathlib import Path

import pandas as pd
import pytest
from markdown_it import MarkdownIt

from pipeline import paths
from pipeline.cli.main import build_parser, main
from pipeline.inference.folder import ModelFolder
from pipeline.io import outputs
from pipeline.project import create
from pipeline.training.diagnostics import TEST_LOSS
from tests.conftest import IN_PROCESS, change_params
from tests.support.stored_projects import BASE, as_released, open_copy, unpacked  # noqa: F401
from tests.support.teams import sh

NEW_FOLDER, FILE = "needs a new folder", "replaces only its own file"
WRITERS = {
    ("export", "folder"): ("export base {}", "generator.json"),
    ("export", "onnx"): ("export base {} --onnx", NEW_FOLDER),
    ("compare", "out"): ("compare base HEAD --out {}", "comparison.csv"),
    ("get-dataset", "out"): ("get-dataset . base --out {}", "origin.json"),
    ("export-dataset", "folder"): ("export-dataset base {}", NEW_FOLDER),
    ("import", "out"): ("import published {}", NEW_FOLDER),
    ("score", "out"): ("score a.mp4 a.mp4 --only psnr --out {}", NEW_FOLDER),
    ("study make", "out"): ("study make a b --out {}", NEW_FOLDER),
    ("synthesize", "lossless"): ("synthesize --model base --video a.mp4 --out b.mp4 --lossless {}", NEW_FOLDER),
    ("synthesize", "out"): ("synthesize --model base --video a.mp4 --out {}", FILE),
    ("predict", "out"): ("predict --model base --video a.mp4 --out {}", FILE),
    ("grid", "out"): ("grid a.mp4 a.mp4 --out {}", FILE),
}
"""Each argument that names an output: a command, and one of its own files or how it treats an existing path."""
ONLY_READ = {
    "new": "path edited remove cut_out blur frames labels generator ignore_splits",
    "run": "path",
    "compare": "generator",
    "synthesize": "video maps image_generator first_frames generator reference",
    "predict": "seen",
    "import": "folder",
    "score": "real fake",
    "grid": "videos",
    "study make": "folders",
    "study read": "files",
    "weights add": "file",
}
FOREIGN = ["thesis.tex", "own_files/notes.py", "media/talk.mp4", "first_frames/image_generator.txt"]


def path_arguments(parser, command=""):
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for name, inner in action.choices.items():
                yield from path_arguments(inner, f"{command} {name}".strip())
        elif action.type is Path or action.dest.startswith("out") or action.metavar in ("FOLDER", "FILE", "PATH"):
            yield command, action.dest


def test_every_path_argument_is_listed():
    read = {(command, name) for command, names in ONLY_READ.items() for name in names.split()}
    assert set(path_arguments(build_parser())) - read - WRITERS.keys() == set()


@pytest.fixture(scope="module")
def committed(tmp_path_factory):
    with chdir(tmp_path_factory.mktemp("project")):
        create.create_if_missing()
        open_copy(BASE)
        change_params(paths.PARAMS, {"machine": IN_PROCESS})
        shutil.copyfile(next(Path("data/base/synthesize").glob("*/video.mp4")), "a.mp4")
        commit = "git -c user.name=a -c user.email=a@localhost commit -qm results"
        sh(Path(), "dvc commit -q -f --with-deps evaluate@base", "git add dvc.* params.yaml data/base.*", commit)
        return Path.cwd()


@pytest.fixture
def in_project(committed, tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(committed, tmp_path / "project"))


def put(folder, names):
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text('{"mine": 1}')
    return contents(folder)


def contents(folder):
    return {str(file.relative_to(folder)): file.read_bytes() for file in folder.rglob("*") if file.is_file()}


@pytest.mark.slow
@pytest.mark.parametrize(("command", "own"), WRITERS.values(), ids=[" ".join(key) for key in WRITERS])
def test_no_command_deletes_a_file_of_the_user(in_project, command, own):
    out = Path("paper.mp4" if own == FILE else "paper")
    before = put(out, [*FOREIGN, own])
    for path in (out, "missing" / Path("..") / out):
        with pytest.raises(SystemExit, match=r"would be lost|exists already|must be a file"):
            main(command.format(path).split())
        assert contents(out) == before
    if own == FILE:
        with pytest.raises(SystemExit, match=r"would replace a\.mp4"):
            main(command.format("a.mp4").split())
    elif own != NEW_FOLDER:
        (out / own).unlink()
        main(command.format(out).split())
        before = put(out, {Path(name).parent / "mine.zip" for name in contents(out)})
        main(command.format(out).split())
        after = contents(out)
        assert after.keys() == before.keys() and own in after
        assert all(after[name] == b'{"mine": 1}' for name in after if name in FOREIGN or "mine" in name)


@pytest.mark.slow
@pytest.mark.parametrize("earlier", ["0.2.0/exported_edit", "0.4.0/exported_person", "0.14.0/exported"])
def test_an_export_of_an_earlier_release_is_replaced(in_project, earlier):
    out = shutil.copytree(unpacked("exports") / earlier, Path("old"))
    put(out, FOREIGN)
    for folder in ("old", "new"):
        main(["export", "base", folder])
    assert contents(out).keys() == {*contents(Path("new")), *FOREIGN}
    assert contents(out)["generator.safetensors"] == Path("new/generator.safetensors").read_bytes()


@pytest.mark.slow
def test_a_fetched_dataset_without_a_list_of_its_files_is_not_replaced(in_project):
    main(["get-dataset", ".", "base", "--out", "got"])
    Path("got/.fetched.json").unlink()
    expected = put(Path("got"), ["clips/gone/notes.txt"])
    with pytest.raises(SystemExit, match="would be lost: move it away"):
        main(["get-dataset", ".", "base", "--out", "got"])
    assert contents(Path("got")) == expected


@pytest.mark.slow
def test_a_comparison_and_a_card_show_text_as_it_is(in_project):
    texts = {"formula": "=1+1", "quoted": 'say "a"'}
    name = "__a__ | <b>*c*.py"
    record = {"settings": {"notes": texts}, "own_files": {name: "0" * 64}}
    Path("made_by.json").write_text(json.dumps(record))
    Path("made_by.json").replace("data/base/train/networks/made_by.json")
    index = Path("data/base/dataset/test.parquet")
    fewer = pd.read_parquet(index)[:1]
    index.unlink()
    fewer.to_parquet(index)
    pd.DataFrame({"step": [1, 2], TEST_LOSS: [9.0, 0.0]}).to_csv("losses.csv", index=False)
    Path("losses.csv").replace("data/base/train/losses.csv")

    main(["compare", "base", "HEAD", "--out", "page"])
    cells = pd.read_csv("page/comparison.csv", index_col=0)["base"]
    assert (cells["notes.formula"], cells["notes.quoted"]) == ("'=1+1", 'say "a"')
    page = html.unescape(Path("page/index.html").read_text())
    assert (
        '<td>say "a"</td>' in page and "The test clips or their frames differ" in page and "<span>4.500</span>" in page
    )
    assert not Path("page/.gitignore").exists()

    main(["export", "base", "model"])
    assert f"<td>{html.escape(name)} (" in MarkdownIt().enable("table").render(Path("model/README.md").read_text())


@pytest.mark.parametrize("failing_move", range(4))
def test_an_interrupted_exchange_leaves_the_earlier_files(tmp_path, monkeypatch, failing_move):
    before, move, calls = put(tmp_path, ["a", "old/b"]), shutil.move, iter(range(100))

    def move_or_stop(source, destination):
        move(source, destination)
        if next(calls) == failing_move:
            raise KeyboardInterrupt

    monkeypatch.setattr(shutil, "move", move_or_stop)
    with pytest.raises(KeyboardInterrupt), outputs.writing_folder(tmp_path, lambda out: ["a", "old/b"]) as new:
        put(new, ["c"])
        (new / "a").write_text("new")
    assert contents(tmp_path) == before


def test_a_marker_cannot_name_files_outside_its_folder(tmp_path):
    before = put(tmp_path, ["thesis.tex", "out/a"])
    with outputs.writing_folder(tmp_path / "out", lambda out: ["a", "../thesis.tex", tmp_path / "thesis.tex"]) as new:
        put(new, ["a"])
    assert contents(tmp_path) == before


def test_a_model_named_by_dots_has_the_name_of_its_folder(project):
    """`play` replaces the cache folder of that name."""
    Path("model/inner").mkdir(parents=True)
    assert ModelFolder.find("model/inner/..").name == "model"


@pytest.mark.slow
def test_a_readme_of_the_user_beside_a_model_is_no_card(in_project):
    out = shutil.copytree(unpacked("exports") / "0.2.0/exported_edit", Path("old"))
    before = put(out, ["README.md"])
    with pytest.raises(SystemExit, match=r"README\.md would be lost"):
        main(["export", "base", "old"])
    assert contents(out) == before


@pytest.mark.slow
def test_a_comparison_replaces_the_last_one_in_its_default_folder(in_project):
    for _ in range(2):
        main(["compare", "base", "HEAD"])
    assert sh(Path(), "git status --porcelain -uall reports/base.compare") == ""


@pytest.mark.slow
def test_an_edited_model_card_is_not_replaced(in_project):
    main(["export", "base", "model"])
    card = Path("model/README.md")
    card.write_text(edited := card.read_text().replace("\n# base\n", "\n# Our best model\n"))
    with pytest.raises(SystemExit, match=r"README\.md would be lost"):
        main(["export", "base", "model"])
    assert card.read_text() == edited


def test_a_replaced_file_keeps_its_mode_also_in_a_linked_subfolder(tmp_path):
    put(tmp_path, ["disk/a", "out/marker"])
    (tmp_path / "disk/a").chmod(0o600)
    (tmp_path / "out/clips").symlink_to(tmp_path / "disk")
    with outputs.writing_folder(tmp_path / "out", lambda out: ["clips/a"]) as new:
        (new / "clips").mkdir(parents=True)
        (new / "clips/a").write_text("new")
    assert ((tmp_path / "disk/a").read_text(), (tmp_path / "disk/a").stat().st_mode & 0o777) == ("new", 0o600)
