"""A result is the footage in its own format, plus the change."""

from fractions import Fraction
from pathlib import Path

import av
import cv2
import numpy as np
import pytest

import vid2vid
from pipeline.io.video import Video, planes
from pipeline.io.video.writing import saving_images, write_video, writing_video
from tests.support.linear_light import save_linear
from tests.support.scene import RED, painted, passing, wall

FRAMES = passing(wall(1, 3), 3)
P3, BT2020, SRGB = 12, 9, 13


def footage(
    path: Path, codec: str, pixels: str, *, turn: int = 0, options: dict | None = None, frames=FRAMES, **tags
) -> Video:
    """Alpha, if there is one, rises from the left to the middle."""
    with av.open(str(path), "w") as container:
        stream = container.add_stream(codec, rate=25, options=options or {})
        stream.codec_context.height, stream.codec_context.width = frames[0].shape[:2]
        stream.codec_context.pix_fmt = pixels
        for name, value in tags.items():
            setattr(stream.codec_context, name, value)
        if turn:
            stream.set_display_rotation(turn)
        for rgb in frames:
            alpha = np.broadcast_to(np.arange(rgb.shape[1]).clip(0, 51) * 5, rgb.shape[:2]).astype(np.uint8)
            frame = av.VideoFrame.from_ndarray(np.dstack([rgb, alpha]), format="rgba").reformat(format=pixels)
            for name in tags.keys() & {"colorspace", "color_primaries", "color_trc", "color_range"}:
                setattr(frame, name, tags[name])
            container.mux(stream.encode(frame))
        container.mux(stream.encode(None))
    return Video(path)


def numbers(frame) -> list[np.ndarray]:
    dtype = "<u2" if frame.format.components[0].bits > 8 else "u1"
    return [np.frombuffer(plane, dtype).reshape(plane.height, -1)[:, : plane.width].copy() for plane in frame.planes]


def tags_of(video: Video) -> tuple:
    frame = next(video.decoded())
    return frame.colorspace, frame.color_primaries, frame.color_trc, frame.rotation, frame.width, video.size


KINDS = {
    "untagged": ("in.mp4", "libx264", "yuv420p", {}),
    "Display P3": ("in.mp4", "libx264", "yuv420p", {"colorspace": 1, "color_primaries": P3, "color_trc": SRGB}),
    "BT.2020": ("in.mkv", "ffv1", "yuv420p10le", {"colorspace": BT2020, "color_primaries": BT2020, "color_trc": 14}),
    "full range": ("in.mp4", "libx264", "yuvj420p", {"colorspace": 6, "color_range": 2}),
    "turned": ("in.mp4", "libx264", "yuv420p", {"turn": 90}),
    "anamorphic": ("in.mp4", "libx264", "yuv420p", {"sample_aspect_ratio": Fraction(4, 3)}),
    "ProRes 422": ("in.mov", "prores_aw", "yuv422p10le", {"colorspace": 1, "color_primaries": 1, "color_trc": 1}),
    "ProRes 4444": ("in.mov", "prores_ks", "yuva444p10le", {"colorspace": 1, "color_primaries": 1, "color_trc": 1}),
}


@pytest.mark.parametrize("out", ["out.mp4", "out.mov"])
@pytest.mark.parametrize("kind", KINDS)
def test_a_painted_video_keeps_its_brightness_tags_and_shape(tmp_path, kind, out):
    name, codec, pixels, tags = KINDS[kind]
    source = footage(tmp_path / name, codec, pixels, **tags)
    wanted = np.array([cv2.rectangle(rgb, (60, 30), (80, 50), RED, -1) for rgb in source])
    write_video(tmp_path / out, wanted, like=source, crf=1)
    result = Video(tmp_path / out)
    made = np.array(list(result))
    assert abs(made[:, 60:].mean() - wanted[:, 60:].mean()) < 0.2 and cv2.PSNR(made[0, 60:], wanted[0, 60:]) > 44
    assert np.abs(made[:, 35:45, 65:75] - np.array(RED)).max() <= 5
    assert tags_of(result) == tags_of(source)


