"""Makes a keyframe of the background. Each pixel takes the first of these that fits:

the last keyframe, moved here by the flow; a real piece; patches.
"""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

import cv2
import numpy as np
from jaxtyping import Float32

from pipeline.io.images.pixels import Picture, resized, round_to_uint8
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Area, Colours, Weight, blend, grown
from pipeline.vision.warping import Flow, is_inside, sample_at, stays_inside, warped
from vid2vid_apps.place.detail.fallback import has_learned, is_unknown, wrong_class
from vid2vid_apps.place.detail.guides import (
    OBJECTS,
    SHAPES,
    Guide,
    GuideLayout,
    blurred,
    enlarged,
    ramp,
    squared_difference,
)
from vid2vid_apps.place.detail.patches import PatchSearch
from vid2vid_apps.place.detail.pieces import PieceSearch
from vid2vid_apps.place.detail.references import PlaceReferences

MOST_REGIONS = 10
"""At most this many regions get a piece: the largest ones."""
SMALLEST_REGION = 150
"""In pixels. A smaller region gets no piece."""
PATCH_COST = 5.0
"""The misfit of patches counts this many times. They always fit better than a piece, but look less real."""
CARRIED_COST = 0.8
"""The same for the last keyframe, while it is sharp. What stays does not flicker."""
BLUR_PER_KEYFRAME = 0.1
"""Each warp of the last keyframe adds this to its `warp_blur`. The misfit is multiplied by exp(warp_blur)."""
BLUR_PER_ZOOM = 4.0
"""Zooming in adds this to `warp_blur`, times the logarithm of the zoom."""
FLOOR = 30.0
"""In squared levels. Misfits below this are all alike."""
FRESH_MISFIT = 1500.0
"""In squared levels. From this misfit to twice as much, the upscaled frame replaces the patches of a single frame."""
COLOUR_SIGMA = 5.0
"""Real pixels take COLOUR_SHARE of the generated colour, blurred over this many pixels.
That hides the seams between references."""
COLOUR_SHARE = 0.45
PATCH_PENALTY = 1.8
"""The extra cost of patches, as a multiple of `PlaceReferences.generator_error`. It favours whole pieces."""
FRESH_SIGMA = 2.4
"""Patches of a single frame only add what is finer than this. The generated frame is steadier than they are."""


@dataclass(frozen=True)
class BackgroundKeyframe:
    picture: Picture
    layout: GuideLayout
    """The frame without its objects."""
    shown: Guide
    """The guide of the real pixels in the picture."""
    warp_blur: Float32[np.ndarray, "h w"]
    is_unknown: bool
    """Whether no reference shows a place like this."""


@dataclass(frozen=True)
class PixelCandidate:
    """Real pixels that a region of the keyframe could take."""

    guide: Guide
    cost_factor: Float32[np.ndarray, "h w"] | float
    """Infinite where it has no pixels."""
    large: Callable[[Box], np.ndarray]
    """Returns them for a box of the large frame."""
    warp_blur: Float32[np.ndarray, "h w"] | float = 0.0


