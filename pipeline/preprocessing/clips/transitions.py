"""Finds cuts, dissolves and wipes.

The detail of a frame is carried along the optical flow, and compared with that of a later frame.
Within a shot, it survives. Across a transition, it is gone.
Fast motion loses detail, too, so each span of frames is compared with the spans before and after it.
"""

from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, pairwise
from math import ceil

import cv2
import numpy as np
from jaxtyping import Float, Float32
from numpy.lib.stride_tricks import sliding_window_view

from pipeline.preprocessing.clips.changes import EMPTY, LONGEST, UNRELATED, mismatch
from pipeline.runtime.frame_lists import consecutive_ranges
from pipeline.vision.warping import Flow, Grey, pixel_grid, warped

WIDTH, HEIGHT = 96, 54
"""Frames are compared as grey pictures of this size."""
SPANS = (1, 2, 4, 8, 16, 32)
"""Each frame is compared with those that are this many frames before it."""
CONTEXT = 2 * SPANS[-1]
"""The search needs this many frames on each side of a transition."""

LEAST_IN_VIEW = 0.25
"""If less of a picture is still in view after a span, it cannot tell whether the detail has survived."""
GONE = 0.3
"""Across a dissolve or a wipe, less than this share of the detail survives."""
USUAL_LOSS = 0.05
"""Noise and compression alone can lose this share of the detail from one frame to the next."""
CLEAR_DIFFERENCE = 15
"""A pixel that differs this much between two shots, in grey levels, shows well how far they are mixed."""
LEAST_RISE = 0.55
"""A transition causes at least this share of the change in the frames around it.
An object that passes before the camera also breaks the optical flow, but causes less."""
LONGEST_RISE = 0.9
"""A change that lasts for more than this share of these frames is taken for motion."""
STEADY = 0.3
"""A pan can hide the rise. A transition then still counts if this share of the detail survives before and after it."""
SAFETY = 0.7
"""The faint ends of a transition are hard to see. So this share of the span is added on each side."""
IS_BACK = 0.4
"""After a flash, the `mismatch` with the picture before it is below this."""
WELL_TRACKED = 0.75
"""If this share of the detail survives on both sides, motion is an unlikely cause, even if the scenes look alike."""
SIDE_FRAMES = 16
"""The scene is described by this many frames on each side, so that an object has time to pass."""
BANDS = 6
"""A `_profile` has this many horizontal bands. Most motion is sideways, and stays within a band."""
OTHER_SCENE = 0.25
"""The `_scene_distance` is mostly above 0.3 between different videos, and mostly below this within a shot."""
MAX_FLOW_RESIDUAL = 0.45
"""Optical flow leaves 0.2 to 0.4 of the change unexplained in fast motion, and more in most dissolves."""
OUTSIDE = -1e4
"""The coordinate of a point that has left the picture."""
MIN_MAP_SURVIVAL = 0.6
"""Between unrelated labels or edges, `survival` is about 0.3. In a drive at 5 frames per second, it is 0.8 to 0.9."""
SAME_MAP_SURVIVAL = 0.7
"""Some unrelated maps exceed MIN_MAP_SURVIVAL by chance. Among such maps, only one above this continues a shot."""


def shrink(grey: Grey) -> Grey:
    """Returns a grey frame at the size of the search."""
    return cv2.resize(grey, (WIDTH, HEIGHT), interpolation=cv2.INTER_AREA)


def find(greys: Sequence[Grey], threshold: float) -> list[range]:
    """Returns the frames of each transition, which show both shots. A hard cut before frame t is `range(t, t)`.

    `greys` come from `shrink`. `threshold`: the least of the `strengths` of a transition.
    Motion within one scene, such as a passing object, is no transition.
    """
    survived = survival(greys)
    found = _inserts(greys, survived[0], threshold)
    doubtful = []
    for span, of_span, strength in zip(SPANS, survived, strengths(survived), strict=True):
        for ends in consecutive_ranges(np.flatnonzero(strength >= threshold).tolist()):
            # Each span that ends at one of these frames contains the transition, so it lies where they overlap.
            before, after = sorted((ends[-1] - span, ends[0]))
            if before == after or any(one.start <= ends[-1] and one.stop > ends[0] - span for one in found):
                continue
            around = np.pad(of_span, span, constant_values=np.nan)[[ends[0], ends[-1] + 2 * span]]
            mixed = range(after, after) if span == 1 else _mixed_frames(greys, before, after, span, around)
            if mixed is not None and not _is_flash(greys, mixed):
                found.append(mixed)
                if len(mixed) > LONGEST and not (around >= WELL_TRACKED).all():
                    doubtful.append(mixed)
    cuts = [mixed.start for mixed in found if not mixed]
    found = [mixed for mixed in found if mixed not in doubtful or _is_confirmed(greys, mixed, cuts)]
    return sorted(found, key=lambda mixed: mixed.start)


