"""Stops `score` and `compare` if a fake video fits its real one clearly better when they are paired in another way.

It never takes the better pairing by itself: a search over many would flatter a model.
"""

import shlex
from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import islice
from math import ceil
from statistics import median_high
from typing import Any, NamedTuple

import cv2
import numpy as np
from jaxtyping import Float, Float32

from pipeline.commands.score.frame_pairing import FITS, RULES, Fit, Numbers, Pair, Pairing, frames_at
from pipeline.errors import InputError
from pipeline.io.images.pixels import Picture, resized
from pipeline.runtime.progress import notice

SIDE = 64
"""Frames are compared in grey, at SIDE x SIDE pixels."""
NUM_RUNS = 4
"""This many runs of successive fake frames are compared, evenly spread over the video."""
RUN_FRAMES = 16
"""The number of frames in each run."""
STEPS = ("2", "3", "4", "0.5")
"""Models skip frames, or double the rate, without saying so in their files."""
FEWEST_FRAMES = 3

CLEARLY_BETTER = 0.5
"""Another pairing is clearly better if it has less than this share of the squared error."""
NOISE = 1e-6
"""As a share of the variance of a frame. Smaller errors all count as this one."""
FOLLOWS = 1.5
"""A pairing must have at most this many times the error of the nearest real frames.
A frozen or shuffled video is near some real frames, but no pairing leads to them."""
AS_GOOD = 1.05
"""A simpler pairing is preferred if it has up to this many times the error."""
OTHER_SHAPE = 1.1
"""If the aspect ratios differ by a larger factor, only the user can say what a fake frame shows."""

CROP_FRAMES = slice(0, 12, 4)
"""These fake frames are searched for in the real ones, at full size: thumbnails hide a shift of a few pixels."""
MATCH_NOISE, CROP_ERROR = 1e-4, 0.1
"""As 1 - correlation. Smaller errors than the first are rounding. Matches with more than the second may be chance."""

FIRST_FRAMES = 32
"""Copies are looked for among so many frames."""
COPY_ERROR = 40
"""A copy has a smaller mean squared error than this, in levels of 8 bits: its PSNR is above 32 dB."""
COPY_JUMP = 4
"""Each frame after the copies has more than this many times their error."""
SEARCHED_FOR_COPIES = 9
"""In so many videos, the first frames are compared with the real ones."""

COMMON_FRAMES = "add --common-frames to score only what all have"

Paired = list[tuple[Pair, Pairing]]
Errors = Float32[np.ndarray, "sample real_frame"]


@dataclass(frozen=True)
class PairingOptions:
    """The options of the user. What they have chosen is not questioned."""

    by: str | None = None
    offset: float | None = None
    fit: Fit | None = None
    given: int | None = None
    prefix: str = ""
    """What precedes the value of an option: `LABEL=` in `compare`."""
    common_frames: bool = False
    """Whether videos may be incomplete or missing."""

    def __post_init__(self) -> None:
        is_step = self.by and self.by.replace(".", "", 1).isdecimal() and float(self.by) > 0
        if self.by is not None and self.by not in RULES and not is_step:
            raise InputError(f"--pair-by {self.by}: choose {', '.join(RULES)}, or a step such as 2")
        if not np.isfinite(self.offset or 0):
            raise InputError(f"--offset {self.offset}: give a number of frames, such as 1 or -1")
        if (self.given or 0) < 0:
            raise InputError(f"--given-frames {self.given}: give a number of frames, such as 1")


class PairingCandidate(NamedTuple):
    pairing: Pairing
    excess: float
    """Its mean error, less that of the nearest real frames."""


