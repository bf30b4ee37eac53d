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
        ("name,split\na,train\n", "splits.csv: is not a table with the columns sequence and split"),
        (None, "source.splits: there is no .*splits.csv"),
    ],
)
def test_invalid_table_raises(tmp_path, table, problem):
    with pytest.raises(InputError, match=problem):
        splits.test_frames(source(tmp_path, table), {"a": 0, "b": 0})
