"""The look: an edit that changes much of the picture, such as colouring or a painted style.

A trained network changes each frame. Optical flow adds what it has missed in the keys before and after the frame: see blending.py.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import chain, islice, repeat
from typing import ClassVar

import cv2
import numpy as np

from pipeline.editing.blending import Change, FollowedKey, Residual, blend
from pipeline.editing.keys import Key, with_margin
from pipeline.editing.layers import Drawn, Shot, Track
from pipeline.editing.motion import Correspondence, FlowChain, Step, follow_backwards
from pipeline.editing.parts import Part, parts_of
from pipeline.io.images.pixels import Picture, resized
from pipeline.progress import track as with_progress
from pipeline.warping import Flow, Grey, flow_is_right, optical_flow, small_grey, warped

SMOOTHING = 0.7
"""Where the flow is right, this much of the network's change comes from the frame before. It keeps the network from flickering."""


@dataclass(frozen=True)
class Look:
    network: Callable[[Picture], Change]
    """Returns what to add to a frame, at any size."""
    keys: Mapping[int, Key]
    """By their frame. Without any, the network works alone."""

    kind: ClassVar[str] = "look"

    def follow(self, shot: Shot) -> Track:
        """The flow of all pixels is too large to be stored. So the look follows its keys while it draws, from one key to the next."""
        return {}

    def draw(self, track: Track, shot: Shot, frames: range, below: Iterable[Drawn]) -> Iterator[Drawn]:
        below = iter(below)
        for part in parts_of(shot.frames, self.keys):
            wanted = range(max(part.frames.start, frames.start), min(part.frames.stop, frames.stop))
            if wanted:
                earlier = range(part.frames.start, wanted.start)  # a frame depends on all before it in its part
                given = chain(map(Drawn.of, shot.read(earlier)), islice(below, len(wanted)))
                yield from islice(self._draw_part(part, shot, given), len(earlier), None)

    def _draw_part(self, part: Part, shot: Shot, below: Iterable[Drawn]) -> Iterator[Drawn]:
        """Draws from the first frame of a part on."""
        length = len(part.frames)
        title = f"frames {part.frames.start} to {part.frames.stop - 1}" if shot.progress else ""
        residuals = {t: Residual.of(self.keys[t], self.network(self.keys[t].source)) for t in part.keys}
        backwards = self._follow_next_key(part, shot, title)
        before: Grey | None = None
        for n, (frame, (to_next_key, step)) in enumerate(zip(with_progress(below, title, length), backwards, strict=False)):
            grey = small_grey(frame.filmed)
            if before is None:
                change = self.network(frame.rgb)
                forwards = FlowChain(grey)
            elif part.keys:
                step = step or Step.between(before, grey)
                change = _smoothed(self.network(frame.rgb), change, grey, before, step.to_before)
                if part.first_key is not None:
                    forwards.advance(grey, step)
            else:
                change = _smoothed(self.network(frame.rgb), change, grey, before, optical_flow(grey, before))
            before = grey

            keys = []
            if part.first_key is not None:
                keys.append(FollowedKey(residuals[part.first_key], forwards.current, nearness=1 - n / length))
            if part.next_key is not None and to_next_key:
                keys.append(FollowedKey(residuals[part.next_key], to_next_key, nearness=n / length if keys else 1))
            if n == 0 and part.first_key is not None:
                rgb, coverage = self.keys[part.first_key].edited, 1.0
            else:
                rgb, coverage = blend(frame.rgb, change, keys)
            if frame.cleared is not None:  # the keys may show the removed thing, so the network works alone there
                hole = with_margin((frame.cleared != frame.filmed).any(axis=-1))
                rgb = np.where(hole[..., None] > 0, blend(frame.rgb, change, [])[0], rgb)
            yield frame.with_layer(rgb, {self.kind: coverage})

    def _follow_next_key(self, part: Part, shot: Shot, title: str) -> Iterator[tuple[Correspondence | None, Step | None]]:
        if part.next_key is None:
            return repeat((None, None))
        frames = with_progress(shot.read(part.frames), f"{title}, reading" if title else "", len(part.frames))
        key = small_grey(self.keys[part.next_key].source)
        return follow_backwards(map(small_grey, frames), key, f"{title}, following the key" if title else "")


def _smoothed(change: Change, change_before: Change, grey: Grey, grey_before: Grey, to_before: Flow) -> Change:
    """Mixes the network's change with that of the frame before, which is moved along the flow."""
    weight = SMOOTHING * flow_is_right(warped(grey_before, to_before), grey)
    weight = resized(weight, change.shape[1::-1])
    return cv2.blendLinear(change, warped(change_before, to_before, cv2.INTER_CUBIC), 1 - weight, weight)
