"""Follows one piece of surface from its keyframe through successive frames.

In each frame, the camera's motion gives a guess. Lucas-Kanade against the frame before corrects it.
Then the mesh is aligned with the keyframe, which takes out the drift.
A surface that is not seen moves with the camera, and is searched for by its features.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property

import cv2
import numpy as np
from jaxtyping import Float, Float32, UInt8

from pipeline.io.images.pixels import Picture, fitting_size, resized
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Colours, Weight, dilated, eroded
from pipeline.vision.warping import Homography, Points, apply_homography, grid, sample_at
from vid2vid_apps.edit.paint.decal import (
    colour_difference,
    corrected_light,
    find_shadow,
    hidden_area,
    light_share,
    log_grey,
    ramp,
    with_light,
)
from vid2vid_apps.edit.paint.mesh import MeshFit, Patch, Plane, Warp, blurred, local_mean, robust_affine

Features = tuple[Points, Float32[np.ndarray, "_ 128"]]

LEAST_SEEN_SHARE = 0.12
"""The share of the support that must be visible to follow the surface."""
MATCH = 0.25
"""A correlation with the keyframe. Unrelated pictures stay below it."""
SURE_MATCH = 0.6
"""The correlation with the keyframe that a lost surface needs to be found again."""
GRIP_LOSS = 0.1
"""If the grip falls by more than this in one frame, other positions are tried."""
WEAK_GRIP = 0.5
"""While the grip is below this, other positions are tried every SEARCH_EVERY frames."""
DIRECTIONS = ((0, 3), (3, 0), (2, 2), (2, -2))
"""In pixels: the steps over which `slope_correlation` takes slopes."""
PLAIN = 0.012
"""In log brightness. Fainter detail is noise, and agrees with any other plain surface."""
UNFAMILIAR = 0.1
"""In log brightness: more than light changes from one frame to the next."""
EXPOSURE_SPREAD = 0.1
"""In log brightness. A change of the exposure varies over the patch by less than this, or than its own size."""
LAST_WEIGHT = 0.1
"""The weight of the frame before, against 1 for the keyframe. It holds a surface whose appearance has changed."""
SHADOW_WEIGHT = 0.02
"""The weight of what lies in a shadow.
It is small, or the remains of the shadow's edge would drag a plain surface along."""
MEMORY_RATE = 0.7
"""The share of a gradual change, such as a highlight or a crease, that is learned in each frame."""
UNREST = 0.016
"""A surface that changes by this difference in each frame, such as a glossy one, needs twice the difference to count as
hidden."""
SEARCH_EVERY = 8
"""In frames. A search costs as much as following several frames."""
LEAST_FEATURES = 6
"""Fewer matches may agree by chance."""
CAMERA_SIDE = 400
"""In pixels. Frames are shrunk to about this side to find the camera's motion."""
SEARCH_SIDE = 640
"""In pixels. Frames are shrunk to this side to search for a surface."""


@dataclass(frozen=True)
class Observation:
    """The surface in one frame. The images have the pixels of the patch."""

    warp: Warp
    shown: Colours
    """Without the shadows that fall on it."""
    shadow: Weight
    inside: Weight
    visible: Weight
    light: Colours
    """log(brightness in this frame / brightness in the keyframe)"""
    memory: Colours
    """The surface as it was last seen, in the light of the keyframe."""
    match: float = 1.0
    """The correlation of the visible part with the keyframe."""
    grip: float = 1.0
    """The same for the worst direction: see `slope_correlation`."""
    is_seen: bool = True
    unrest: float = 0.0
    """The mean difference of the visible part from the memory."""

    @property
    def clear(self) -> Weight:
        """1 where the surface is neither hidden nor in a shadow."""
        return self.visible * (1 - self.shadow)


class SurfaceFrame:
    """A frame with what all surfaces need to know of it."""

    def __init__(self, t: int, rgb: Picture) -> None:
        self.t, self.rgb = t, rgb
        self.scale = 1 / max(1, round(max(rgb.shape) / CAMERA_SIDE))
        self.small = cv2.resize(
            cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY), None, fx=self.scale, fy=self.scale, interpolation=cv2.INTER_AREA
        )

    @cached_property
    def features(self) -> Features:
        return find_features(self.rgb)


def find_features(rgb: Picture) -> Features:
    small = resized(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY), fitting_size(rgb.shape[1::-1], SEARCH_SIDE))
    keypoints, descriptors = cv2.SIFT.create(1500, contrastThreshold=0.02).detectAndCompute(small, None)
    points = np.array([keypoint.pt for keypoint in keypoints], np.float32).reshape(-1, 2) * (len(rgb) / len(small))
    return points, descriptors if keypoints else np.zeros((0, 128), np.float32)


