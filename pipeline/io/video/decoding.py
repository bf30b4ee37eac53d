"""Opens video files and decodes their frames with PyAV. Its errors become InputError, with their cause."""

import errno
import re
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from fractions import Fraction
from itertools import chain, islice
from pathlib import Path
from typing import Any

import av
from av.stream import Disposition

from pipeline.errors import BadFootage, InputError
from pipeline.io.video import filters, timestamps
from pipeline.io.video.display import SUPPORTED, UPRIGHT, DisplayProperties, display_matrix
from pipeline.runtime.hashing import file_sha256
from pipeline.runtime.progress import notice, with_heartbeats

ALPHA_DECODERS = {"vp8": "libvpx", "vp9": "libvpx-vp9"}
"""Codec -> decoder that reads its alpha channel. FFmpeg's own one leaves it out."""
EXACT_CROP = {"flags": "+unaligned"}
"""Without it, a decoder keeps columns that the bitstream crops at the left."""
MOST_PIXELS = 100_000_000
"""Largest frame. 8K has a third of it, and cinema cameras with 12K have 80 million."""
MANY_FRAMES = 1000
"""Only the times of a longer video are cached."""
REFERENCE_PACKETS = 20
"""How many packets after a keyframe may refer to earlier frames. H.264 has up to 16 B-frames in a row."""
IDR_SLICE = 5
"""The type of NAL unit that begins a closed GOP in H.264."""

_last_long_file: dict[tuple[Path, int, int], timestamps.Times] = {}


@contextmanager
def open_video(path: Path) -> Iterator[tuple[Any, Any]]:
    """Yields the container and its video stream. Converts errors of PyAV to InputError."""
    if not path.is_file():
        raise InputError(f"{path}: file not found")
    if path.stat().st_size == 0:
        raise BadFootage(f"{path}: is empty")
    strict = {"err_detect": "explode"}  # report damaged frames instead of repairing them silently
    try:
        with av.open(str(path.absolute()), options=strict) as container:
            stream = _video_stream(path, container)
            stream.codec_context.thread_count = 1
            stream.codec_context.options = strict | EXACT_CROP
            yield container, stream
    except (av.FFmpegError, UnicodeDecodeError) as error:
        raise _explain_error(path, error) from None


def _video_stream(path: Path, container: Any) -> Any:
    """Returns the main video of a file. Raises BadFootage if there is none that can be read."""
    stream = container.streams.best("video")
    if stream is None or stream.codec_context is None:
        raise BadFootage(f"{path}: has no video that can be decoded")
    if stream.disposition & Disposition.attached_pic:
        raise BadFootage(f"{path}: has no video, only a cover image")
    width, height = stream.codec_context.width, stream.codec_context.height
    if width * height > MOST_PIXELS:
        raise InputError(f"{path}: has {width}x{height} pixels, more than {MOST_PIXELS:,}: scale it down")
    videos = [video for video in container.streams.video if not video.disposition & Disposition.attached_pic]
    if len(videos) > 1:
        notice(f"{path}: has {len(videos)} videos; only the one with {width}x{height} pixels is read")
    if stream.codec_context.colorspace not in SUPPORTED:
        raise BadFootage(f"{path}: stores colours in a rare way that cannot be read; convert it to BT.709 first")
    return stream


def _explain_error(path: Path, error: Exception) -> InputError:
    """Returns an error that says whether the machine, the drive or the file is the cause of an error of PyAV."""
    if isinstance(error, MemoryError | BlockingIOError):
        return InputError(f"{path}: the machine lacks memory or threads to decode it: lower machine.workers")
    # FFmpeg also has these two for damaged files
    if isinstance(error, OSError) and error.errno not in (errno.EIO, errno.EPERM):
        return _cannot_read(path, error)
    try:
        file_sha256(path)  # reads every byte
    except OSError as drive_error:
        return _cannot_read(path, drive_error)
    return BadFootage(f"{path}: is damaged or not a video ({getattr(error, 'strerror', None) or error})")


def _cannot_read(path: Path, error: OSError) -> InputError:
    return InputError(f"{path}: cannot be read ({error.strerror}): check its drive and its permissions")


def decode(container: Any, stream: Any, first: DisplayProperties | None = None) -> Iterator[Any]:
    """Yields the frames of a stream, cropped as its container says, all with the size and orientation of the first.

    `first`: the properties of the video's first frame. They are needed after a jump.
    """
    crop = stream.codec_context.coded_side_data.get("frame_cropping")
    of_group, fitted = None, None
    for frame in _decode_packets(container, stream):
        if crop:
            _crop(frame, *struct.unpack_from("<4I", crop))
        first = first or DisplayProperties.from_stream(frame, stream)
        matrix = display_matrix(frame)
        if frame.key_frame or matrix:  # H.264 states the orientation in each frame, or only in keyframes
            of_group = matrix if frame.key_frame else None
        matrix = matrix or of_group or UPRIGHT
        geometry = frame.width, frame.height, matrix
        if geometry == (first.width, first.height, first.matrix):
            yield frame
            continue
        if fitted != (geometry, frame.format.name):
            notice(f"{container.name}: its resolution or rotation changes: all frames are fitted to the first one")
            pixel_aspect = Fraction(stream.codec_context.sample_aspect_ratio or first.pixel_aspect)
            fitted, graph = (geometry, frame.format.name), filters.fitting(frame, matrix, pixel_aspect, first)
        graph.push(frame)
        yield graph.pull()


