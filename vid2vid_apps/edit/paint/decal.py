"""Draws the paint of one region on its surface in a frame, with the light there and what hides it."""

from collections.abc import Sequence
from dataclasses import dataclass

import cv2
import numpy as np

from pipeline.io.images.pixels import Picture
from pipeline.vision.boxes import Box, Slices
from pipeline.vision.masks import Colours, Mask, Weight, dilated, eroded
from pipeline.vision.warping import Points, grid, sample_at
from vid2vid_apps.edit.layers import ALWAYS, Drawn
from vid2vid_apps.edit.paint.mesh import Patch, Plane, Warp, blurred, local_mean
from vid2vid_apps.shared.shots import Track

BLACK = 12.0
"""In levels. Added before ratios are taken, so that noise in the dark does not count as light."""
THIN_OBJECT = 0.6
"""The difference (see `colour_difference`) that proves a thin object. It is high, since that may be a crease."""
THICK_OBJECT = 0.22
"""The difference that proves a thick object."""
OUTLINE = (0.04, 0.12)
"""The difference at which such an object ends: the first on a surface that agrees exactly with the keyframe, the second
on a noisy one."""
HUE_WEIGHT = 2.2
"""A change of hue counts this many times as much as one of brightness, since shadows keep the hue."""
SLACK = 0.6
"""The share of the contrast to a neighbouring pixel that blur and small errors of position may explain."""
LIGHT_BLUR = 9.0
"""In pixels of the patch. Light changes more slowly over a surface than this."""
SHADOW_LIGHT = (0.2, 0.9)
"""A shadow leaves a share of the light within this range."""
SHADOW_HUE = 0.08
"""A shadow changes the hue by less than this, relative to the brightness."""
SHADOW_TINTS = ((1.0, 1.0, 1.0), (1.15, 1.0, 0.85), (1.35, 1.0, 0.7))
"""Exponents of the share of light that a shadow leaves, for red, green and blue.
The bluer the sky, the bluer the shadow."""
SHADOW_DETAIL = 0.025
"""In log brightness. A pixel is smooth if its fine detail changes by less."""
SMOOTH_SHARE = 0.08
"""At least this share of a shadow's area is smooth."""
DEEP_SHADOW = 0.8
"""That part of a shadow leaves less than this share of the light."""
HIGHLIGHT = 1.4
"""What is this many times as bright as the surface is no part of it."""
FALSE_GAP = 0.3
"""A hole in an object belongs to it if this share of the hole differs a little from the surface."""
ERASED_EDGE = (4.0, 12.0)
"""In levels for each pixel. An edge of the footage that is this much weaker in the keyframe has been painted out."""
REPEATED_SHARE = 0.8
"""Paint can only repeat a piece of other paint if its amount is at most this share of the other's."""
REPEATED_ERROR = 0.2
"""Repeated paint differs from the other paint by less than this share of its own amount."""
BORDER = 12
"""In pixels around the paint. Objects that hide it are recognized by their part beside it, too."""


@dataclass(frozen=True)
class Region:
    """One painted region of one keyframe."""

    name: str
    """For the report."""
    t: int
    """The frame of its keyframe."""
    source: Picture
    """The whole frame as it was filmed."""
    below: Picture
    """The same with the lower layers."""
    edited: Picture
    """The whole keyframe."""
    mask: Mask
    """255 at the pixels of this region that the paint has changed."""
    is_stroke: bool = False
    """Strokes lie on top of other paint. They neither replace it nor fade into it."""
    frames: range = ALWAYS
    """Where it is drawn."""
    alpha: Mask | None = None
    """The opacity of a stroke. That of other paint is estimated."""


def ramp(values: np.ndarray | float, zero_at: float, one_at: float) -> np.ndarray:
    """Returns values that rise or fall linearly from 0 at `zero_at` to 1 at `one_at`."""
    return np.asarray(np.clip((values - zero_at) / (one_at - zero_at), 0, 1), np.float32)


def grey(colours: Colours) -> Plane:
    return cv2.transform(colours, np.full((1, 3), 1 / 3))


def log_grey(colours: Colours) -> Plane:
    return np.log(np.maximum(grey(colours), 0) + BLACK)


def contrast(first: Colours, second: Colours) -> Plane:
    """Returns the largest difference of the three channels at each pixel."""
    red, green, blue = cv2.split(cv2.absdiff(first, second))
    return cv2.max(cv2.max(red, green), blue)