def correlation(first: Plane, second: Plane, weight: Weight) -> float:
    """Returns the mean of (2 cov + PLAIN^2) / (var + var + PLAIN^2) over small windows of the fine detail.

    Plain windows count less.
    """
    mask = np.sign(weight)
    first, second = (blurred(image - local_mean(image, mask, 5), 0.8) for image in (first, second))
    shared, total = local_mean(2 * first * second, mask, 5), local_mean(first * first + second * second, mask, 5)
    weight = weight / (total + 10 * PLAIN**2)
    return float(((shared + PLAIN**2) * weight).sum() / (((total + PLAIN**2) * weight).sum() + 1e-6))


def slope_correlation(first: Plane, second: Plane, weight: Weight) -> float:
    """Returns the correlation of the slopes in its worst direction.

    Unlike `correlation`, it notices a slide along lines.
    """
    return min(
        correlation(first - np.roll(first, step, (0, 1)), second - np.roll(second, step, (0, 1)), weight)
        for step in DIRECTIONS
    )


def surface_support(keyframe: Colours, painted: Weight) -> Weight:
    """Returns how likely each pixel is on the painted surface.

    Such a pixel is near the paint, and its colour is typical of what is under it.
    """
    under = dilated(painted, 3) > 0
    bins = tuple(np.moveaxis(np.clip(keyframe / 16, 0, 15).astype(int), -1, 0))
    histograms = np.zeros((2, 16, 16, 16))
    np.add.at(histograms, (under.astype(int), *bins), np.where(under, 1 / under.sum(), 1 / max((~under).sum(), 1)))
    kernel = np.exp(-0.5 * np.square(np.subtract.outer(np.arange(16), np.arange(16))))
    beside, below = np.einsum("nabc,ai,bj,ck->nijk", histograms, kernel, kernel, kernel, optimize=True)
    alike = blurred(ramp(below / (beside + 0.01), 0, 0.8)[bins], 1.5)
    distance = cv2.distanceTransform((~under).astype(np.uint8), cv2.DIST_L2, 3)
    nearness = np.exp(-3 * np.square(distance / max(distance.max(), 1)))  # 1 at the paint, 0.05 farthest from it
    by_colour = 0.02 + 0.6 * alike**2  # from 0.02 for other colours to 0.62 for those under the paint
    return np.maximum(by_colour * nearness, under)


def affine_motion(before: Plane, now: Plane, visible: Weight, weight: Weight) -> Float[np.ndarray, "2 3"]:
    """Returns the affine motion of most of the weight, by Lucas-Kanade.
    With little evidence, it is only a shift, or none.

    What is hidden or has a brightness that was not near before is blanked, so that it cannot drag a plain surface
    along.
    """
    now, reach = now - np.median((now - before)[::4, ::4]), np.ones((17, 17), np.uint8)
    is_familiar = (now > cv2.erode(before, reach) - UNFAMILIAR) & (now < cv2.dilate(before, reach) + UNFAMILIAR)
    clear = eroded(visible * is_familiar, 3)
    y, x = (4 + 8 * index for index in np.nonzero((weight * clear)[4::8, 4::8] > 0.05))
    if len(x) < 4:
        return np.eye(2, 3)
    details = ((image - local_mean(image, clear, 8)) * clear for image in (before, now))
    # squeezes detail of any strength into 8 bits, with 128 for none
    first, second = ((128 + 127 * detail / (np.abs(detail) + 0.15)).astype(np.uint8) for detail in details)
    start = np.column_stack([x, y]).astype(np.float32)
    end, is_tracked, error = cv2.calcOpticalFlowPyrLK(
        first, second, start, start.copy(), winSize=(12, 12), maxLevel=2, minEigThreshold=1e-5
    )
    texture = np.sqrt(np.abs(cv2.cornerMinEigenVal(first, 9)[y, x]))
    mismatch = np.where(is_tracked, error, np.inf).ravel()
    # a texture of 0.01 halves the trust, and so does a mismatch of 12
    trust = weight[y, x] * texture / (texture + 0.01) / (1 + np.square(mismatch / 12))
    return robust_affine(start, end - start, trust)


