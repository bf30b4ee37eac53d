"""A written video has the times and the sound of the one that it is like."""

from fractions import Fraction
from pathlib import Path

import av
import numpy as np
import pytest

from pipeline.errors import InputError
from pipeline.io.video import Video
from pipeline.io.video.writing import write_video

RATE = 48_000


def original(path: Path, seconds: list[float], sound: str | None = "aac", *, click: float = 0.25) -> Path:
    """Frame t has the brightness 8 * t. The sound lasts as long as the video, and has one click."""
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=round(1 / np.median(np.diff(seconds))))
        stream.codec_context.width, stream.codec_context.height, stream.codec_context.time_base = (
            32,
            32,
            Fraction(1, 60_000),
        )
        track = container.add_stream(sound, rate=RATE, layout="mono") if sound else None
        for t, time in enumerate(seconds):
            frame = av.VideoFrame.from_ndarray(np.full((32, 32, 3), 8 * t, np.uint8), format="rgb24")
            frame.pts, frame.time_base = round(time * 60_000), Fraction(1, 60_000)
            container.mux(stream.encode(frame))
        container.mux(stream.encode(None))
        if track:
            samples = np.zeros((1, round(seconds[-1] * RATE)), np.float32)
            samples[0, round(click * RATE) :][:48] = 0.9
            frame = av.AudioFrame.from_ndarray(samples, format="fltp", layout="mono")
            frame.sample_rate, frame.pts = RATE, 0
            container.mux([*track.encode(frame), *track.encode(None)])
    return path


def click_of(path: Path) -> float:
    """Returns the time from the first frame to the click."""
    with av.open(str(path)) as container:
        frames = [
            (frame.time, np.abs(frame.to_ndarray()[0].astype(float)), frame.sample_rate)
            for frame in container.decode(audio=0)
        ]
    time, samples, rate = max(frames, key=lambda one: one[1].max())
    return time + np.argmax(samples > samples.max() / 2) / rate - Video(path).seconds[0]


def packets_of(path: Path) -> list[bytes]:
    with av.open(str(path)) as container:
        return [bytes(packet) for packet in container.demux(audio=0) if packet.size]


TIMES = {
    "60": [t / 60 for t in range(30)],
    "29.97": [t * 1001 / 30_000 for t in range(20)],
    "varying": np.cumsum([0, *[1 / 30] * 8, 0.2, *[1 / 60] * 5, *[1 / 30] * 8]).tolist(),
    "later than the sound": [0.2 + t / 25 for t in range(12)],
}


@pytest.mark.parametrize("out", ["out.mp4", "out.MOV"])
@pytest.mark.parametrize("seconds", TIMES.values(), ids=TIMES)
def test_each_frame_and_the_sound_come_at_the_same_time(tmp_path, seconds, out):
    source = original(tmp_path / "in.mp4", seconds)
    write_video(tmp_path / out, Video(source), like=source)
    written = Video(tmp_path / out)
    np.testing.assert_allclose(written.seconds, seconds, atol=0.0015)
    np.testing.assert_allclose([rgb.mean() for rgb in written], 8 * np.arange(len(seconds)), atol=3.5)
    assert packets_of(tmp_path / out) == packets_of(source) and click_of(tmp_path / out) == pytest.approx(
        click_of(source), abs=0.002
    )
    with av.open(str(tmp_path / out)) as container:
        assert "generated" in container.metadata["comment"]
        assert container.streams.video[0].codec_context.name == ("h264" if out == "out.mp4" else "prores")


@pytest.mark.parametrize(
    ("name", "sound", "out", "becomes"),
    [
        ("in.mov", "pcm_s16le", "out.mp4", "aac"),
        ("in.mov", "pcm_s16le", "out.mov", "pcm_s16le"),
        ("in.mkv", "flac", "out.mov", "pcm_s24le"),
        ("in.mkv", "libopus", "out.mp4", "opus"),
        ("in.ts", "aac", "out.mp4", "aac"),
        ("in.ts", "mp2", "out.mp4", "aac"),
    ],
)
def test_sound_of_other_containers_stays_in_step(tmp_path, name, sound, out, becomes):
    source = original(tmp_path / name, [t / 30 for t in range(20)], sound)
    write_video(tmp_path / out, Video(source), like=source)
    assert click_of(tmp_path / out) == pytest.approx(click_of(source), abs=0.004)
    np.testing.assert_allclose(np.diff(Video(tmp_path / out).seconds), 1 / 30, atol=1e-6)
    with av.open(str(tmp_path / out)) as container:
        assert container.streams.audio[0].codec_context.name == becomes


@pytest.mark.parametrize(("rate", "has_sound"), [(60, True), (24, False)])
def test_another_frame_rate_keeps_all_frames_and_the_sound_only_at_the_same_length(tmp_path, capsys, rate, has_sound):
    source = original(tmp_path / "in.mp4", TIMES["60"])
    write_video(tmp_path / "out.mp4", Video(source), like=source, frames_per_second=rate)
    np.testing.assert_allclose(Video(tmp_path / "out.mp4").seconds, np.arange(30) / rate, atol=1e-6)
    with av.open(str(tmp_path / "out.mp4")) as container:
        assert bool(container.streams.audio) == has_sound != ("is left out" in capsys.readouterr().err)


def test_the_sound_ends_with_a_shorter_video(tmp_path, capsys):
    source = original(tmp_path / "in.mp4", TIMES["60"])
    write_video(tmp_path / "out.mp4", list(Video(source))[:6], like=source)
    assert len(packets_of(tmp_path / "out.mp4")) * 1024 / RATE == pytest.approx(0.1, abs=0.045)
    assert "has 6 frames" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("out", "frames", "like", "problem"),
    [
        ("in.mp4", [np.zeros((8, 8, 3), np.uint8)], "in.mp4", "would replace"),
        ("out.avi", [np.zeros((8, 8, 3), np.uint8)], "in.mp4", "must end in .mp4 or .mov"),
        ("out.mp4", [np.zeros((8, 8, 3), np.uint8)], None, "needs a frame rate"),
        ("out.mp4", [np.zeros((8, 8, 3))], "in.mp4", "frame 0 is float64"),
        ("out.mp4", [], "in.mp4", "there are no frames"),
    ],
)
def test_bad_input_leaves_no_file(project, out, frames, like, problem):
    before = original(Path("in.mp4"), TIMES["60"]).read_bytes()
    with pytest.raises(InputError, match=problem):
        write_video(out, frames, like=like)
    assert [path.name for path in project.iterdir()] == ["in.mp4"] and Path("in.mp4").read_bytes() == before
