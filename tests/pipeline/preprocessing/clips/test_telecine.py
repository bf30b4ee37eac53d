"""Clips have the original frames of a video with 3:2 pulldown or a padded frame rate."""

from fractions import Fraction

import av
import cv2
import numpy as np
import pytest

from pipeline.io import video
from pipeline.preprocessing.clips import telecine
from pipeline.preprocessing.clips.frame_rates import rate_to_use
from pipeline.preprocessing.clips.given_maps.paired_maps import pair_with_frames
from pipeline.preprocessing.clips.sources import SourceSequence, open_sequence

TEXTURE = cv2.resize(np.random.default_rng(0).integers(40, 215, (8, 40), np.uint8), (320, 64))
FILM = np.array([TEXTURE[:, 2 * t : 2 * t + 96] for t in range(80)])


def write(path, greys, rate, x264=""):
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate, {"crf": "10", "x264-params": x264}, width=96, height=64)
        for grey in greys:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(np.dstack([grey] * 3), format="rgb24")))
        container.mux(stream.encode(None))
    return path


def with_pulldown(film, first_line=0):
    """`first_line`: 0 if the top field comes first, or 1."""
    fields = np.repeat(film, np.resize([2, 3], len(film)), axis=0)
    frames = fields[::2].copy()
    frames[:, 1 - first_line :: 2] = fields[1::2, 1 - first_line :: 2]
    return frames


def padded(film, interval):
    return film[[int(t / interval) for t in range(int(len(film) * interval))]]


def sequence_of(path, rate=None):
    return SourceSequence("a", "videos", (path.name,), {"frames_per_second": rate, "scene_threshold": None})


def numbers(frames):
    """Returns the number in the film of each frame, which must be an unmixed one."""
    errors = np.array([np.abs(FILM[:, 30:34] - rgb[30:34, :, 1].astype(int)).mean(axis=(1, 2)) for rgb in frames])
    assert errors.min(axis=1).max() < 1.5
    return errors.argmin(axis=1).tolist()


def assert_clips_get(path, expected, own_rate, rate=None):
    footage = open_sequence(sequence_of(path, rate), path.parent)
    assert (footage.num_frames, Fraction(footage.frames_per_second)) == (len(expected), own_rate)
    assert numbers(frame.rgb for frame in footage.frames) == list(expected)
    some = [3, len(expected) - 2]
    assert numbers(footage.pictures_at(some)) == [expected[t] for t in some]
    assert numbers(frame.rgb for frame in footage.read_part(some, None, 0)) == [expected[t] for t in some]
    maps = pair_with_frames(sequence_of(path, rate), path.parent, [path.name])
    assert numbers(maps.read(range(12), grey=False, name=None)) == list(expected[:12])


@pytest.mark.parametrize(("first_line", "x264"), [(0, "tff=1"), (1, "bff=1"), (0, ""), (1, "")])
def test_pulldown_is_undone(tmp_path, capsys, first_line, x264):
    path = write(tmp_path / "a.mp4", with_pulldown(FILM, first_line), Fraction(30000, 1001), x264)
    assert_clips_get(path, range(80), Fraction(24000, 1001))
    assert "has 3:2 pulldown (telecine): its original frames are used, at 23.976 frames/s" in capsys.readouterr().err
    assert len(video.Video(path)) == video.properties(path).num_frames == 100  # inference and scores get all frames


def test_pulldown_is_undone_after_an_edit_has_shifted_its_cycle(tmp_path):
    frames = with_pulldown(FILM)
    path = write(tmp_path / "a.mp4", [*frames[:60], *frames[66:]], 30)
    found = numbers(frame.rgb for frame in open_sequence(sequence_of(path), tmp_path).frames)
    assert found == sorted(set(found)) and len(found) >= 74


@pytest.mark.parametrize(("own", "stored"), [(24, 30), (25, 30), (15, 30), (24, 60), (25, 60), (10, 30), (15, 60)])
def test_a_padded_rate_is_undone(tmp_path, own, stored):
    assert_clips_get(write(tmp_path / "a.mp4", padded(FILM[:60], Fraction(stored, own)), stored), range(60), own)


@pytest.mark.parametrize(("rate", "step"), [(30.0, 1), (24.0, 1), (12.0, 2)])
def test_the_rate_of_the_dataset_never_repeats_frames(tmp_path, rate, step):
    path = write(tmp_path / "a.mkv", padded(FILM, Fraction(5, 4)), 30)
    assert_clips_get(path, range(0, 80, step), 24 // step, rate)


def test_the_common_rate_counts_only_original_frames(tmp_path):
    videos = [write(tmp_path / "a.mp4", padded(FILM, Fraction(6, 5)), 30), write(tmp_path / "b.mp4", FILM, 30)]
    assert rate_to_use(videos) == 25


@pytest.mark.parametrize("start", [padded(FILM[:64], Fraction(5, 4)), with_pulldown(FILM[:64])])
def test_a_video_with_the_full_rate_in_parts_loses_no_frames(tmp_path, capsys, start):
    path = write(tmp_path / "a.mp4", [*start, *FILM[::-1]], 30)
    assert numbers(frame.rgb for frame in open_sequence(sequence_of(path), tmp_path).frames)[80:] == [*range(80)][::-1]
    assert "only in parts, so the repeats stay" in capsys.readouterr().err


@pytest.mark.parametrize(
    "frames",
    [
        FILM,
        FILM[[0] * 80],
        padded(FILM[:8], 15),
    ],
    ids=["moving", "still", "slides"],
)
def test_other_videos_keep_all_frames(tmp_path, frames):
    assert telecine.find_cadence(write(tmp_path / "a.mp4", frames, 30)) is None
