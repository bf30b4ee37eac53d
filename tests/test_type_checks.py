import numpy as np
import pytest
from beartype.roar import BeartypeCallHintViolation

from pipeline import fingerprint
from pipeline.apps.edit.grade import LUT
from pipeline.evaluation.frame_metrics import squared_error


def test_wrong_types_and_shapes_are_refused():
    frame = np.zeros((4, 4, 3), np.uint8)
    with pytest.raises(BeartypeCallHintViolation):
        fingerprint.key_of([])
    with pytest.raises(BeartypeCallHintViolation):
        squared_error(frame, frame[:1])
    with pytest.raises(TypeError, match="entries"):
        LUT(frame)
