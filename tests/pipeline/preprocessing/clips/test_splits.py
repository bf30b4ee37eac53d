from pathlib import Path

import pytest

from pipeline import params
from pipeline.errors import InputError
from pipeline.preprocessing.clips import splits


def source(folder: Path, table: str | None) -> params.Videos:
    if table is not None:
        (folder / "splits.csv").write_text(table, encoding="utf-8")
    values = {
        "kind": "videos",
        "path": str(folder),
        "frames_per_second": None,
        "scene_threshold": None,
        "splits": "splits.csv",
    }
    return params.Videos(**values, test_videos=[], test_frames=0)


def test_splits_from_a_table(tmp_path):
    """Tests a byte order mark, an additional column, and names that look like a number or NaN."""
    table = '\ufeffsequence,split,why\n007,train,\n"b, c.mp4",test,\nNA,none,blurred\n'
    found = splits.test_frames(source(tmp_path, table), dict.fromkeys(["007", "NA", "b, c.mp4"], 5))
    assert found == {"007": 0, "b, c.mp4": "all"}


def test_names_match_files_that_are_spelled_differently(tmp_path):
    """A Mac stores the ë of a file name as two characters. Excel writes another, and Windows has backslashes."""
    names = ["drives/Zoe\u0308.mp4", "drives/ben.mp4"]
    found = splits.test_frames(
        source(tmp_path, "Sequence;Split\r\ndrives\\Zo\u00eb.mp4 ;Test\r\ndrives/ben.mp4;train\r\n;\r\n"),
        dict.fromkeys(names, 5),
    )
    assert found == dict(zip(names, ("all", 0), strict=True))


@pytest.mark.parametrize(
    ("table", "problem"),
    [
        (
            "sequence,split\na,trian\nb,test\n",
            "splits.csv: the split of a is 'trian', it must be one of train, test, none",
        ),
        ("sequence,split\na,train\na,test\nb,test\n", "splits.csv: a has two rows"),
        ("sequence,split\na,train\nb,test\nc,train\n", "splits.csv: there is no c in"),
        ("sequence,split\nb,test\n", "splits.csv: has no row for a: add one with the split train, test or none"),
        ("what,split\na,train\n", "splits.csv: is not a table with the columns sequence and split"),
        (None, "source.splits: there is no .*splits.csv"),
    ],
)
def test_invalid_table_raises(tmp_path, table, problem):
    with pytest.raises(InputError, match=problem):
        splits.test_frames(source(tmp_path, table), {"a": 0, "b": 0})


FOLDERS = ["0000", "0001", "0002"]


def with_own_table(folder: Path, table: str | None = None, **settings) -> params.Videos:
    return source(folder, table).model_copy(
        update={"splits": None, "sequences": table and str(folder / "splits.csv"), **settings}
    )


@pytest.mark.parametrize("make", [source, with_own_table])
@pytest.mark.parametrize("header", ["sequence;split", "sep=;\r\nOur videos;\r\n;\r\nFolder;Subset"])
def test_a_spreadsheet_drops_leading_zeros(tmp_path, make, header):
    table = f"{header}\r\n0;train\r\n1;test\r\n2;none\r\n"
    assert splits.test_frames(make(tmp_path, table), dict.fromkeys(FOLDERS, 0)) == {"0000": 0, "0001": "all"}


@pytest.mark.parametrize(
    ("rows", "names", "problem"),
    [
        ("1,test", ["01", "001"], "1 may mean 01 or 001"),
        ("a,test", ["a.mp4", "a.mov"], "a may mean a.mp4 or a.mov"),
        ("05-Jan,none\nb,train", ["2024-01-05", "b"], "there is no 05-Jan in .* import their column as text"),
        ("a,train\nb,train\nbb,test", ["a", "b"], "there is no bb in"),
    ],
)
def test_a_row_that_is_not_understood_stops_the_run(tmp_path, rows, names, problem):
    with pytest.raises(InputError, match=problem):
        splits.test_frames(with_own_table(tmp_path, f"sequence,split\n{rows}"), dict.fromkeys(names, 0))


@pytest.mark.parametrize("names", [["01", "1"], ["01", "1", "deleted", "added"]])
def test_footage_may_be_deleted_or_added(tmp_path, names):
    own = with_own_table(tmp_path, "sequence,split\n01,test\n1,train\ndeleted,train")
    assert splits.test_frames(own, dict.fromkeys(names, 0)) == dict.fromkeys(names, 0) | {"01": "all"}


@pytest.mark.parametrize(
    ("added", "problem"),
    [("ann-3.mp4", "does not match ann-3.mp4"), ("Ann_3.mp4", "group Ann, which looks like the test group ann")],
)
def test_a_misnamed_video_of_the_test_group_is_not_trained_on(tmp_path, added, problem):
    grouped = with_own_table(tmp_path, group_by="{group}_*", test_groups=["ann"])
    videos = {"ann_1.mp4": 0, "bob_1.mp4": 0}
    assert splits.test_frames(grouped, videos) == videos | {"ann_1.mp4": "all"}
    with pytest.raises(InputError, match=problem):
        splits.test_frames(grouped, videos | {added: 0})


def published(folder: Path, table: str) -> dict:
    (folder / "split.csv").write_text(table)
    videos = ["a.mp4", "b.mp4", "c_1.mp4"]
    typed = params.Videos(kind="videos", path=str(folder), test_frames=0)
    return splits.test_frames(typed, dict.fromkeys(videos, 0), [*videos, "split.csv"], {one: [one] for one in videos})


def test_a_misspelled_test_row_of_a_published_table_stops_a_typed_entry(tmp_path):
    with pytest.raises(InputError, match="split.csv: there is no c-1.mp4 to hold out"):
        published(tmp_path, "a.mp4,train\nb.mp4,test\nc-1.mp4,test\n")


def test_decimal_commas_do_not_divide_a_table_with_semicolons(tmp_path):
    found = published(tmp_path, "a.mp4;train;1,5\nb.mp4;test;2,5\nc_1.mp4;train;3,0\n")
    assert found == {"a.mp4": 0, "b.mp4": "all", "c_1.mp4": 0}
