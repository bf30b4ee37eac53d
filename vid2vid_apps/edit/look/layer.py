"""The look: an edit that changes much of the picture, such as colouring or a painted style.

A trained network changes each frame.
The network misses some of the edit in the keyframes before and after the frame.
Optical flow carries that rest to the frame: see blending.py.
"""

from collections.abc import Callable, Iterator
from itertools import repeat

import cv2
import numpy as np

from pipeline.io.images.pixels import Picture, resized
from pipeline.runtime.progress import track
from pipeline.vision.warping import Flow, Grey, flow_is_right, optical_flow, small_grey, warped
from vid2vid_apps.edit.keyframes.keyframe import Keyframes, with_margin
from vid2vid_apps.edit.layers import Drawn
from vid2vid_apps.edit.look.blending import Change, FollowedKeyframe, Residual, blend
from vid2vid_apps.edit.look.motion import Correspondence, FlowChain, FlowStep, follow_backwards
from vid2vid_apps.edit.look.segments import ShotSegment, split_into_segments
from vid2vid_apps.shared.shots import Shot

SMOOTHING = 0.7
"""Where the flow is right, this much of the network's change comes from the frame before.
It keeps the network from flickering."""

Network = Callable[[Picture], Change]
"""Returns what to add to a frame, at any size."""


class Look:
    """The layer of the look. Without keyframes, the network works alone."""

    def __init__(self, network: Network, keyframes: Keyframes, shot: Shot) -> None:
        self._network, self._keyframes, self._shot = network, keyframes, shot
        self._drawer: _SegmentDrawer | None = None

    def draw(self, t: int, frame: Drawn) -> Drawn:
        """Returns frame t with the look.

        A frame depends on all before it in its segment. After a jump, these are drawn first.
        """
        if self._drawer is None or t != self._drawer.next_frame:
            segment = next(
                segment for segment in split_into_segments(self._shot.frames, self._keyframes) if t in segment.frames
            )
            self._drawer = _SegmentDrawer(segment, self._network, self._keyframes, self._shot)
            for filmed in self._shot.read(range(segment.frames.start, t)):
                self._drawer.draw_next(Drawn(filmed, rgb=filmed))
        return self._drawer.draw_next(frame)


class _SegmentDrawer:
    """Draws the frames of a segment one after the other."""

    def __init__(self, segment: ShotSegment, network: Network, keyframes: Keyframes, shot: Shot) -> None:
        self._remaining = segment.frames
        self._segment, self._network, self._keyframes = segment, network, keyframes
        self._residuals = {
            t: Residual.from_keyframe(keyframes[t], network(keyframes[t].source)) for t in segment.keyframes
        }
        self._flows_to_next_keyframe = self._follow_next_keyframe(shot)
        self._chain_from_first_keyframe: FlowChain
        self._before: tuple[Grey, Change] | None = None

    @property
    def next_frame(self) -> int | None:
        """The frame that `draw_next` draws, or None at the end of the segment."""
        return self._remaining[0] if self._remaining else None

    def draw_next(self, frame: Drawn) -> Drawn:
        t = self._remaining[0]
        self._remaining = self._remaining[1:]
        to_next_keyframe, step = next(self._flows_to_next_keyframe)
        change = self._advance(small_grey(frame.filmed), self._network(frame.rgb), step)
        if t == self._segment.first_keyframe:
            rgb, coverage = self._keyframes[t].edited, 1.0
        else:
            rgb, coverage = blend(frame.rgb, change, self._keyframes_at(t, to_next_keyframe))
        if frame.cleared is not None:  # the keyframes may show the removed thing, so the network works alone there
            hole = with_margin((frame.cleared != frame.filmed).any(axis=-1))
            network_only, _ = blend(frame.rgb, change, keyframes=[])
            rgb = np.where(hole[..., None] > 0, network_only, rgb)
        return frame.with_layer(rgb, {"look": coverage})

    def _advance(self, grey: Grey, change: Change, step: FlowStep | None) -> Change:
        """Follows the first keyframe to this frame. Returns the network's change, smoothed in time."""
        if self._before is None:
            self._chain_from_first_keyframe = FlowChain(grey)
        else:
            grey_before, change_before = self._before
            if self._segment.first_keyframe is not None:
                step = step or FlowStep.from_frames(grey_before, grey)
                self._chain_from_first_keyframe.advance(grey, step)
            to_before = step.to_before if step else optical_flow(grey, grey_before)
            change = _smoothed(change, change_before, grey, grey_before, to_before)
        self._before = grey, change
        return change

    def _keyframes_at(self, t: int, to_next_keyframe: Correspondence | None) -> list[FollowedKeyframe]:
        segment, keyframes = self._segment, []
        passed = segment.frames.index(t) / len(segment.frames)
        if segment.first_keyframe is not None:
            keyframes.append(
                FollowedKeyframe(
                    self._residuals[segment.first_keyframe],
                    self._chain_from_first_keyframe.current,
                    nearness=1 - passed,
                )
            )
        if segment.next_keyframe is not None and to_next_keyframe:
            keyframes.append(
                FollowedKeyframe(
                    self._residuals[segment.next_keyframe], to_next_keyframe, nearness=passed if keyframes else 1
                )
            )
        return keyframes

    def _follow_next_keyframe(self, shot: Shot) -> Iterator[tuple[Correspondence | None, FlowStep | None]]:
        """Returns for each frame, first to last, where its pixels are in the next keyframe.

        With that comes the step from the frame before. Both are None if there is no next keyframe.
        """
        frames, next_keyframe = self._segment.frames, self._segment.next_keyframe
        if next_keyframe is None:
            return repeat((None, None))
        pictures = track(shot.read(frames), shot.title(f"reading frames {frames[0]} to {frames[-1]}"), len(frames))
        keyframe = small_grey(self._keyframes[next_keyframe].source)
        return follow_backwards(map(small_grey, pictures), keyframe, shot.title("tracking the next keyframe"))


def _smoothed(change: Change, change_before: Change, grey: Grey, grey_before: Grey, to_before: Flow) -> Change:
    """Mixes the network's change with that of the frame before, which is moved along the flow."""
    weight = SMOOTHING * flow_is_right(warped(grey_before, to_before), grey)
    weight = resized(weight, change.shape[1::-1])
    return cv2.blendLinear(change, warped(change_before, to_before, cv2.INTER_CUBIC), 1 - weight, weight)
