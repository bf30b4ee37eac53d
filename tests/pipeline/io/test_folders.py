import pytest

from pipeline.commands.synthesize.map_listing import sorted_files
from pipeline.errors import InputError
from pipeline.io import folders
from pipeline.io.video import find_videos


@pytest.fixture
def mac(tmp_path):
    """A folder that was unpacked on a Mac and looked at in Windows and on a network drive."""
    for name in (
        "a.mp4",
        "._a.mp4",
        ".DS_Store",
        "Thumbs.db",
        "b/2.png",
        "b/10.png",
        "b/._2.png",
        "__MACOSX/b/2.png",
        "@eaDir/a.mp4",
    ):
        (tmp_path / name).parent.mkdir(exist_ok=True, parents=True)
        (tmp_path / name).touch()
    return tmp_path


def test_hidden_files_are_left_out(mac):
    assert folders.list_files(mac) == ["a.mp4", "b/10.png", "b/2.png"]
    assert find_videos(mac, (".mp4",)) == {"a": mac / "a.mp4"}
    assert sorted_files(mac / "b", (".png",)) == [mac / "b/2.png", mac / "b/10.png"]


def test_too_many_files_are_refused(mac, monkeypatch):
    monkeypatch.setattr(folders, "MOST_FILES", 2)
    with pytest.raises(InputError, match="has more than 2 files"):
        folders.list_files(mac)


def test_links_are_followed_once_and_circles_end(tmp_path):
    for name in ("footage/day1/a.png", "footage/day2/b.png", "elsewhere/c.png"):
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).touch()
    folder = tmp_path / "footage"
    for link, target in {
        "latest": "day2",
        "day2/before": "../day1",
        "day1/next": "../day2",
        "all": ".",
        "out": "../elsewhere",
    }.items():
        (folder / link).symlink_to(target)
    (tmp_path / "elsewhere/back").symlink_to("../footage")
    own = ["day1/a.png", "day1/next/b.png", "day2/b.png", "day2/before/a.png", "latest/b.png"]
    assert folders.list_files(folder) == [*own, "out/back/day1/a.png", "out/back/day2/b.png", "out/c.png"]