def with_light(colours: Colours, light: Colours) -> Colours:
    """Returns the colours in another light, which is the logarithm of a factor."""
    return (colours + BLACK) * np.exp(light) - BLACK


def corrected_light(light: Colours, keyframe: Colours, now: Colours, weight: Weight) -> Colours:
    """Returns the light, corrected by a smooth change of brightness and one change of tint for the whole patch."""
    expected, total = with_light(keyframe, light), weight.sum() + 20  # a few pixels change little
    brighter = log_grey(now) - log_grey(expected)
    overall = (brighter * weight).sum() / total
    brighter = overall + local_mean(brighter - overall, weight, LIGHT_BLUR, prior=0.05)
    shown, wanted = (
        weight.ravel() @ colours.reshape(-1, 3) / total
        for colours in (now, with_light(expected, cv2.merge([brighter] * 3)))
    )
    # a weak channel says little about the light
    tint = (shown - wanted) * wanted / (np.square(wanted) + np.square(0.7 * wanted.max()) + 1)
    return light + cv2.merge([brighter + channel for channel in tint])


def colour_difference(now: Colours, expected: Colours) -> Plane:
    """Returns (|change of grey| + HUE_WEIGHT * |change of hue|) / (grey + 30), without what SLACK explains."""
    kernel = np.ones((3, 3), np.uint8)
    low, high = (
        cv2.addWeighted(expected, 1 - SLACK, extreme, SLACK, BLACK)
        for extreme in (cv2.erode(expected, kernel), cv2.dilate(expected, kernel))
    )
    now = now + BLACK
    nearest = cv2.min(cv2.max(now, low), high)
    wanted, shown = np.maximum(grey(nearest), 1), grey(now)
    hue = contrast(now, nearest * cv2.merge([shown / wanted] * 3))
    return (np.abs(shown - wanted) + HUE_WEIGHT * hue) / (0.5 * (shown + wanted) + 30)


def light_share(now: Colours, expected: Colours) -> Colours:
    """Returns now / expected. A weak channel says little about the light, so it takes the ratio of the greys."""
    share = cv2.merge([(grey(now) + 1) / (np.maximum(grey(expected), 0) + 1)] * 3)
    return np.clip((now + BLACK * share) / (np.maximum(expected, 0) + BLACK), SHADOW_LIGHT[0] / 2, 1)


def find_shadow(now: Colours, expected: Colours) -> Weight:
    """Returns 1 where a shadow has fallen.

    A shadow is darker, and keeps the hue and the detail of the surface. A dark object brings its own.
    """
    share = (grey(now) + 1) / (np.maximum(grey(expected), 0) + 1)
    is_darker = (share > SHADOW_LIGHT[0]) & (share < SHADOW_LIGHT[1])
    if is_darker.mean() < 0.005:
        return np.zeros_like(share)
    hue = np.min(
        [contrast(now, expected * cv2.merge([share**exponent for exponent in tint])) for tint in SHADOW_TINTS], axis=0
    )
    has_other_hue = blurred(hue / (grey(now) + 30), 1) > SHADOW_HUE
    is_object = has_other_hue | (share < SHADOW_LIGHT[0]) | (share > HIGHLIGHT)
    ratio = log_grey(now) - log_grey(expected)
    # a median keeps the edge of the shadow
    is_smooth = blurred(np.abs(ratio - cv2.medianBlur(ratio, 5)), 1) < SHADOW_DETAIL
    is_part_of_object = is_object | (dilated(dilated(is_object.astype(np.uint8), 5) * ~is_smooth, 1) > 0)
    area = (is_darker & ~is_part_of_object).astype(np.uint8)
    count, labels = cv2.connectedComponents(area, connectivity=4)
    is_deep = grey(now) < DEEP_SHADOW * eroded(grey(expected), 2)  # blur and errors of position do not explain this
    smooth = np.bincount(labels[is_smooth & is_deep & (eroded(area, 1) > 0)], minlength=count)
    return (smooth > SMOOTH_SHARE * np.bincount(labels.ravel()) + 5).astype(np.float32)[labels]


