"""Finds what a video editor adds to footage, and a model must not learn: black bars, fades and empty frames."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import compress, pairwise

import cv2
import numpy as np
from jaxtyping import Bool, Float, Integer, UInt8

from pipeline import params
from pipeline.errors import BadFootage, InputError
from pipeline.io.images.pixels import Picture
from pipeline.preprocessing.clips.black_bars import all_bars, box_between_bars
from pipeline.preprocessing.clips.fit import fit
from pipeline.preprocessing.clips.sources import Bars, Footage, SourceSequence
from pipeline.preprocessing.clips.sources.sequence_parameters import SequenceParameters, copy_settings
from pipeline.runtime.frame_lists import format_frames
from pipeline.runtime.progress import notice
from pipeline.vision.boxes import Box
from pipeline.vision.warping import Grey

BLACK = 20
"""A bar has at most this grey value."""
EXCERPT = 24
"""Bars that only some shots have are looked for in excerpts of this many frames."""
SAME_BAR = 2
"""Two bars are the same if their thickness differs by at most this many pixels."""
SMALLER_PICTURE = 0.9
"""An excerpt has bars of its own if they leave less than this share of the picture's area."""
BARS_REMEDY = "save these shots as a file of their own"

THUMBNAIL = 32
SAMPLES = 128
"""The black between the lines of credits is counted at this many points along each side."""
EMPTY = 8
"""In the thumbnail of an empty frame, grey values differ by at most this much."""
CARD = 0.8
"""In a title card, this share of the pixels is pure black or white.
In the median frame, it must be less than half of that."""
FADE_CONTRAST = 0.25
"""A fade takes the contrast below this share of the full contrast."""
SLOWEST_RISE = 0.3
"""A fade-in ends where the contrast rises by less than this share of its mean rise per frame so far."""
EARLY_SPREAD = 0.7
"""After a third of a fade, the range of grey values is below this share of that at its end."""
PURE_BLACK = 4
"""Grey values up to this count as pure black in a title card."""
PURE_WHITE = 251
"""Grey values from this on count as pure white in a title card."""


@dataclass(frozen=True)
class Trim:
    """The bars and fades that were found in a sequence."""

    whole: Box
    picture: Box
    """The part of a frame between the bars."""
    kept: Bool[np.ndarray, " t"]
    """False for empty frames, title cards and the frames of a fade."""
    other_bars: list[int]
    """The frames that still have bars inside of `picture`."""
    finds_cards: bool = True
    """False if ordinary frames look like title cards."""
    frozen: frozenset[int] = frozenset()

    @property
    def bars(self) -> Bars:
        box, whole = self.picture, self.whole
        return box.top, whole.height - box.top - box.height, box.left, whole.width - box.left - box.width

    def say_which_bars_stay(self, name: str) -> None:
        if self.other_bars:
            notice(
                f"{name}: black bars stay in frames {format_frames(self.other_bars, most=10)}, "
                f"because others have none: {BARS_REMEDY}"
            )


