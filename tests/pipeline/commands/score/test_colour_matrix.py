"""The colour matrix with which `score` and `compare` read a video."""

import av
import cv2
import numpy as np
import pytest
from av.video.reformatter import Colorspace
from skimage import data

from pipeline.commands.score.colour_matrix import with_fitting_matrix
from pipeline.commands.score.frame_pairing import Pair, Pairing
from pipeline.commands.score.scored_files import ScoredVideo
from pipeline.io import arrays, video
from pipeline.io.video.display import BT709

SD, HD = 64, 580


def pair_of(folder, height, matrix, *, tag=None, change=lambda rgb: rgb):
    """Returns a photo, and a lossless video of it."""
    real = cv2.resize(data.astronaut(), (64, height), interpolation=cv2.INTER_AREA)
    arrays.write(folder / "frames.zip", {}, rgb=[real] * 2)
    planes = av.VideoFrame.from_ndarray(change(real)).reformat(format="yuv444p", dst_colorspace=matrix).to_ndarray()
    with av.open(str(folder / "fake.mp4"), "w") as file:
        stream = file.add_stream("libx264", 25, {"qp": "0"}, width=64, height=height, pix_fmt="yuv444p")
        if tag:
            stream.codec_context.colorspace = tag
        for _ in range(2):
            file.mux(stream.encode(av.VideoFrame.from_ndarray(planes, format="yuv444p")))
        file.mux(stream.encode())
    return Pair("a", ScoredVideo.open([folder / "frames.zip"]), ScoredVideo.open([folder / "fake.mp4"]))


def fitted(pair):
    ((pair, _),), notes = with_fitting_matrix([(pair, Pairing("number"))], "the videos")
    return next(pair.real.frames()), next(pair.fake.frames()), notes


@pytest.mark.parametrize("height", [SD, HD])
@pytest.mark.parametrize("matrix", [Colorspace.ITU601, Colorspace.ITU709])
def test_an_untagged_video_is_read_as_it_was_saved(tmp_path, height, matrix):
    pair = pair_of(tmp_path, height, matrix)
    for either in (pair, Pair("a", pair.fake, pair.real)):
        real, fake, notes = fitted(either)
        assert cv2.PSNR(real, fake) > 50 and not notes


def test_a_wrong_tag_is_corrected(tmp_path):
    real, fake, notes = fitted(pair_of(tmp_path, HD, Colorspace.ITU601, tag=BT709))
    assert cv2.PSNR(real, fake) > 50 and not notes


def test_the_pale_colours_of_a_model_are_not_improved(tmp_path):
    def paler(rgb):
        return np.uint8(0.8 * rgb + 0.2 * rgb.mean(axis=2, keepdims=True))

    _, fake, _ = fitted(pair_of(tmp_path, SD, Colorspace.ITU601, change=paler))
    np.testing.assert_array_equal(fake, next(video.frames(tmp_path / "fake.mp4")))