def checked_pairing(pair: Pair, chosen: PairingOptions, default: Pairing | None = None) -> Pairing:
    """Returns the default pairing, with what the user has chosen. Raises InputError if another is clearly better."""
    default = default or Pairing(pair.usual_rule)
    pairing = Pairing(chosen.by or default.by, chosen.offset or 0.0, chosen.fit or default.fit, chosen.given or 0)
    if min(np.subtract(pair.real.size, pair.real_size(pairing.fit))) < 0:
        raise InputError(f"--fit {pairing.fit}: the fake video {pair.name} is larger than the real one: choose another")
    pair.numbers(pairing)  # raises InputError if no frames belong together
    samples = _sampled_frames(pair.fake.num_frames)
    errors = _frame_errors(pair, samples, [chosen.fit] if chosen.fit else pair.fits(default.fit))
    candidates = [
        candidate
        for fit in errors
        for candidate in _candidates(pair, chosen, samples, errors, replace(pairing, fit=fit))
    ]
    best = _simplest_of_best(candidates) or pairing
    if not _is_clearly_better(pair, samples, errors, best, pairing):
        best = pairing
    position = _find_unscaled_crop(pair, pairing, best)
    if position and _unscaled_fits(pair).get(position) != best.fit:
        best = _pairing_for_crop(pair, position, pairing, chosen)
    if best != pairing:
        differing = [option for option, value in best.options().items() if value != pairing.options()[option]]
        better = " ".join(f"{name} {shlex.quote(chosen.prefix + best.options()[name])}" for name in differing)
        usual = " ".join(f"{name} {shlex.quote(chosen.prefix + pairing.options()[name])}" for name in differing)
        frames = describe_pairing(pair, best)
        raise InputError(
            f"{pair.name}: the fake frames fit the real ones clearly better with {better} ({frames}). "
            f"Add that if the video was made so, or else {usual}"
        )
    kept = np.prod(pair.real_size("crop")) / np.prod(pair.real.size)
    if not chosen.fit and kept < 1 / OTHER_SHAPE:
        fake_size, real_size = _format_size(pair.fake.size), _format_size(pair.real.size)
        raise InputError(
            f"{pair.name}: the fake video is {fake_size}, the real one {real_size}: "
            "crop both to the same view, say with --fit crop or --fit squeeze how it was made, or add --unpaired"
        )
    return pairing


def _find_unscaled_crop(pair: Pair, usual: Pairing, best: Pairing) -> tuple[int, int] | None:
    """Returns the left and top of the fake frames in the real ones, if that explains them better than both pairings."""
    if pair.fake.size == pair.real.size or min(np.subtract(pair.real.size, pair.fake.size)) < 0:
        return None
    least, _, position, _ = cv2.minMaxLoc(_match_errors(pair, usual, anywhere=True))
    if least > CROP_ERROR or least >= CLEARLY_BETTER * _match_errors(pair, usual).item():
        return None
    # In a pan, a shifted crop looks like an offset. If both fit, the crop wins, because it loses no frames.
    margin = AS_GOOD if best.offset != usual.offset else CLEARLY_BETTER
    return (position[0], position[1]) if least < margin * _match_errors(pair, best).item() else None


def _match_errors(pair: Pair, pairing: Pairing, *, anywhere: bool = False) -> Float32[np.ndarray, "top left"]:
    """Returns 1 - correlation of a few frames: with the region of the fit, or at each position in the real frames."""
    real, fake = (numbers[CROP_FRAMES] for numbers in pair.numbers(pairing))
    correlations = []
    for rgb, template in zip(frames_at(pair.real, real), frames_at(pair.fake, fake), strict=True):
        searched = rgb if anywhere else resized(pair.real_region(rgb, pairing.fit), pair.fake.size)
        correlations.append(cv2.matchTemplate(searched, template, cv2.TM_CCOEFF_NORMED))
    return (1 - np.mean(correlations, axis=0)).clip(MATCH_NOISE)


