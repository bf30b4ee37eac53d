"""How many transitions the stage `clips` finds, beside PySceneDetect.

Each VIDEO is one real shot. Pairs of them are joined with FFmpeg's filter xfade, in colour and in dim grey.
Every second VIDEO is held out: the thresholds were chosen on the others, which `--development` takes.
"""

import argparse
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from fractions import Fraction
from functools import cache, partial
from itertools import chain, cycle, islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import av.filter
import cv2
import numpy as np
from scenedetect import FrameTimecode, detectors  # type: ignore[import-untyped]

from benchmarks.measure import PARAMS, print_table
from pipeline import params
from pipeline.io import video
from pipeline.io.images.pixels import Picture
from pipeline.params.file import load
from pipeline.preprocessing.clips import scene_cuts
from pipeline.preprocessing.clips.planning import clips_of_sequence
from pipeline.preprocessing.clips.shots import ShotSearch
from pipeline.preprocessing.clips.sources import SequenceParameters, SourceSequence, open_sequence
from pipeline.runtime.progress import track

SIZE = 256, 144
RATE = 25
SHOT_FRAMES = 45
"""The frames of each shot outside of the transition. A shorter video is played forwards and backwards."""
DIM = 0.35
"""The contrast of dim footage."""
JUMP = 25
"""A jump cut leaves out this many frames."""
FAINT = 0.1
"""A frame with less than this share of the other shot counts as clean."""
TAKE_FRAMES = 100
"""The frames of each shot in footage that has only hard cuts."""
FILM_PAIRS, FILM_NAMES = 24, 30
"""The film of `--sampled` has this many pairs of shots. Each name gives it other clips."""
GAINS = 2.0, 0.4
"""The exposure changes by one of these factors, during the middle fifth of a shot."""

KINDS = {
    "hard cuts": [("fade", 0)],
    "cuts with a blended frame": [("fade", 1)],
    "dissolves": [("fade", length) for length in (6, 12, 24)],
    "wipes": [("wipeleft", 6), ("wipedown", 12), ("circleopen", 24), ("wiperight", 24)],
    "pushes": [("slideleft", 6), ("slideup", 12), ("slideright", 24)],
    "jump cuts": [("jump", 0)],
}
"""The transitions of xfade, with the number of frames that show both shots. The pairs take them in turn."""

Search = Callable[[list[Picture]], list[range]]
"""Returns the frames of each transition; none for a cut."""


@dataclass(frozen=True)
class Joined:
    kind: str
    frames: list[Picture]
    mixed: range
    """The frames that show more than a FAINT share of each shot."""

    def is_found(self, found: list[range]) -> bool:
        return any(one.start <= self.mixed.stop and one.stop >= self.mixed.start for one in found)

    def is_clean(self, found: list[range]) -> bool:
        """Returns whether no clip would show both shots. A hard cut must also lose no frame."""
        if not self.mixed:
            return any(one.start == one.stop == self.mixed.start for one in found)
        return any(one.start <= self.mixed.start and one.stop >= self.mixed.stop for one in found)


def own_search(frames: list[Picture]) -> list[range]:
    search = ShotSearch(lambda _: iter(frames), len(frames), scene_cuts.USUAL_THRESHOLD)
    return search.run([range(len(frames))])[1]


def scene_detect(detector_class: Callable[..., Any], frames: list[Picture]) -> list[range]:
    detector = detector_class()
    bgr = (cv2.cvtColor(rgb, cv2.COLOR_RGB2BGR) for rgb in frames)
    cuts = [cut for t, one in enumerate(bgr) for cut in detector.process_frame(FrameTimecode(t, fps=float(RATE)), one)]
    return [range(cut.frame_num, cut.frame_num) for cut in cuts]


CURRENT = "ours"
SEARCHES: dict[str, Search] = {
    CURRENT: own_search,
    **{name: partial(scene_detect, getattr(detectors, f"{name}Detector")) for name in ("Adaptive", "Content", "Hash")},
}


def read_shot(file: Path) -> list[Picture]:
    return [cv2.resize(rgb, SIZE, interpolation=cv2.INTER_AREA) for rgb in video.frames(file)]


