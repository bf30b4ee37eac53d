"""Stores the frames of a clip as an H.264 file, for `clips.storage: video`. The decoded frames are the data.

An index says where each frame is in the file. So a window is read without parsing the file, and damage is noticed
although the decoder would hide it.

Format 2 takes RGB frames or a decoder's planes, and is converted with yuv420.py. Format 1 is only read, with swscale.
"""

import threading
import zlib
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from fractions import Fraction
from functools import lru_cache
from pathlib import Path
from typing import Any

import av
from av.video.reformatter import Colorspace, Interpolation

from pipeline.errors import InputError, as_input_error
from pipeline.io.images.pixels import Picture, Region
from pipeline.io.video.display import ACCURATE
from pipeline.io.video.encoding import encoding
from pipeline.io.video.planes import BT601, Format, with_even_size
from pipeline.io.video.reformatting import reformat
from pipeline.io.video.yuv420 import Yuv420
from pipeline.runtime.hashing import file_sha256
from pipeline.runtime.progress import heartbeat

CRF = 13
PRESET = "ultrafast"
"""At this quality, slower presets save few bytes, and their files take three times as long to decode."""
GROUP = 4
"""The distance between keyframes. Training reads single frames, which costs those before them."""
EXACT = ACCURATE | Interpolation.BITEXACT
"""With these flags, FFmpeg's conversion of colours does not depend on the processor."""
TO_YUV = Interpolation.LANCZOS | EXACT
TO_RGB = Interpolation.BICUBIC | EXACT
"""A part of format 1: other flags would give stored clips other pixels."""

AppendFrame = Callable[[Picture | Yuv420], None]


@contextmanager
def writing(path: Path, rate: Fraction, index: dict[str, Any]) -> Iterator[AppendFrame]:
    """Yields a function that appends a frame of a clip. If the first is a decoder's planes, the file gets their matrix.

    At the end, `index` gets the JSON values that `StoredVideo` needs.
    """
    x264 = {"preset": PRESET, "g": str(GROUP)}
    encode: AppendFrame | None = None
    size: Sequence[int] = ()
    with ExitStack() as stack:

        def append(frame: Picture | Yuv420) -> None:
            nonlocal encode, size
            if encode is None:
                matrix, size = (
                    (frame.matrix, frame.luma.shape) if isinstance(frame, Yuv420) else (None, frame.shape[:2])
                )
                encoder = encoding_frames(path, rate, CRF, x264=x264, planes_matrix=matrix)
                encode = stack.enter_context(encoder)
            encode(frame)

        yield append
    index |= _build_index(path, size)


@contextmanager
def encoding_frames(
    path: Path,
    rate: Fraction,
    crf: int,
    *,
    x264: dict[str, str] | None = None,
    planes_matrix: int | None = None,
) -> Iterator[AppendFrame]:
    """Yields a function that appends a frame of a dataset. An odd width or height repeats the last column or row.

    Uses BT.601, because older readers assume it whatever the file says.
    Also says that swscale samples chroma in the centre, because H.264's default is half a pixel to the left.
    `planes_matrix` replaces BT.601. Planes with this matrix are encoded as they are.
    """
    matrix = planes_matrix or BT601
    colorspace = Colorspace.ITU601 if matrix == BT601 else Colorspace.ITU709
    location = {} if planes_matrix else {"chroma_sample_location": "center"}
    options = location | (x264 or {})
    with encoding(path, rate, crf, generated=False, format=Format(matrix=matrix), x264=options) as encode:

        def append(frame: Picture | Yuv420) -> None:
            heartbeat()
            if isinstance(frame, Yuv420):
                if frame.matrix == matrix:
                    return encode(frame.to_frame())
                frame = frame.rgb(*(slice(0, side) for side in frame.luma.shape))  # joined files can change the matrix
            rgb = av.VideoFrame.from_ndarray(with_even_size(frame), format="rgb24")
            encode(reformat(rgb, "yuv420p", dst_colorspace=colorspace, interpolation=TO_YUV))

        yield append