def _unscaled_fits(pair: Pair) -> dict[tuple[int, int], Fit]:
    """Returns the fits that do not scale, by the left and top of their region."""
    left, top = (np.subtract(pair.real.size, pair.fake.size) // 2).tolist()
    return {(0, 0): "corner", (left, top): "middle"}


def _pairing_for_crop(pair: Pair, position: tuple[int, int], usual: Pairing, chosen: PairingOptions) -> Pairing:
    """Returns the pairing to advise. Raises InputError if no fit has this position, or warns if the user chose one."""
    fits = _unscaled_fits(pair)
    problem = "the fake frames are an unscaled crop at x={}, y={} of the real ones".format(*position)
    if chosen.fit:
        notice(f"warning: {problem}, which --fit {chosen.prefix}{chosen.fit} does not match, so the scores are too low")
        return usual
    if position not in fits:
        option = f"--fit {shlex.quote(chosen.prefix + 'middle')}"
        raise InputError(f"{pair.name}: {problem}, off centre: crop the middle, or add {option} to accept lower scores")
    return replace(usual, fit=fits[position])


def usual_copies(paired: Paired) -> int:
    """Returns the usual number of copied real frames at the start of the fake videos."""
    sample = paired[:: ceil(len(paired) / SEARCHED_FOR_COPIES)]
    return median_high(count_copies(pair, pairing) for pair, pairing in sample)


def count_missing(pair: Pair, pairing: Pairing) -> int:
    """Returns how many frames the fake video lacks, other than those that its offset and its rate explain."""
    expected = (pair.real.num_frames - ceil(abs(pairing.offset))) / max(1, pair.step(pairing.by))
    return max(0, int(expected) - len(pair.numbers(replace(pairing, given=0))[0]))


def count_copies(pair: Pair, pairing: Pairing) -> int:
    """Returns how many fake frames at the start are the real ones, except for compression, while later ones are not."""
    frames = islice(zip(pair.real_frames(pairing), pair.fake_frames(pairing), strict=True), FIRST_FRAMES)
    errors = np.array([np.square(real.astype(np.float32) - fake).mean() for real, fake in frames])
    jumps = [t for t in range(1, len(errors)) if COPY_JUMP * errors[:t].max() < errors[t:].min()]
    return max((t for t in jumps if errors[:t].max() < COPY_ERROR), default=0)


def describe_pairing(pair: Pair, pairing: Pairing) -> str:
    """Says which frames are compared, such as `fake frames 0 to 32 of 33 with real frames 3 to 35 of 36`."""
    real, fake = pair.numbers(pairing)
    text = (
        f"fake frames {fake[0]} to {fake[-1]} of {pair.fake.num_frames} "
        f"with real frames {real[0]} to {real[-1]} of {pair.real.num_frames}"
    )
    if pair.fake.size == pair.real.size:
        return text
    size = pair.real_size(pairing.fit)
    part = "" if size == pair.real.size else f", {FITS[pairing.fit]}"
    return f"{text}; {_format_size(pair.fake.size)} is compared at {_format_size(size)}{part}"


def _sampled_frames(count: int) -> Numbers:
    starts = np.linspace(0, max(0, count - RUN_FRAMES), NUM_RUNS, dtype=int)
    return np.unique(starts[:, None] + np.arange(min(count, RUN_FRAMES)))


def _frame_errors(pair: Pair, samples: Numbers, fits: list[Fit]) -> dict[Fit, Errors]:
    """Returns the mean squared error between each sampled fake frame and each real frame, for each fit."""
    fakes = np.stack([_thumbnail(rgb) for rgb in frames_at(pair.fake, samples)])
    columns: dict[Fit, list[np.ndarray]] = {fit: [] for fit in fits}
    for rgb in pair.real.frames():
        for fit, of_fit in columns.items():
            of_fit.append(np.square(fakes - _thumbnail(pair.real_region(rgb, fit))).mean(axis=1))
    return {fit: np.stack(of_fit, axis=1).clip(NOISE) for fit, of_fit in columns.items()}


def _thumbnail(rgb: Picture) -> Float32[np.ndarray, " pixels"]:
    """Returns the frame with a mean of 0 and a deviation of about 1, so that a model's other colours do not count."""
    grey = cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY).astype(np.float32)
    small = cv2.resize(grey, (SIDE, SIDE), interpolation=cv2.INTER_AREA).ravel()
    return (small - small.mean()) / max(small.std(), np.float32(1))


