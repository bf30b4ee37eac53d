"""Turns small generated frames into large ones. As in the paper, a frame is

    foreground * objects + (1 - foreground) * ((1 - occlusion) * warped + occlusion * fresh)

`warped` mixes the keyframes of the background before and after it, moved by optical flow. `fresh` are patches.
Only the frames from one keyframe to the next are in memory.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import accumulate, islice

import cv2
import numpy as np
from jaxtyping import Float32

from pipeline.io.images.pixels import Picture, resized, round_to_uint8
from pipeline.runtime.progress import notice
from pipeline.vision.masks import Colours, Weight, blend, grown
from pipeline.vision.warping import Flow, inverse, stays_inside, warped
from vid2vid_apps.place.detail import motion
from vid2vid_apps.place.detail.background import BackgroundKeyframe, Compositor, log_zoom
from vid2vid_apps.place.detail.guides import GuideLayout, SmallPlaceFrame, blurred, enlarged, ramp, squared_difference
from vid2vid_apps.place.detail.objects import ObjectPainter
from vid2vid_apps.place.detail.references import PlaceReferences

KEYFRAME_EVERY = 6
CHANGED = 900.0
"""In squared levels.
Where the generated frame differs this much from that of a warped keyframe, the other keyframe is preferred."""
THIN_CHANGED = 600.0
"""In squared levels. Where thin things, such as road markings, differ more, patches replace both keyframes."""
ALL_CHANGED = 8000.0
"""In squared levels. The same limit for the shapes as a whole."""
STANDS_OUT = 12.0
"""A thin thing must also change by this many times the texture around it.
A marking on asphalt does, but no window among windows."""


@dataclass(frozen=True)
class GeneratedStep:
    generated: Picture
    layout: GuideLayout
    flow: Flow
    """The optical flow of the background, from this frame to the one before."""


@dataclass(frozen=True)
class Warped:
    """The background of a frame, as the keyframes have it."""

    picture: Colours
    occlusion: Weight
    """1 where it is wrong, because the flow has missed something."""

    @classmethod
    def from_keyframe(cls, keyframe: BackgroundKeyframe) -> Warped:
        return cls(keyframe.picture.astype(np.float32), np.zeros_like(keyframe.warp_blur))


def render_film(references: PlaceReferences, frames: Iterable[SmallPlaceFrame]) -> Iterator[Picture]:
    """Yields a frame at the size of the references for each small one."""
    steps = _with_flow(references, frames)
    if not (first := next(steps, None)):
        return
    compositor, objects = Compositor(references), ObjectPainter(references)

    def finish_frame(step: GeneratedStep, background: Warped) -> Picture:
        without_view = ramp(blurred(objects.place(step.layout).astype(np.float32), 0.8), 0.1, 0.5)
        fresh = np.maximum(background.occlusion * ~step.layout.near_objects, without_view)
        picture = compositor.add_patches(background.picture, step.layout, fresh)
        objects.draw(picture)
        return round_to_uint8(picture)

    last = compositor.keyframe(first.layout)
    waiting = [first]  # it falls back together with the frames after it, or a single sharp frame would flash
    while (group := list(islice(steps, KEYFRAME_EVERY))) or waiting:
        to_last = list(accumulate((step.flow for step in group), _chain_flows))
        following = compositor.keyframe(group[-1].layout, last, to_last[-1]) if group else last
        if last.is_unknown or following.is_unknown:
            notice(
                "The references do not show a place like this, so parts of the film stay soft: "
                "train on more footage of it"
            )
            yield from (enlarged(step.generated, references.size) for step in waiting + group)
        else:
            yield from (finish_frame(step, Warped.from_keyframe(last)) for step in waiting)
            yield from map(finish_frame, group, _backgrounds(group, last, following, to_last))
        last, waiting = following, []


def _backgrounds(
    group: list[GeneratedStep], last: BackgroundKeyframe, following: BackgroundKeyframe, to_last: list[Flow]
) -> Iterator[Warped]:
    to_next = list(accumulate((inverse(step.flow) for step in group[:0:-1]), _chain_flows))[::-1]
    for n, step in enumerate(group[:-1]):
        share = (n + 1) / len(group)
        yield _mix_keyframes(step.layout.background(), (last, to_last[n], 1 - share), (following, to_next[n], share))
    yield Warped.from_keyframe(following)


def _with_flow(references: PlaceReferences, frames: Iterable[SmallPlaceFrame]) -> Iterator[GeneratedStep]:
    camera = motion.LabelFlow(references.motion)
    before: tuple[SmallPlaceFrame, GuideLayout] | None = None
    for frame in frames:
        layout = references.layout(frame)
        if not before:
            flow = np.zeros((*layout.label.shape, 2), np.float32)
        elif frame.filmed is None or before[0].filmed is None:
            flow = camera.flow(layout, before[1])
        else:
            flow = motion.measure_flow(frame.filmed, before[0].filmed, layout.objects | before[1].objects)
        yield GeneratedStep(frame.rgb, layout, flow)
        before = frame, layout


def _chain_flows(further: Flow, first: Flow) -> Flow:
    return first + warped(further, first)


def _mix_keyframes(layout: GuideLayout, *sides: tuple[BackgroundKeyframe, Flow, float]) -> Warped:
    """Mixes two keyframes, each with the flow to it and its share.

    The one that fits better, and is stretched less, counts more.
    """
    pictures, errors, weights = [], [], []
    thin = _thin_contrast(layout)
    thin_limit = THIN_CHANGED + np.square(STANDS_OUT * _texture(layout))
    for keyframe, flow, share in sides:
        outside = blurred((~stays_inside(flow)).astype(np.float32), 1)
        change = blurred(squared_difference(warped(keyframe.layout.shapes, flow), layout.shapes), 1)
        thin_change = blurred(np.square(warped(_thin_contrast(keyframe.layout), flow) - thin), 1)
        errors.append(change / ALL_CHANGED + thin_change / thin_limit + 2 * outside)
        sharpness = np.exp(-2 * log_zoom(flow))  # lower where the keyframe is upscaled
        penalty = 1 + blurred(change, 3) / CHANGED + 8 * outside  # 1 where the keyframe fits exactly
        weights.append(share**2 * sharpness / penalty**3)
        pictures.append(warped(keyframe.picture, flow, cv2.INTER_CUBIC).astype(np.float32))
    of_second = weights[1] / (weights[0] + weights[1])
    is_wrong = (1 - of_second) * errors[0] + of_second * errors[1] > 1
    occlusion = cv2.blur(grown(is_wrong, 2).astype(np.float32), (3, 3)).round(3)
    picture = blend(pictures[0], pictures[1], resized(of_second, pictures[0].shape[1::-1]))
    return Warped(picture, occlusion)


def _thin_contrast(layout: GuideLayout) -> Float32[np.ndarray, "h w"]:
    """Returns how much lighter or darker each pixel is than most of those around it.

    That is 0 at the border of a large area.
    """
    grey = round_to_uint8(layout.rgb.mean(axis=-1))
    return grey.astype(np.float32) - cv2.medianBlur(grey, 7)


def _texture(layout: GuideLayout) -> Float32[np.ndarray, "h w"]:
    """Returns the median of the fine detail around each pixel, in levels. A single line does not raise it."""
    grey = layout.rgb.mean(axis=-1)
    return cv2.medianBlur(round_to_uint8(4 * np.abs(grey - blurred(grey, 1))), 21) / np.float32(4)
