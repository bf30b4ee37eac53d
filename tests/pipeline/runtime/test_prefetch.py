from threading import Barrier

import pytest

from pipeline.runtime.prefetch import map_in_threads, read_ahead


def test_threads_compute_several_items_at_the_same_time_and_keep_their_order():
    together = Barrier(3, timeout=30)

    def double(number: int) -> int:
        together.wait()  # passes only if three threads have come this far
        return 2 * number

    assert list(map_in_threads(double, range(9), threads=3)) == list(range(0, 18, 2))


def test_an_error_is_raised_where_its_value_would_have_been():
    def values():
        yield 1
        raise OSError("damaged")

    read = read_ahead(values())
    assert next(read) == 1
    with pytest.raises(OSError, match="damaged"):
        next(read)


def test_only_a_few_values_are_read_ahead():
    read = []
    values = read_ahead(read.append(number) or number for number in range(1000))
    assert next(values) == 0
    assert len(read) <= 4


def test_no_more_values_are_read_ahead_than_the_limit_allows():
    taken = []
    values = map_in_threads(str, (taken.append(n) or n for n in range(20)), threads=8, max_ahead=lambda: 3)
    assert (next(values), len(taken)) == ("0", 4)
    assert [*values] == [*map(str, range(1, 20))]
