"""A bright bar moves to the right, by 8 pixels in each frame. The even lines are half a frame later."""

from fractions import Fraction
from pathlib import Path
from typing import Any

import av
import numpy as np
import pytest

from pipeline.io import video
from tests.conftest import SHARED

SAMPLE = SHARED / "inputs" / "interlaced" / "camcorder.mp4"


def bar(time: float) -> np.ndarray:
    line = np.full(128, 20, np.uint8)
    line[round(8 * time) + 10 :][:24] = 230
    return line


def write(path: Path, num_frames: int, *, interlaced: bool = True, pix_fmt: str = "yuv420p") -> Path:
    with av.open(str(path), "w") as container:
        stream: Any = container.add_stream("libx264", rate=25)
        stream.codec_context.width, stream.codec_context.height, stream.codec_context.pix_fmt = 128, 64, pix_fmt
        stream.codec_context.options = {"crf": "1", "x264-params": "bff=1" if interlaced else ""}
        for t in range(num_frames):
            lines = np.stack([bar(t + 0.5 * interlaced), bar(t)] * 32)
            frame = av.VideoFrame.from_ndarray(lines[..., None].repeat(3, -1), format="rgb24")
            frame.pts, frame.time_base = t, Fraction(1, 25)
            container.mux(stream.encode(frame))
        container.mux(stream.encode(None))
    return path


@pytest.mark.parametrize("pix_fmt", ["yuv420p", "yuv422p10le"])
@pytest.mark.parametrize("num_frames", [1, 2, 10])
def test_each_frame_shows_one_moment(tmp_path, num_frames, pix_fmt):
    path = write(tmp_path / "a.mp4", num_frames, pix_fmt=pix_fmt)
    frames = np.stack(list(video.frames(path)))
    assert len(frames) == video.properties(path).num_frames == num_frames
    expected = np.stack([bar(t) for t in range(num_frames)])[:, None, :, None]
    assert np.abs(frames[:, 2:-2].astype(int) - expected).max() < 12


@pytest.mark.skipif(not SAMPLE.is_file(), reason="needs a sample")
def test_video_of_a_camcorder():
    frames = np.stack(list(video.frames(SAMPLE)))
    assert len(frames) == 24
    np.testing.assert_allclose(frames[:, 20].astype(int), frames[:, 21], atol=3)
