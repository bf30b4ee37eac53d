"""Tests with many kinds of videos. The brightness of a frame is its number."""

from fractions import Fraction
from hashlib import sha256
from pathlib import Path

import av
import numpy as np
import pytest

from pipeline import params
from pipeline.engine.checks import sequence_checks
from pipeline.errors import InputError
from pipeline.io import video
from pipeline.params.file import load
from pipeline.preprocessing.clips.frame_rates import rate_to_use
from pipeline.preprocessing.clips.sources import SourceSequence, find_sequences, open_sequence
from tests.conftest import REPOSITORY
from tests.support.raw_folder import footage, sequences_by_name, split_of, write

STEP = 8


def source(**changes: object) -> params.Videos:
    values = {"kind": "videos", "path": ".", "frames_per_second": None, "scene_threshold": None, "splits": None}
    values |= {"cut_bars": False, "skip_fades": False}  # the frames are plain
    return params.Videos(**{**values, "test_videos": [], "test_frames": 0, **changes})


def numbered(num_frames: int, height: int = 32, width: int = 48) -> list[np.ndarray]:
    return [np.full((height, width, 3), STEP * n, np.uint8) for n in range(num_frames)]


def number(rgb: np.ndarray) -> int:
    return round(float(rgb.mean()) / STEP)


def encode(
    path: Path,
    pictures: list[np.ndarray],
    codec: str = "libx264",
    pix_fmt: str = "yuv420p",
    milliseconds: list[int] | None = None,
) -> None:
    """Writes a video with 30 frames/s, or with the given frame times."""
    base = Fraction(1, 1000) if milliseconds else Fraction(1, 30)
    with av.open(str(path), "w") as container:
        stream = container.add_stream(codec, rate=30)
        stream.codec_context.height, stream.codec_context.width = pictures[0].shape[:2]
        stream.codec_context.pix_fmt, stream.time_base, stream.codec_context.time_base = pix_fmt, base, base
        stream.codec_context.bit_rate = 8_000_000
        for n, rgb in enumerate(pictures):
            frame = av.VideoFrame.from_ndarray(rgb, format="rgb24").reformat(format=pix_fmt)
            frame.pts, frame.time_base = milliseconds[n] if milliseconds else n, base
            container.mux(stream.encode(frame))
        container.mux(stream.encode(None))


@pytest.mark.parametrize(
    ("name", "codec", "pix_fmt", "size"),
    [
        ("a.mp4", "libx264", "yuv420p", (64, 96)),
        ("ten bit.MP4", "libx264", "yuv420p10le", (64, 96)),
        ("-odd size.mov", "libx264", "yuv444p", (33, 47)),
        ("Tänze/100% 舞.webm", "libvpx", "yuv420p", (64, 96)),
        ("a'b\"c.avi", "mjpeg", "yuvj420p", (64, 96)),
        ("grey.mkv", "ffv1", "gray", (64, 96)),
    ],
)
def test_common_video_formats(tmp_path, name, codec, pix_fmt, size):
    (tmp_path / name).parent.mkdir(exist_ok=True)
    encode(tmp_path / name, numbered(20, *size), codec, pix_fmt)
    (found,) = footage(source(), tmp_path).values()
    frames = [frame.rgb for frame in found.frames]
    assert [number(rgb) for rgb in frames] == list(range(20))
    assert (frames[0].shape, found.num_frames, found.frames_per_second) == ((*size, 3), 20, "30/1")


GAPS = [0, 33, 67, 100, 133, 167, 200, 323, 357, 390, 590, 623, 657, 690]
"""Milliseconds of a phone in bad light: 30 frames/s with two gaps."""


