"""Stores the frames of a clip as an H.264 file, for `clips.storage: video`. The decoded frames are the data.

An index says where each frame is in the file. So a window is read without parsing the file, and damage is noticed
although the decoder would hide it.
"""

import threading
import zlib
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from fractions import Fraction
from functools import lru_cache
from pathlib import Path
from typing import Any

import av
import numpy as np
from av.video.reformatter import Colorspace, Interpolation
from jaxtyping import UInt8

from pipeline.errors import InputError, as_input_error
from pipeline.io.video.display import ACCURATE, BT709
from pipeline.io.video.encoding import encoding
from pipeline.io.video.planes import BT601, Format, with_even_size
from pipeline.io.video.reformatting import reformat
from pipeline.runtime.hashing import file_sha256
from pipeline.runtime.progress import heartbeat

CRF = 13
PRESET = "ultrafast"
"""At this quality, slower presets save few bytes, and their files take three times as long to decode."""
GROUP = 8
"""The distance between keyframes."""
EXACT = ACCURATE | Interpolation.BITEXACT
"""With these flags, FFmpeg's conversion of colours does not depend on the processor."""
TO_YUV = Interpolation.LANCZOS | EXACT
TO_RGB = Interpolation.BICUBIC | EXACT
"""A part of the format: other flags would give stored clips other pixels."""

AppendFrame = Callable[[UInt8[np.ndarray, "h w 3"]], None]


def writing(path: Path, rate: Fraction, *, portable: bool) -> AbstractContextManager[AppendFrame]:
    """Opens the file of a clip: see `encoding_frames`."""
    return encoding_frames(path, rate, CRF, portable=portable, x264={"preset": PRESET, "g": str(GROUP)})


@contextmanager
def encoding_frames(
    path: Path, rate: Fraction, crf: int, *, portable: bool, x264: dict[str, str] | None = None
) -> Iterator[AppendFrame]:
    """Yields a function that appends a frame of a data set. An odd width or height repeats the last column or row.

    `portable`: use BT.601, because older readers assume it whatever the file says.
    Also say that swscale samples chroma in the centre, because H.264's default is half a pixel to the left.
    False gives the files of data sets without `source.reading`.
    """
    format = Format(matrix=BT601 if portable else BT709)
    colorspace = Colorspace.ITU601 if portable else Colorspace.ITU709
    location = {"chroma_sample_location": "center"} if portable else {}
    with encoding(path, rate, crf, generated=False, format=format, x264=location | (x264 or {})) as encode:

        def append(rgb: UInt8[np.ndarray, "h w 3"]) -> None:
            frame = av.VideoFrame.from_ndarray(with_even_size(rgb), format="rgb24")
            encode(reformat(frame, "yuv420p", dst_colorspace=colorspace, interpolation=TO_YUV))
            heartbeat()

        yield append


def build_index(path: Path) -> dict[str, Any]:
    """Returns the JSON values that `StoredVideo` needs. A packet is a frame: its offset, size and CRC-32."""
    with av.open(str(path.absolute())) as container:
        stream: Any = container.streams.video[0]
        packets = [packet for packet in container.demux(stream) if packet.size]
        assert all(packet.is_keyframe for packet in packets[::GROUP])
        return {
            "file": path.name,
            "sha256": file_sha256(path),
            "shape": [len(packets), stream.height, stream.width, 3],
            "group": GROUP,
            "extradata": stream.codec_context.extradata.hex(),
            "packets": [[packet.pos, packet.size, zlib.crc32(packet)] for packet in packets],
        }


class StoredVideo:
    """Reads single frames. It holds no open file, so threads and forked processes may share it."""

    def __init__(self, folder: Path, index: dict[str, Any]) -> None:
        self.path = folder / Path(index["file"]).name
        self.shape = tuple(index["shape"])
        self._index = index

    def read_into(self, t: int, rgb: UInt8[np.ndarray, "h w 3"]) -> None:
        number, place = divmod(t, self._index["group"])
        with as_input_error(self._problem):
            frame = _RECENT.group(self, number)[place]
        rgb[:] = reformat(frame, "rgb24", interpolation=TO_RGB).to_ndarray()

    def is_portable(self) -> bool:
        """Returns whether older readers get the right colours: see `encoding_frames`."""
        with as_input_error(self._problem):
            return bool(self.decode_group(0)[0].colorspace == BT601)

    def require_whole(self) -> None:
        """Raises InputError if any byte of the file has changed."""
        with as_input_error(self._problem):
            if file_sha256(self.path) != self._index["sha256"]:
                raise InputError(self._problem)

    def decode_group(self, number: int) -> list[Any]:
        """Returns a keyframe and the frames up to the next one."""
        decoder: Any = av.CodecContext.create("h264", "r")
        decoder.extradata = bytes.fromhex(self._index["extradata"])
        decoder.thread_count = 1
        length = self._index["group"]
        frames = []
        with self.path.open("rb") as file:
            for offset, size, crc in self._index["packets"][number * length : (number + 1) * length]:
                packet = av.Packet(size)  # with the padding that the decoder needs
                file.seek(offset)
                if file.readinto(packet) != size or zlib.crc32(packet) != crc:
                    raise InputError(self._problem)
                frames += decoder.decode(packet)
        return frames + decoder.decode(None)

    @property
    def _problem(self) -> str:
        return f"{self.path}: is damaged or missing: fetch the dataset again, or see docs/guide/failures.md"


class _Recent(threading.local):
    """The last groups of each thread. Stages read frame by frame, and look a few frames back."""

    def __init__(self) -> None:
        self.group = lru_cache(maxsize=3)(StoredVideo.decode_group)


_RECENT = _Recent()
