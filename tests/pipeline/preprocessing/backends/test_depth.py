"""Depth by a model of transformers, and the alignment of its frames."""

from itertools import chain

import numpy as np
import pytest
from PIL import Image

from pipeline import sample_world
from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.preprocessing.backends.extra_maps import transformers as backend
from pipeline.preprocessing.backends.extra_maps._alignment import align_frames
from tests.support.tiny_transformers import save_tiny_model
from tests.support.video_frames import pan


def flicker(found, truth):
    """How much the error changes from frame to frame, in levels of a control video, after one fit for the clip."""
    error = np.polyval(np.polyfit(found.ravel(), truth.ravel(), 1), found) - truth
    return 255 * np.abs(np.diff(error, axis=0)).mean() / np.ptp(truth)


def exact_and_disturbed(seed, frames=40):
    depth = sample_world.render_depth(range(frames), city=2, seed=seed, num_frames=frames, width=96, height=48)
    truth = 1 / np.stack(list(depth))[..., 0]
    scale, shift = np.random.default_rng(seed).uniform((0.5, -0.1), (2, 0.1), (frames, 2)).T[..., None, None]
    return truth, (scale * truth + shift).astype(np.float32)


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 2])
def test_alignment_removes_a_random_scale_and_shift(seed):
    truth, disturbed = exact_and_disturbed(seed)
    assert flicker(disturbed, truth) > 10
    assert flicker(np.stack(list(align_frames(disturbed))), truth) < 0.2


def test_no_seam_shows_between_segments_with_different_ranges():
    truth, _ = exact_and_disturbed(1, frames=1)
    frames = truth.repeat(8, axis=0).astype(np.float32)
    frames[6:, 40:, :8] = 2 * truth.max()

    def largest_change(first, second):
        parts = [(frames[:4], first), (frames[4:], second)]
        depth = [*chain.from_iterable(backend._scale_to_unit_range(align_frames(*part), part[1]) for part in parts)]
        return np.abs(np.diff(depth, axis=0))[:, :, 8:].max()

    carried = {}
    assert largest_change(carried, carried) < 0.03 and largest_change({}, {}) > 0.4


def test_a_near_object_and_an_empty_frame_leave_the_background_as_it_is():
    truth, _ = exact_and_disturbed(1, frames=1)
    with_object = 3 * truth[0] + 1
    with_object[10:, :20] = 2 * with_object.max()
    first, _, last = align_frames([truth[0], np.zeros_like(with_object), with_object])
    np.testing.assert_allclose(last[:, 20:], first[:, 20:], atol=0.01 * np.ptp(first))


@pytest.mark.slow
def test_the_depth_is_that_of_the_pipeline_of_transformers(tmp_path):
    import transformers

    rgb, weights = pan(3, width=112, height=56), save_tiny_model(tmp_path / "model")
    arrays.write(tmp_path / "frames.zip", {}, rgb=rgb)
    found = np.stack(list(backend.build(tmp_path, "cpu", weights)))
    assert (found.shape, found.min(), found.max()) == ((3, 56, 112, 1), 0, 1)
    expected = transformers.pipeline("depth-estimation", weights)(Image.fromarray(rgb[2]))["predicted_depth"]
    assert np.corrcoef(found[2].ravel(), expected.ravel())[0, 1] > 0.9999


@pytest.mark.slow
def test_smooth_depth_has_no_steps_and_a_model_that_pads_is_refused(tmp_path):
    weights = save_tiny_model(tmp_path / "model")
    arrays.write(tmp_path / "frames.zip", {}, rgb=pan(1, width=224, height=112))
    for smooth in (False, True):
        (found,) = backend.build(tmp_path, "cpu", weights, smooth=smooth)
        assert np.array_equal(found[::2], found[1::2]) != smooth
    with pytest.raises(InputError, match="pads its input"):
        backend.build(tmp_path, "cpu", save_tiny_model(tmp_path / "padding", do_pad=True, size_divisor=14))
