import pickle
from pathlib import Path

import av
import numpy as np
import pytest

from pipeline.errors import InputError
from pipeline.io import video
from pipeline.io.video import decoding

HEIGHT, WIDTH = 33, 47


def moving_ramp(num_frames: int = 20):
    y, x = np.mgrid[:HEIGHT, :WIDTH]
    for t in range(num_frames):
        yield np.stack([x * 255 // WIDTH, y * 255 // HEIGHT, np.full_like(x, 10 * t)], axis=-1).astype(np.uint8)


@pytest.fixture
def written(tmp_path) -> Path:
    path = tmp_path / "ramp.mp4"
    video.write_mp4(path, moving_ramp(), "30000/1001", 10)
    return path


def test_written_video_can_be_read_and_is_reproducible(written, tmp_path):
    # odd sizes are padded
    assert video.properties(written) == video.VideoProperties(20, HEIGHT + 1, WIDTH + 1, "30000/1001")
    for frame, original in zip(video.frames(written), moving_ramp(), strict=True):
        assert np.abs(frame[:HEIGHT, :WIDTH].astype(int) - original).mean() < 3
        assert np.abs(frame[-1].astype(int) - frame[-2]).mean() < 3
    video.write_mp4(tmp_path / "again.mp4", moving_ramp(), "30000/1001", 10)
    assert (tmp_path / "again.mp4").read_bytes() == written.read_bytes()


def test_video_can_be_streamed(written):
    data = written.read_bytes()
    assert data.index(b"moov") < data.index(b"mdat")


@pytest.mark.parametrize(
    ("content", "problem"), [(None, "file not found"), (b"", "is empty"), (b"text\n" * 99, "is damaged or not a video")]
)
def test_invalid_or_missing_file_raises(tmp_path, content, problem):
    if content is not None:
        (tmp_path / "a.mp4").write_bytes(content)
    with pytest.raises(InputError, match=rf"a\.mp4: {problem}"):
        video.properties(tmp_path / "a.mp4")


@pytest.mark.parametrize("share", [0.1, 0.5, 0.9])
@pytest.mark.parametrize("ending", ["mp4", "mkv"])
def test_truncated_video_raises(written, ending, share):
    """Matroska files store the duration, mp4 files the number of frames."""
    path = written.with_suffix(f".{ending}")
    if ending == "mkv":
        with av.open(str(written)) as source, av.open(str(path), "w") as target:
            stream = target.add_stream_from_template(source.streams.video[0])
            for packet in source.demux(video=0):
                if packet.size:
                    packet.stream = stream
                    target.mux(packet)
        assert len(list(video.frames(path))) == 20
    data = path.read_bytes()
    path.write_bytes(data[: int(len(data) * share)])
    with pytest.raises(InputError, match=rf"ramp\.{ending}: (is truncated|is damaged or not a video|has no video)"):
        list(video.frames(path))


def test_damaged_video_raises(written):
    data = bytearray(written.read_bytes())
    hole = data.index(b"mdat") + (len(data) - data.index(b"mdat")) // 3
    data[hole : hole + 400] = bytes(400)
    written.write_bytes(data)
    with pytest.raises(InputError, match=r"ramp\.mp4: "):
        list(video.frames(written))


@pytest.mark.parametrize("name", ["2022-01-26T20:57:04Z.mp4", "http:a.mp4", "a%03d.mp4"])
def test_names_that_look_like_an_address(tmp_path, monkeypatch, name):
    monkeypatch.chdir(tmp_path)
    video.write_mp4(Path(name), moving_ramp(2), "30/1", 10)
    assert len(list(video.frames(Path(name)))) == 2


def numbered_video(path, codec: str, options: dict) -> None:
    with av.open(str(path), "w") as file:
        stream = file.add_stream(codec, 25, options, width=64, height=64)
        for t in range(72):
            file.mux(
                stream.encode(
                    av.VideoFrame.from_ndarray(
                        np.roll(np.tile(np.arange(64, dtype=np.uint8)[:, None] * 4, (64, 1, 3)), t, 1)
                    )
                )
            )
        file.mux(stream.encode())


@pytest.fixture
def decoded(monkeypatch) -> list:
    """Gets an entry for each frame that is decoded."""
    seen, decode = [], decoding.decode
    monkeypatch.setattr(
        decoding, "decode", lambda *arguments: (seen.append(1) or frame for frame in decode(*arguments))
    )
    return seen


def test_a_file_without_an_index_is_decoded_once_if_it_is_read_piece_by_piece(tmp_path, decoded):
    numbered_video(tmp_path / "a.ts", "mpeg2video", {})
    opened = video.Video(tmp_path / "a.ts")
    whole = list(opened)
    decoded.clear()
    np.testing.assert_array_equal(
        [rgb for start in range(0, 72, 6) for rgb in opened.read(range(start, start + 6))], whole
    )
    assert len(decoded) == 72


@pytest.mark.slow
@pytest.mark.parametrize(
    ("codec", "options"),
    [("libx265", {"x265-params": "keyint=12:scenecut=0:log-level=0"}), ("mpeg2video", {"g": "12", "bf": "2"})],
)
@pytest.mark.parametrize("ending", ["mov", "mkv"])
def test_a_jump_into_an_open_gop_does_not_decode_from_the_start(tmp_path, decoded, codec, options, ending):
    numbered_video(tmp_path / f"a.{ending}", codec, options)
    whole = list(video.Video(tmp_path / f"a.{ending}"))
    for t in range(56, 69):
        opened = video.Video(tmp_path / f"a.{ending}")
        decoded.clear()
        np.testing.assert_array_equal(next(opened.read(range(t, t + 1))), whole[t])
        assert len(decoded) < 40, t


def test_a_video_can_be_pickled_while_it_is_read(tmp_path):
    video.write_mp4(tmp_path / "a.mp4", [np.full((32, 32, 3), 20 * t, np.uint8) for t in range(8)], "25/1", 4)
    opened = video.Video(tmp_path / "a.mp4")
    first = list(opened.read(range(3)))
    np.testing.assert_array_equal(list(pickle.loads(pickle.dumps(opened)).read(range(3))), first)