@dataclass(frozen=True)
class FrameMeasures:
    """All that is needed of some frames to find their bars and fades."""

    total: Float[np.ndarray, "h w"]
    """The sum of their grey values."""
    thumbnails: UInt8[np.ndarray, "t side side"]
    excerpt_bars: Integer[np.ndarray, "excerpt 4"]
    black: UInt8[np.ndarray, "t side side"]
    """Thumbnails of where the frames are pure black, with 255 for all pixels."""
    frozen: Bool[np.ndarray, " _"] = field(default_factory=lambda: np.zeros(0, bool))

    @classmethod
    def of(cls, frames: Iterable[tuple[Grey, Grey]]) -> FrameMeasures:
        """Takes each frame in grey, and a copy that may be smaller."""
        thumbnails, excerpt_bars, black = [], [], []
        for t, (grey, small) in enumerate(frames):
            if t == 0:
                total, excerpt = np.zeros(grey.shape), np.zeros(grey.shape, np.float32)
            cv2.accumulate(grey, excerpt)
            thumbnails.append(_thumbnail(small))
            # Single pixels, because text is smeared in a small copy.
            samples = cv2.resize(grey, (SAMPLES, SAMPLES), interpolation=cv2.INTER_NEAREST)
            black.append(_thumbnail((samples <= PURE_BLACK) * np.uint8(255)))
            if (t + 1) % EXCERPT == 0:
                excerpt_bars.append(all_bars(excerpt / EXCERPT, BLACK))
                total += excerpt
                excerpt[:] = 0
        bars = np.array(excerpt_bars, int).reshape(-1, 4)
        return cls(total + excerpt, np.array(thumbnails), bars, np.array(black))

    @classmethod
    def join(cls, parts: Iterable[FrameMeasures]) -> FrameMeasures:
        """Returns the measures of all frames. Each part but the last must have whole excerpts."""
        total, others = np.zeros(()), []
        for part in parts:
            total = total + part.total
            others.append((part.thumbnails, part.excerpt_bars, part.black, part.frozen))
        return cls(total, *map(np.concatenate, zip(*others, strict=True)))

    @property
    def whole(self) -> Box:
        return Box(0, 0, *self.total.shape[::-1])

    def picture(self) -> Box:
        """Returns the part of the frames between their bars."""
        # In the mean of all frames, a fade to white makes bars grey. Such bars count if they are black in an excerpt.
        mean = self.total / len(self.thumbnails)
        grey_bars = all_bars(mean, 255)
        are_black = (np.abs(self.excerpt_bars - grey_bars) <= SAME_BAR).any(axis=0)
        return box_between_bars(np.where(are_black, grey_bars, all_bars(mean, BLACK)), self.whole)

    def trim(self, sample: Trim | None = None) -> Trim:
        """Returns the bars and fades. An excerpt takes what holds for the whole video from a `sample` of it."""
        whole = self.whole
        picture = sample.picture if sample else self.picture()
        rows = without_bars(picture.top, picture.height, whole.height, THUMBNAIL)
        columns = without_bars(picture.left, picture.width, whole.width, THUMBNAIL)
        black_share = self.black[:, rows, columns].mean(axis=(1, 2)) / 255
        kept = _frames_to_keep(self.thumbnails[:, rows, columns])
        plain = _plain_share(self.thumbnails[:, rows, columns], black_share)
        finds_cards = sample.finds_cards if sample else bool(kept.any() and np.median(plain[kept]) < CARD / 2)
        if finds_cards:
            kept &= plain < CARD
        other_bars = _frames_with_other_bars(self.excerpt_bars, picture, whole)
        return Trim(whole, picture, kept, other_bars, finds_cards, frozenset(np.flatnonzero(self.frozen).tolist()))


def find(frames: Iterable[Picture]) -> Trim:
    """Returns the bars and fades of a sequence. Reads the frames once."""
    greys = (cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY) for rgb in frames)
    return FrameMeasures.of((grey, grey) for grey in greys).trim()


def _thumbnail(grey: Grey) -> Grey:
    return cv2.resize(grey, (THUMBNAIL, THUMBNAIL), interpolation=cv2.INTER_AREA)


def _frames_with_other_bars(excerpt_bars: Integer[np.ndarray, "excerpt 4"], picture: Box, whole: Box) -> list[int]:
    """Returns the frames of the excerpts whose own bars leave clearly less than `picture`."""
    # In so few frames, a bar is only sure if the opposite side has one, too.
    boxes = [box_between_bars(np.minimum(bars, bars[[1, 0, 3, 2]]), whole) for bars in excerpt_bars]
    least_area = SMALLER_PICTURE * picture.width * picture.height
    smaller = [n for n, box in enumerate(boxes) if box.width * box.height < least_area]
    return [t for n in smaller for t in range(n * EXCERPT, (n + 1) * EXCERPT)]