def mark_hard_cuts(frames: Iterable[np.ndarray], threshold: float, *, may_be_stills: bool = False) -> Iterator[bool]:
    """Yields for each RGB frame whether it is the first after a cut. It reads LONGEST frames ahead.

    `may_be_stills`: the frames are maps. Also mark a series of unrelated ones, in which no cut stands out.
    """
    columns = _survival_by_frame((shrink(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY)) for rgb in frames), SPANS[:1])
    unknown = [np.nan] * LONGEST
    recent = deque(unknown, maxlen=2 * LONGEST + 1)
    for survived in chain((column[0] for column in columns), unknown):
        recent.append(survived)
        if len(recent) == recent.maxlen:
            window = np.array(recent)
            stands_out = bool(_relative_loss(window, rank=1)[LONGEST] >= threshold)
            yield stands_out or (may_be_stills and _is_among_stills(window))


def _is_among_stills(survived: Float[np.ndarray, " t"]) -> bool:
    """Returns whether the middle map, and most of those around it, are unrelated to the map before."""
    return bool(survived[LONGEST] < SAME_MAP_SURVIVAL and np.nanmedian(survived) < MIN_MAP_SURVIVAL)


def survival(greys: Iterable[Grey]) -> Float[np.ndarray, "span t"]:
    """Returns the correlation of each frame's detail with that of an earlier frame, moved along the flow.

    It is 1 for the same picture, and near 0 for unrelated ones. NaN = unknown.
    """
    return np.reshape([*_survival_by_frame(greys, SPANS)], (-1, len(SPANS))).T


def _flow_estimator() -> cv2.DISOpticalFlow:
    flow = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_FAST)
    flow.setFinestScale(0)
    flow.setVariationalRefinementIterations(0)
    flow.setGradientDescentIterations(8)
    return flow


def _survival_by_frame(greys: Iterable[Grey], spans: Sequence[int]) -> Iterator[list[float]]:
    flow = _flow_estimator()
    details = deque[np.ndarray](maxlen=spans[-1])
    earlier_sources = deque[dict[int, Flow]](maxlen=spans[-1])
    before = None
    for t, grey in enumerate(greys):
        sources: dict[int, Flow] = {}  # by span: where each pixel was that many frames before
        if before is not None:
            sources[1] = pixel_grid(HEIGHT, WIDTH) + flow.calc(grey, before, None)
        for span in (span for span in spans[1:] if span <= t):
            half = span // 2
            sources[span] = _sample(earlier_sources[-half][half], sources[half], OUTSIDE)
        detail = _detail(grey)
        yield [_correlation(details[-span], sources[span], detail) if span <= t else np.nan for span in spans]
        details.append(detail)
        earlier_sources.append(sources)
        before = grey


def strengths(survived: Float[np.ndarray, "span t"], *, lenient: bool = False) -> Float[np.ndarray, "span t"]:
    """Returns how strongly the span that ends at each frame looks like a transition. Ordinary footage has about 1.

    Between successive frames, this is the lost detail, relative to the most that the frames around them lose.
    An animation that holds each picture for a few frames loses as much again and again, and so has no cuts.
    For longer spans, it is the detail that survives in the span before or after, relative to that in this one.

    `lenient`: also count spans in which more than GONE survives, and those without a neighbour, as in a short clip.
    """
    rows = [_relative_loss(survived[0], rank=1)]
    for span, row, of_half in zip(SPANS[1:], survived[1:], survived, strict=False):
        padded = np.pad(row, span, constant_values=np.nan)
        around = np.fmax(padded[: len(row)], padded[2 * span :])
        if lenient:  # without a neighbouring span, estimate it from the best span of half the length
            around[np.isnan(around)] = np.nan_to_num(of_half).max() ** 2
        rows.append(np.nan_to_num(around / np.maximum(row, GONE / 3)) * (lenient | (row < GONE)))
    return np.array(rows)