def hidden_area(differs: Plane, suspected: Weight, closing: int) -> Weight:
    """Returns 1 where an object lies before the surface, by thresholds with hysteresis.

    Gaps of twice `closing` pixels are filled.
    """
    smooth = blurred(differs, 0.8)
    outline = np.clip(OUTLINE[0] + 3 * np.median(smooth[::4, ::4]), *OUTLINE)
    count, labels = cv2.connectedComponents((smooth * suspected > outline).astype(np.uint8))
    is_proof = (smooth > THIN_OBJECT) | (eroded(smooth, 2) > THICK_OBJECT)
    is_object = np.bincount(labels[is_proof], minlength=count) >= 3
    is_object[0] = False
    area = eroded(dilated(is_object.astype(np.uint8)[labels], closing), closing)
    return np.maximum(area, _false_gaps(area, smooth > OUTLINE[0] / 2)).astype(np.float32)


def _false_gaps(area: np.ndarray, differs: np.ndarray) -> np.ndarray:
    """Returns 1 in the holes of an object where it only has the surface's colour.

    A real gap, as under an arm, hardly differs at all.
    """
    count, labels = cv2.connectedComponents(1 - area, connectivity=4)
    inner = eroded(1 - area, 2) > 0
    share = np.bincount(labels[inner], differs[inner], minlength=count) / (
        np.bincount(labels[inner], minlength=count) + 1
    )
    is_false = share > FALSE_GAP
    is_false[np.concatenate([labels[0], labels[-1], labels[:, 0], labels[:, -1]])] = False  # these are no holes
    return is_false.astype(np.uint8)[labels]


def occlusion(now: Colours, expected: Colours, suspected: Weight, closing: int) -> Weight:
    """Returns the matte of what hides the surface.

    At its outline, that is the contrast of a pixel over the largest one nearby.
    """
    area = hidden_area(colour_difference(now, expected), suspected, closing)
    strength = contrast(now, expected)
    outline = ramp(strength / (dilated(strength, 2) + 1), 0.15, 0.85) * dilated(area, 1)
    return np.maximum(outline, blurred(eroded(area, 2), 0.7))


def gradient_length(colours: Colours) -> Plane:
    """Returns the length of the gradient, in levels for each pixel."""
    return np.hypot(*np.gradient(grey(colours)))


def paint_alpha(below: Colours, edited: Colours, mask: Weight) -> Weight:
    """Estimates a in edited = (1 - a) * below + a * paint.

    Inside the paint, 1 - a is the share of the footage's detail that the keyframe still has.
    At its rim, a falls with the change.
    Erased edges are covered with a margin, so that they leave no ghost.
    """
    inner = eroded(mask, 2)
    detail, kept = (cv2.Laplacian(grey(colours), cv2.CV_32F) for colours in (below, edited))
    passes = blurred(detail * kept * inner, 5) / (blurred(detail * detail * inner, 5) + 0.05)
    change = contrast(edited, below)
    body = np.maximum(change / (dilated(change, 2) + 1e-3), inner) * ramp(passes, 1, 0.05)
    erased = ramp(0.5 * gradient_length(below) - dilated(gradient_length(edited), 1), *ERASED_EDGE) * mask
    return np.maximum(body, np.minimum(blurred(dilated(erased, 3), 0.7), dilated(mask, 3)))


def pixel_coordinates(box: Slices) -> Points:
    rows, columns = box
    return grid(np.arange(columns.start, columns.stop), np.arange(rows.start, rows.stop))