def read_close_up(file: Path) -> list[Picture]:
    """Returns the middle third of the width and height. Objects fill it, and move three times as fast."""
    width, height = SIZE
    frames = islice(video.frames(file), TAKE_FRAMES)
    large = (cv2.resize(rgb, (3 * width, 3 * height), interpolation=cv2.INTER_AREA) for rgb in frames)
    return [rgb[height : 2 * height, width : 2 * width].copy() for rgb in large]


def with_exposure_ramp(frames: list[Picture], gain: float) -> list[Picture]:
    gains = np.interp(np.linspace(0, 1, len(frames)), [0.4, 0.6], [1, gain])
    return [cv2.convertScaleAbs(rgb, alpha=alpha) for rgb, alpha in zip(frames, gains, strict=True)]


def dimmed(frames: list[Picture]) -> list[Picture]:
    greys = (cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY) for rgb in frames)
    return [cv2.cvtColor(cv2.convertScaleAbs(grey, alpha=DIM, beta=20), cv2.COLOR_GRAY2RGB) for grey in greys]


def encoded(frames: list[Picture]) -> list[Picture]:
    with TemporaryDirectory() as folder:
        video.write_mp4(Path(folder, "joined.mp4"), frames, f"{RATE}/1", crf=23)
        return list(video.frames(Path(folder, "joined.mp4")))


def excerpt(shot: list[Picture], start: int, count: int) -> list[Picture]:
    return list(islice(cycle([*shot, *shot[-2:0:-1]]), start, start + count))


def xfade(first: list[Picture], second: list[Picture], transition: str, num_mixed: int) -> list[Picture]:
    """Returns SHOT_FRAMES of `first`, then `num_mixed` frames of both, then the rest of `second`."""
    graph = av.filter.Graph()
    options = f"video_size={SIZE[0]}x{SIZE[1]}:pix_fmt=gbrp:time_base=1/{RATE}:frame_rate={RATE}:pixel_aspect=1"
    inputs = [graph.add("buffer", options) for _ in range(2)]
    times = f"offset={(SHOT_FRAMES - 1) / RATE}:duration={(num_mixed + 1) / RATE}"
    mix, sink = graph.add("xfade", f"transition={transition}:{times}"), graph.add("buffersink")
    for number, source in enumerate(inputs):
        source.link_to(mix, 0, number)
    mix.link_to(sink)
    graph.configure()
    for source, shot in zip(inputs, (first, second), strict=True):
        for t, rgb in enumerate(shot):
            frame = av.VideoFrame.from_ndarray(rgb, format="rgb24").reformat(format="gbrp")
            frame.pts, frame.time_base = t, Fraction(1, RATE)
            source.push(frame)
        source.push(None)
    frames: list[Any] = [sink.pull() for _ in range(SHOT_FRAMES - 1 + len(second))]
    return [frame.to_ndarray(format="rgb24") for frame in frames]


@cache
def mixed_frames(transition: str, length: int) -> range:
    """Measures them between black and white, because some transitions begin and end very slowly."""
    if not length:
        return range(SHOT_FRAMES, SHOT_FRAMES)
    black, white = ([np.full((*SIZE[::-1], 3), level, np.uint8)] * (SHOT_FRAMES + length + 1) for level in (0, 255))
    shares = np.mean(xfade(black, white, transition, length), axis=(1, 2, 3)) / 255
    return range((shares <= FAINT).sum(), (shares < 1 - FAINT).sum())


def join_shots(shots: list[list[Picture]]) -> Iterator[Joined]:
    """Joins each shot to the next one and to the third, in all kinds and both looks."""
    pairs = [(shot, shots[(number + step) % len(shots)]) for step in (1, 3) for number, shot in enumerate(shots)]
    for kind, variants in KINDS.items():
        for number, ((first, second), (transition, length)) in enumerate(zip(pairs, cycle(variants))):
            if transition == "jump":
                frames = excerpt(first, 5 * number, 2 * SHOT_FRAMES + JUMP)
                del frames[SHOT_FRAMES : SHOT_FRAMES + JUMP]
            else:
                count = SHOT_FRAMES + length + 1
                frames = xfade(
                    excerpt(first, 5 * number, count), excerpt(second, 3 * number, count), transition, length
                )
            for look in (frames, dimmed(frames)):
                yield Joined(kind, encoded(look), mixed_frames(transition, length))


