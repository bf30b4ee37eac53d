"""Follows the pixels of a keyframe through the frames around it by optical flow, and says how far that can be trusted.

Everything here works on small grey frames: see vision/warping.py.

This flow is deleted after use: training on single keyframes needs none, and full-resolution flow is large and slow.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

import cv2
import numpy as np

from pipeline.runtime.progress import track
from pipeline.vision.masks import Weight
from pipeline.vision.warping import Flow, Grey, optical_flow, pixel_grid, similarity, warped

STRETCH = 0.28
"""At this distortion, a circle becomes 1.8 times as long as it is wide."""
LEAST_CONSISTENCY = 0.3
"""A pixel that the flow has lost on its way keeps this much trust, if it still looks as in the keyframe."""
FLOW_ERROR = 4
"""In square pixels: how much the flows forwards and backwards may disagree where nothing moves."""
FLOW_ERROR_SHARE = 0.2
"""This share of the flow's squared length is added to FLOW_ERROR."""
AGREED = 0.8
"""A higher agreement of these flows counts as full, so that trust does not fade where all is well."""
APPEARANCE = 12
"""In levels of 255. Trust falls to 0.37 where the warped keyframe differs this much from the frame."""


@dataclass(frozen=True)
class Correspondence:
    """Where the pixels of a frame are in a keyframe."""

    to_keyframe: Flow
    trust: Weight


@dataclass(frozen=True)
class FlowStep:
    """The optical flows between a frame and the one before it."""

    to_before: Flow
    from_before: Flow

    @classmethod
    def from_frames(cls, before: Grey, now: Grey) -> FlowStep:
        return cls(optical_flow(now, before), optical_flow(before, now))

    def reversed(self) -> FlowStep:
        return FlowStep(self.from_before, self.to_before)

    def agreement(self) -> Weight:
        """Returns 1 where going back and forth leads to the same pixel. It falls at occlusions."""
        round_trip = self.to_before + warped(self.from_before, self.to_before)
        allowed = FLOW_ERROR + FLOW_ERROR_SHARE * _squared_length(self.to_before)
        agreement = np.exp(-_squared_length(round_trip) / allowed)
        return np.where(agreement > AGREED, 1, agreement)


class FlowChain:
    """Chains the optical flow from frame to frame, away from a keyframe."""

    def __init__(self, keyframe: Grey) -> None:
        self._keyframe, self._length = keyframe, 0
        self._consistency = np.ones(keyframe.shape, np.float32)  # falls where the flows on the way have disagreed
        self.current = Correspondence(np.zeros((*keyframe.shape, 2), np.float32), self._consistency)

    def advance(self, frame: Grey, step: FlowStep) -> None:
        """Goes on to the next frame."""
        to_keyframe = step.to_before + warped(self.current.to_keyframe, step.to_before)
        # in every second frame, compare with the keyframe itself, because small errors would add up
        if self._length % 2:
            drift = cv2.GaussianBlur(optical_flow(frame, warped(self._keyframe, to_keyframe)), (0, 0), 2)
            to_keyframe = drift + warped(to_keyframe, drift)
        self._consistency = warped(self._consistency, step.to_before) * step.agreement()
        is_inside = cv2.inRange(to_keyframe + pixel_grid(*frame.shape), (-1, -1), frame.shape[::-1]) > 0
        looks_alike = similarity(warped(self._keyframe, to_keyframe), frame, blur=2.5, levels=APPEARANCE)
        trust = np.maximum(self._consistency, LEAST_CONSISTENCY) * is_inside * looks_alike
        self.current = Correspondence(to_keyframe, cv2.GaussianBlur(trust, (0, 0), 1.5))
        self._length += 1


def follow_backwards(
    frames: Iterable[Grey], keyframe: Grey, progress: str
) -> Iterator[tuple[Correspondence, FlowStep | None]]:
    """Follows a keyframe that comes right after these frames.
    Yields where the pixels of each frame are in the keyframe, from the first frame on.

    Also yields the step that leads to each frame but the first, so that it need not be recomputed.
    All of it waits in temporary files, so that memory does not grow with the number of frames.
    """
    with TemporaryDirectory(prefix="vid2vid-") as temporary:
        folder, length = Path(temporary), 0
        for length, grey in enumerate(frames, start=1):
            np.savez(folder / f"{length - 1}.npz", grey=grey)
        chain, later = FlowChain(keyframe), keyframe
        for t in track(reversed(range(length)), progress, length):
            grey = _load_and_delete(folder / f"{t}.npz")["grey"]
            step = FlowStep.from_frames(grey, later)
            _save_flows(folder / f"{t + 1}.npz", chain.current, step)
            chain.advance(grey, step.reversed())
            later = grey
        _save_flows(folder / "0.npz", chain.current, None)
        for t in range(length):
            stored = _load_and_delete(folder / f"{t}.npz")
            yield (
                Correspondence(stored["to_keyframe"], stored["trust"]),
                FlowStep(stored["to_before"], stored["from_before"]) if t else None,
            )


def shape_preservation(to_keyframe: Flow) -> Weight:
    """Returns 1 where warping keeps the shape of strokes, and 0 where it draws them out.

    It does that beside a moving object, and on one that turns.

    With the derivatives [[a, b], [c, d]] of the flow, the distortion is |(a - d, b + c)| / |(2 + a + d, c - b)|.
    That is 0 for turning and zooming, and 1 if an area becomes a line.
    """
    smooth = cv2.blur(to_keyframe, (5, 5))
    a, c = cv2.split(cv2.Sobel(smooth, cv2.CV_32F, 1, 0, scale=1 / 8))
    b, d = cv2.split(cv2.Sobel(smooth, cv2.CV_32F, 0, 1, scale=1 / 8))
    distortion = np.hypot(a - d, b + c) / (np.hypot(2 + a + d, c - b) + 1e-6)
    return cv2.GaussianBlur(np.exp(-((distortion / np.float32(STRETCH)) ** 2)), (0, 0), 3)


def _save_flows(file: Path, correspondence: Correspondence, step: FlowStep | None) -> None:
    """Writes a correspondence and a step to a file.

    Only the flow to the keyframe is long enough to need 32 bits.
    """
    small_values = {"trust": correspondence.trust, **(vars(step) if step else {})}
    halved = {name: values.astype(np.float16) for name, values in small_values.items()}
    np.savez(file, allow_pickle=False, to_keyframe=correspondence.to_keyframe, **halved)


def _load_and_delete(file: Path) -> dict[str, np.ndarray]:
    with np.load(file) as stored:
        values = {
            name: array.astype(np.float32) if array.dtype == np.float16 else array for name, array in stored.items()
        }
    file.unlink()
    return values


def _squared_length(vectors: Flow) -> Weight:
    return np.einsum("hwc,hwc->hw", vectors, vectors)
