"""Finds clips that show the footage of another video, also if it was scaled, brightened or encoded again.

Also finds test clips that repeat the training clips of their own video, as in a loop.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from itertools import compress

import numpy as np
from jaxtyping import Float32, UInt8
from scipy.fft import dctn
from scipy.spatial import KDTree

from pipeline.io.manifest import Row

SAME = 0.98
"""Two frames show the same if the details of their thumbnails correlate this much."""
LEAST_CONTRAST = 2.0
"""In levels of 255. Frames whose details have a lower standard deviation look alike by chance."""
COARSE = 2
"""The number of lowest frequencies along each axis that are ignored.

They are no details: most streets have a bright sky above a dark road.
"""
SEARCHED_FREQUENCIES = 4
"""The search for similar frames uses only this many of the lowest frequencies along each axis."""
CANDIDATES = 16
"""The search returns at most this many frames for each frame. They are then compared in all frequencies."""
REPLAY = 0.25
"""From a fixed camera, all frames look alike. So a training frame only repeats a test frame if it is much nearer
to it than the other frames of the test clip are. This is the largest ratio of their squared distances."""
ROUNDING = 1e-5
"""Of a correlation in float32."""
STEP, MATCHES = 3, 3
"""`find_repeated` takes every third training frame, and needs three that match, or fewer in very short clips."""


def find_originals(clips: Sequence[Row], thumbnails: Sequence[UInt8[np.ndarray, "n side side"]]) -> dict[str, Row]:
    """Returns the clip that each copy repeats. Takes rows of the manifest, and the thumbnails of each.

    Of two such clips, the copy is the one for training, or else the later one. So leaving out all copies keeps one.
    """
    if not clips:
        return {}
    # for each thumbnail, the number of its clip
    owners = np.repeat(np.arange(len(clips)), [len(of_clip) for of_clip in thumbnails])
    details, has_contrast = _details(np.concatenate(thumbnails))
    owners, details = owners[has_contrast], details[has_contrast]
    if len(details) < 2:
        return {}
    searched = details[:, :SEARCHED_FREQUENCIES, :SEARCHED_FREQUENCIES].reshape(len(details), -1)
    reach = (2 - 2 * SAME) ** 0.5  # the distance of two unit vectors with that correlation
    _, nearest = KDTree(searched).query(searched, min(CANDIDATES, len(details)), distance_upper_bound=reach, eps=1)
    original_of: dict[str, Row] = {}
    is_neighbour = nearest < len(details)  # KDTree marks "no neighbour within reach" with the number of points
    for frame, rank in np.argwhere(is_neighbour):
        other = nearest[frame, rank]
        earlier, later = (clips[n] for n in sorted(owners[[frame, other]]))
        only_later_is_test = later["split"] == "test" and earlier["split"] != "test"
        original, copy = (later, earlier) if only_later_is_test else (earlier, later)
        if original["sequence"] == copy["sequence"] or np.vdot(details[frame], details[other]) < SAME:
            continue
        # Of several originals, one in another split wins: test footage in training is worse than a mere repeat.
        if copy["clip"] not in original_of or original["split"] != copy["split"]:
            original_of[copy["clip"]] = original
    return original_of


def find_replays(clips: Sequence[Row], thumbnails: Sequence[UInt8[np.ndarray, "n side side"]]) -> dict[str, Row]:
    """Finds test clips of which at least half is also in the training clips of the same video.

    Returns one such training clip for each of them, and the test clip for each of these training clips.
    """
    by_split: defaultdict[tuple[str, str], list[int]] = defaultdict(list)
    for number, clip in enumerate(clips):
        by_split[clip["sequence"], clip["split"]].append(number)
    replays: dict[str, Row] = {}
    for (sequence, split), tests in by_split.items():
        if split != "test" or not (training := by_split.get((sequence, "train"))):
            continue
        owners = np.repeat(training, [len(thumbnails[number]) for number in training])
        seen = _details(np.concatenate([thumbnails[number] for number in training]))[0].reshape(len(owners), -1)
        for test in tests:
            details, has_contrast = _details(thumbnails[test])
            own = details.reshape(len(details), -1)
            correlations, within = own @ seen.T, own @ own.T
            np.fill_diagonal(within, -1)
            best = correlations.max(axis=1)
            is_replay = has_contrast & (best >= SAME) & (1 - best < REPLAY * (1 - within.max(axis=1)))
            if is_replay.mean() >= 0.5:
                originals = [clips[number] for number in owners[correlations.argmax(axis=1)[is_replay]]]
                replays |= {clip["clip"]: clips[test] for clip in originals} | {clips[test]["clip"]: originals[0]}
    return replays


def find_repeated(tests: Mapping[str, np.ndarray], training: Mapping[str, np.ndarray]) -> dict[str, str]:
    """Returns a training clip for each test clip that repeats its motion. Takes the thumbnails of each clip.

    A match must be much nearer to a test frame than the frames STEP before and after that are.
    So other footage of a fixed camera is no copy, and neither is footage in which nothing moves.
    """
    frames, limits = [], []
    for thumbnails in tests.values():
        details, has_contrast = _details(thumbnails)
        frames.append(own := details.reshape(len(details), -1))
        gap = min(STEP, len(own) // 2)
        neighbours = np.pad((own[gap:] * own[: len(own) - gap]).sum(axis=1), gap)
        nearest = np.maximum(neighbours[: len(own)], neighbours[gap:])
        limits.append(np.maximum(SAME, 1 - REPLAY * (1 - nearest)) + np.where(has_contrast, ROUNDING, np.inf))
    all_frames, limit = np.concatenate(frames), np.concatenate(limits)
    lengths = np.array([*map(len, frames)])
    repeated: dict[str, str] = {}
    for name, thumbnails in training.items():
        is_match = _details(thumbnails)[0].reshape(len(thumbnails), -1) @ all_frames.T > limit
        counts = np.logical_or.reduceat(is_match, lengths.cumsum() - lengths, axis=1).sum(axis=0)
        needed = np.clip(lengths // STEP, 1, min(MATCHES, len(thumbnails)))
        repeated |= dict.fromkeys(compress(tests, counts >= needed), name)
    return repeated


def _details(thumbnails: UInt8[np.ndarray, "n side side"]) -> tuple[Float32[np.ndarray, "n side side"], np.ndarray]:
    """Returns the cosine transform of each thumbnail, and whether the thumbnail has enough contrast.

    The transform lacks the COARSE frequencies, and has a norm of 1.
    """
    frequencies = dctn(thumbnails.astype(np.float32), axes=(1, 2), norm="ortho")
    frequencies[:, :COARSE, :COARSE] = 0
    norms = np.linalg.norm(frequencies, axis=(1, 2))
    return frequencies / norms.clip(1e-6)[:, None, None], norms >= LEAST_CONTRAST * thumbnails.shape[1]