def _relative_loss(survived: Float[np.ndarray, " t"], rank: int) -> Float[np.ndarray, " t"]:
    """Divides the detail that each frame loses by the highest loss around it, or with `rank` 2 by the next."""
    loss = np.nan_to_num(1 - survived)
    around = np.delete(sliding_window_view(np.pad(loss, LONGEST), 2 * LONGEST + 1), LONGEST, axis=1)
    return np.asarray(loss / (np.sort(around)[:, -rank] + USUAL_LOSS))


def _detail(grey: Grey) -> Float32[np.ndarray, "h w"]:
    """Returns the picture after a band-pass filter, with the same contrast everywhere. Light does not change it."""
    values = grey.astype(np.float32)
    band = cv2.GaussianBlur(values, (0, 0), 0.8) - cv2.GaussianBlur(values, (0, 0), 3)
    contrast = np.abs(band)
    return band / (cv2.GaussianBlur(contrast, (0, 0), 5) + 0.1 * contrast.mean() + 0.05)


def _sample(image: np.ndarray, points: Flow, outside: float) -> np.ndarray:
    return cv2.remap(image, points, None, cv2.INTER_LINEAR, borderValue=(outside, outside))


def _correlation(earlier: Float32[np.ndarray, "h w"], sources: Flow, detail: Float32[np.ndarray, "h w"]) -> float:
    """Returns 2 <a, b> / (<a, a> + <b, b>) of the pixels that are in both pictures. Two empty pictures have 1."""
    in_view = np.minimum(sources[..., 0], sources[..., 1]) >= 0
    if in_view.mean() < LEAST_IN_VIEW:
        return np.nan
    moved, now = _sample(earlier, sources, 0)[in_view], detail[in_view]
    return float((2 * (moved @ now) + 1) / (moved @ moved + now @ now + 1))


def _inserts(greys: Sequence[Grey], survived: Float[np.ndarray, " t"], threshold: float) -> list[range]:
    """Returns the shots of up to LONGEST frames. Neither of their cuts stands out, because the other is so near."""
    sudden = np.flatnonzero(_relative_loss(survived, rank=2) >= threshold).tolist()
    cuts = [t for t in sudden if _are_clear(greys[t - 1], greys[t]) and _are_unrelated(greys, t - 1, t)]
    return [range(start, stop) for start, stop in pairwise(cuts) if stop - start <= LONGEST]


