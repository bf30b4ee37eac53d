"""Tables for the terminal."""

from pipeline.runtime.text import aligned


def test_cells_stay_text():
    rows = [("  1.10", "1e3", "True"), ("007", "12,000", "")]
    assert aligned(rows, ("left", "right")) == ["  1.10     1e3  True", "007     12,000"]
    assert aligned([], ("left", "right")) == []
