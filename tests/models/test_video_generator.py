"""Compares the recurrent generator with the reference, and tests its options."""

import pytest
import torch

from models.maps import foreground_mask
from models.nvidia_checkpoint import video_generator_weights
from models.video_generator import Generated, State, VideoGenerator
from tests.support.tiny_generators import reference_maps, tiny, tiny_inputs

PARTS = ("image", "raw", "optical_flow", "mask")


def assert_same_video(a: Generated, b: Generated) -> None:
    for part in PARTS:
        torch.testing.assert_close(getattr(a, part), getattr(b, part), msg=lambda m, part=part: f"{part}: {m}")


def reference_generator(file) -> VideoGenerator:
    about = file.about
    sizes = {name: about[name] for name in ("width", "downsamplings", "blocks", "norm")}
    generator = tiny(map_channels=5, fine_blocks=about["local_blocks"], **sizes)
    generator.load_state_dict(
        video_generator_weights([file.under("weights.G0"), file.under("weights.G1")]), strict=True
    )
    return generator


def errors_of_step(relative_error, file, chunk: str, t: int, past: torch.Tensor | State) -> tuple[list[float], State]:
    """Generates frame `t` of a chunk after `past`. Returns the error of each output, and the new state."""
    generator = reference_generator(file)
    maps = reference_maps(file, chunk)[:, t : t + 3]
    with torch.no_grad():
        frame, state = generator.step(
            maps, foreground_mask(maps, [2])[:, -1], past if isinstance(past, State) else generator.start(past)
        )
    names = {"image": "fake", "raw": "fake_raw", "optical_flow": "flow", "mask": "mask"}
    return [
        relative_error(getattr(frame, ours), file.tensors[f"{chunk}.{name}"][:, t]) for ours, name in names.items()
    ], state


def test_a_frame_after_real_frames_is_that_of_the_reference(parity, relative_error):
    file = parity("sequence")
    errors, _ = errors_of_step(relative_error, file, "chunk0", 0, file.tensors["input.real"][:, :2])
    assert max(errors) < 1e-4, errors


@pytest.mark.parametrize("t", range(5))
def test_a_frame_after_generated_frames_and_its_state_are_those_of_the_reference(parity, relative_error, t):
    """Each frame continues the reference's own frames, because errors of rounding grow tenfold a frame with these
    random weights.
    """
    file = parity("sequence")
    # the last 2 frames of chunk0, then the 5 of chunk1
    history = [file.tensors[f"chunk0.carried_scale{scale}"] for scale in (0, 1)]
    errors, state = errors_of_step(
        relative_error, file, "chunk1", t, State(tuple(frames[:, t : t + 2] for frames in history))
    )
    errors += [relative_error(past, frames[:, t + 1 : t + 3]) for past, frames in zip(state.past, history, strict=True)]
    assert max(errors) < 1e-4, errors


@pytest.mark.slow
@pytest.mark.parametrize(("size", "from_nothing"), [((24, 32), True), ((19, 27), False)])
def test_a_video_can_be_generated_in_steps_or_parts(size, from_nothing):
    generator = tiny()
    maps, foreground, past = tiny_inputs(num_frames=4, height=size[0], width=size[1])
    past = None if from_nothing else past
    whole = generator(maps, foreground, past)
    assert [tuple(getattr(whole, part).shape) for part in PARTS] == [(2, 4, c, *size) for c in (3, 3, 2, 1)]

    state, frames = generator.start(past), []
    for t in range(4):
        frame, state = generator.step(maps[:, t : t + 3], foreground[:, t + 2], state)
        frames.append(frame)
    assert_same_video(
        Generated(*(torch.stack([getattr(frame, part) for frame in frames], 1) for part in PARTS), state), whole
    )

    first = generator(maps[:, :4], foreground[:, :4], past)
    second = generator(maps[:, 2:], foreground[:, 2:], first.state)
    torch.testing.assert_close(torch.cat([first.image, second.image], 1), whole.image)


def test_small_frames_and_missing_masks_raise_an_error():
    maps, foreground, past = tiny_inputs(num_frames=1, height=8)
    with pytest.raises(ValueError, match=r"8 x 32.*more than 8"):
        tiny()(maps, foreground, past)
    with pytest.raises(ValueError, match="foreground mask"):
        tiny()(maps, None, past)


@pytest.mark.parametrize(("gradient_frames", "reached"), [(1, False), (2, True)])
def test_gradients_reach_earlier_frames_within_gradient_frames(gradient_frames, reached):
    maps = torch.rand(1, 3, 3, 24, 32, requires_grad=True)
    video = tiny(past_frames=1, foreground=False)(maps, None, None, gradient_frames=gradient_frames)
    (gradient,) = torch.autograd.grad(video.image[:, 1].sum(), maps)
    assert bool(gradient[:, 0].any()) == reached  # only frame 0 sees map 0


def test_only_finest_trains_only_the_finest_scale():
    generator = tiny()
    maps, foreground, past = tiny_inputs(num_frames=2)
    video = generator(maps, foreground, past, only_finest=True)
    video.image.sum().backward()
    assert (
        all(p.grad is None for p in generator.scales[0].parameters())
        and generator.scales[1].head[1].weight.grad is not None
    )
    assert_same_video(video, generator(maps, foreground, past))


def test_each_alone_gives_the_same_as_videos_of_one_frame():
    generator, each_alone = tiny(warping=False), tiny(warping=False, each_alone=True)
    each_alone.load_state_dict(generator.state_dict())
    maps, foreground, past = tiny_inputs(num_frames=3)
    alone = each_alone(maps, foreground, past)
    for t in range(2, 5):
        single = generator(maps[:, [t] * 3], foreground[:, [t] * 3], None)
        torch.testing.assert_close(alone.image[:, t - 2], single.image[:, 0])


def test_the_coarser_scales_generate_smaller_frames():
    both, coarse = tiny(scales=2), tiny(scales=1)
    missing, unexpected = both.load_state_dict(coarse.state_dict(), strict=False)
    assert not unexpected and all(name.startswith("scales.1.") for name in missing)
    maps, foreground, past = tiny_inputs(num_frames=2, height=12, width=16)
    assert_same_video(both(maps, foreground, past, scales=1), coarse(maps, foreground, past))


@pytest.mark.parametrize("skips", [True, False])
def test_skips_empty_past_does_not_encode_the_past_of_a_first_frame(skips):
    generator = tiny(skips_empty_past=skips)
    maps, foreground, _ = tiny_inputs(num_frames=1)
    for scale in generator.scales:
        for parameter in scale.past_encoder.parameters():
            torch.nn.init.constant_(parameter, torch.nan)
    assert generator(maps, foreground, None).image.isfinite().all() == skips