def without_bars(start: int, length: int, side: int, small_side: int) -> slice:
    """Returns the rows or columns of a small copy that show nothing of a bar."""
    return slice(-(-start * small_side // side), (start + length) * small_side // side)


def _frames_to_keep(thumbnails: UInt8[np.ndarray, "t h w"]) -> Bool[np.ndarray, " t"]:
    """Returns which frames are neither empty nor in a fade."""
    contrast, spread = np.array([(small.std(), np.ptp(small)) for small in thumbnails]).T
    fades_in = _find_fade_ins(contrast, spread)
    fades_out = _find_fade_ins(contrast[::-1], spread[::-1])[::-1]  # played backwards, a fade-out is a fade-in
    return np.asarray((spread > EMPTY) & ~fades_in & ~fades_out)


def _plain_share(thumbnails: UInt8[np.ndarray, "t h w"], black: Float[np.ndarray, " t"]) -> Float[np.ndarray, " t"]:
    """Returns the share of each frame that is pure black or white. `black`: a more exact share of black."""
    plain = np.array([max((small <= PURE_BLACK).mean(), (small >= PURE_WHITE).mean()) for small in thumbnails])
    return np.asarray(np.maximum(plain, black))


def _find_fade_ins(contrast: Float[np.ndarray, " t"], spread: Float[np.ndarray, " t"]) -> Bool[np.ndarray, " t"]:
    """Returns which frames are in a fade-in.

    `spread` is the range of grey values. In a fade, both it and the contrast rise. If a ball comes nearer before a
    plain wall, only the contrast does.
    """
    is_fading = np.zeros(len(contrast), bool)
    for t in range(len(contrast) - 1):
        is_empty = spread[t] <= EMPTY
        may_start_rise = is_empty or t == 0 or contrast[t] <= contrast[t - 1]
        if may_start_rise and spread[t + 1] > EMPTY:
            end = _end_of_rise(contrast, t)
            is_deep = is_empty or contrast[t] < FADE_CONTRAST * contrast[end]
            after_a_third = (2 * t + end) // 3
            if end > t + 1 and is_deep and spread[after_a_third] < EARLY_SPREAD * spread[end]:
                is_fading[t:end] = True
    return is_fading


def _end_of_rise(contrast: Float[np.ndarray, " t"], start: int) -> int:
    """Returns the first frame with the full contrast.

    Looks two frames ahead, because videos may show each frame twice.
    """
    end = start + 1
    while (pace := (contrast[end] - contrast[start]) / (end - start)) > 0 and end + 1 < len(contrast):
        if contrast[end + 1 : end + 3].max() - contrast[end] < SLOWEST_RISE * pace:
            break
        end += 1
    return end


def parameters(source: params.VideoFiles | params.Frames) -> SequenceParameters:
    """Returns the parameters for trimming. Settings that are off are left out, so that they change no keys."""
    flags = ("cut_bars", "skip_fades", "single_pass")
    return copy_settings(source, {name for name in flags if getattr(source, name, False)})


def apply_trim(footage: Footage, sequence: SourceSequence, trim: Trim | None) -> Footage:
    """Crops the frames and leaves some out, as the parameters of the sequence say."""
    cut_bars, skip_fades = sequence.parameters.get("cut_bars"), sequence.parameters.get("skip_fades")
    if trim:
        footage = replace(footage, frozen=trim.frozen)
    if not (trim and (cut_bars or skip_fades)):
        return footage
    box = trim.picture if cut_bars else trim.whole
    kept = trim.kept if skip_fades else np.ones_like(trim.kept)
    if not kept.any():
        raise BadFootage(f"{sequence.name}: all frames are empty: remove it, or set source.skip_fades to false")
    if box != trim.whole:
        sizes = f"{box.width}x{box.height} of {trim.whole.width}x{trim.whole.height}"
        notice(
            f"{sequence.name}: black bars are cut off, which leaves {sizes} pixels; source.cut_bars: false keeps them"
        )
    if not kept.all():
        frames = format_frames(np.flatnonzero(~kept).tolist(), most=10)
        notice(
            f"{sequence.name}: frames {frames} are empty, fade or show a title, and are left out; source.skip_fades: "
            "false keeps them"
        )
    whole = footage if kept.all() else keep_frames(footage, kept)
    return replace(
        whole,
        frames=(fit(frame, box, box.width, box.height) for frame in whole.frames),
        pictures=lambda: crop_frames(whole.pictures(), box),
        pictures_at=lambda numbers: crop_frames(whole.pictures_at(numbers), box),
        picture=box,
        bars=trim.bars if box != trim.whole else (),
    )


def drop_gap_frames(footage: Footage, sequence: SourceSequence, in_gaps: Sequence[int]) -> Footage:
    """Leaves out the frames that only fill a gap in the timestamps."""
    if not in_gaps:
        return footage
    frames = format_frames([*in_gaps], most=10)
    notice(f"{sequence.name}: nothing was recorded for frames {frames}, so the shot ends there")
    return keep_frames(footage, ~np.isin(footage.numbers or range(footage.num_frames), in_gaps))


def keep_frame_range(footage: Footage, frame_range: Sequence[int] | None) -> Footage:
    """Keeps the frames of `source.frame_range`."""
    if not frame_range:
        return footage
    first, last = frame_range
    numbers = np.array(footage.numbers or range(footage.num_frames))
    kept = (first <= numbers) & (numbers <= last)
    if not kept.any():
        raise InputError(
            f"source.frame_range is [{first}, {last}], but the frames are {numbers[0]} to {numbers[-1]}: "
            "choose some of these"
        )
    return keep_frames(footage, kept)


def keep_frames(footage: Footage, kept: Bool[np.ndarray, " t"]) -> Footage:
    """Keeps only the frames that are `kept`. A cut takes the place of each gap."""
    chosen, cuts = np.flatnonzero(kept).tolist(), set(footage.shots)
    return replace(
        footage,
        frames=compress(footage.frames, kept),
        pictures=lambda: compress(footage.pictures(), kept),
        pictures_at=lambda numbers: footage.pictures_at([chosen[t] for t in numbers]),
        num_frames=len(chosen),
        numbers=[footage.numbers[t] for t in chosen] if footage.numbers else chosen,
        shots=tuple(t for t, (before, now) in enumerate(pairwise(chosen), start=1) if now in cuts or now > before + 1),
    )


def crop_frames(
    frames: Iterable[UInt8[np.ndarray, "h w 3"]], box: Box
) -> Iterator[UInt8[np.ndarray, "height width 3"]]:
    return (np.ascontiguousarray(rgb[box.slices]) for rgb in frames)