@pytest.mark.parametrize("kind", ["untagged", "full range", "turned", "ProRes 422"])
def test_untouched_pixels_reach_the_encoder_as_they_were_decoded(tmp_path, kind):
    name, codec, pixels, tags = KINDS[kind]
    source = footage(tmp_path / name, codec, pixels, **tags)
    frame, rgb = next(source.decoded()), next(iter(source))
    after = cv2.rectangle(rgb.copy(), (20, 20), (39, 39), RED, -1)
    result = source.format.as_prores() if source.bits > 8 else source.format.as_h264()
    for old, new in zip(
        numbers(frame), numbers(planes.edited_frame(frame, rgb, after, source.format, result)), strict=True
    ):
        assert (old != new).mean() == pytest.approx(20 * 20 / (96 * 160), rel=0.02)


@pytest.mark.parametrize("rows", [slice(0), slice(31, 34), slice(None)])
@pytest.mark.parametrize("kind", ["untagged", "full range", "ProRes 422"])
def test_stripes_give_the_same_numbers_as_whole_frames(tmp_path, kind, rows):
    name, codec, pixels, tags = KINDS[kind]
    source = footage(tmp_path / name, codec, pixels, frames=[FRAMES[0][:90, :150]], **tags)
    frame, before, format = next(source.decoded()), next(iter(source)), source.format
    after = before.copy()
    after[rows] = np.random.default_rng(0).integers(0, 256, after[rows].shape)
    whole = planes._edit_planes(planes._read_planes(frame, format), before, after, format)
    np.testing.assert_equal(numbers(planes.edited_frame(frame, before, after, format, format)), numbers(whole))


def test_paint_hides_what_is_brighter_than_white(tmp_path):
    source = footage(tmp_path / "in.mp4", "libx264", "yuv420p")
    frame = av.VideoFrame.from_ndarray(
        np.concatenate([np.full((96, 160), 254), np.full((48, 160), 128)]).astype(np.uint8), format="yuv420p"
    )
    white = source.display.rgb(frame)
    made = planes.edited_frame(
        frame, white, cv2.rectangle(white.copy(), (0, 0), (9, 9), (0, 0, 0), -1), source.format, source.format
    )
    assert numbers(made)[0][0, 0] <= 17 and numbers(made)[0][50, 50] == 254


def test_an_edit_in_prores_keeps_its_alpha_and_an_mp4_says_that_it_cannot(tmp_path, capsys):
    source = footage(tmp_path / "keyed.mov", "prores_ks", "yuva444p10le")
    for out in ("out.mov", "out.mp4"):
        with writing_video(tmp_path / out, like=source, crf=18, edited=True) as append:
            for rgb in source:
                append(painted(rgb))
    np.testing.assert_array_equal(
        *(numbers(next(video.decoded()))[3] for video in (source, Video(tmp_path / "out.mov")))
    )
    assert capsys.readouterr().err.count("has an alpha channel") == 1


def test_more_frames_than_the_footage_has_are_written(tmp_path):
    source = footage(tmp_path / "in.mp4", "libx264", "yuv420p", turn=90)
    write_video(tmp_path / "out.mp4", [*source, *source], like=source, crf=1)
    assert cv2.PSNR(list(Video(tmp_path / "out.mp4"))[3], next(iter(source))) > 44


@pytest.mark.parametrize("channels", [1, 3, 4])
def test_frames_of_16_bits_keep_their_names_and_all_other_pixels(tmp_path, channels):
    values = np.random.default_rng(0).integers(40_000, 65536, (96, 160, channels), np.uint16)
    (tmp_path / "plate").mkdir()
    cv2.imwrite(str(tmp_path / "plate/sh010.1001.png"), values)
    plate = vid2vid.read_video(tmp_path / "plate")
    after = cv2.rectangle(next(iter(plate)).copy(), (80, 30), (100, 50), (100, 20, 20), -1)
    list(saving_images(tmp_path / "out", [after], plate, is_edit=True))
    made = cv2.imread(str(tmp_path / "out/sh010.1001.png"), cv2.IMREAD_UNCHANGED)
    assert plate.numbers == [1001] and made.dtype == np.uint16 and (made[60:] == values[60:]).all()
    # with alpha, both are rounded twice
    assert np.abs(next(iter(vid2vid.read_video(tmp_path / "out"))).astype(int) - after).max() <= 3