class Compositor:
    """Puts real pixels together, for one film."""

    def __init__(self, references: PlaceReferences) -> None:
        self.references = references
        self._pieces, self._patches = PieceSearch(references), PatchSearch(references)
        self._may_fall_back = has_learned(references)

    def keyframe(
        self, layout: GuideLayout, last: BackgroundKeyframe | None = None, flow: Flow | None = None
    ) -> BackgroundKeyframe:
        """Makes the keyframe for a frame. `flow` leads from this frame to the `last` keyframe."""
        visible = (~layout.near_objects).astype(np.float32)  # behind objects, any background will do
        layout = layout.background()
        colours, candidates = layout.rgb, []
        if last and flow is not None:
            old = warped(resized(last.picture, self.references.guide_size).astype(np.float32), flow)
            colours = blend(colours, old, stays_inside(flow).astype(np.float32))
            candidates.append(_warped_candidate(last, flow))
        wanted = layout.guide(colours)
        candidates += self._piece_candidates(wanted, layout, visible > 0)
        patches = self._patches.cover(wanted, np.ones_like(layout.objects))
        of_patches = patches.large(self.references)
        candidates.append(
            PixelCandidate(patches.small(self.references.guides), PATCH_COST, lambda box: of_patches[box.slices])
        )

        weights = _candidate_weights(candidates, wanted, visible, PATCH_PENALTY * self.references.generator_error)
        shown = np.einsum("nhw,nhwc->hwc", weights, np.stack([candidate.guide for candidate in candidates]))
        warp_blur = np.sum(
            [weight * candidate.warp_blur for candidate, weight in zip(candidates, weights, strict=True)], axis=0
        )
        picture = self._composed(candidates, weights)
        picture += COLOUR_SHARE * self._colour_correction(picture, layout, visible, COLOUR_SIGMA)
        wrong = resized(blurred(wrong_class(shown, wanted, visible).astype(np.float32), 0.8), self.references.size)
        picture = blend(picture, enlarged(layout.rgb, self.references.size), wrong)
        unknown = self._may_fall_back and is_unknown(shown, wanted, visible, was_unknown=bool(last and last.is_unknown))
        return BackgroundKeyframe(round_to_uint8(picture), layout, shown, warp_blur, unknown)

    def add_patches(self, picture: Colours, layout: GuideLayout, opacity: Weight) -> Colours:
        """Lays patches over a large frame. Where they do not fit, it is the upscaled frame."""
        if not opacity.any():
            return picture
        wanted, size = layout.guide(layout.rgb), self.references.size
        patches = self._patches.cover(wanted, grown(opacity > 0, 1))
        fresh = patches.large(self.references)
        fresh += self._colour_correction(fresh, layout, opacity, FRESH_SIGMA)
        misfit = blurred(
            squared_difference(patches.small(self.references.guides)[..., SHAPES], layout.shapes) * opacity, 1.5
        )
        fresh = blend(enlarged(layout.rgb, size), fresh, resized(ramp(misfit, 2 * FRESH_MISFIT, FRESH_MISFIT), size))
        return blend(picture, fresh, resized(opacity, size))

    def _piece_candidates(self, wanted: Guide, layout: GuideLayout, visible: Area) -> list[PixelCandidate]:
        regions = [region for region in _regions(layout) if (region & visible).any()]
        pieces = self._pieces.best(wanted, [region & visible for region in regions])
        candidates = []
        for region, piece in zip(regions, pieces, strict=True):
            points = piece.points(*region.shape)
            usable = grown(region, 3) & is_inside(points, region.shape)
            guide = sample_at(self.references.guides[piece.reference], points)
            cost_factor = np.where(usable, 1, np.inf).astype(np.float32)
            candidates.append(PixelCandidate(guide, cost_factor, partial(piece.large, self.references)))
        return candidates

    def _composed(self, candidates: list[PixelCandidate], weights: Float32[np.ndarray, "n h w"]) -> Colours:
        picture = np.zeros(self.references.pictures[0].shape, np.float32)
        for candidate, small in zip(candidates, weights, strict=True):
            if small.any():
                weight = resized(small, self.references.size)
                box = Box.around_mask(weight > 0)
                picture[box.slices] += candidate.large(box) * weight[box.slices][..., None]
        return picture

    def _colour_correction(self, picture: Colours, layout: GuideLayout, used: Weight, sigma: float) -> Colours:
        """Returns the blurred difference of the generated frame and a large picture. `used`: where both are valid."""
        missing = (layout.rgb - resized(picture, self.references.guide_size)) * used[..., None]
        return enlarged(blurred(missing, sigma) / (blurred(used, sigma)[..., None] + 0.01), self.references.size)


def _regions(layout: GuideLayout) -> list[Area]:
    """Returns the whole frame, and the largest connected areas of one class."""
    regions = []
    for label in np.unique(layout.label):
        area = layout.label == label
        # a pole or a marking does not divide a region
        count, components = cv2.connectedComponents(grown(area, 2).astype(np.uint8))
        regions += [region for n in range(1, count) if (region := area & (components == n)).sum() >= SMALLEST_REGION]
    largest = sorted(regions, key=lambda region: -region.sum())[:MOST_REGIONS]
    return [np.ones_like(layout.objects), *(grown(region, 2) for region in largest)]


def _warped_candidate(last: BackgroundKeyframe, flow: Flow) -> PixelCandidate:
    """Returns the last keyframe, moved by the flow, as a candidate."""
    warp_blur = warped(last.warp_blur, flow) + BLUR_PER_KEYFRAME + BLUR_PER_ZOOM * log_zoom(flow)
    factor = np.where(stays_inside(flow), CARRIED_COST * np.exp(np.minimum(warp_blur, 10)), np.inf).astype(np.float32)
    return PixelCandidate(
        warped(last.shown, flow), factor, lambda box: warped(last.picture, flow, cv2.INTER_CUBIC)[box.slices], warp_blur
    )


def log_zoom(flow: Flow) -> Float32[np.ndarray, "h w"]:
    """Returns the logarithm of the largest stretch, across or down, of a picture that is warped by this flow.

    0 if it shrinks.
    """
    step = 1 + np.minimum(np.gradient(flow[..., 0], axis=1), np.gradient(flow[..., 1], axis=0))
    return blurred(-np.log(step.clip(0.1, 1)), 2)


def _candidate_weights(
    candidates: list[PixelCandidate], wanted: Guide, visible: Weight, patch_penalty: float
) -> Float32[np.ndarray, "n h w"]:
    """Returns the weight of each candidate; patches are the last.

    The misfit is smoothed, so that one of them wins a larger area; only its border is soft.
    """
    costs = []
    for candidate in candidates:
        misfit = squared_difference(candidate.guide, wanted) * visible
        of_objects = np.square(candidate.guide[..., OBJECTS])
        costs.append((blurred(misfit, 4) + blurred(misfit, 1) / 2 + 4 * of_objects + FLOOR) * candidate.cost_factor)
    costs[-1] += patch_penalty
    best = np.argmin(costs, axis=0)
    weights = np.stack([cv2.blur((best == n).astype(np.float32), (3, 3)) for n in range(len(candidates))])
    return np.where(weights > 1e-3, weights, np.float32(0))
