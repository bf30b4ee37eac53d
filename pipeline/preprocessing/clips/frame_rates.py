"""Chooses `source.frames_per_second` for a collection of videos, and says what it means for each of them."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from fractions import Fraction
from math import ceil
from pathlib import Path

from pipeline.errors import BadFootage, InputError, format_names
from pipeline.io import video
from pipeline.io.video.frame_rate import MAX_SPEEDUP
from pipeline.preprocessing.clips import raw_files, telecine
from pipeline.preprocessing.clips.sources.sequence_parameters import SequenceParameters

FASTEST = 31
"""Frames per second. Of faster videos, every second or third frame is enough."""
NEARLY_AS_FAST = 1.05
"""A video counts as having a rate that is up to this many times its own, as 23.976 counts as 25."""
FILM = 23.9
"""A video is left out if it is slower than both this rate and the usual one."""


def parameters(path: Path, frames_per_second: float) -> SequenceParameters:
    """Returns the parameters of a video that keeps all its frames. They are empty if it is converted to the rate."""
    if (own := _header_rate(path)) is None:
        return {"frames_per_second": None, "stated_rate": frames_per_second}
    return {"frames_per_second": None} if own * MAX_SPEEDUP < frames_per_second <= own * NEARLY_AS_FAST else {}


def _header_rate(path: Path) -> float | None:
    """Returns `video.header_rate`, or 0 for a file that cannot be read. The stage reports that."""
    with suppress(InputError):
        rate: float | None = raw_files.read_cached(lambda: {"rate": video.header_rate(path)}, [path], "rate")["rate"]
        return rate
    return 0.0


def estimate_frames(path: Path, frames_per_second: float | None) -> int:
    """Returns the length of a video at this rate. 0 if it is too slow, or cannot be read."""
    own = parameters(path, frames_per_second) if frames_per_second else {}
    with suppress(InputError):
        return video.estimate_properties(path, own.get("frames_per_second", frames_per_second)).num_frames
    return 0


def rate_to_use(paths: Sequence[Path], *, estimate: bool = False) -> float | None:
    """Returns a value of `frames_per_second`: the first of some candidates that all but the slow videos reach.

    If all rates are constant, the first candidate is the fastest rate, divided by the smallest whole number that brings
    it to at most FASTEST. Common rates from 30 down to 10 follow; if a rate varies, also 9 down to 1.

    Returns None if all videos have a similar, constant rate of at most FASTEST, and also if no candidate fits.
    Videos that cannot be read are ignored. `estimate`: trust their headers.
    """
    probe = video.estimate_properties if estimate else _properties
    readable = {}
    for path in paths:
        with suppress(BadFootage):
            readable[path] = probe(path)
    kept = _without_slow_videos(readable)
    own_rates = [Fraction(of_video.frames_per_second) for of_video in kept.values()]
    fastest = max(own_rates, default=Fraction())
    are_similar = all(own * NEARLY_AS_FAST >= fastest for own in own_rates)
    some_vary = any(of_video.rate_varies for of_video in kept.values())
    if fastest <= FASTEST and are_similar and not some_vary and len(kept) == len(readable):
        return None
    rates = [30.0, 25.0, 20.0, 15.0, 10.0]
    if some_vary:
        rates += map(float, range(9, 0, -1))
    else:
        rates.insert(0, float(_reduced(fastest)))
    for rate in rates:
        with suppress(InputError):
            for path, of_video in kept.items():
                if of_video.rate_varies or not parameters(path, rate):
                    probe(path, rate)  # raises if the video is too slow for this rate
            return rate
    return None


def _properties(path: Path, frames_per_second: float | None = None) -> video.VideoProperties:
    """Returns the properties of a video without its regular repeats. Raises BadFootage if it is too slow."""
    found = video.properties(path, frames_per_second, telecine.find_cadence(path))
    if frames_per_second and frames_per_second > Fraction(found.frames_per_second) * NEARLY_AS_FAST:
        raise BadFootage(f"{path}: has fewer than {frames_per_second:g} different images a second")
    return found


def _reduced(rate: Fraction) -> Fraction:
    return rate / ceil(rate / FASTEST)


def _without_slow_videos(videos: Mapping[Path, video.VideoProperties]) -> dict[Path, video.VideoProperties]:
    """The usual rate is the median over the duration of all videos."""
    rates = {path: Fraction(of_video.frames_per_second) for path, of_video in videos.items()}
    seconds = {path: float(videos[path].num_frames / rate) for path, rate in rates.items()}
    remaining, usual = sum(seconds.values()) / 2, Fraction()
    for path in sorted(rates, key=lambda path: _reduced(rates[path])):
        if remaining > 0:
            remaining, usual = remaining - seconds[path], _reduced(rates[path])
    slowest = min(FILM, usual / NEARLY_AS_FAST)
    return {path: of_video for path, of_video in videos.items() if rates[path] >= slowest}


def missing_rate_notice(paths: Sequence[Path], frames_per_second: float | None) -> str:
    """Names the bare streams that store no rate. Raises InputError if there are some, and no rate is stated."""
    streams = [path for path in paths if path.suffix.lower().endswith(("264", "265", "hevc"))]
    if not (names := [str(path) for path in streams if _header_rate(path) is None]):
        return ""
    problem = f"no frame rate is stored in {format_names(names, most=1)}"
    if frames_per_second:
        return f"{problem}: all frames are used, and count as {frames_per_second:g} per second"
    raise InputError(f"{problem}: state the rate with --fps")
