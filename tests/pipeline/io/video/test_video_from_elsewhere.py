"""Videos that phones, cameras and other programs write. Each frame shows its number and colour bars."""

from collections.abc import Callable, Iterable
from fractions import Fraction
from pathlib import Path
from typing import Any

import av
import numpy as np
import pytest

from pipeline.errors import InputError
from pipeline.io import video
from tests.support import field_pictures

BARS = np.array(
    [
        [235, 235, 235],
        [200, 200, 20],
        [20, 200, 200],
        [20, 200, 20],
        [200, 20, 200],
        [200, 20, 20],
        [20, 20, 200],
        [90, 90, 90],
    ]
)
"""RGB."""

MATRICES = {1: (0.2126, 0.0722), 5: (0.299, 0.114), 9: (0.2627, 0.0593)}
"""Number of a standard for colours -> weights of red and blue in the brightness."""


def picture(number: int, height: int = 64, width: int = 96) -> np.ndarray:
    """Its upper half is the number in binary, with the highest bit at the right."""
    bits = np.array([255 * (number >> bit & 1) for bit in range(8)])[:, None].repeat(3, 1)
    rows = np.stack([bits, BARS]).repeat(width // 8, 1).repeat(height // 2, 0)
    return rows.astype(np.uint8)


def number(rgb: np.ndarray) -> int:
    height, width, _ = rgb.shape
    return sum(int(rgb[height // 4, (2 * bit + 1) * width // 16].mean() > 127) << bit for bit in range(8))


def encode(
    path: Path, numbers: Iterable[int], codec: str = "libx264", prepare: Callable[[Any], None] = lambda stream: None
) -> Path:
    with av.open(str(path), "w") as container:
        stream: Any = container.add_stream(codec, rate=30)
        stream.codec_context.width, stream.codec_context.height, stream.codec_context.pix_fmt = 96, 64, "yuv420p"
        prepare(stream)
        for n in numbers:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(picture(n), format="rgb24")))
        container.mux(stream.encode(None))
    return path


def copy(source: Path, target: Path, *, after: float = 0, only: Callable[[int], bool] = lambda n: True) -> Path:
    """Copies the packets from the first keyframe after this many seconds, without encoding them again."""
    with av.open(str(source)) as old, av.open(str(target), "w") as new:
        stream = new.add_stream_from_template(old.streams.video[0])
        packets = [packet for packet in old.demux(video=0) if packet.size]
        first = next(
            n for n, packet in enumerate(packets) if packet.is_keyframe and packet.pts * packet.time_base >= after
        )
        start = min(packet.dts for packet in packets[first:])
        for n, packet in enumerate(packets[first:]):
            if only(n):
                packet.pts, packet.dts, packet.stream = packet.pts - start, packet.dts - start, stream
                new.mux(packet)
    return target


def open_groups(stream: Any) -> None:
    """Frames before a keyframe refer to it and to the group of frames before."""
    stream.codec_context.gop_size = 12
    stream.codec_context.options = {
        "bf": "3",
        "b_strategy": "0",
        "x264-params": "open-gop=1:scenecut=0:keyint=12:min-keyint=12",
    }


@pytest.mark.parametrize("degrees", [0, 90, 180, 270])
@pytest.mark.parametrize("mirrored", [False, True])
def test_videos_are_turned_and_mirrored_as_the_file_says(tmp_path, degrees, mirrored):
    path = encode(tmp_path / "a.mp4", [5], prepare=lambda stream: stream.set_display_rotation(degrees, hflip=mirrored))
    stored = next(video.frames(encode(tmp_path / "b.mp4", [5])))
    expected = np.rot90(stored, degrees // 90)
    assert (video.properties(path).height, video.properties(path).width) == expected.shape[:2]
    np.testing.assert_array_equal(next(video.frames(path)), expected[:, ::-1] if mirrored else expected)


@pytest.mark.parametrize(("ratio", "shape"), [("4/3", (64, 128)), ("1/2", (64, 48)), ("1280/1281", (64, 96))])
def test_frames_have_the_shape_that_players_show(tmp_path, ratio, shape):
    path = encode(
        tmp_path / "a.mp4",
        [5],
        prepare=lambda stream: setattr(stream.codec_context, "sample_aspect_ratio", Fraction(ratio)),
    )
    frame, found = next(video.frames(path)), video.properties(path)
    assert frame.shape[:2] == (found.height, found.width) == shape
    assert number(frame) == 5


@pytest.mark.parametrize("full_range", [False, True])
@pytest.mark.parametrize(("height", "tag", "matrix"), [(64, 2, 5), (720, 2, 1), (64, 1, 1), (720, 5, 5), (64, 9, 9)])
def test_colours_are_right(tmp_path, height, tag, matrix, full_range):
    """The bars are converted to YUV here, by the formulas of the standards."""
    red, blue = MATRICES[matrix]
    rgb = picture(0, height) / 255
    luma = rgb @ (red, 1 - red - blue, blue)
    planes = [luma, (rgb[..., 2] - luma) / (2 - 2 * blue), (rgb[..., 0] - luma) / (2 - 2 * red)]
    scale, offset = ((255, 255), (0, 128)) if full_range else ((219, 224), (16, 128))
    yuv = np.stack([planes[0] * scale[0] + offset[0], *(plane * scale[1] + offset[1] for plane in planes[1:])])
    with av.open(str(tmp_path / "a.mkv"), "w") as container:
        stream: Any = container.add_stream("ffv1", rate=30)
        stream.codec_context.width, stream.codec_context.height, stream.codec_context.pix_fmt = 96, height, "yuv444p"
        stream.codec_context.colorspace, stream.codec_context.color_range = tag, 2 if full_range else 1
        frame = av.VideoFrame.from_ndarray(yuv.round().clip(0, 255).astype(np.uint8), format="yuv444p")
        frame.colorspace, frame.color_range = tag, 2 if full_range else 1
        container.mux([*stream.encode(frame), *stream.encode(None)])
    assert np.abs(next(video.frames(tmp_path / "a.mkv")).astype(int) - picture(0, height)).max() <= 2


@pytest.mark.parametrize(
    ("ending", "notice"),
    # mp4 hides them
    [("mkv", "was cut without re-encoding: its first 3 frames refer to missing ones, and are left out"), ("mp4", "")],
)
def test_a_cut_within_an_open_group_of_frames(tmp_path, capsys, ending, notice):
    whole = encode(tmp_path / "whole.mkv", range(40), prepare=open_groups)
    path = copy(whole, tmp_path / f"cut.{ending}", after=0.5)
    assert [number(rgb) for rgb in video.frames(path)] == list(range(24, 40))
    assert video.properties(path).num_frames == 16
    assert capsys.readouterr().err == (f"{path}: {notice}\n" if notice else "")


def test_avi_files_may_leave_out_repeated_frames(tmp_path, capsys):
    """Such a file promises more frames than it has."""
    whole = encode(
        tmp_path / "whole.avi", range(20), "mpeg4", lambda stream: setattr(stream.codec_context, "gop_size", 1)
    )
    path = copy(whole, tmp_path / "a.avi", only=lambda n: n not in (5, 6))
    assert [number(rgb) for rgb in video.frames(path)] == [0, 1, 2, 3, 4, 4, 7, *range(7, 20)]
    assert "at 30 frames/s, 2 frames are repeated and 0 are left out" in capsys.readouterr().err
    data = path.read_bytes()
    path.write_bytes(data[: len(data) // 2])
    with pytest.raises(InputError, match=r"a\.avi: is truncated"):
        next(video.frames(path))


def test_an_mp4_may_show_only_a_part_of_its_frames(tmp_path):
    """Players on phones and Macs cut the end by an edit list."""
    path = encode(tmp_path / "a.mp4", range(40), prepare=lambda stream: setattr(stream.codec_context, "gop_size", 6))
    data = bytearray(path.read_bytes())
    duration = data.index(b"elst") + 12
    data[duration : duration + 4] = (500).to_bytes(4, "big")  # milliseconds
    path.write_bytes(data)
    assert [number(rgb) for rgb in video.frames(path)] == list(range(15))


def test_several_videos_in_a_file(tmp_path, capsys):
    with av.open(str(tmp_path / "a.mp4"), "w") as container:
        streams = [container.add_stream("libx264", rate=30) for _ in range(2)]
        for stream in streams:
            stream.codec_context.width, stream.codec_context.height, stream.codec_context.pix_fmt = 96, 64, "yuv420p"
        for n, stream in enumerate(streams):
            for t in range(10 if n == 0 else 2):
                container.mux(stream.encode(av.VideoFrame.from_ndarray(picture(t + 100 * n), format="rgb24")))
            container.mux(stream.encode(None))
    assert [number(rgb) for rgb in video.frames(tmp_path / "a.mp4")] == list(range(10))
    assert capsys.readouterr().err.endswith("a.mp4: has 2 videos; only the one with 96x64 pixels is read\n")


def test_a_cover_picture_is_no_video(tmp_path):
    with av.open(str(tmp_path / "a.mp4"), "w") as container:
        sound, cover = container.add_stream("aac", rate=8000), container.add_stream("mjpeg", rate=1)
        cover.codec_context.width, cover.codec_context.height, cover.codec_context.pix_fmt = 96, 64, "yuvj420p"
        cover.disposition = av.stream.Disposition.attached_pic
        silence = av.AudioFrame.from_ndarray(np.zeros((1, 1024), np.float32), format="fltp", layout="mono")
        silence.rate = 8000
        container.mux([*sound.encode(silence), *sound.encode(None)])
        container.mux([*cover.encode(av.VideoFrame.from_ndarray(picture(1), format="rgb24")), *cover.encode(None)])
    with pytest.raises(InputError, match=r"a\.mp4: has no video, only a cover image"):
        video.properties(tmp_path / "a.mp4")


@pytest.mark.parametrize(
    ("name", "codec", "pix_fmt"),
    [
        ("a.mov", "prores_ks", "yuva444p10le"),
        ("a.mov", "png", "rgba"),
        ("a.mov", "qtrle", "argb"),
        ("a.webm", "libvpx", "yuva420p"),
        ("a.webm", "libvpx-vp9", "yuva420p"),
    ],
)
@pytest.mark.parametrize("opacities", [(255, 0), (0, 255), (255, 255), (0, 0)])
def test_transparent_parts_are_black(tmp_path, name, codec, pix_fmt, opacities):
    """Each half of the video has one opacity.

    If all is transparent, the alpha channel is a mistake, and the colours are good.
    """
    colour = np.array([200, 60, 40])
    with av.open(str(tmp_path / name), "w") as container:
        stream: Any = container.add_stream(codec, rate=30)
        stream.codec_context.width, stream.codec_context.height, stream.codec_context.pix_fmt = 96, 64, pix_fmt
        stream.codec_context.options = {"auto-alt-ref": "0"} if codec == "libvpx" else {}
        for opacity in np.repeat(opacities, 5):
            rgba = np.full((64, 96, 4), [*colour, opacity], np.uint8)
            container.mux(stream.encode(av.VideoFrame.from_ndarray(rgba, format="rgba").reformat(format=pix_fmt)))
        container.mux(stream.encode(None))
    shown = [frame[32, 48] for frame in video.frames(tmp_path / name)]
    expected = [colour * (opacity > 0 or opacities == (0, 0)) for opacity in np.repeat(opacities, 5)]
    np.testing.assert_allclose(shown, expected, atol=3)


@pytest.mark.parametrize(
    ("names", "codec"),
    [
        (["00001.MTS", "dashcam.ts", "a.h264", "a.flv"], "libx264"),
        (["tv.ts", "a.mpg", "a.vob", "a.m2v", "a.mxf"], "mpeg2video"),
        (["a.wmv"], "wmv2"),
    ],
)
def test_formats_of_cameras_and_recorders(tmp_path, capsys, names, codec):
    for name in names:
        path = encode(tmp_path / name, range(30), codec, lambda stream: setattr(stream.codec_context, "gop_size", 12))
        assert [number(rgb) for rgb in video.frames(path)] == list(range(30))
        assert str(video.properties(path)) == "96x64 at 30 frames/s"
    assert capsys.readouterr().err == ""


@pytest.mark.parametrize(
    ("name", "codec", "end"), [("a.ts", "libx264", 0.5), ("a.mpg", "mpeg1video", 0.8), ("a.h264", "libx264", 0.8)]
)
def test_recordings_may_begin_and_end_within_a_frame(tmp_path, capsys, name, codec, end):
    def prepare(stream):
        stream.codec_context.gop_size = 6
        if codec == "libx264":  # its look-ahead reads uninitialized memory, which would move the cuts
            stream.codec_context.options = {"x264-params": "mbtree=0"}

    whole = encode(tmp_path / name, range(30), codec, prepare).read_bytes()
    path = tmp_path / f"part-{name}"
    path.write_bytes(whole[len(whole) // 4 : round(end * len(whole))])
    numbers = [number(rgb) for rgb in video.frames(path)]
    assert len(numbers) > 3 and numbers == list(range(numbers[0], numbers[0] + len(numbers)))
    assert video.properties(path).num_frames == len(numbers)
    assert capsys.readouterr().err == f"{path}: ends within a frame: the last frames are left out\n"


def test_a_video_that_is_damaged_in_the_middle_is_refused(tmp_path):
    path = encode(tmp_path / "a.m2v", range(30), "mpeg2video")
    data = path.read_bytes()
    path.write_bytes(data[: len(data) // 2] + bytes(99) + data[len(data) // 2 + 99 :])
    with pytest.raises(InputError, match="is damaged"):
        video.properties(path)


def test_frames_that_are_stored_as_two_fields(tmp_path):
    """Camcorders write them in AVCHD."""
    path = tmp_path / "00001.h264"
    path.write_bytes(field_pictures.stream(range(16, 236, 11)))
    assert [round(float(rgb.mean()) / 255 * 219 / 11) for rgb in video.frames(path)] == list(range(20))
    assert str(video.properties(path)) == "48x64 at 25 frames/s"
    with av.open(str(path)) as old, av.open(str(tmp_path / "a.mp4"), "w") as new:
        stream = new.add_stream_from_template(old.streams.video[0])
        for n, packet in enumerate(packet for packet in old.demux() if packet.size):
            packet.stream, packet.time_base, packet.duration = stream, Fraction(1, 50), 1
            packet.pts = packet.dts = n
            new.mux(packet)
    assert len([*video.frames(tmp_path / "a.mp4")]) == 20
    assert str(video.properties(tmp_path / "a.mp4")) == "48x64 at 25 frames/s"


def test_each_cut_of_an_open_gop_with_a_pyramid_of_b_frames_is_read_exactly(tmp_path):
    def prepare(stream):
        stream.codec_context.options = {"bf": "3", "b_strategy": "0", "x264-params": "open-gop=1:scenecut=0:keyint=25"}

    path = encode(tmp_path / "whole.mp4", range(150), prepare=prepare)
    whole = list(video.frames(path))
    for start in range(25, 150, 25):
        cut = copy(path, tmp_path / f"{start}.mp4", after=(start - 1) / 30)
        np.testing.assert_array_equal(list(video.frames(cut)), whole[start:])
    assert video.Video(path).allows_exact_jumps()


@pytest.mark.parametrize(("start", "damaged", "bit"), [(0, 5, 74), (25, 41, 54)])
def test_a_flipped_bit_is_reported_outside_the_start_of_an_open_gop(tmp_path, start, damaged, bit):
    def prepare(stream):
        stream.codec_context.options = {"bf": "3", "b_strategy": "0", "x264-params": "open-gop=1:scenecut=0:keyint=25"}

    path = copy(encode(tmp_path / "whole.mp4", range(150), prepare=prepare), tmp_path / "a.mp4", after=(start - 1) / 30)
    data = bytearray(path.read_bytes())
    with av.open(str(path)) as container:
        data[[*container.demux()][damaged].pos + bit // 8] ^= 1 << bit % 8  # in the slice header
    path.write_bytes(data)
    with pytest.raises(InputError, match="is damaged"):
        list(video.frames(path))
