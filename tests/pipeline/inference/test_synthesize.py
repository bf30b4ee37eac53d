import numpy as np
import pytest

from pipeline.io import arrays, video
from tests.support.untrained import Street, frames_in

FRAMES, PAST = 7, 2


@pytest.fixture
def street(tmp_path) -> Street:
    return Street(tmp_path, FRAMES)


@pytest.mark.slow
def test_the_first_frames_can_be_given_or_made_by_the_image_generator(street):
    out = street.synthesize(first_frame="given")
    assert arrays.reading(out / "frames.zip").attributes["given_frames"] == PAST
    np.testing.assert_array_equal(frames_in(out)[:PAST], street.real[:PAST])
    assert (frames_in(out)[PAST] != street.real[PAST]).any()
    assert video.properties(out / "video.mp4").num_frames == FRAMES
    itself, image_generator = (
        frames_in(street.synthesize(name, first_frame=name)) for name in ("itself", "image_generator")
    )
    assert (image_generator[0] != itself[0]).any()
