"""Tables as spreadsheets and editors save them, on any system."""

import csv
import io

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pipeline.errors import InputError
from pipeline.io import tables

ROWS = [{"name": "Zoë.mp4", "why": "a, b; c"}, {"name": "007", "why": "NA"}, {"name": "1e5", "why": ""}]
TEXT = 'name,why\nZoë.mp4,"a, b; c"\n007,NA\n1e5,\n'


@pytest.mark.parametrize(
    "raw",
    [
        TEXT.encode(),
        TEXT.encode("utf-8-sig"),
        TEXT.replace("\n", "\r\n").encode(),
        TEXT.replace("\n", "\r").encode(),
        'Name;Why\n Zoë.mp4 ;"a, b; c"\n007;NA\n1e5\n'.encode(),
        b"name\twhy\nZo\xc3\xab.mp4\ta, b; c\n007\tNA\n1e5\t\n",
        'sep=;\nMy videos;;\n\nname;why;;\nZoë.mp4;"a, b; c";;\n;;;\n007;NA;;\n1e5;;;\n;;;\n'.encode(),
    ],
)
def test_the_same_table_saved_in_other_ways(tmp_path, raw):
    (tmp_path / "a.csv").write_bytes(raw)
    assert [
        {name: row[name] for name in ("name", "why")} for row in tables.read(tmp_path / "a.csv", ("name", "why"))
    ] == ROWS


@pytest.mark.parametrize(
    ("raw", "problem"),
    [
        ("name,why\nağaç,a\n".encode("cp1254"), "cannot be read as text; save it as UTF-8"),
        (TEXT.encode("utf-16"), "cannot be read as text; save it as UTF-8"),
        ("name,why\n".encode("utf-16-le"), "cannot be read as text; save it as UTF-8"),
        (b"name,reason\na,b\n", "is not a table with the columns name and why"),
        (b"name,why\na, b.mp4,c\n", "the row .* has more values than there are columns"),
        (b'name,why\n"a,b\nc,d\n', "is damaged"),
        (b'name,why\n"a,b\n' + b"c,d\n" * 40_000, "is damaged"),
        (b"", "is not a table"),
    ],
)
def test_a_table_that_could_be_misread_raises(tmp_path, raw, problem):
    (tmp_path / "a.csv").write_bytes(raw)
    with pytest.raises(InputError, match=f"a.csv: {problem}"):
        tables.read(tmp_path / "a.csv", ("name", "why"))


@settings(derandomize=True, max_examples=200)
@given(st.text("='+-@\t\ra,"))
def test_formulas_become_text_and_are_read_unchanged(name):
    cell = tables.escape_formula(name)
    assert not cell.startswith(("=", "+", "-", "@", "\t", "\r"))
    assert tables.unescape_formula(cell) == name


@pytest.mark.slow
@settings(derandomize=True, max_examples=200)
@given(
    st.lists(st.text(st.characters(exclude_categories=["Cs", "Cc"])).map(str.strip), min_size=1),
    st.sampled_from(tables.DELIMITERS),
)
def test_any_text_comes_back(tmp_path_factory, names, delimiter):
    file = io.StringIO()
    csv.writer(file, delimiter=delimiter).writerows(
        [["name", "n"], *([tables.escape_formula(name), n] for n, name in enumerate(names))]
    )
    path = tmp_path_factory.getbasetemp() / "any.csv"
    path.write_text(file.getvalue(), encoding="utf-8")
    assert tables.read(path, ("name", "n")) == [{"name": name, "n": str(n)} for n, name in enumerate(names)]