class SurfaceTracker:
    """Follows the surface under a mask in one direction of time."""

    def __init__(self, source: Picture, mask: UInt8[np.ndarray, "h w"]) -> None:
        self.source, self.patch = source, Patch.around(mask)
        warp = Warp(self.patch, self.patch.nodes)
        self.keyframe, self.inside = warp.rectified(source)
        self.log_keyframe = log_grey(self.keyframe)
        self.painted = ramp(warp.rectified(mask)[0], 0, 128) * self.inside
        self.support = surface_support(self.keyframe, self.painted) * self.inside
        self.fit = MeshFit(self.patch)
        self.last = Observation(
            warp,
            self.keyframe,
            np.zeros_like(self.inside),
            self.inside,
            self.inside,
            np.zeros_like(self.keyframe),
            self.keyframe,
        )
        self.velocity = np.zeros(2, np.float32)
        """In pixels for each frame, without the camera's motion."""

    def share_of_support(self, weight: Weight) -> float:
        return float((weight * self.support).sum() / self.support.sum())

    def step(self, frame: SurfaceFrame, camera: Homography) -> None:
        """Moves `last` on to this frame."""
        last = self.last
        carried = apply_homography(last.warp.mesh, camera)
        guess = Warp(self.patch, carried + self.velocity)
        guess = guess if guess.is_plausible else last.warp
        now = self._align(frame.rgb, self._correct_guess(frame.rgb, guess), last)
        if (
            now.grip < last.grip - GRIP_LOSS
            or (now.grip < WEAK_GRIP and frame.t % SEARCH_EVERY == 0)
            or (last.is_seen and not now.is_seen)
        ):
            now = self._retry(frame, guess, now)
        if now.is_seen and last.is_seen:
            weight = resized(self.support, carried.shape[1::-1])
            self.velocity += 0.6 * (np.tensordot(weight, now.warp.mesh - carried) / weight.sum() - self.velocity)
        else:
            self.velocity *= 0.8
        self.last = (
            self._update_appearance(now)
            if now.is_seen
            else replace(now, warp=guess, light=last.light, unrest=last.unrest)
        )

    def _retry(self, frame: SurfaceFrame, guess: Warp, now: Observation) -> Observation:
        """Returns a clearly better position, or else `now`.

        A surface that the camera follows has stayed where it was in the picture.
        """
        warps = [self._correct_guess(frame.rgb, self.last.warp), *self._search(frame, guess)]
        others = (self._align(frame.rgb, warp, replace(self.last, is_seen=False)) for warp in warps)
        seen = [
            candidate
            for candidate in (now, *others)
            if candidate.is_seen and (candidate.match >= now.match or not now.is_seen)
        ]
        # Hidden parts count here, since a wrong position makes parts look hidden.
        return max(
            seen,
            key=lambda candidate: self._grip(candidate, candidate.inside) + GRIP_LOSS / 2 * (candidate is now),
            default=now,
        )

    def _correct_guess(self, rgb: Picture, guess: Warp) -> Warp:
        """Corrects the guess by the affine motion since the frame before, or else since the surface was last seen."""
        shown, inside = guess.rectified(rgb)
        last = self.last
        before, visible = (
            (last.shown, last.clear) if last.is_seen else (with_light(last.memory, last.light), self.inside)
        )
        affine = affine_motion(log_grey(before), log_grey(shown), visible * inside, self.support)
        moved_nodes = cv2.transform(self.patch.from_keyframe(self.patch.nodes), affine)
        return Warp(self.patch, guess.to_frame(self.patch.to_keyframe(moved_nodes)))

    def _observe(self, rgb: Picture, warp: Warp, last: Observation) -> Observation:
        """Returns what a frame shows of the surface at this warp: its light, its shadows, and where it is hidden.

        What differs from both the keyframe and the memory hides the surface.

        If most of it has changed alike, that is the exposure.
        """
        shown, inside = warp.rectified(rgb)
        inside, light = inside * self.inside, last.light
        was_clear = eroded(last.clear * inside, 4) > 0.5
        changes = blurred(log_grey(shown) - log_grey(with_light(last.memory, light)), 2)[was_clear][::3]
        if len(changes) and last.is_seen:
            low, middle, high = np.percentile(changes, (25, 50, 75))
            if high - low < max(EXPOSURE_SPREAD, abs(middle)):
                light = light + np.float32(middle)
        remembered = with_light(last.memory, light)
        shade = find_shadow(shown, remembered) * inside
        if shade.any():
            shown = shown / (1 + dilated(shade, 1)[..., None] * (cv2.medianBlur(light_share(shown, remembered), 5) - 1))
        differs = np.minimum(
            colour_difference(shown, with_light(self.keyframe, light)), colour_difference(shown, remembered)
        ) * (1 - shade)
        visible = inside * (1 - hidden_area(differs / (1 + (last.unrest / UNREST) ** 2), inside, 3))
        unrest = self.share_of_support(differs * eroded(visible, 2)) / max(
            self.share_of_support(visible), LEAST_SEEN_SHARE
        )
        return Observation(warp, shown, shade, inside, visible, light, last.memory, unrest=min(unrest, UNREST))

    def _align(self, rgb: Picture, warp: Warp, last: Observation) -> Observation:
        """Aligns a rough warp with the keyframe, and with the frame before if the surface was seen there."""
        rough = self._observe(rgb, warp, last)
        clear = eroded(rough.visible, 2)
        if self.share_of_support(clear) < LEAST_SEEN_SHARE / 2 or not warp.is_plausible:
            return replace(rough, match=0.0, grip=0.0, is_seen=False)
        views = [(self.log_keyframe, clear * self._weight(rough))]
        if last.is_seen:
            views.append((log_grey(last.shown), LAST_WEIGHT * self.support * eroded(rough.clear * last.clear, 4)))
        now = self._observe(rgb, self.fit.refined(warp, log_grey(rough.shown), views), last)
        match = correlation(self.log_keyframe, log_grey(now.shown), eroded(now.visible, 1) * self._weight(now))
        # a sudden fall means another surface
        needed = max(MATCH, SURE_MATCH * last.match) if last.is_seen else SURE_MATCH
        is_seen = self.share_of_support(now.visible) > LEAST_SEEN_SHARE and match > needed and now.warp.is_plausible
        return replace(now, match=match, grip=self._grip(now, now.visible) if is_seen else 0.0, is_seen=is_seen)

    def _grip(self, observation: Observation, where: Weight) -> float:
        return slope_correlation(
            self.log_keyframe, log_grey(observation.shown), eroded(where, 3) * self._weight(observation)
        )

    def _weight(self, observation: Observation) -> Weight:
        return self.support * (1 - (1 - SHADOW_WEIGHT) * dilated(observation.shadow, 2))

    def _update_appearance(self, now: Observation) -> Observation:
        """Updates the light and the memory from what is visible. Highlights do not count as light."""
        clear = eroded(now.clear, 2)
        unchanged = ramp(colour_difference(now.shown, with_light(self.keyframe, now.light)), 0.3, 0.1)
        light = corrected_light(now.light, self.keyframe, now.shown, clear * unchanged * ramp(self.support, 0, 0.2))
        rate = cv2.merge([MEMORY_RATE * clear] * 3)
        return replace(now, light=light, memory=now.memory + rate * (with_light(now.shown, -light) - now.memory))

    @cached_property
    def _features(self) -> Features:
        box = Box.around_points(self.patch.nodes, self.source.shape)
        points, descriptors = find_features(self.source[box.slices])
        return points + np.array([box.left, box.top], np.float32), descriptors

    def _search(self, frame: SurfaceFrame, guess: Warp) -> Iterator[Warp]:
        """Yields where the surface may be: first by its appearance near the guess, then by its features anywhere."""
        patch = self.patch
        left, top, width, height = Box.around_mask(dilated(self.painted, 12))
        wider = grid(
            np.arange(-patch.width, 2 * patch.width, 2) + 0.5, np.arange(-patch.height, 2 * patch.height, 2) + 0.5
        )
        around = sample_at(frame.rgb, apply_homography(patch.to_keyframe(wider), guess.homography)).astype(np.float32)
        wanted = resized(
            with_light(self.last.memory, self.last.light)[top : top + height, left : left + width],
            (width // 2, height // 2),
        )
        _, best, _, (x, y) = cv2.minMaxLoc(cv2.matchTemplate(around, wanted, cv2.TM_CCOEFF_NORMED))
        if best > 2 * MATCH:
            shift = (wider[y, x] - np.array([left, top], np.float32)) * patch.step
            yield Warp(patch, apply_homography(patch.nodes + shift, guess.homography))
        points, descriptors = self._features
        if len(points) < LEAST_FEATURES or len(frame.features[0]) < LEAST_FEATURES:
            return
        pairs = cv2.BFMatcher(cv2.NORM_L2).knnMatch(descriptors, frame.features[1], k=2)
        matches = [best for best, second in pairs if best.distance < 0.75 * second.distance]  # Lowe's ratio test
        if len(matches) < LEAST_FEATURES:
            return
        affine, inliers = cv2.estimateAffine2D(
            points[[match.queryIdx for match in matches]], frame.features[0][[match.trainIdx for match in matches]]
        )
        if affine is not None and inliers.sum() >= LEAST_FEATURES:
            yield Warp(patch, cv2.transform(patch.nodes, affine))