class Decal:
    """The paint of one region, cut out of its keyframe, with its track.

    `first` is the frame at which the track starts.
    """

    def __init__(self, region: Region, track: Track, first: int, in_front: Sequence[str] = ()) -> None:
        self.in_front = in_front
        """The names of the things whose mattes hide it."""
        self.region, self.track, self.first = region, track, first
        self.patch = Patch.around(region.mask)
        left, top, width, height = Box.around_mask(region.mask)
        corners = np.array([[left, top], [left + width, top + height]])
        self.box = Box.around_points(corners, region.mask.shape, BORDER).slices
        self.pixels = pixel_coordinates(self.box)
        self.mask = (region.mask[self.box] > 0).astype(np.float32)
        self.source, self.below, edited = (
            picture[self.box].astype(np.float32) for picture in (region.source, region.below, region.edited)
        )
        self.change = (edited - self.below) * self.mask[..., None]
        if region.alpha is None:
            alpha = paint_alpha(self.below, self.below + self.change, self.mask)[..., None]
        else:
            alpha = (region.alpha[self.box] / np.float32(255) * self.mask)[..., None]
        self.premultiplied = np.concatenate([self.change + alpha * (self.below + BLACK), alpha], axis=-1)

    def at(self, name: str, t: int) -> np.ndarray:
        """Returns the entry for frame t of one of the track's arrays."""
        return np.asarray(self.track[name][t - self.first])

    def warp(self, t: int) -> Warp:
        return Warp(self.patch, self.at("mesh", t))

    def bits_at(self, name: str, t: int, points: Points) -> Weight:
        """Returns the bits `hidden` or `shadow` of frame t at points of the keyframe."""
        return self.patch.at(np.unpackbits(self.at(name, t), axis=-1).astype(np.float32), points)

    def sample(
        self, image: np.ndarray, points: Points, *, scale: float = 1.0, border: int = cv2.BORDER_CONSTANT
    ) -> np.ndarray:
        """Samples an image of the box at points of the keyframe.

        If it gets smaller, it is blurred first, against aliasing.
        """
        if scale < 0.9:
            image = blurred(image, 0.45 * np.sqrt(1 / max(scale, 0.05) ** 2 - 1))
        return sample_at(image, points - self.pixels[0, 0], cv2.INTER_CUBIC, border)

    def visibility(self, t: int, filmed: Picture, points: Points, scale: float) -> tuple[Weight, Colours]:
        """Returns 1 where a box of frame t shows the surface, and the share of the light that shadows leave there.

        `points` says where its pixels lie in the keyframe.
        The track says roughly where to look, and the frame gives the exact edges.
        """
        suspected, shaded = self.bits_at("hidden", t, points), self.bits_at("shadow", t, points)
        if not suspected.any() and not shaded.any():
            return np.ones_like(suspected), np.ones(filmed.shape, np.float32)
        source = np.maximum(self.sample(self.source, points, scale=scale, border=cv2.BORDER_REPLICATE), 0)
        now, expected = filmed.astype(np.float32), with_light(source, self._light(t, points))
        share = 1 + shaded[..., None] * (cv2.medianBlur(light_share(now, expected), 3) - 1)
        suspected *= self.sample(np.ones_like(self.mask), points) > 0.5
        return 1 - occlusion(now, expected * share, suspected, round(3 * self.patch.step)), share

    def repeats(self, other: Decal) -> bool:
        """Returns whether this paint is only a piece of another keyframe's, unchanged and where that is drawn anyway.

        The rest of it was hidden in this keyframe.
        """
        t, warp = self.region.t, other.warp(self.region.t)
        if t == other.region.t:
            return False
        amount, other_amount = np.abs(self.change).sum(), np.abs(other.change).sum()
        if amount > REPEATED_SHARE * other_amount * np.prod(warp.scales):
            return False
        frame = Drawn(self.region.source, self.region.below)
        drawn = other.change_in(frame, t, box=self.box, points=warp.to_keyframe(self.pixels), scale=warp.scales[1])
        error = np.abs(drawn - self.change)[self.mask > 0].sum()
        return bool(error < REPEATED_ERROR * amount)

    def change_in(self, frame: Drawn, t: int, *, box: Slices, points: Points, scale: float) -> Colours:
        """Returns what the paint adds to a box of the frame.

        That is opacity * visible * (premultiplied paint in the light and shadow of the frame - alpha * below).
        """
        paint = self.sample(self.premultiplied, points, scale=scale)
        visible, share = self.visibility(t, frame.scene[box], points, scale)
        for name in self.in_front:
            if name in frame.mattes:
                visible = np.minimum(visible, 1 - frame.mattes[name][box] / np.float32(255))
        colour, alpha = paint[..., :3], paint[..., 3:]
        change = share * (np.exp(self._light(t, points)) * colour - alpha * BLACK) - alpha * frame.rgb[box]
        return change * (self.at("opacity", t) * visible)[..., None]

    def over(self, below: Picture) -> Colours:
        """Returns the box of the paint's own frame: premultiplied paint + (1 - alpha) * below."""
        return self.premultiplied[..., :3] + (1 - self.premultiplied[..., 3:]) * (below + np.float32(BLACK)) - BLACK

    def _light(self, t: int, points: Points) -> Colours:
        return self.patch.at(self.at("light", t).astype(np.float32), points)
