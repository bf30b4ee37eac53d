"""Writes a generated video that fits the one that it was made from: each frame at the same time, and with the same sound."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from fractions import Fraction
from math import inf
from pathlib import Path

import av
import numpy as np
from jaxtyping import UInt8

from pipeline.errors import InputError
from pipeline.io import outputs
from pipeline.io.video import Video
from pipeline.io.video.encoding import encoding
from pipeline.io.video.sound import Sound
from pipeline.progress import notice

FORMATS = (".mp4", ".mov")


def write_video(
    path: str | Path,
    frames: Iterable[np.ndarray],
    *,
    like: str | Path | Video | None = None,
    frames_per_second: float | None = None,
    crf: int = 18,
) -> None:
    """Writes RGB frames as H.264 (.mp4) or ProRes (.mov), and says in the metadata that they are generated.

    `like`: the video whose times and sound to use. `frames_per_second` replaces its times; the sound is left out if the length changes.
    `crf`: the quality of H.264; lower values give better and larger files. If this is interrupted, `path` does not change.
    """
    with writing_video(path, like=like, frames_per_second=frames_per_second, crf=crf) as append:
        for rgb in checked_frames(frames):
            append(rgb)


@contextmanager
def writing_video(
    path: str | Path, *, like: str | Path | Video | None = None, frames_per_second: float | None = None, crf: int, generated: bool = True
) -> Iterator[Callable[[UInt8[np.ndarray, "h w 3"]], None]]:
    """Yields a function that appends a frame: see `write_video`."""
    path, original = Path(path).expanduser(), Video(like) if isinstance(like, str | Path) else like
    outputs.require_file("write_video", path, FORMATS, [original.path] if original is not None else [])
    if frames_per_second is not None and 0 < frames_per_second <= 1000:
        rate = Fraction(frames_per_second).limit_denominator(1001)
    elif frames_per_second is None and original is not None:
        rate = original.frames_per_second
    else:
        raise InputError(f"{path} needs a frame rate: give another video as `like`, or `frames_per_second` above 0 and up to 1000")
    with outputs.replacing(path) as unfinished, ExitStack() as stack:
        seconds, sound = ([], None) if original is None else _times_and_sound(original, rate if frames_per_second else None, stack)
        encode = stack.enter_context(
            encoding(unfinished, rate, crf, generated=generated, prores=path.suffix.lower() == ".mov", seconds=seconds, sound=sound)
        )
        written = 0

        def append(rgb: UInt8[np.ndarray, "h w 3"]) -> None:
            nonlocal written
            if rgb.shape[0] % 2 or rgb.shape[1] % 2:
                notice(f"{path.name} repeats the last row or column of {rgb.shape[1]}x{rgb.shape[0]}, because video needs even sizes")
            encode(rgb)
            written += 1

        yield append
        if original is not None and written != len(original):
            notice(f"{path} has {written} frames, but {original.path} has {len(original)}: they only match at the start")
        elif sound:
            sound.write_until(inf)


def _times_and_sound(original: Video, new_rate: Fraction | None, stack: ExitStack) -> tuple[list[float], Sound | None]:
    """Returns the times of the frames in the new file. They begin after 0 if the sound of the original begins earlier."""
    source = stack.enter_context(av.open(str(original.path.absolute())))
    starts = [float(track.start_time * track.time_base) for track in source.streams.audio if track.start_time and track.time_base]
    has_sound_from_zero = len(starts) < len(source.streams.audio)
    start = min([original.seconds[0], *(max(one, 0) for one in starts), *([0.0] if has_sound_from_zero else [])])
    seconds = [time - start for time in original.seconds]
    if new_rate:
        length = seconds[-1] - seconds[0] + 1 / original.frames_per_second
        if abs(len(seconds) / new_rate - length) > 0.5 / new_rate:
            if source.streams.audio:
                notice(f"the sound of {original.path} is left out, because {float(new_rate):g} frames/s change the length of the video")
            return [], None
        seconds = seconds[:1]
    return seconds, Sound(original.path, source, start)


def checked_frames(frames: Iterable[np.ndarray]) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
    """Raises InputError unless there are frames, and all are RGB images of one size."""
    shape = None
    for t, given in enumerate(frames):
        rgb = np.asarray(given)
        shape = shape or rgb.shape
        if rgb.dtype != np.uint8 or rgb.ndim != 3 or rgb.shape[2] != 3 or rgb.shape != shape:
            raise InputError(f"frame {t} is {rgb.dtype} {rgb.shape}, but frames must be uint8 arrays (height, width, 3) of one size")
        yield rgb
    if shape is None:
        raise InputError("there are no frames: those of `translate` and `generate` can only be read once")