@pytest.mark.parametrize("ending", ["mp4", "mkv"])
@pytest.mark.parametrize(
    ("rate", "times"),
    [
        (10.0, [0, 100, 200, 323, 390, 590, 590]),
        (5.0, [0, 200, 390, 590]),
        (None, [0, 33, 67, 100, 133, 167, 200, 200, 323, 323, 323, 357, 390, 390, 390, 590, 590, 590, 590, 623, 657]),
    ],
)
def test_variable_frame_rate_becomes_constant(tmp_path, capsys, ending, rate, times):
    path = tmp_path / f"a.{ending}"
    encode(path, numbered(len(GAPS)), milliseconds=GAPS)
    assert [number(rgb) for rgb in video.frames(path, rate)] == [GAPS.index(time) for time in times]
    assert (video.properties(path, rate).num_frames, video.properties(path, rate).frames_per_second) == (
        len(times),
        f"{rate or 30:.0f}/1",
    )
    (line,) = capsys.readouterr().err.splitlines()
    repeated, left_out = len(times) - len({*times}), len(GAPS) - len({*times})
    assert line.startswith(f"{path}: its frame rate varies, 5 to 30")
    assert line.endswith(f" {rate or 30:g} frames/s, {repeated} frames are repeated and {left_out} are left out")


@pytest.mark.parametrize(("interval", "rate"), [(33, 30.0), (40, 25.0), (150, 6.0), (310, 3.0)])
def test_videos_with_a_variable_frame_rate_get_a_common_rate(tmp_path, interval, rate):
    encode(tmp_path / "a.mp4", numbered(12), milliseconds=[*range(0, 11 * interval, interval), 13 * interval])
    assert rate_to_use([tmp_path / "a.mp4"]) == rate


def test_wrong_times_do_not_fill_the_memory(tmp_path):
    encode(tmp_path / "a.mkv", numbered(10), milliseconds=[*range(0, 270, 30), 10**9])
    with pytest.raises(InputError, match=r"a\.mkv: has only 10 frames in 1000000 s"):
        next(video.frames(tmp_path / "a.mkv"))


@pytest.mark.parametrize(
    ("rate", "frames"), [(15.0, list(range(0, 30, 2))), (20.0, [n for n in range(30) if n % 3 != 2]), (1.0, [0])]
)
def test_lower_frame_rate(tmp_path, rate, frames):
    encode(tmp_path / "a.mkv", numbered(30))  # with times in whole milliseconds
    (found,) = footage(source(frames_per_second=rate), tmp_path).values()
    assert [number(frame.rgb) for frame in found.frames] == frames
    assert (found.num_frames, found.frames_per_second) == (len(frames), f"{rate:.0f}/1")


def test_higher_frame_rate_raises(tmp_path):
    encode(tmp_path / "a.mp4", numbered(10))
    with pytest.raises(InputError, match=r"a\.mp4: source\.frames_per_second is 50, but the video has only 30"):
        footage(source(frames_per_second=50.0), tmp_path)


def test_test_videos_can_be_files_or_folders(tmp_path):
    write(tmp_path, {"first/a b.mp4": "", "second/c.mov": "", "d.avi": "", "notes.txt": ""})
    names = {"first-a_b": 5, "second-c": "all", "d": "all"}
    assert split_of(source(test_videos=["second", "d.avi"], test_frames=5), tmp_path) == names
    with pytest.raises(
        InputError, match=r"source\.test_videos: there is no sec in \.; there are d\.avi, first/a b\.mp4"
    ):
        sequences_by_name(source(test_videos=["sec"]), tmp_path)


@pytest.mark.parametrize(
    ("test_videos", "found"), [([], {"day-a": 5}), (["day"], {"day-a": "all"}), (["latest"], {"latest-a": "all"})]
)
def test_a_recording_behind_a_link_counts_once(tmp_path, test_videos, found):
    write(tmp_path, {"day/a.mp4": ""})
    (tmp_path / "latest").symlink_to("day")
    (tmp_path / "newest.mp4").symlink_to("day/a.mp4")
    chosen = source(path=str(tmp_path), test_videos=test_videos, test_frames=5)
    sequences = find_sequences(chosen, ["day/a.mp4", "latest/a.mp4", "newest.mp4"])
    assert {sequence.name: sequence.parameters["test_frames"] for sequence in sequences} == found


