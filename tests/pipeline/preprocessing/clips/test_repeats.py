from itertools import islice

import numpy as np
import pytest

from pipeline.io import video
from pipeline.preprocessing.clips.repeats import FOR_ANIMATION, FOR_TRAINERS, Repeats
from tests.support.streets import frame


def problem(frames, share=FOR_TRAINERS):
    shown = Repeats()
    for rgb in frames:
        shown.add(rgb)
    return shown.problem(share)


@pytest.mark.parametrize(
    ("time", "share", "repeated"),
    [
        (lambda t: 0, FOR_ANIMATION, "16"),
        (lambda t: min(t, 6), FOR_ANIMATION, "10"),
        (lambda t: t // 3, FOR_TRAINERS, "11"),
        (lambda t: t // 4, FOR_ANIMATION, ""),
        (lambda t: t // 2, FOR_TRAINERS, ""),
    ],
)
def test_repeats_are_counted(time, share, repeated):
    assert problem((frame(time(t)) for t in range(17)), share).partition(" ")[0] == repeated


@pytest.mark.parametrize("change", ["noise", "small thing", "slow light"])
def test_a_shot_from_a_tripod_is_not_frozen(change):
    frames = np.full((17, 240, 320, 3), 100, np.uint8)
    for t, rgb in enumerate(frames):
        if change == "noise":
            rgb += np.random.default_rng(t).integers(0, 3, (240, 320, 1), np.uint8)
        elif change == "small thing":
            rgb[100:104, t : t + 4] = 160
        else:
            rgb[:20, :20] += 4 * t
    assert not problem(frames)


def test_real_footage_is_frozen_only_after_it_has_stalled(shared_data, tmp_path):
    frames = list(islice(video.frames(shared_data / "clips/face/face_talk_512x480.mp4"), 17))
    video.write_mp4(tmp_path / "stalled.mp4", frames[:3] + frames[3:4] * 14, "25/1", crf=23)
    assert not problem(frames) and problem(video.frames(tmp_path / "stalled.mp4"))
