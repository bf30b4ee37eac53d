"""Training clips of `clips.storage: video`, from the decoder's planes and from RGB."""

import hashlib
from fractions import Fraction
from pathlib import Path

import av
import cv2
import numpy as np
import pytest

from pipeline.context import StageContext
from pipeline.io import arrays, video
from pipeline.io.video import stored
from pipeline.io.video.display import BT709
from pipeline.io.video.planes import BT601
from pipeline.io.video.yuv420 import Yuv420
from pipeline.preprocessing.clips.clips import run_sequence
from pipeline.preprocessing.clips.sources import SourceSequence
from pipeline.vision.fitting import fit_picture
from tests.support.raw_videos import CLIPS
from tests.support.video_frames import pan

RANDOM = np.random.default_rng(0)
NOISE = Yuv420(*(RANDOM.integers(16, 236, shape, np.uint8) for shape in ((36, 52), (18, 26), (18, 26))), BT709)
WHOLE = slice(0, 36), slice(0, 52)


def test_the_conversion_is_part_of_the_format():
    assert hashlib.sha256(NOISE.rgb(*WHOLE).tobytes()).hexdigest()[:16] == "d838205fbeac83c2"


def test_a_region_has_the_pixels_of_the_whole_frame():
    whole = NOISE.rgb(*WHOLE)
    for _ in range(100):
        region = tuple(slice(*sorted(RANDOM.choice(side + 1, 2, replace=False).tolist())) for side in (36, 52))
        np.testing.assert_array_equal(NOISE.rgb(*region), whole[region])


def write_video(path, *, pixels="yuv420p", width=96, degrees=0, **colours):
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", 25, {"qp": "0"}, width=width, height=48, pix_fmt=pixels)
        for name, value in colours.items():
            setattr(stream.codec_context, name, value)
        stream.set_display_rotation(degrees)
        for rgb in pan(6, width=width):
            container.mux(stream.encode(av.VideoFrame.from_ndarray(rgb, format="rgb24").reformat(format=pixels)))
        container.mux(stream.encode())


@pytest.mark.parametrize(
    ("options", "scale", "matrix"),
    [
        ({"colorspace": BT709}, 1, BT709),
        ({"colorspace": BT709}, 0.5, BT709),
        ({}, 1, BT601),
        ({"colorspace": BT709, "color_range": 2}, 1, BT601),
        ({"colorspace": BT709, "degrees": 90}, 1, BT601),
        ({"colorspace": BT709, "degrees": 180}, 1, BT601),
        ({"colorspace": BT709, "color_trc": 18}, 1, BT601),
        ({"colorspace": BT709, "pixels": "yuv444p", "width": 95}, 1, BT601),
    ],
    ids=["planes", "scaled planes", "untagged", "full range", "turned", "upside down", "HDR", "odd"],
)
def test_a_clip_shows_what_a_player_shows(tmp_path, options, scale, matrix):
    """Only the decoder's planes keep BT.709."""
    write_video(tmp_path / "a.mp4", **options)
    shown = [*video.frames(tmp_path / "a.mp4")]
    height, width = (int(scale * side) for side in shown[0].shape[:2])
    p = CLIPS.model_copy(update={"width": width, "height": height, "frames": 6, "stride": None, "storage": "video"})
    parameters = {"test_frames": 0, "frames_per_second": None, "scene_threshold": None}
    sequence = SourceSequence("a", "videos", ("a.mp4",), parameters | {"single_pass": True})
    run_sequence(sequence, tmp_path, p, StageContext(tmp_path, made_by={"key": ""}))

    clip = arrays.reading(Path(tmp_path, "a_000000/frames.zip"))
    expected = np.stack([fit_picture(rgb, width, height) for rgb in shown])
    assert clip["rgb"].shape == expected.shape and cv2.PSNR(clip["rgb"][:].ravel(), expected.ravel()) > 35
    assert clip.video.is_portable() == (matrix == BT601)
    small = clip["rgb"].take_for_size([5], (12, 8))[0]
    assert np.abs(small - cv2.resize(clip["rgb"][5], (12, 8), interpolation=cv2.INTER_AREA).astype(int)).mean() < 1.5


def test_frames_of_one_clip_may_differ_in_their_matrix(tmp_path):
    luma, blue, red = (
        np.full(shape, level, np.uint8) for shape, level in (((16, 16), 120), ((8, 8), 90), ((8, 8), 170))
    )
    planes = [Yuv420(luma, blue, red, matrix) for matrix in (BT709, BT601)]
    expected = [one.rgb(slice(0, 16), slice(0, 16)) for one in planes]
    with stored.writing(tmp_path / "a.mp4", Fraction(25), {}) as append:
        for frame in (*planes, *expected):
            append(frame)
    np.testing.assert_allclose(np.array([*video.frames(tmp_path / "a.mp4")], int), 2 * expected, atol=3)