def test_videos_with_equal_clip_names_get_the_hash_of_their_path():
    files = ["a b.mp4", "a_b.mp4"]
    expected = [f"a_b-{sha256(file.encode()).hexdigest()[:6]}" for file in files]
    assert [sequence.name for sequence in find_sequences(source(), files)] == expected


def test_sequences_that_still_have_equal_names_raise():
    with pytest.raises(InputError, match="2 sequences would be called a_b"):
        sequence_checks.check_sequences(
            find_sequences(source(), ["a_b.mp4"]) * 2, "smoke", load(REPOSITORY / "params.yaml")
        )


def test_names_that_fit_into_a_report_stay():
    assert find_sequences(source(), [f"{'a' * 232}.mp4"])[0].name == "a" * 232


@pytest.mark.parametrize("letter", ["a", "舞"])
def test_long_names_leave_room_for_the_names_of_clips(letter):
    longest = letter * (251 // len(letter.encode()))
    names = [
        sequence.name
        for sequence in find_sequences(source(), [f"{longest}.mp4", f"{longest}/{longest}.mp4", f"{letter * 70}.mp4"])
    ]
    assert names[2] == letter * 70 and len({*names}) == 3
    assert all(
        name.startswith(letter * 60) and len(f"{name}_000000.no_video_discriminator-1.unfinished".encode()) <= 255
        for name in names
    )


def test_cuts_in_videos(tmp_path):
    """With half the frame rate, the number of the cut is halved."""
    scenes = np.random.default_rng(0).integers(0, 256, (2, 4, 6, 3)).astype(np.uint8).repeat(16, 1).repeat(16, 2)
    encode(tmp_path / "a.mp4", [scene for scene in scenes for _ in range(24)])
    assert footage(source(scene_threshold=3.0), tmp_path)["a"].shots == (24,)
    assert footage(source(scene_threshold=3.0, frames_per_second=15.0), tmp_path)["a"].shots == (12,)


def test_colours_are_accurate_and_only_true_flags_are_in_the_key(tmp_path):
    encode(tmp_path / "a.mp4", numbered(20))
    (sequence,) = find_sequences(source(path=str(tmp_path)), ["a.mp4"])
    assert sequence.parameters == {"test_frames": 0, "frames_per_second": None, "scene_threshold": None}
    read = [frame.rgb for frame in open_sequence(sequence, tmp_path).frames]
    assert np.array_equal(read, list(video.frames(tmp_path / "a.mp4", accurate=True)))
    assert not np.array_equal(read, list(video.frames(tmp_path / "a.mp4", accurate=False)))


@pytest.mark.parametrize("rate", [None, 20.0])
def test_chosen_frames_of_a_range_are_those_of_the_whole_video(tmp_path, rate):
    noise = np.random.default_rng(0).integers(0, 256, (32, 32, 3), np.uint8)
    video.write_mp4(tmp_path / "a.mp4", (np.roll(noise, t, axis=0) // 2 + t // 2 for t in range(200)), "30/1", 20)
    parameters = {
        "frames_per_second": rate,
        "scene_threshold": None,
        "frame_range": [10, 120],
    }
    footage, chosen = (
        open_sequence(SourceSequence("a", "videos", ("a.mp4",), parameters), tmp_path),
        [0, 1, 5, 90, 91, 110],
    )
    whole = np.stack([*video.frames(tmp_path / "a.mp4", rate)])[10:121]
    assert np.array_equal([frame.rgb for frame in footage.frames], whole) and footage.numbers == [*range(10, 121)]
    assert np.array_equal([*footage.pictures_at(chosen)], whole[chosen])
    with pytest.raises(InputError, match=r"frame_range is .500, 600., but the frames are 0 to"):
        open_sequence(SourceSequence("a", "videos", ("a.mp4",), parameters | {"frame_range": [500, 600]}), tmp_path)
