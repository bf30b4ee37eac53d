"""`clips.spread`: where the clips are, and how much of a video is searched for them."""

from fractions import Fraction
from itertools import pairwise

import av
import cv2
import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pipeline import params, paths
from pipeline.context import StageContext
from pipeline.io import arrays, manifest, video
from pipeline.preprocessing.clips import clips, sampled_search, shots, trimming
from pipeline.preprocessing.clips.planning import plan_clips
from pipeline.preprocessing.clips.sources import Footage, find_sequences
from tests.support.raw_videos import CLIPS

OPEN_GOP = {"bf": "3", "b_strategy": "0", "x264-params": "open-gop=1:scenecut=0:keyint=12:min-keyint=12"}


def spread(**changes):
    return CLIPS.model_copy(update={"frames": 20, "spread": True, "fit_to_shots": True, "max_repeated": 0.8} | changes)


def footage(num_frames, **fields):
    return Footage(iter(()), num_frames, "25/1", **fields)


@pytest.mark.parametrize("test_frames", [0, "all"])
def test_single_clips_of_many_videos_come_from_all_parts(test_frames):
    p = spread(stride=10_000, max_test_frames=20)
    plans = [plan_clips(footage(1010), test_frames, p, f"take{n}") for n in range(400)]
    counts, _ = np.histogram([clip.start for ((_, clip),) in plans], bins=4, range=(0, 990))
    assert counts == pytest.approx([100] * 4, abs=25)


