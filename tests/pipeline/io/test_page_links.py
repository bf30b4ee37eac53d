import shutil
from pathlib import Path

import pytest

from pipeline import paths
from pipeline.errors import InputError
from pipeline.io import page_links

OUTPUT, PAGE = paths.stage("mine", "report"), Path("reports/mine")


@pytest.fixture(autouse=True)
def report(project):
    (OUTPUT / "media").mkdir(parents=True)
    for name in ("manifest.csv", "index.html", "media/a.mp4", "result.mp4"):
        (OUTPUT / name).write_text(name)
    page_links.renew("mine", "report")


def test_links_follow_the_output_and_other_files_stay():
    (PAGE / "notes.txt").write_text("mine")
    (OUTPUT / "result.mp4").rename(OUTPUT / "result.mov")
    page_links.renew("mine", "report")
    assert {file.name for file in PAGE.iterdir()} == {"index.html", "manifest.csv", "media", "notes.txt", "result.mov"}
    assert (PAGE / "media/a.mp4").read_text() == "media/a.mp4"


@pytest.mark.parametrize("has_link_to_folder", [False, True])
def test_a_file_among_the_media_outlives_the_output(has_link_to_folder):
    if has_link_to_folder:  # as in release 0.19
        shutil.rmtree(PAGE / "media")
        (PAGE / "media").symlink_to("../../data/mine/report/media")
        page_links.renew("mine", "report")
    (PAGE / "media/notes.txt").write_text("mine")
    assert (PAGE / "media/a.mp4").read_text() == "media/a.mp4"
    shutil.rmtree(OUTPUT / "media")
    page_links.renew("mine", "report")
    assert [(file.name, file.read_text()) for file in (PAGE / "media").iterdir()] == [("notes.txt", "mine")]


def test_links_stay_until_the_output_is_pulled():
    shutil.rmtree(OUTPUT)
    page_links.renew("mine", "report")
    assert (PAGE / "index.html").readlink() == Path("../../data/mine/report/index.html")


def test_copies_become_links_again_unless_they_are_edited(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(Path.cwd(), tmp_path.with_name(f"{tmp_path.name}-copy")))
    (PAGE / "index.html").write_text("../../data/mine/report/index.html")
    (edited := PAGE / "media/a.mp4").write_text("mine")
    with pytest.raises(InputError, match=r"reports/mine/media/a\.mp4 would be replaced"):
        page_links.renew("mine", "report")
    edited.unlink()
    page_links.renew("mine", "report")
    assert all(file.is_symlink() for file in PAGE.rglob("*.*")) and (PAGE / "index.html").read_text() == "index.html"