def _candidates(
    pair: Pair, chosen: PairingOptions, samples: Numbers, errors: dict[Fit, Errors], usual: Pairing
) -> Iterator[PairingCandidate]:
    """Yields the best offset for each rule, with the fit of `usual`. The usual rule comes first."""
    nearest = np.min([of_fit.min(axis=1) for of_fit in errors.values()], axis=0)
    has_rates = pair.real.frames_per_second and pair.fake.frames_per_second
    others = ["number", "time", *STEPS, "length"] if has_rates else ["number", *STEPS, "length"]
    rules = [chosen.by] if chosen.by else dict.fromkeys([usual.by, *others])
    for by in rules:
        step = pair.step(by)
        overlap = min(pair.fake.num_frames, pair.real.num_frames / step) * min(1, step) / pair.fake.num_frames
        least = max(FEWEST_FRAMES, overlap * len(samples) / 2)

        def best_candidate(offsets: Any, by: str = by, least: float = least) -> PairingCandidate:
            offsets = np.array(sorted(offsets, key=lambda offset: (offset % 1 != 0, abs(offset))), float)
            real = pair.real_numbers(by, offsets[:, None], samples)
            excess = _mean_of_paired(errors[usual.fit] - nearest[:, None], real, least)
            return PairingCandidate(Pairing(by, float(offsets[excess.argmin()]), usual.fit), float(excess.min()))

        if chosen.offset is not None:
            yield best_candidate([chosen.offset])
            continue
        best = best_candidate(range(-round(step * pair.fake.num_frames), pair.real.num_frames))
        yield best
        if step % 1 and by != "length":  # programs round the times of the frames in different ways
            yield best_candidate(np.round(best.pairing.offset + np.arange(-20, 21) / 20, 2))


def _mean_of_paired(errors: Errors, real: Numbers, least: float) -> Float[np.ndarray, " pairing"]:
    """Returns the mean error of several pairings, or infinity for those that pair fewer than `least` samples.

    `real`: the real frame of each sample, for each pairing.
    """
    counts = (real >= 0).sum(axis=1)
    sums = np.where(real >= 0, errors[np.arange(len(errors)), real], 0).sum(axis=1)
    return np.where(counts >= least, sums / counts.clip(1), np.inf)


def _simplest_of_best(candidates: list[PairingCandidate]) -> Pairing | None:
    """Returns the first of those that are as good as the best one. One without an offset loses no frames."""
    candidates = sorted(candidates, key=lambda candidate: candidate.pairing.offset != 0)
    least = min(candidate.excess for candidate in candidates)
    as_good = (candidate.pairing for candidate in candidates if candidate.excess <= AS_GOOD * least)
    return next(as_good) if np.isfinite(least) else None


def _is_clearly_better(pair: Pair, samples: Numbers, errors: dict[Fit, Errors], best: Pairing, usual: Pairing) -> bool:
    """Compares both on the samples to which `best` gives a real frame."""
    of_best, of_usual = (pair.real_numbers(pairing.by, np.array(pairing.offset), samples) for pairing in (best, usual))
    paired = np.flatnonzero(of_best >= 0)
    both = np.flatnonzero((of_best >= 0) & (of_usual >= 0))
    if not len(paired):
        return False
    error = errors[best.fit][paired, of_best[paired]].mean()
    compared = both if len(both) else np.flatnonzero(of_usual >= 0)
    if not len(compared) or error > FOLLOWS * errors[best.fit][paired].min(axis=1).mean():
        return False
    return bool(error < CLEARLY_BETTER * errors[usual.fit][compared, of_usual[compared]].mean())


def _format_size(size: tuple[int, int]) -> str:
    return f"{size[0]}x{size[1]}"