def test_frames_with_a_linear_profile_keep_it(tmp_path):
    (tmp_path / "plate").mkdir()
    save_linear(tmp_path / "plate/1.png", FRAMES[0] // 2)
    plate = vid2vid.read_video(tmp_path / "plate")
    np.testing.assert_array_equal(next(iter(plate)), FRAMES[0] // 2)
    list(saving_images(tmp_path / "out", map(painted, plate), plate, is_edit=True))
    np.testing.assert_array_equal(next(iter(vid2vid.read_video(tmp_path / "out"))), painted(FRAMES[0] // 2))
    np.testing.assert_array_equal(
        *(cv2.imread(str(tmp_path / name / "1.png"), cv2.IMREAD_UNCHANGED)[60:] for name in ("plate", "out"))
    )


def test_dpx_frames_are_read_and_keep_their_10_bits(tmp_path):
    ramp = np.broadcast_to(np.arange(400, 464, dtype=np.uint16)[:, None], (32, 64, 3)).copy()
    encoder = av.CodecContext.create("dpx", "w")
    encoder.width, encoder.height, encoder.pix_fmt = 64, 32, "gbrp10le"
    (tmp_path / "plate").mkdir()
    (tmp_path / "plate/a.1001.dpx").write_bytes(
        bytes(encoder.encode(av.VideoFrame.from_ndarray(ramp, format="gbrp10le"))[0])
    )
    plate = vid2vid.read_video(tmp_path / "plate")
    np.testing.assert_array_equal(next(iter(plate)), ramp >> 2)
    write_video(tmp_path / "out.mov", saving_images(tmp_path / "out", plate, plate, is_edit=True), like=plate)
    np.testing.assert_array_equal(cv2.imread(str(tmp_path / "out/a.1001.png"), cv2.IMREAD_UNCHANGED) >> 6, ramp)
    _, image = next(Video(tmp_path / "out.mov").stored())
    assert np.abs(image.values / 65535 * 1023 - ramp).mean() < 0.6  # 8 bits would be off by 1.0


def test_any_frame_of_a_video_without_complete_keyframes_is_read(tmp_path):
    options = {"x264-params": "intra-refresh=1:keyint=8:bframes=0"}
    source = footage(tmp_path / "in.mp4", "libx264", "yuv420p", options=options, frames=passing(wall(1, 30), 30))
    np.testing.assert_array_equal(
        [next(source.read(range(t, t + 1))) for t in (9, 17, 29)], [list(source)[t] for t in (9, 17, 29)]
    )

    # a recording that begins in the middle
    with av.open(str(source.path)) as whole, av.open(str(tmp_path / "later.mp4"), "w") as later:
        stream = later.add_stream_from_template(whole.streams.video[0])
        for packet in list(whole.demux(video=0))[8:-1]:
            packet.stream = stream
            later.mux(packet)
    later = Video(tmp_path / "later.mp4")
    assert len(later) > 10 and cv2.PSNR(np.vstack(list(later)[-5:]), np.vstack(list(source)[-5:])) > 40


@pytest.mark.parametrize(
    ("given", "rate"),
    [(np.float32(25), "25"), ("25", "25"), (23.976, "24000/1001"), (12.5, "25/2"), (29.97, "30000/1001")],
)
def test_a_frame_rate_may_be_any_kind_of_number(tmp_path, given, rate):
    write_video(tmp_path / "out.mp4", FRAMES, frames_per_second=given)
    assert Video(tmp_path / "out.mp4").frames_per_second == Fraction(rate)
