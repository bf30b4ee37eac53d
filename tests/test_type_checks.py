import numpy as np
import pytest
from beartype import beartype
from beartype.roar import BeartypeCallHintViolation
from jaxtyping import UInt8

from pipeline.evaluation.frame_metrics import squared_error
from pipeline.io.store import walk_entries
from pipeline.runtime import hashing
from tests import type_checks
from vid2vid_apps.edit.grade import LUT


def test_wrong_types_and_shapes_are_refused():
    frame = np.zeros((4, 4, 3), np.uint8)
    with pytest.raises(BeartypeCallHintViolation):
        hashing.key_of([])
    with pytest.raises(BeartypeCallHintViolation):
        squared_error(frame, frame[:1])
    with pytest.raises(BeartypeCallHintViolation, match="entries"):
        LUT(frame)


def test_generators_are_checked_when_they_are_called():
    with pytest.raises(BeartypeCallHintViolation):
        walk_entries([])


def test_local_functions_share_a_check_but_not_their_variables():
    def adding(amount):
        def add(number: int) -> int:
            return number + amount

        return type_checks._checked(add, beartype)

    assert [adding(amount)(1) for amount in (1, 2)] == [2, 3]
    with pytest.raises(BeartypeCallHintViolation, match="return"):
        adding(0.5)(1)


def test_a_call_that_has_passed_does_not_excuse_other_shapes():
    lengths = iter([2, 2, 1])

    def crop(values: UInt8[np.ndarray, " n"]) -> UInt8[np.ndarray, " n"]:
        return values[: next(lengths)]

    checked, values = type_checks._checked(crop, beartype), np.zeros(2, np.uint8)
    assert len(checked(values)) == len(checked(values)) == 2
    for wrong, place in [(values, "return"), (values[None], "parameter"), (values + 0.5, "parameter")]:
        with pytest.raises(BeartypeCallHintViolation, match=place):
            checked(wrong)