def lost_frames_row(shots: list[list[Picture]]) -> list[str]:
    """Joins the shots by hard cuts, with and without exposure ramps, and counts the frames that are left out."""
    takes = [excerpt(shot, 0, TAKE_FRAMES) for shot in shots]
    ramps = [with_exposure_ramp(take, gain) for take, gain in zip(takes, cycle(GAINS))]
    frames = encoded(list(chain(*takes, *ramps)))
    lost = [str(sum(map(len, search(frames)))) for search in SEARCHES.values()]
    return ["frames lost with only hard cuts", f"{len(frames)} frames", *lost]


def sampled_rows(shots: list[list[Picture]]) -> Iterator[list[str]]:
    """Draws clips from a film of cuts and dissolves, under several names, and counts those that show two shots."""
    frames, mixed = list[Picture](), list[range]()
    for number in range(FILM_PAIRS):
        length = (6, 12, 24)[number % 3]
        first, second = (shots[(3 * number + step) % len(shots)] for step in (0, 1))
        count, faded = SHOT_FRAMES + length + 1, mixed_frames("fade", length)
        mixed += [range(len(frames), len(frames)), range(len(frames) + faded.start, len(frames) + faded.stop)]
        frames += xfade(excerpt(first, 5 * number, count), excerpt(second, number, 2 * count), "fade", length)
    changes = {"frames": 40, "stride": 400, "spread": True, "fit_to_shots": True}
    p = load(PARAMS).default_section(params.Clips).model_copy(update=changes)
    values: SequenceParameters = {"test_frames": 0, "frames_per_second": None, "scene_threshold": 3.0}
    sequences = [SourceSequence(f"film{number}", "videos", ("film.mp4",), values) for number in range(FILM_NAMES)]
    with TemporaryDirectory() as folder:
        video.write_mp4(Path(folder, "film.mp4"), frames, f"{RATE}/1", crf=23)
        whole = open_sequence(sequences[0], Path(folder))
        for search in ("full", "sampled"):
            starts = list[int]()
            for sequence in track(sequences, search, len(sequences)):
                footage = whole if search == "full" else open_sequence(sequence, Path(folder), p=p)
                assert bool(footage.planned) == (search == "sampled")
                starts += (footage.numbers[clip.start] for _, clip in clips_of_sequence(sequence, footage, p))
            crossing = sum(any(t < one.stop and one.start < t + p.frames for one in mixed) for t in starts)
            yield [search, str(len(starts)), str(crossing)]


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.transitions", description=__doc__)
    parser.add_argument("videos", type=Path, nargs="+", metavar="VIDEO", help="at least eight real shots")
    parser.add_argument("--development", action="store_true", help="take the first, third, ... VIDEO")
    parser.add_argument("--sampled", action="store_true", help="compare the search around clips with the full one")
    asked = parser.parse_args()
    if len(asked.videos) < 8:
        parser.error("name at least eight videos")
    files = asked.videos[0 if asked.development else 1 :: 2]
    shots = [read_shot(file) for file in files]
    if asked.sampled:
        print_table(["search", "clips", "with a transition"], sampled_rows(shots))
        return
    clean = Counter[tuple[str, str]]()
    counts, lost = Counter[tuple[str, str]](), []
    for joined in track(join_shots(shots), "transitions", 4 * len(shots) * len(KINDS)):
        counts[joined.kind, "all"] += 1
        for name, search in SEARCHES.items():
            found = search(joined.frames)
            counts[joined.kind, name] += joined.is_found(found)
            clean[joined.kind, name] += joined.is_clean(found)
            if name == CURRENT and joined.is_clean(found):
                lost += [sum(map(len, found)) - len(joined.mixed)] if len(joined.mixed) > 1 else []
    cells = {key: f"{count} ({clean[key]})" for key, count in counts.items()}
    rows = [[kind, str(counts[kind, "all"]), *(cells[kind, name] for name in SEARCHES)] for kind in KINDS]
    real = [encoded(look) for shot in track(shots, "false finds", len(shots)) for look in (shot, dimmed(shot))]
    false = [str(len(list(chain.from_iterable(map(search, real))))) for search in SEARCHES.values()]
    rows.append(["false finds in real shots", f"{sum(map(len, real))} frames", *false])
    rows.append(lost_frames_row([*shots, *map(read_close_up, files)]))
    print_table(["detected (left out whole)", "all", *SEARCHES], rows)
    print(f"Beside a transition of several frames, {np.median(lost):g} clean ones are left out, as the median.")


if __name__ == "__main__":
    main()