def _build_index(path: Path, size: Sequence[int]) -> dict[str, Any]:
    """A packet is a frame: its offset, size and CRC-32. `size`: the height and width without padding."""
    with av.open(str(path.absolute())) as container:
        stream: Any = container.streams.video[0]
        packets = [packet for packet in container.demux(stream) if packet.size]
        assert all(packet.is_keyframe for packet in packets[::GROUP])
        return {
            "file": path.name,
            "sha256": file_sha256(path),
            "shape": [len(packets), *size, 3],
            "group": GROUP,
            "format": 2,
            "extradata": stream.codec_context.extradata.hex(),
            "packets": [[packet.pos, packet.size, zlib.crc32(packet)] for packet in packets],
        }


class StoredVideo:
    """Reads single frames. It holds no open file, so threads and forked processes may share it."""

    def __init__(self, folder: Path, index: dict[str, Any]) -> None:
        self.path = folder / Path(index["file"]).name
        self.shape = tuple(index["shape"])
        self.format: int = index.get("format", 1)
        self._index = index

    def read_into(self, t: int, rgb: Picture, regions: Sequence[Region] = ()) -> None:
        """With `regions`, the other pixels of `rgb` may stay as they are."""
        frame = self._decode(t)
        if self.format == 1:
            rgb[:] = reformat(frame, "rgb24", interpolation=TO_RGB).to_ndarray()
            return
        planes = Yuv420.from_frame(frame, frame.colorspace)
        for region in regions or [(slice(0, self.shape[1]), slice(0, self.shape[2]))]:
            rgb[region] = planes.rgb(*region)

    def read_small(self, t: int, size: tuple[int, int]) -> Picture:
        """Returns a frame of format 2, downscaled to this width and height."""
        frame = self._decode(t)
        planes = Yuv420.from_frame(frame, frame.colorspace)
        return replace(planes, luma=planes.luma[: self.shape[1], : self.shape[2]]).small_rgb(size)

    def is_portable(self) -> bool:
        """Returns whether older readers get the right colours: see `encoding_frames`."""
        return bool(self._decode(0).colorspace == BT601)

    def require_whole(self) -> None:
        """Raises InputError if any byte of the file has changed."""
        with as_input_error(self._problem):
            if file_sha256(self.path) != self._index["sha256"]:
                raise InputError(self._problem)

    def _decode(self, t: int) -> Any:
        """Decodes from the keyframe before frame `t` up to that frame, or continues where the last call has stopped."""
        number, place = divmod(t, self._index["group"])
        decoder, frames = _RECENT.group(self, number)
        with as_input_error(self._problem):
            while len(frames) <= place:
                (frame,) = decoder.decode(self._read_packet(t - place + len(frames)))  # there are no B-frames
                frames.append(frame)
        return frames[place]

    def start_group(self, number: int) -> tuple[Any, list[Any]]:
        """Returns a decoder for the frames from a keyframe on, and a list for those that it has decoded."""
        decoder: Any = av.CodecContext.create("h264", "r")
        decoder.extradata = bytes.fromhex(self._index["extradata"])
        decoder.thread_count = 1
        return decoder, []

    def _read_packet(self, t: int) -> Any:
        offset, size, crc = self._index["packets"][t]
        packet = av.Packet(size)  # with the padding that the decoder needs
        with self.path.open("rb") as file:
            file.seek(offset)
            if file.readinto(packet) != size or zlib.crc32(packet) != crc:
                raise InputError(self._problem)
        return packet

    @property
    def _problem(self) -> str:
        return f"{self.path}: is damaged or missing: fetch the dataset again, or see docs/guide/failures.md"


class _Recent(threading.local):
    """The last groups of each thread. Stages read frame by frame, and look a few frames back."""

    def __init__(self) -> None:
        self.group = lru_cache(maxsize=3)(StoredVideo.start_group)


_RECENT = _Recent()