def _crop(frame: Any, top: int, bottom: int, left: int, right: int) -> None:
    if top + bottom < frame.height and left + right < frame.width:  # players ignore a crop that leaves nothing
        frame.crop_top, frame.crop_bottom, frame.crop_left, frame.crop_right = top, bottom, left, right
        frame.apply_cropping(unaligned=True)


def _decode_packets(container: Any, stream: Any) -> Iterator[Any]:
    """Yields the frames of a stream, as PyAV decodes them.

    In a video that was cut without re-encoding, the first ones may refer to missing frames: they are left out.
    """
    decoder = _choose_decoder(stream)
    has_keyframe, start = False, None
    packets = with_heartbeats(container.demux(stream))
    first_packets: list[Any] = []
    num_decoded = 0
    for packet in packets:
        if len(first_packets) <= REFERENCE_PACKETS and (has_keyframe or packet.is_keyframe):
            first_packets.append(packet)
        if packet.is_keyframe and not has_keyframe:
            has_keyframe, start = True, packet.pts
        is_shown_earlier = start is not None and packet.size and (packet.pts is None or packet.pts < start)
        try:
            frames = decoder.decode(packet)
        except av.InvalidDataError:
            if not has_keyframe or is_shown_earlier:
                continue
            if decoder.name != "h264" or len(first_packets) > REFERENCE_PACKETS or _is_idr(first_packets[0], decoder):
                raise
            checked = _check_packets(packets, decoder, num_lenient=REFERENCE_PACKETS - len(first_packets))
            for frame in islice(_decode_open_gop(container, stream, chain(first_packets, checked)), num_decoded, None):
                if frame.is_corrupt:
                    raise
                yield frame
            return
        num_decoded += len(frames)
        yield from frames


def _is_idr(packet: Any, decoder: Any) -> bool:
    """Returns whether an H.264 keyframe begins a closed GOP, which refers to no earlier frame."""
    data, extradata = bytes(packet), decoder.extradata or b""
    if extradata[:1] != b"\1":  # Annex B: a start code precedes each NAL unit
        return any(header[0] & 0x1F == IDR_SLICE for header in re.findall(rb"\0\0\x01(.)", data, re.DOTALL))
    length_size = (extradata[4] & 3) + 1  # AVCC: its length precedes each NAL unit
    while len(data) > length_size:
        if data[length_size] & 0x1F == IDR_SLICE:
            return True
        data = data[length_size + int.from_bytes(data[:length_size], "big") :]
    return False


def _check_packets(packets: Iterator[Any], strict_decoder: Any, *, num_lenient: int) -> Iterator[Any]:
    """Yields the packets. After the first `num_lenient`, raises the errors of the strict decoder."""
    for number, packet in enumerate(packets):
        try:
            strict_decoder.decode(packet)
        except av.InvalidDataError:
            if number >= num_lenient:
                raise
        yield packet


def _decode_open_gop(container: Any, stream: Any, packets: Iterator[Any]) -> Iterator[Any]:
    """Decodes with a lenient decoder, which only marks damaged frames.

    The first frames of an open GOP release reference frames of the GOP before. After a cut or a jump, these are
    missing. That harms no picture, but stops a strict decoder.
    """
    with av.open(container.name) as reopened:
        decoder: Any = reopened.streams[stream.index].codec_context
        decoder.thread_count, decoder.options = 1, dict(EXACT_CROP)
        for packet in packets:
            yield from decoder.decode(packet)


def _choose_decoder(stream: Any) -> Any:
    """Returns the decoder of the stream, or one that reads its alpha channel."""
    own = stream.codec_context
    if stream.metadata.get("alpha_mode") != "1" or own.name not in ALPHA_DECODERS:
        return own
    decoder: Any = av.CodecContext.create(ALPHA_DECODERS[own.name], "r")
    decoder.thread_count, decoder.options = own.thread_count, own.options
    decoder.colorspace, decoder.color_range = own.colorspace, own.color_range
    return decoder


def first_frame(path: Path, decoded: Iterator[Any]) -> Any:
    first = next(decoded, None)
    if first is None:
        raise BadFootage(f"{path}: has no frames")
    return first


def read_times(path: Path) -> timestamps.Times:
    """Returns when the frames are shown. This reads the whole file, so the last long video is cached."""
    with open_video(path) as (container, stream):
        state = path.stat()
        file = path.resolve(), state.st_size, state.st_mtime_ns
        times = _last_long_file.get(file) or timestamps.read(path, container, stream, decode)
    if len(times.seconds) > MANY_FRAMES:
        _last_long_file.clear()
        _last_long_file[file] = times
    return times
