"""Writes a video that fits the footage that it was made from: with its format, its frame times and its sound."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from fractions import Fraction
from itertools import chain
from math import inf
from pathlib import Path, PurePosixPath
from typing import Any, SupportsFloat

import av
import numpy as np
from jaxtyping import UInt8

from pipeline.errors import InputError, as_input_error
from pipeline.io import outputs
from pipeline.io.images.pixels import Levels, hidden_mask, round_to_uint8, with_hidden
from pipeline.io.images.stored import StoredImage
from pipeline.io.recording import FrameFolder, Recording, read_video
from pipeline.io.video import Video, planes, sound
from pipeline.io.video.destination import require_writable
from pipeline.io.video.display import BT709
from pipeline.io.video.encoding import encoding
from pipeline.io.video.planes import H264, PRORES, UNSPECIFIED, Format
from pipeline.io.video.sound import Sound
from pipeline.runtime.prefetch import background_writer
from pipeline.runtime.progress import notice, notice_all, track

FORMATS = (".mp4", ".mov")

NTSC = Fraction(1000, 1001)
"""Rates such as 23.976 and 29.97 are short for 24 and 30 times this factor."""
LARGE_FRAME = 1_000_000
FAST_X264 = {"preset": "superfast", "threads": "8", "thread_type": "frame"}
"""For frames of more pixels, or a GPU would wait for the encoder. At 1080p, it takes a fifth of the CPU time for the
same PSNR, and a fifth more bytes. A fixed number of threads gives the same bytes in each run."""


def write_video(
    path: str | Path,
    frames: Iterable[np.ndarray],
    *,
    like: str | Path | Recording | None = None,
    frames_per_second: SupportsFloat | str | None = None,
    crf: int = 18,
) -> None:
    """Writes RGB frames as H.264 (.mp4) or ProRes (.mov), and says in the metadata that they are generated.

    `like`: the video whose times, sound and colours to use.
    In frames of its size, pixels that have not changed stay as it stores them.
    `frames_per_second` replaces its times; the sound is left out if the length changes.
    `crf`: the quality of H.264; lower values give better and larger files.
    If this is interrupted, `path` does not change.
    """
    with writing_video(path, like=like, frames_per_second=frames_per_second, crf=crf) as append:
        for rgb in checked_frames(frames):
            append(rgb)


@contextmanager
def writing_video(
    path: str | Path,
    *,
    like: str | Path | Recording | None = None,
    frames_per_second: SupportsFloat | str | None = None,
    crf: int,
    generated: bool = True,
    edited: bool = False,
    shows_original: bool = True,
    fast: bool = False,
) -> Iterator[Callable[[np.ndarray], None]]:
    """Yields a function that appends a frame: see `write_video`.

    `shows_original`: false if the frames are no edit of `like`.

    An edit may be RGBA. A .mov file keeps its alpha channel, and an .mp4 file shows it on black.
    `fast`: encode H.264 with less effort, for a copy that is only looked at.
    """
    path = Path(path).expanduser()
    original = read_video(like) if isinstance(like, str | Path) else like
    require_writable("write_video", path, FORMATS, [original.path] if original is not None else [])
    rate = _output_rate(path, frames_per_second, original)
    with outputs.replacing(path) as unfinished, ExitStack() as stack:
        timing: dict[str, Any] = {}
        if isinstance(original, Video):
            timing = _times_and_sound(original, None if frames_per_second is None else rate, stack)
        written = 0
        encode: Callable[[Any], None]
        convert: Callable[[np.ndarray], Any]

        def append(rgb: np.ndarray) -> None:
            nonlocal written, encode, convert
            if not written:  # the format depends on the size of the frames
                format, convert = _conversion(path, original, rgb.shape, shows_original, edited)
                x264 = {"preset": "veryfast"} if fast else None
                options: dict[str, Any] = {"generated": generated, "edited": edited, "x264": x264}
                encode = stack.enter_context(encoding(unfinished, rate, crf, format=format, **timing, **options))
            encode(convert(rgb))
            written += 1

        yield append
        if original is not None and written != len(original):
            notice(
                f"{path} has {written} frames, but {original.path} has {len(original)}: they only match at the start"
            )
        elif tracks := timing.get("sound"):
            tracks.write_until(inf)


class SegmentWriter:
    """Encodes the segments of a generated video to files of their own, and joins these without encoding them again."""

    def __init__(
        self, path: Path, original: Recording | None, frames_per_second: float | None, crf: int, *, is_srgb: bool
    ) -> None:
        """Chooses the frame rate and format of the final video `path`. See `write_video` for the other arguments.

        `is_srgb`: the frames have the colours of an image, so they get BT.709 and not the tags of the original.
        """
        self._path, self.original, self._crf = path, original, crf
        self._rate = _output_rate(path, frames_per_second, original)
        self._has_new_rate = frames_per_second is not None
        self._format = _plain_format(path, None if is_srgb else original)

    def write(self, segment: Path, frames: Iterable[np.ndarray]) -> None:
        first = next(frames := iter(frames))
        x264 = FAST_X264 if first[..., 0].size > LARGE_FRAME and not self._format.is_prores else None
        with (
            outputs.replacing(segment) as unfinished,
            encoding(unfinished, self._rate, self._crf, generated=True, format=self._format, x264=x264) as encode,
            background_writer(encode) as encode_later,
        ):
            for rgb in chain([first], frames):
                notice_odd_size(self._path, rgb.shape)
                encode_later(rgb)

    def join(self, segments: list[Path], *, partial: Path | None = None) -> None:
        """Writes the final video, or else a `partial` one, with the timestamps and the audio of the original."""
        within = None if partial else segments[0].parent
        with outputs.replacing(partial or self._path, within=within) as unfinished, ExitStack() as stack:
            timing: dict[str, Any] = {}
            if isinstance(self.original, Video):
                timing = _times_and_sound(self.original, self._rate if self._has_new_rate else None, stack)
            first = stack.enter_context(av.open(str(segments[0]))).streams.video[0]
            options: dict[str, Any] = {"format": self._format, "copied": first, **timing}
            append = stack.enter_context(encoding(unfinished, self._rate, self._crf, generated=True, **options))
            for segment in track(segments, "joining segments", len(segments), unit="segment"):
                with as_input_error(f"{segment} is damaged: remove its folder"), av.open(str(segment)) as container:
                    for packet in container.demux():
                        if packet.size:
                            append(packet)
            if not partial and (tracks := timing.get("sound")):
                tracks.write_until(inf)


def _output_rate(path: Path, given: SupportsFloat | str | None, original: Recording | None) -> Fraction:
    """Returns the frame rate of the result: the `given` one, or else that of the original.

    `given` may be any kind of number, or a text such as 30000/1001.
    """
    if given is None and original is not None:
        return original.frames_per_second
    with suppress(ValueError, ZeroDivisionError):
        rate = Fraction(str(given))
        ntsc = round(rate / NTSC) * NTSC
        if 0 < rate <= 1000:
            return ntsc if rate.denominator > 1 and abs(ntsc - rate) < 1e-5 * rate else rate.limit_denominator(1001)
    raise InputError(
        f"{path} needs a frame rate: give another video as `like`, or `frames_per_second` above 0 and up to 1000"
    )


def _conversion(
    path: Path, original: Recording | None, shape: tuple[int, ...], shows_original: bool, marks_hidden: bool = True
) -> tuple[Format, Callable[[np.ndarray], Any]]:
    """Returns the format of the result, and a function that prepares each frame for the encoder.

    `shape`: that of the frames. `marks_hidden`: they are from an edit, which says where it hides the footage.
    """
    is_prores = path.suffix.lower() == ".mov"
    size = shape[:2]
    if shape[2] == 4:
        return _conversion_with_alpha(path, original, size)
    plain = _plain_format(path, original)
    notice_odd_size(path, size)
    if original is None:
        return plain, round_to_uint8
    source = original.format
    is_edit = shows_original and size == (original.height, original.width)
    if is_edit and source.has_alpha and not marks_hidden:  # the alpha channel could show what the frames hide
        notice_all(describe_picture_losses(original, is_prores=is_prores, is_edit=False))
        return plain, round_to_uint8
    if is_edit:
        notice_all(describe_picture_losses(original, is_prores=is_prores))
    has_planes_to_keep = source.subsampling and (is_prores or not source.has_alpha)
    has_more_than_rgb = is_prores and (source.bits > 8 or source.has_alpha)
    if is_edit and (has_planes_to_keep or has_more_than_rgb):
        result = source.as_prores() if is_prores else source.as_h264()
        return result, _change_adder(original, result, marks_hidden)
    return plain, round_to_uint8


def _plain_format(path: Path, original: Recording | None) -> Format:
    """Returns the format for frames that keep only the primaries and the transfer function of the original."""
    plain = PRORES if path.suffix.lower() == ".mov" else H264
    if original is None:
        return plain
    source = original.format
    primaries, transfer = (BT709 if tag == UNSPECIFIED else tag for tag in (source.primaries, source.transfer))
    return replace(plain, primaries=primaries, transfer=transfer)


def notice_odd_size(path: Path, size: tuple[int, ...]) -> None:
    """Says so if frames of this height and width are padded."""
    if size[0] % 2 or size[1] % 2:
        notice(f"{path.name} repeats the last row or column of {size[1]}x{size[0]}, because video needs even sizes")


def _conversion_with_alpha(
    path: Path, original: Recording | None, size: tuple[int, ...]
) -> tuple[Format, Callable[[np.ndarray], Any]]:
    assert original is not None and size == (original.height, original.width)
    if path.suffix.lower() != ".mov":
        notice(f"{path.name} shows what is cut out on black: a .mov file keeps the alpha channel")
        format, convert = _conversion(path, original, (*size, 3), True)

        def convert_on_black(rgba: np.ndarray) -> Any:
            on_black = rgba[..., :3] * (rgba[..., 3:] / np.float32(255))
            return convert(with_hidden(on_black, hidden_mask(rgba)))

        return format, convert_on_black
    result = replace(original.format, has_alpha=True).as_prores()
    add_changes = _change_adder(original, result)

    def convert_with_alpha(rgba: np.ndarray) -> Any:
        frame = add_changes(with_hidden(rgba[..., :3], hidden_mask(rgba)))
        return planes.with_opacity(frame, rgba[..., 3], result)

    return result, convert_with_alpha


def _change_adder(original: Recording, result: Format, marks_hidden: bool = True) -> Callable[[Levels], Any]:
    """Returns a function that takes the next frame after the edit, and returns that of `original` plus the change."""
    has_planes = isinstance(original, Video) and original.format.subsampling
    originals = original.decoded() if isinstance(original, Video) and has_planes else original.stored()

    def convert(after: Levels) -> Any:
        frame, hidden = next(originals, None), hidden_mask(after)
        after = np.asarray(after)
        if frame is None:  # the result is longer
            after = result.display.as_stored(after) if result.display else after
            return planes.edited_image(
                StoredImage.from_array(round_to_uint8(after)), round_to_uint8(after), after, result
            )
        before = original.display.rgb(frame) if isinstance(original, Video) and has_planes else frame[0]
        if not marks_hidden:  # any change may be a blur, and a blur of clipped pixels changes nothing
            hidden = ((after != before) | (after == 0) | (after == 255)).any(axis=-1)
        if has_planes:
            return planes.edited_frame(frame, before, after, original.format, result, hidden)
        return planes.edited_image(frame[1], before, after, result, hidden)

    return convert


def describe_losses(original: Recording, *, is_prores: bool) -> list[str]:
    """Returns a sentence for each thing that a result cannot keep of this footage.

    Raises InputError if its sound is damaged.
    """
    of_sound = sound.notices(original.path, prores=is_prores) if isinstance(original, Video) else []
    return [*describe_picture_losses(original, is_prores=is_prores), *of_sound]


def describe_picture_losses(original: Recording, *, is_prores: bool, is_edit: bool = True) -> Iterator[str]:
    name, source = original.path.name, original.format
    if isinstance(original, Video) and original.display.curve:
        yield f"{name} is HDR ({original.display.curve}), but results are SDR, with 8 bits a colour"
    elif source.bits > 8 and not is_edit:
        yield f"{name} has {source.bits} bits per channel, but generated frames have 8"
    elif source.bits > 8 and not is_prores:
        yield (
            f"{name} has more than 8 bits a colour, but an .mp4 file gets 8: "
            "`vid2vid synthesize` keeps more in .mov or PNG files"
        )
    if source.has_alpha and not is_edit:
        yield f"{name} has an alpha channel: transparent pixels are read as black, and the result is opaque"
    elif source.has_alpha and not is_prores:
        yield (
            f"{name} has an alpha channel, but an .mp4 file shows it on black: "
            "`vid2vid synthesize` keeps it in .mov or PNG files"
        )


def saving_images(
    folder: Path, frames: Iterable[np.ndarray], original: Recording | None, *, is_edit: bool, start: int = 0
) -> Iterator[np.ndarray]:
    """Yields the frames, and saves each as a PNG file. Those of a folder of frames keep their names.

    `is_edit`: save the frames of `original` plus their change, which keeps their depth, alpha channel and colour
    profile. `start`: the number of the first frame, unless it is an edit.
    """
    originals = original.stored() if original is not None and is_edit else None
    for t, rgb in enumerate(frames, start):
        before, image = next(originals) if originals else (rgb, StoredImage.from_array(rgb))
        name = PurePosixPath(f"{t:06d}.png")
        if isinstance(original, FrameFolder):
            name = PurePosixPath(original.files[t]).with_suffix(".png")
        image = image.with_change(before, np.asarray(rgb[..., :3]), hidden_mask(rgb) if originals else None)
        if rgb.shape[2] == 4:
            image = image.with_opacity(rgb[..., 3])
        image.save(folder / name)
        yield rgb


def _times_and_sound(original: Video, new_rate: Fraction | None, stack: ExitStack) -> dict[str, Any]:
    """Returns the arguments of `encoding` for the times of the frames and for the sound.

    The times begin after 0 if the sound of the original begins earlier.
    """
    source = stack.enter_context(av.open(str(original.path.absolute())))
    starts = [
        float(track.start_time * track.time_base)
        for track in source.streams.audio
        if track.start_time and track.time_base
    ]
    if len(starts) < len(source.streams.audio):  # the other tracks begin at 0
        starts.append(0.0)
    start = min([original.seconds[0], *(max(time, 0) for time in starts)])
    seconds = [time - start for time in original.seconds]
    if new_rate:
        length = seconds[-1] - seconds[0] + 1 / original.frames_per_second
        if abs(len(seconds) / new_rate - length) > 0.5 / new_rate:
            if source.streams.audio:
                notice(
                    f"the audio of {original.path} is left out, "
                    f"because {float(new_rate):g} frames/s change the length of the video"
                )
            return {}
        seconds = [seconds[0] + t / new_rate for t in range(len(seconds))]
    tracks = Sound(original.path, source, start, clock_shifts=original.clock_shifts)
    return {"seconds": seconds, "held": original.held, "sound": tracks}


def checked_frames(frames: Iterable[np.ndarray]) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
    """Yields the frames. Raises InputError unless there are some, and all are RGB images of one size."""
    shape = None
    for t, given in enumerate(frames):
        rgb = np.asarray(given)
        shape = shape or rgb.shape
        if rgb.dtype != np.uint8 or rgb.ndim != 3 or rgb.shape[2] != 3 or rgb.shape != shape:
            raise InputError(
                f"frame {t} is {rgb.dtype} {rgb.shape}, but frames must be uint8 arrays (height, width, 3) of one size"
            )
        yield rgb
    if shape is None:
        raise InputError("there are no frames: those of `translate` and `generate` can only be read once")
