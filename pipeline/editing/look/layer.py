"""The look: an edit that changes much of the picture, such as colouring or a painted style.

A trained network changes each frame. Optical flow adds what it has missed in the keys before and after the frame: see blending.py.
"""

from collections.abc import Callable, Iterator, Mapping
from itertools import repeat

import cv2
import numpy as np

from pipeline.editing.keyframes.keyframe import Key, with_margin
from pipeline.editing.layers import Drawn
from pipeline.editing.look.blending import Change, FollowedKey, Residual, blend
from pipeline.editing.look.motion import Correspondence, FlowChain, FlowStep, follow_backwards
from pipeline.editing.look.parts import Part, parts_of
from pipeline.io.images.pixels import Picture, resized
from pipeline.progress import track
from pipeline.vision.shots import Shot
from pipeline.vision.warping import Flow, Grey, flow_is_right, optical_flow, small_grey, warped

SMOOTHING = 0.7
"""Where the flow is right, this much of the network's change comes from the frame before. It keeps the network from flickering."""

Network = Callable[[Picture], Change]
"""Returns what to add to a frame, at any size."""


class Look:
    def __init__(self, network: Network, keys: Mapping[int, Key], shot: Shot) -> None:
        """`keys` are by their frame. Without any, the network works alone."""
        self._network, self._keys, self._shot = network, keys, shot
        self._part: _PartOfLook | None = None

    def draw(self, t: int, frame: Drawn) -> Drawn:
        """A frame depends on all before it in its part. After a jump, these are drawn first."""
        if self._part is None or t not in self._part.remaining[:1]:
            part = next(part for part in parts_of(self._shot.frames, self._keys) if t in part.frames)
            self._part = _PartOfLook(part, self._network, self._keys, self._shot)
            for filmed in self._shot.read(range(part.frames.start, t)):
                self._part.draw_next(Drawn(filmed, rgb=filmed))
        return self._part.draw_next(frame)


class _PartOfLook:
    """Draws the frames of a part one after the other."""

    def __init__(self, part: Part, network: Network, keys: Mapping[int, Key], shot: Shot) -> None:
        self.remaining = part.frames
        self._part, self._network, self._keys = part, network, keys
        self._residuals = {t: Residual.of(keys[t], network(keys[t].source)) for t in part.keys}
        self._backwards = self._follow_next_key(shot)
        self._forwards: FlowChain
        self._before: tuple[Grey, Change] | None = None

    def draw_next(self, frame: Drawn) -> Drawn:
        t, self.remaining = self.remaining[0], self.remaining[1:]
        to_next_key, step = next(self._backwards)
        change = self._advance(small_grey(frame.filmed), self._network(frame.rgb), step)
        if t == self._part.first_key:
            rgb, coverage = self._keys[t].edited, 1.0
        else:
            rgb, coverage = blend(frame.rgb, change, self._keys_at(t, to_next_key))
        if frame.cleared is not None:  # the keys may show the removed thing, so the network works alone there
            hole = with_margin((frame.cleared != frame.filmed).any(axis=-1))
            rgb = np.where(hole[..., None] > 0, blend(frame.rgb, change, [])[0], rgb)
        return frame.with_layer(rgb, {"look": coverage})

    def _advance(self, grey: Grey, change: Change, step: FlowStep | None) -> Change:
        """Follows the first key to this frame. Returns the network's change, smoothed in time."""
        if self._before is None:
            self._forwards = FlowChain(grey)
        else:
            grey_before, change_before = self._before
            if self._part.first_key is not None:
                step = step or FlowStep.between(grey_before, grey)
                self._forwards.advance(grey, step)
            to_before = step.to_before if step else optical_flow(grey, grey_before)
            change = _smoothed(change, change_before, grey, grey_before, to_before)
        self._before = grey, change
        return change

    def _keys_at(self, t: int, to_next_key: Correspondence | None) -> list[FollowedKey]:
        part, keys = self._part, []
        passed = part.frames.index(t) / len(part.frames)
        if part.first_key is not None:
            keys.append(FollowedKey(self._residuals[part.first_key], self._forwards.current, nearness=1 - passed))
        if part.next_key is not None and to_next_key:
            keys.append(FollowedKey(self._residuals[part.next_key], to_next_key, nearness=passed if keys else 1))
        return keys

    def _follow_next_key(self, shot: Shot) -> Iterator[tuple[Correspondence | None, FlowStep | None]]:
        frames, next_key = self._part.frames, self._part.next_key
        if next_key is None:
            return repeat((None, None))
        pictures = track(shot.read(frames), shot.title(f"reading frames {frames[0]} to {frames[-1]}"), len(frames))
        key = small_grey(self._keys[next_key].source)
        return follow_backwards(map(small_grey, pictures), key, shot.title("following the next key"))


def _smoothed(change: Change, change_before: Change, grey: Grey, grey_before: Grey, to_before: Flow) -> Change:
    """Mixes the network's change with that of the frame before, which is moved along the flow."""
    weight = SMOOTHING * flow_is_right(warped(grey_before, to_before), grey)
    weight = resized(weight, change.shape[1::-1])
    return cv2.blendLinear(change, warped(change_before, to_before, cv2.INTER_CUBIC), 1 - weight, weight)
