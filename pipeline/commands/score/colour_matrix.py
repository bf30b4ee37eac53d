"""Detects the colour matrix of a scored video by comparing it with the real one.

FFmpeg writes RGB frames as BT.601 without a tag, but players read untagged HD video as BT.709.
Training footage has nothing to be compared with, so it is always read as a player reads it.
"""

from collections import defaultdict
from dataclasses import replace
from math import ceil
from typing import Literal

import numpy as np

from pipeline.commands.score.frame_pairing import Pair, Pairing, frames_at
from pipeline.commands.score.pairing_check import FIRST_FRAMES, SIDE, Paired
from pipeline.commands.score.scored_files import BT601
from pipeline.io.images.pixels import resized
from pipeline.io.video.display import BT709
from pipeline.runtime.progress import notice

Side = Literal["real", "fake"]

NAMES = {BT601: "BT.601", BT709: "BT.709"}
CORRECTED, SUSPECTED = 0.5, 0.9
"""The other matrix is used if it leaves less than CORRECTED of the squared error. Below SUSPECTED, it gets a warning.
A model's own colour errors can favour it a little."""
SAMPLED_VIDEOS = 5
SAMPLED_FRAMES = slice(0, FIRST_FRAMES, 8)


def with_fitting_matrix(paired: Paired, subject: str) -> tuple[Paired, list[str]]:
    """Reads videos with the other matrix if that fits clearly better. Also returns notes for a table.

    Videos that are saved alike get the same matrix. `subject` names the fake videos.
    """
    saved_alike = defaultdict[tuple[Side, int, bool], list[int]](list)
    for number, (pair, _) in enumerate(paired):
        side: Side = "real" if pair.fake.is_tagged and not pair.real.is_tagged else "fake"
        video = getattr(pair, side)
        if video.matrix in NAMES:
            saved_alike[side, video.matrix, video.is_tagged].append(number)
    fitted, notes = dict(enumerate(paired)), []
    for (side, usual, is_tagged), numbers in saved_alike.items():
        other = BT601 if usual == BT709 else BT709
        changed = {number: (_with_matrix(paired[number][0], side, other), paired[number][1]) for number in numbers}
        sample = numbers[:: ceil(len(numbers) / SAMPLED_VIDEOS)]
        before, after = (sum(_colour_error(*read[number]) for number in sample) for read in (fitted, changed))
        videos = subject if side == "fake" else "the real videos"
        if after < CORRECTED * before:
            fitted |= changed
            tag = "a wrong" if is_tagged else "no"
            notice(f"{videos} have {tag} colour tag, and are read as {NAMES[other]}, which fits clearly better")
        elif after < SUSPECTED * before:
            problem = f"{videos} are read as {NAMES[usual]}, but their colours fit better as {NAMES[other]}"
            notice(f"warning: {problem}: save PNG images, or tag the videos with the matrix that they were saved with")
            notes.append(f"{problem[0].upper()}{problem[1:]}.")
    return [*fitted.values()], notes


def _with_matrix(pair: Pair, side: Side, matrix: int) -> Pair:
    return replace(pair, **{side: replace(getattr(pair, side), matrix=matrix)})


def _colour_error(pair: Pair, pairing: Pairing) -> float:
    """Returns the squared error of a few frames. They are shrunk, so that blur and noise do not count."""
    real, fake = (numbers[SAMPLED_FRAMES] for numbers in pair.numbers(pairing))
    reals = [resized(pair.real_region(rgb, pairing.fit), (SIDE, SIDE)) for rgb in frames_at(pair.real, real)]
    fakes = [resized(rgb, (SIDE, SIDE)) for rgb in frames_at(pair.fake, fake)]
    return float(np.square(np.subtract(reals, fakes, dtype=np.float32)).mean())
