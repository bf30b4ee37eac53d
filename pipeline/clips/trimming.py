"""Finds what a video editor adds to footage, and a model must not learn: black bars, fades and empty frames."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from itertools import compress, pairwise

import cv2
import numpy as np
from jaxtyping import Bool, Float, Integer, UInt8

from pipeline import params
from pipeline.clips.fit import fit
from pipeline.clips.frame_gaps import format_frames
from pipeline.clips.sources import Bars, Box, Footage, Item
from pipeline.errors import InputError
from pipeline.progress import notice, track

BLACK, LIT = 20, 8
"""A bar has a grey value of at most BLACK. Pixels that are LIT brighter belong to the picture, or to a subtitle."""
LOGO = 0.2
"""A logo may cover this share of the length of a bar."""
SMALLEST = 0.2
"""The picture between the bars has at least this share of the width and of the height."""
EXCERPT = 24
"""Bars that only some shots have are looked for in excerpts of this many frames."""

THUMBNAIL = 32
EMPTY = 8
"""In the thumbnail of an empty frame, grey values differ by at most this much."""
CARD = 0.8
"""In a title card, this share of the pixels is pure black or white. In the usual frame, it must be less than half of that."""
DEEPEST, SLOWEST = 0.25, 0.3
"""A fade takes the contrast below the share DEEPEST. It ends where the contrast rises by less than SLOWEST of its pace so far."""


@dataclass(frozen=True)
class Trim:
    whole: Box
    picture: Box
    """The part of a frame between the bars."""
    kept: Bool[np.ndarray, " t"]
    """False for empty frames, title cards and the frames of a fade."""
    other_bars: list[int]
    """The frames that still have bars inside of `picture`."""

    @property
    def bars(self) -> Bars:
        box, whole = self.picture, self.whole
        return box.top, whole.height - box.top - box.height, box.left, whole.width - box.left - box.width


def find(frames: Iterable[UInt8[np.ndarray, "h w 3"]]) -> Trim:
    """Reads the frames once."""
    thumbnails, of_excerpts = list[np.ndarray](), list[np.ndarray]()
    for t, rgb in enumerate(frames):
        grey = cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY)
        if t == 0:
            total, excerpt = np.zeros(grey.shape), np.zeros(grey.shape, np.float32)
        cv2.accumulate(grey, excerpt)
        thumbnails.append(cv2.resize(grey, (THUMBNAIL, THUMBNAIL), interpolation=cv2.INTER_AREA))
        if (t + 1) % EXCERPT == 0:
            of_excerpts.append(_all_bars(excerpt / EXCERPT, BLACK))
            total += excerpt
            excerpt[:] = 0
    # In the mean of all frames, a fade to white makes bars grey. Such bars count if they are black in an excerpt.
    mean, whole = (total + excerpt) / len(thumbnails), Box(0, 0, grey.shape[1], grey.shape[0])
    grey_bars = _all_bars(mean, 255)
    are_black = (np.abs(np.reshape(of_excerpts, (-1, 4)) - grey_bars) <= 2).any(axis=0)
    picture = _between(np.where(are_black, grey_bars, _all_bars(mean, BLACK)), whole)
    rows, columns = _inside(picture.top, picture.height, whole.height), _inside(picture.left, picture.width, whole.width)
    boxes = [_between(np.minimum(bars, bars[[1, 0, 3, 2]]), whole) for bars in of_excerpts]  # in few frames, only pairs are sure
    smaller = [n for n, box in enumerate(boxes) if box.width * box.height < 0.9 * picture.width * picture.height]
    other_bars = [t for n in smaller for t in range(n * EXCERPT, (n + 1) * EXCERPT)]
    return Trim(whole, picture, _without_fades([one[rows, columns] for one in thumbnails]), other_bars)


def _inside(start: int, length: int, side: int) -> slice:
    """Returns the rows or columns of a thumbnail that show nothing of a bar."""
    return slice(-(-start * THUMBNAIL // side), (start + length) * THUMBNAIL // side)


def _between(bars: Integer[np.ndarray, " 4"], whole: Box) -> Box:
    top, bottom, left, right = bars.tolist()
    box = Box(left, top, whole.width - left - right, whole.height - top - bottom)
    return box if box.width >= SMALLEST * whole.width and box.height >= SMALLEST * whole.height else whole


def _all_bars(grey: Float[np.ndarray, "h w"], lightest: int) -> Integer[np.ndarray, " 4"]:
    """Takes the mean of some frames, and the highest grey value of a bar. Returns the thickness at the top, bottom, left and right."""
    return np.array([*_bars(grey, lightest), *_bars(grey.T, lightest)])


def _bars(grey: Float[np.ndarray, "h w"], lightest: int) -> tuple[int, int]:
    """Returns the heights of both bars. Where the picture is black, a bar has no edge, and is taken to be like the other one."""
    top, bottom = _bar(grey, lightest), _bar(grey[::-1], lightest)
    if min(top, bottom) == 0 and (height := top + bottom) and np.ptp([grey[: height - 1], grey[::-1][: height - 1]]) <= LIT:
        return height, height
    return top, bottom


def _bar(grey: Float[np.ndarray, "h w"], lightest: int) -> int:
    """Returns the height of the bar at the top. Unlike a night sky or a black backdrop, it ends at a straight, sharp edge."""
    black = np.median(grey[0])
    lit = (grey > black + LIT).mean(axis=1)
    if black > lightest or np.ptp(np.percentile(grey[0], [5, 75])) > 3 or not lit.any():
        return 0
    lit, taller_than_text = lit / lit.max(), max(3, len(grey) // 12)
    edge = next((y for y in range(len(grey)) if lit[y : y + taller_than_text].min() > 0.3), 0)
    if not 2 <= edge < len(grey) * (1 - SMALLEST) or edge + 3 >= len(grey):
        return 0
    outside, inside = max(lit[max(0, edge - 3)], np.median(lit[:edge])), lit[edge + 1]
    if outside > LOGO * inside or inside < 0.85 * lit[edge + 3]:
        return 0
    blur = max(2, len(grey) // 200)  # scaling blurs the edge
    brightness = grey[edge : edge + 3 * blur + 1].mean(axis=1)
    if brightness[blur] < 0.6 * brightness[-1]:  # the trace of something that moves before a black backdrop
        return 0
    return edge + int(np.argmax(brightness >= 0.85 * brightness[2]))


def _without_fades(thumbnails: list[np.ndarray]) -> Bool[np.ndarray, " t"]:
    contrast, spread = np.array([(one.std(), np.ptp(one)) for one in thumbnails]).T
    kept = (spread > EMPTY) & ~_fading_in(contrast, spread) & ~_fading_in(contrast[::-1], spread[::-1])[::-1]
    plain = np.array([max((one <= 4).mean(), (one >= 251).mean()) for one in thumbnails])
    return np.asarray(kept & (plain < CARD) if kept.any() and np.median(plain[kept]) < CARD / 2 else kept)


def _fading_in(contrast: Float[np.ndarray, " t"], spread: Float[np.ndarray, " t"]) -> Bool[np.ndarray, " t"]:
    """`spread` is the range of grey values. In a fade, both rise. If a ball comes nearer before a plain wall, only the contrast does."""
    found = np.zeros(len(contrast), bool)
    for t in range(len(contrast) - 1):
        if spread[t + 1] > EMPTY and (spread[t] <= EMPTY or t == 0 or contrast[t] <= contrast[t - 1]):
            end = _end_of_rise(contrast, t)
            is_deep = spread[t] <= EMPTY or contrast[t] < DEEPEST * contrast[end]
            if end > t + 1 and is_deep and spread[(2 * t + end) // 3] < 0.7 * spread[end]:
                found[t:end] = True
    return found


def _end_of_rise(contrast: Float[np.ndarray, " t"], start: int) -> int:
    """Returns the first frame with the full contrast. Looks two frames ahead, because videos may show each frame twice."""
    end = start + 1
    while (pace := (contrast[end] - contrast[start]) / (end - start)) > 0 and end + 1 < len(contrast):
        if contrast[end + 1 : end + 3].max() - contrast[end] < SLOWEST * pace:
            break
        end += 1
    return end


def parameters(source: params.VideoFiles | params.Frames) -> dict[str, bool]:
    """Returns those of an Item. Settings that are off are left out, so that they do not change the keys of results."""
    names = {"accurate_colours", "ignore_flashes", "cut_bars", "restore_bars", "skip_fades"}
    return source.model_dump(include=names, exclude_defaults=True)


def trimmed(footage: Footage, item: Item) -> Footage:
    """Crops the frames and leaves some out, as the parameters of the item say. A cut takes the place of each gap."""
    if not item.parameters.keys() & {"cut_bars", "skip_fades"}:
        return footage
    trim = find(track(footage.pictures(), "finding bars and fades", footage.num_frames))
    box = trim.picture if "cut_bars" in item.parameters else trim.whole
    kept = trim.kept | ("skip_fades" not in item.parameters)
    if not kept.any():
        raise InputError(f"{item.name}: all frames are empty: remove it from the footage")
    if box != trim.whole:
        sizes = f"{box.width}x{box.height} of {trim.whole.width}x{trim.whole.height}"
        notice(f"{item.name}: black bars are cut off, which leaves {sizes} pixels; source.cut_bars: false keeps them")
    if not kept.all():
        frames = format_frames(np.flatnonzero(~kept).tolist(), most=10)
        notice(f"{item.name}: frames {frames} are empty, fade or show a title, and are left out; source.skip_fades: false keeps them")
    numbers, cuts = np.flatnonzero(kept).tolist(), set(footage.shots)
    return replace(
        footage,
        frames=(fit(frame, box, box.width, box.height) for frame in compress(footage.frames, kept)),
        pictures=lambda: cropped(compress(footage.pictures(), kept), box),
        num_frames=len(numbers),
        numbers=numbers,
        bars=trim.bars if box != trim.whole and "restore_bars" in item.parameters else (),
        shots=tuple(t for t, (before, now) in enumerate(pairwise(numbers), start=1) if now in cuts or now > before + 1),
    )


def cropped(frames: Iterable[UInt8[np.ndarray, "h w 3"]], box: Box) -> Iterator[UInt8[np.ndarray, "height width 3"]]:
    return (np.ascontiguousarray(rgb[box.top : box.top + box.height, box.left : box.left + box.width]) for rgb in frames)