def _mixed_frames(
    greys: Sequence[Grey], before: int, after: int, span: int, around: Float[np.ndarray, " 2"]
) -> range | None:
    """Returns the frames of a transition, or None if it is none. The detail is gone from `before` to `after`.

    `around`: how much survives in the spans on both sides, or NaN.
    """
    reach = span + 2
    window = range(max(0, before - reach), min(len(greys), after + reach + 1))
    progress = _progress(np.array([greys[t] for t in window], np.float32))
    start, stop = _steepest_rise(progress, window.index(before), window.index(after))
    if stop - start <= 2 and _are_unrelated(greys, window[start], window[stop]):
        return range(window[start] + 1, window[stop])
    has_rise = progress[stop] - progress[start] >= LEAST_RISE and stop - start <= LONGEST_RISE * len(window)
    if not has_rise and not (around >= STEADY).all():
        return None
    added = ceil(SAFETY * min(span, SPANS[-2]))
    first, last = before - added, after + added
    if has_rise:
        first, last = min(first, window[start] - added // 2), max(last, window[stop] + added // 2)
    first, last = max(0, first), min(len(greys) - 1, last)
    return range(first + 1, last) if _are_unrelated(greys, first, last) else None


def _progress(frames: Float32[np.ndarray, "t h w"]) -> Float[np.ndarray, " t"]:
    """Returns how far each frame is on the way from the first to the last, from 0 to 1, as the mean of its pixels.

    It rises evenly in a dissolve, where all pixels go together, and in a wipe, where they go in turn.
    """
    difference = frames[-1] - frames[0]
    weights = np.minimum(np.abs(difference), CLEAR_DIFFERENCE) ** 2 + 1e-6
    of_pixels = ((frames - frames[0]) / np.where(difference == 0, np.inf, difference)).clip(0, 1)
    return np.asarray((of_pixels * weights).sum(axis=(1, 2)) / weights.sum())


def _steepest_rise(values: Float[np.ndarray, " t"], first: int, last: int) -> tuple[int, int]:
    """Returns where an even rise begins and ends, which has at least one step between `first` and `last`.

    By least squares, it has the highest rise / sqrt(length).
    """
    starts, stops = np.triu_indices(len(values), 1)
    steepness = (values[stops] - values[starts]) / np.sqrt(stops - starts)
    best = np.argmax(np.where((starts < last) & (stops > first), steepness, -np.inf))
    return int(starts[best]), int(stops[best])


def _is_confirmed(greys: Sequence[Grey], mixed: range, cuts: list[int]) -> bool:
    """Returns False if the scene is the same on both sides of `mixed`, and motion explains the frames between."""
    start = max(0, mixed.start - SIDE_FRAMES, *(cut for cut in cuts if cut < mixed.start))
    stop = min(len(greys), mixed.stop + SIDE_FRAMES, *(cut for cut in cuts if cut > mixed.stop))
    distance = _scene_distance(greys[start : mixed.start], greys[mixed.stop : stop])
    return distance >= OTHER_SCENE or not _is_motion(greys[mixed.start - 1 : mixed.stop + 1])


def _scene_distance(before: Sequence[Grey], after: Sequence[Grey]) -> float:
    """Returns the mean absolute difference between the two most similar profiles, one from each side."""
    first, second = (np.array([_profile(grey) for grey in side]) for side in (before, after))
    return float(np.abs(first[:, None] - second).mean(axis=2).min())


def _profile(grey: Grey) -> Float32[np.ndarray, " feature"]:
    """Returns each band's brightness and log gradient in four directions. Equalization removes the exposure."""
    values = cv2.equalizeHist(grey).astype(np.float32)
    dy, dx = np.gradient(values)
    gradients = np.abs([dx, dy, dx + dy, dx - dy]).reshape(4, BANDS, -1).mean(axis=2)
    quartiles = values.reshape(BANDS, -1).mean(axis=1) / 64
    return np.concatenate([np.log1p(gradients), np.tile(quartiles, 4)], axis=None)  # both halves weigh the same


def _is_motion(greys: Sequence[Grey]) -> bool:
    """Returns whether optical flow explains most of the change from frame to frame, at equal exposure."""
    estimator = _flow_estimator()
    residual = change = 0.0
    for before, grey in pairwise(greys):
        exposed = cv2.convertScaleAbs(before, alpha=(grey.mean() + 1) / (before.mean() + 1))
        flow = estimator.calc(grey, exposed, None)
        residual += cv2.norm(grey, warped(exposed, flow), cv2.NORM_L1)
        change += cv2.norm(grey, exposed, cv2.NORM_L1)
    return residual < MAX_FLOW_RESIDUAL * change


def _are_clear(first: Grey, second: Grey) -> bool:
    """Returns False if one of them is nearly empty, as in a white or black flash."""
    return bool(min(first.std(), second.std()) >= EMPTY)


def _are_unrelated(greys: Sequence[Grey], first: int, second: int) -> bool:
    return mismatch(greys[first], greys[second]) >= UNRELATED


def _is_flash(greys: Sequence[Grey], mixed: range) -> bool:
    """Returns whether the picture is hidden at these frames, but is back within LONGEST frames."""
    before, after = mixed.start - 1, mixed.stop
    if not _are_unrelated(greys, before, after):
        return False
    pairs = [(first, first + gap) for gap in range(2, LONGEST + 1) for first in (before, after - gap)]
    around = [(first, second) for first, second in pairs if 0 <= first <= before and after <= second < len(greys)]
    return any(mismatch(greys[first], greys[second]) < IS_BACK for first, second in around)