def test_a_held_out_video_has_a_clip_in_each_part_and_a_shared_one_at_its_end():
    held_out = plan_clips(footage(4000), "all", spread(max_test_frames=200), "a")
    assert [(clip.start // 1000, len(clip)) for _, clip in held_out] == [(0, 50), (1, 50), (2, 50), (3, 50)]
    *train, test = plan_clips(footage(4060), 60, spread(stride=1000), "a")
    assert [clip.start // 1000 for _, clip in train] == [0, 1, 2, 3] and test == ("test", range(4000, 4060))


def test_short_shots_fill_up_the_test_frames():
    plan = plan_clips(footage(2100, shots=tuple(range(100, 2100, 25))), "all", spread(max_test_frames=500), "a")
    assert [len(clip) for _, clip in plan] == [50] * 2 + [25] * 16


def test_clips_prefer_labels_and_avoid_frozen_parts():
    assert plan_clips(footage(1000), 0, spread(stride=1000), "a", labelled={3}) == [("train", range(20))]
    frozen = footage(1000, frozen=frozenset(range(981)))
    assert plan_clips(frozen, 0, spread(stride=1000), "a") == [("train", range(980, 1000))]


class KnownGaps(shots.ShotSearch):
    def __init__(self, gaps):
        self.gaps, self.searched = gaps, 0

    def gaps_around(self, frames, *, max_repeated):
        start, stop = frames.start - 64, frames.stop + 64
        self.searched += stop - start
        seen = [gap for gap in self.gaps if gap.start < stop and gap.stop > start]
        return [range(max(start, gap.start), min(stop, gap.stop)) for gap in seen]


def sequence_of(file, test_frames):
    options = {"single_pass": True, "cut_bars": True, "skip_fades": True}
    options |= {"frames_per_second": 16, "scene_threshold": 3, "splits": None, "test_videos": []}
    source = params.Videos(kind="videos", path=str(file.parent), test_frames=test_frames, **options)
    return find_sequences(source, [file.name])[0]


def place(search, num_frames, test_frames, p):
    sequence = clips.SourceSequence("a", "videos", (), {"test_frames": test_frames})
    found = sampled_search.find_clips(footage(num_frames), sequence, search, p=p, in_parts=None)
    return found and [range(found.numbers[clip[0]], found.numbers[clip[-1]] + 1) for _, clip in found.planned]


@settings(derandomize=True, max_examples=25, deadline=None)
@given(st.lists(st.tuples(st.integers(1, 4999), st.integers(0, 30)), max_size=30), st.sampled_from([0, 60, "all"]))
def test_moved_clips_meet_no_gap_and_no_other_clip(places, test_frames):
    gaps = [range(start, start + length) for start, length in places]
    placed = place(KnownGaps(gaps), 5000, test_frames, spread(stride=1000, max_test_frames=250))
    assert len(placed) >= 5 and all(one.stop <= other.start for one, other in pairwise(placed))
    assert not any(clip.start < gap.stop and gap.start < clip.stop for clip in placed for gap in gaps)


def test_a_clip_moves_only_as_far_as_it_must_and_leaves_a_long_gap_quickly():
    p = spread(stride=100_000)
    (clip,) = place(KnownGaps([]), 100_000, 0, p)
    assert place(KnownGaps([clip[5:5]]), 100_000, 0, p) == [range(clip.start + 5, clip.stop + 5)]
    long_gap = KnownGaps([range(clip.start - 10_000, clip.start + 10_000)])
    assert place(long_gap, 100_000, 0, p) and long_gap.searched < 2000
    end_titles = KnownGaps([range(97_000, 100_000)])
    assert place(end_titles, 100_000, 60, p)[-1] == range(96_940, 97_000) and end_titles.searched < 5000
    assert place(KnownGaps([range(t, t) for t in range(0, 3000, 15)]), 3000, 0, p) is None


def test_a_clip_without_a_place_is_listed():
    search, p = KnownGaps([range(t, t) for t in range(0, 1500, 15)]), spread(stride=1000)
    sequence = clips.SourceSequence("a", "videos", (), {"test_frames": 0})
    found = sampled_search.find_clips(footage(4000), sequence, search, p=p, in_parts=None)
    (row,) = clips._unused_rows(sequence, found, found.planned, p)
    assert len(found.planned) == 3 and row["first_frame"] < 1000 and "no room" in row["reason"]


def test_a_clip_is_frozen_if_only_its_context_drifts():
    frames = np.repeat(pan(0, 200)[:1] // 2, 84, axis=0)
    for t in range(64):  # before the clip, a few pixels change a little in each frame
        frames[t:, :2, :2] += 2
    search = shots.ShotSearch(lambda numbers: iter(frames[numbers]), 84, None, skips_fades=False)
    assert search.gaps_around(range(64, 84), max_repeated=0.8) == [range(64, 84)]


def test_bars_of_only_some_clips_get_a_notice(capsys):
    frames = np.pad(pan(0, 200)[:100, 8:-8], ((0, 0), (8, 8), (0, 0), (0, 0)))
    search = shots.ShotSearch(lambda numbers: iter(frames[numbers]), 100, None, sample=trimming.find(pan(0, 200)))
    search.gaps_around(range(40, 60), max_repeated=None)
    assert "black bars stay in some clips" in capsys.readouterr().err


def pan(seed, num_frames):
    noise = np.random.default_rng(seed).integers(60, 220, (24, num_frames, 3), np.uint8)
    texture = cv2.resize(noise, None, fx=1.5, fy=1.5, interpolation=cv2.INTER_CUBIC)
    return np.array([texture[:, t : t + 64] for t in range(num_frames)])


def write_with_bars(file, frames, *, rate_varies=False):
    with av.open(str(file), "w") as container:
        stream = container.add_stream("libx264", rate=16, width=64, height=52, options={"crf": "10", **OPEN_GOP})
        stream.time_base = stream.codec_context.time_base = Fraction(1, 160)
        for t, rgb in enumerate(frames):
            frame = av.VideoFrame.from_ndarray(np.pad(rgb, ((8, 8), (0, 0), (0, 0))), format="rgb24")
            frame.pts, frame.time_base = 10 * t + 10 * (t // 50) * rate_varies, Fraction(1, 160)
            container.mux(stream.encode(frame))
        container.mux(stream.encode())


def cut(file, test_frames=0):
    p = spread(width=64, height=36, stride=1000)
    clips.run_sequence(sequence_of(file, test_frames), file.parent, p, StageContext(file.parent))
    return manifest.read_table(paths.clips_table(file.parent))


@pytest.fixture
def searched(monkeypatch):
    lengths, run = [], shots.ShotSearch.run
    monkeypatch.setattr(shots.ShotSearch, "run", lambda self, *a: lengths.append(self.num_frames) or run(self, *a))
    return lengths


@pytest.mark.parametrize(("name", "rate_varies"), [("a.mp4", False), ("a.mkv", True), ("a.ts", False)])
def test_sampled_clips_equal_the_frames_of_a_full_decode(tmp_path, searched, name, rate_varies):
    write_with_bars(tmp_path / name, pan(0, 500), rate_varies=rate_varies)
    whole = np.array([*video.frames(tmp_path / name, 16)])[:, 8:-8]
    train, test = cut(tmp_path / name, test_frames=20)
    assert train["first_frame"] > 0 and test["first_frame"] == len(whole) - 20
    assert sum(searched) == 500 if name.endswith(".ts") else sum(searched) < 250
    for row in (train, test):
        stored = arrays.reading(tmp_path / row["clip"] / "frames.zip")["rgb"]
        assert all(np.array_equal(stored[t], whole[row["first_frame"] + t]) for t in range(20))


def write_with_other_size(file, changed, size):
    """Writes 600 frames, of which those in `changed` have this width and height."""
    with av.open(str(file), "w") as container:
        stream = container.add_stream("mjpeg", rate=16, width=64, height=36, pix_fmt="yuvj420p")
        for t, rgb in enumerate(pan(0, 600)):
            encoder = av.CodecContext.create("mjpeg", "w")
            encoder.width, encoder.height = size if t in changed else (64, 36)
            encoder.pix_fmt, encoder.time_base = "yuvj420p", Fraction(1, 16)
            frame = av.VideoFrame.from_ndarray(rgb, format="rgb24").reformat(encoder.width, encoder.height, "yuvj420p")
            frame.pts, frame.time_base = t, encoder.time_base
            for packet in encoder.encode(frame):
                packet.stream = stream
                container.mux(packet)


@pytest.mark.parametrize(("changed", "size"), [(range(10, 600), (32, 18)), (range(590, 600), (128, 72))])
def test_jumps_fit_a_size_that_changes_as_a_full_decode_does(tmp_path, changed, size):
    write_with_other_size(file := tmp_path / "a.mkv", changed, size)
    whole = np.array(list(video.frames(file)))
    assert whole.shape == (600, 36, 64, 3)
    for row in cut(file, test_frames=20):
        stored = arrays.reading(tmp_path / row["clip"] / "frames.zip")["rgb"]
        assert all(np.array_equal(stored[t], whole[row["first_frame"] + t]) for t in range(20))


@pytest.mark.parametrize("kind", ["cut", "dissolve", "fade", "frozen"])
def test_a_clip_that_meets_something_is_replaced_by_one_nearby(tmp_path, searched, kind):
    ((_, wanted),) = plan_clips(footage(400), 0, spread(stride=1000), "a")
    middle, reach = wanted[10], 0 if kind == "cut" else 7
    frames, other = pan(0, 400), pan(1, 400)
    share = np.interp(range(400), [middle - reach - 1, middle + reach], [0, 1])[:, None, None, None]
    if kind == "frozen":
        frames[middle - reach :] = frames[np.maximum(np.arange(middle - reach, 400) - 2 * reach, middle - reach)]
    else:
        frames = frames * abs(2 * share - 1) if kind == "fade" else frames * (1 - share) + other * share
    write_with_bars(tmp_path / "a.mp4", frames.astype(np.uint8))
    (row,) = cut(tmp_path / "a.mp4")
    assert 10 + reach <= abs(row["first_frame"] - wanted.start) < 40 and max(searched) < 150
