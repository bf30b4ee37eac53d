"""Frames, times and sound are those that a player shows."""

import re
import shutil
import struct
import subprocess
import sys
from fractions import Fraction
from pathlib import Path

import av
import cv2
import numpy as np
import pytest
from hypothesis import Phase, given, settings
from hypothesis import strategies as st

from pipeline.io import video
from pipeline.io.video.sound import notices
from pipeline.io.video.writing import SegmentWriter, write_video
from tests.conftest import skip_outside_ci

WIDTH, HEIGHT, RATE = 64, 48, 48_000
MILLISECOND = Fraction(1, 1000)
TEXTURE = cv2.resize(np.random.default_rng(0).integers(30, 225, (4, 5), np.uint8), (WIDTH, HEIGHT))


def image(t):
    return np.roll(TEXTURE, t, axis=1)[..., None].repeat(3, axis=2)


def steady(count, start=0):
    return [start + 40 * t for t in range(count)]


def orientation_message(degrees):
    """Returns the SEI message of H.264 that turns a frame anticlockwise."""
    return bytes.fromhex("00000001062f03") + (degrees * 2**16 // 360 << 5 | 0b01001).to_bytes(3, "big") + b"\x80"


def record(
    path, milliseconds, *, images=None, turns=None, rotation=0, last=40, click=None, x264="bframes=0", **opening
):
    """Writes H.264 with a keyframe every 5 frames.

    `turns`: frame -> degrees in its SEI message. `rotation`: that of the container. `last`: the last frame's duration.
    `click`: the sound is silent but at this many seconds after the first frame.
    """
    images = images or [image(t) for t in range(len(milliseconds))]
    with av.open(str(path), "w", **opening) as container:
        options = {"crf": "4", "preset": "veryfast", "x264-params": f"keyint=5:scenecut=0:mbtree=0:{x264}"}
        stream = container.add_stream("libx264", 25, options, width=WIDTH, height=HEIGHT, time_base=MILLISECOND)
        if rotation:
            stream.set_display_rotation(rotation)
        track = None if click is None else container.add_stream("mp2", rate=RATE, layout="mono")
        packets = []
        for time, rgb in zip(milliseconds, images, strict=True):
            frame = av.VideoFrame.from_ndarray(np.ascontiguousarray(rgb), format="rgb24")
            frame.pts, frame.time_base = time, MILLISECOND
            packets += stream.encode(frame)
        for old in packets + stream.encode(None):
            data, t = bytes(old), milliseconds.index(old.pts)
            if t in (turns or {}):
                at = re.search(rb"\0?\0\0\x01[\x65\x41\x01]", data).start()  # the slice
                data = data[:at] + orientation_message(turns[t]) + data[at:]
            new = av.Packet(data)
            new.stream, new.time_base, new.is_keyframe = stream, MILLISECOND, old.is_keyframe
            new.pts, new.dts, new.duration = old.pts, old.dts, last if old.pts == milliseconds[-1] else 40
            container.mux(new)
        if track:
            samples = np.zeros((1, len(milliseconds) * RATE // 25), np.int16)
            samples[0, round(click * RATE) :][:48] = 30_000
            frame = av.AudioFrame.from_ndarray(samples, format="s16", layout="mono")
            frame.rate, frame.pts = RATE, milliseconds[0] * RATE // 1000
            container.mux([*track.encode(frame), *track.encode(None)])
    return path


def with_crop(mp4, ending, left, top, right, bottom):
    """Adds a clean aperture to an MP4 file, and copies the video into another container."""
    data = bytearray(mp4.read_bytes())
    at = data.rfind(b"moov") - 4
    for name in (b"moov", b"trak", b"mdia", b"minf", b"stbl", b"stsd", b"avc1"):
        at = data.index(name, at) - 4
        (size,) = struct.unpack_from(">I", data, at)
        struct.pack_into(">I", data, at, size + 40)
    fractions = WIDTH - left - right, 1, HEIGHT - top - bottom, 1, left - right, 2, top - bottom, 2
    data[at + size : at + size] = struct.pack(">I4s8i", 40, b"clap", *fractions)
    mp4.write_bytes(data)
    return join(mp4.with_name(f"cropped.{ending}"), mp4)


def join(path, *parts):
    """Copies the packets of videos into one."""
    with av.open(str(path), "w") as new:
        stream = None
        for part in parts:
            with av.open(str(part)) as old:
                stream = stream or new.add_stream_from_template(old.streams.video[0])
                for packet in old.demux(video=0):
                    if packet.size:
                        packet.stream = stream
                        new.mux(packet)
    return path


def assert_all_readers_give(path, expected, tolerance=3):
    whole, found = video.Video(path), video.properties(path)
    frames = np.array(list(whole))
    assert frames.shape == np.shape(expected)
    assert np.abs(frames.astype(int) - expected).mean(axis=(1, 2, 3)).max() < tolerance
    assert (found.num_frames, found.height, found.width) == frames.shape[:3]
    assert video.estimate_properties(path).width == found.width
    np.testing.assert_array_equal(list(video.frames(path)), frames)
    for t in range(1, len(frames), 2):
        np.testing.assert_array_equal(next(whole.read(range(t, t + 1))), frames[t])
        np.testing.assert_array_equal(next(video.frames_at(path, None, [t])), frames[t])
    for rgb in [*video.excerpt(path, 0.9, 1), *(whole.sample(2) if whole.allows_exact_jumps() else [])]:
        assert np.abs(frames.astype(int) - rgb).mean(axis=(1, 2, 3)).min() < tolerance
    write_video(out := path.with_name("out.mp4"), frames, like=path, crf=4)
    height, width = frames.shape[1:3]
    assert np.abs(np.array(list(video.Video(out)), int)[:, :height, :width] - frames).mean() < tolerance


def result_like(path):
    write_video(out := path.with_name("out.mp4"), video.Video(path), like=path)
    return out


def clicks(path):
    """Returns the seconds from the first frame to each click."""
    with av.open(str(path)) as container:
        loud = [
            frame.time + np.argmax(is_loud) / frame.rate
            for frame in container.decode(audio=0)
            if (is_loud := np.abs(frame.to_ndarray()[0]) > 0.5).any()
        ]
    return np.array(loud) - video.Video(path).seconds[0]


@pytest.mark.parametrize(("ending", "crop"), [("mp4", (14, 0, 14, 0)), ("mkv", (2, 4, 6, 8)), ("mov", (3, 1, 0, 2))])
def test_the_crop_of_the_container_is_applied(tmp_path, ending, crop):
    left, top, right, bottom = crop
    path = with_crop(record(tmp_path / "a.mp4", steady(10)), ending, *crop)
    assert_all_readers_give(path, [image(t)[top : HEIGHT - bottom, left : WIDTH - right] for t in range(10)])


@pytest.mark.parametrize("ending", ["ts", "mp4"])
@pytest.mark.parametrize(
    ("turns", "upside_down"),
    [
        (dict.fromkeys(range(7, 15), 180), range(7, 15)),
        (dict.fromkeys(range(7), 180), range(7)),
        ({5: 180, 10: 180}, range(5, 15)),
        ({0: 180, 5: 180, 10: 180}, range(15)),
    ],
    ids=["turned", "turned back", "said in keyframes", "always, said in keyframes"],
)
def test_frames_stay_upright_if_the_rotation_changes(tmp_path, ending, turns, upside_down):
    stored = [np.rot90(image(t), 2 * (t in upside_down)) for t in range(15)]
    path = record(tmp_path / f"a.{ending}", steady(15), images=stored, turns=turns)
    assert_all_readers_give(path, [image(t) for t in range(15)])


@pytest.mark.parametrize(("first", "second"), [(0, 90), (0, 270), (90, 0), (270, 180)])
def test_a_quarter_turn_gets_black_bars(tmp_path, first, second):
    turns = {t: first if t < 5 else second for t in range(10)}
    expected = [np.rot90(image(t), degrees // 90) for t, degrees in turns.items()]
    size, bars = ((48, 36), ((14, 14), (0, 0), (0, 0))) if first else ((36, 48), ((0, 0), (14, 14), (0, 0)))
    expected[5:] = [np.pad(cv2.resize(rgb, size, interpolation=cv2.INTER_AREA), bars) for rgb in expected[5:]]
    assert_all_readers_give(record(tmp_path / "a.mp4", steady(10), turns=turns), expected)


@pytest.mark.parametrize(("size", "bar"), [((48, 36), 0), ((96, 72), 0), ((48, 48), 8)])
def test_frames_are_scaled_to_the_first_size(tmp_path, capsys, size, bar):
    for number, (width, height) in enumerate([(WIDTH, HEIGHT), size]):
        with av.open(str(tmp_path / f"{number}.webm"), "w") as container:
            stream = container.add_stream("libvpx", 25, {"b": "2M"}, width=width, height=height)
            for t in range(5 * number, 5 * number + 5):
                frame = av.VideoFrame.from_ndarray(cv2.resize(image(t), (width, height)), format="rgb24")
                frame.pts = t
                container.mux(stream.encode(frame))
            container.mux(stream.encode(None))
    expected = [image(t) for t in range(10)]
    expected[5:] = [np.pad(cv2.resize(rgb, (WIDTH - 2 * bar, HEIGHT)), ((0,), (bar,), (0,))) for rgb in expected[5:]]
    assert_all_readers_give(join(tmp_path / "call.webm", tmp_path / "0.webm", tmp_path / "1.webm"), expected)
    assert capsys.readouterr().err.count("its resolution or rotation changes") == 1


@pytest.mark.parametrize(("pixels", "scale"), [("gray", 1), ("gray16le", 256)])
@pytest.mark.parametrize(("color_range", "levels"), [(1, [16, 126, 235]), (2, [0, 128, 255]), (0, [0, 128, 255])])
def test_grey_video_has_the_range_that_it_states(tmp_path, pixels, scale, color_range, levels):
    with av.open(str(tmp_path / "a.mkv"), "w") as container:
        stream = container.add_stream("ffv1", 25, width=48, height=16, pix_fmt=pixels, color_range=color_range)
        values = (scale * np.tile(np.repeat(levels, 16), (16, 1))).astype(np.uint8 if scale == 1 else np.uint16)
        frame = av.VideoFrame.from_ndarray(values, format=pixels)
        frame.color_range = color_range
        container.mux([*stream.encode(frame), *stream.encode(None)])
    ((rgb, stored),) = video.Video(tmp_path / "a.mkv").stored()
    for shown in (rgb, stored.colours()):
        np.testing.assert_allclose(shown[8, 8::16, 1], [0, 128, 255], atol=1.5)


def test_sound_stays_in_step_if_frames_lack_times_and_the_clock_starts_late(tmp_path):
    path = record(tmp_path / "recorder.mp4", steady(25, start=600_000), click=0.5, format="vob")
    with av.open(str(path)) as container:
        assert None in [frame.time for frame in container.decode(video=0)]
    np.testing.assert_allclose(clicks(result_like(path)), [0.5], atol=0.015)


@pytest.mark.parametrize("starts", [[0] * 6, [9000, 0, 5000]])
def test_the_sound_of_joined_recordings_stays_in_step(tmp_path, starts):
    parts = [record(tmp_path / "part.ts", steady(15, 1000 + start), click=0.3).read_bytes() for start in starts]
    (path := tmp_path / "joined.ts").write_bytes(b"".join(parts))
    assert len(notices(path, prores=False)) == 1  # it is converted
    out = result_like(path)
    assert len(video.Video(out)) == 15 * len(starts)
    np.testing.assert_allclose(clicks(out), 0.3 + 0.6 * np.arange(len(starts)), atol=0.025)


@pytest.mark.parametrize(("ending", "x264"), [("mp4", "bframes=0"), ("mp4", "bframes=2"), ("mkv", "bframes=2")])
@pytest.mark.parametrize("last", [200, 5000])
def test_a_held_last_frame_keeps_its_duration(tmp_path, ending, x264, last):
    whole = video.Video(record(tmp_path / f"a.{ending}", steady(20), last=last, x264=x264))
    assert (len(whole), whole.frames_per_second) == (20, 25)
    writer = SegmentWriter(tmp_path / "joined.mp4", whole, None, 18, is_srgb=False)
    writer.write(tmp_path / "segment.mp4", whole)
    writer.join([tmp_path / "segment.mp4"])
    for out in (result_like(whole.path), tmp_path / "joined.mp4"):
        with av.open(str(out)) as container:
            assert container.duration / 1000 == pytest.approx(19 * 40 + last, abs=1)


BURSTS = [t // 4 * 160 + t % 4 * 3 for t in range(61)]


@pytest.mark.parametrize("rate", [None, 25.0])
@pytest.mark.parametrize(
    "milliseconds",
    [BURSTS, BURSTS[:60], [max(40 * t, t // 10 * 400 + 160 + t % 10) for t in range(61)]],
    ids=["bursts", "whole bursts", "stalls"],
)
def test_frames_that_arrive_in_bursts_are_each_used_once(tmp_path, milliseconds, rate):
    path = record(tmp_path / "cam.mp4", milliseconds)
    assert video.numbers_in_file(path, rate).tolist() == list(range(len(milliseconds)))
    assert float(Fraction(video.properties(path, rate).frames_per_second)) == pytest.approx(25, rel=0.02)


def test_a_gap_between_bursts_stays_a_gap(tmp_path):
    path = record(tmp_path / "cam.mp4", [*BURSTS, *(time + 4440 for time in BURSTS)])
    assert set(video.numbers_in_file(path, None)) == set(range(122))
    assert len(video.properties(path).in_gaps) == pytest.approx(50, abs=2)


@pytest.mark.parametrize("flags", ["frag_keyframe+empty_moov", "frag_keyframe"])
@pytest.mark.parametrize("share", [0.1, 0.5, 0.9])
def test_a_fragmented_mp4_that_lost_its_end_keeps_its_whole_frames(tmp_path, capsys, flags, share):
    path = record(tmp_path / "a.mp4", steady(20), x264="bframes=2", options={"movflags": flags})
    data = path.read_bytes()
    start, stop = data.rindex(b"mdat"), data.rindex(b"mfra")
    path.write_bytes(data[: round(start + share * (stop - start))])
    count = video.properties(path).num_frames
    assert 13 <= count < 20
    assert_all_readers_give(path, [image(t) for t in range(count)])
    assert "ends within a frame: the last frames are left out" in capsys.readouterr().err


def test_a_beep_after_silence_does_not_hang_the_sound_encoder(tmp_path):
    with av.open(str(tmp_path / "beep.mkv"), "w") as container:
        stream = container.add_stream("ffv1", 1, width=WIDTH, height=HEIGHT)
        track = container.add_stream("pcm_s16le", rate=32_000, layout="mono")
        container.mux([*stream.encode(av.VideoFrame.from_ndarray(image(0), format="rgb24")), *stream.encode(None)])
        time = np.arange(64_000) / 32_000
        beep = np.rint(32767 * np.sin(2 * np.pi * 800 * time) * ((time >= 1.5) & (time <= 1.6))).astype(np.int16)
        frame = av.AudioFrame.from_ndarray(beep[None], format="s16", layout="mono")
        frame.rate, frame.pts = 32_000, 0
        container.mux([*track.encode(frame), *track.encode(None)])
    code = (
        "from pipeline.io.video import Video, writing; v = Video('beep.mkv'); writing.write_video('a.mp4', v, like=v)"
    )
    subprocess.run([sys.executable, "-c", code], cwd=tmp_path, timeout=60, check=True)  # no signal ends such a loop
    assert clicks(tmp_path / "a.mp4")[0] == pytest.approx(1.5, abs=0.01)


def decoded_by_ffmpeg(path: Path) -> tuple[np.ndarray, list[float]]:
    """Returns the frames, and their times on the file's clock."""
    command = ["ffmpeg", "-nostdin", "-copyts", "-flags", "unaligned", "-threads", "1", "-i", path, "-vf", "showinfo"]
    command += ["-fps_mode", "passthrough", "-pix_fmt", "rgb24", "-f", "rawvideo", "-"]
    result = subprocess.run(command, capture_output=True, check=True)
    log = result.stderr.decode(errors="replace")
    unit = Fraction(re.findall(r"config in time_base: (\d+/\d+)", log)[0])
    shown = np.array(re.findall(r" pts: *(-?\d+) .* s:(\d+)x(\d+) ", log), int)
    width, height = shown[0, 1:]
    return np.frombuffer(result.stdout, np.uint8).reshape(-1, height, width, 3), [float(t * unit) for t in shown[:, 0]]


@settings(max_examples=15, derandomize=True, deadline=None, database=None, phases=[Phase.generate])
@given(
    ending=st.sampled_from(["mp4", "mov", "mkv", "ts"]),
    crop=st.tuples(*[st.sampled_from([0, 2, 6, 12])] * 4),
    degrees=st.sampled_from([0, 90, 180, 270]),
    start=st.sampled_from([0, 40, 1500, 600_000]),
    intervals=st.lists(st.sampled_from([40, 40, 33, 3, 700]), min_size=6, max_size=12),
    b_frames=st.sampled_from([0, 2]),
)
def test_frames_and_times_are_those_of_ffmpeg(tmp_path_factory, ending, crop, degrees, start, intervals, b_frames):
    if not shutil.which("ffmpeg"):
        skip_outside_ci("FFmpeg is not installed")
    folder, times = tmp_path_factory.mktemp("drawn"), np.cumsum([start, *intervals]).tolist()
    turning = {"rotation": degrees} if ending in ("mp4", "mov") else {"turns": dict.fromkeys(range(20), degrees)}
    x264 = f"bframes={b_frames}"
    # FFmpeg applies the crop of a container only since version 7.1, so it gets a copy with the crop in the bitstream.
    path = twin = record(
        folder / f"twin.{ending}", times, x264=x264 + ":crop-rect={},{},{},{}".format(*crop), **turning
    )
    if ending != "ts":
        path = with_crop(record(folder / "a.mp4", times, x264=x264, **turning), ending, *crop)
    expected, seconds = decoded_by_ffmpeg(twin)
    ours = video.Video(path)
    np.testing.assert_allclose(ours.seconds, seconds, atol=0.0011)
    np.testing.assert_allclose(np.array(list(ours), int), expected, atol=2)
    np.testing.assert_allclose(np.array(list(ours.read(range(6, 7))), int), expected[6:7], atol=2)
