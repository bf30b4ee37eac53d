"""How a surface and its paint look in a frame: the light on them, what hides them, and how the paint is laid over the footage."""

from dataclasses import dataclass

import cv2
import numpy as np

from pipeline.editing.layers import ALWAYS, Drawn
from pipeline.editing.paint.mesh import Patch, Plane, Warp, blurred, local_mean
from pipeline.io.images.pixels import Picture
from pipeline.vision.boxes import Box, Slices
from pipeline.vision.masks import Colours, Mask, Weight, dilated, eroded
from pipeline.vision.shots import Track
from pipeline.vision.warping import Points, grid, sampled

BLACK = 12.0
"""In levels. Added before ratios are taken, so that noise in the dark does not count as light."""
THIN_OBJECT, THICK_OBJECT = 0.6, 0.22
"""Differences (see `difference`) that prove another object. A thin one needs more, since it may be a crease."""
OUTLINE = (0.04, 0.12)
"""The difference at which such an object ends: the first on a surface that agrees exactly with the keyframe, the second on a noisy one."""
HUE_WEIGHT = 2.2
"""A change of hue counts this many times as much as one of brightness, since shadows keep the hue."""
SLACK = 0.6
"""The share of the contrast to a neighbouring pixel that blur and small errors of position may explain."""
LIGHT_BLUR = 9.0
"""In pixels of the patch. Light changes more slowly over a surface than this."""
SHADOW, SHADOW_HUE, SOFT_EDGE = (0.1, 0.9), 0.08, 0.2
"""A shadow lowers log brightness within this range, changes the hue by less than this, and makes this share of its step in a pixel."""
SHADOW_DETAIL = 0.018
"""In log brightness. A shadow changes the fine detail of a surface by less. A dark object brings its own."""
FALSE_GAP = 0.3
"""A hole in an object belongs to it if this share of the hole differs a little from the surface."""
ERASED_EDGE = (4.0, 12.0)
"""In levels for each pixel. An edge of the footage that is this much weaker in the keyframe has been painted out."""
PART, UNCHANGED = 0.8, 0.2
"""Paint repeats a part of other paint if it has less than the first share of its amount, and differs by less than the second."""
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


def ramp(values: np.ndarray | float, zero: float, one: float) -> np.ndarray:
    """Rises or falls linearly from 0 at `zero` to 1 at `one`."""
    return np.asarray(np.clip((values - zero) / (one - zero), 0, 1), np.float32)


def grey(colours: Colours) -> Plane:
    return cv2.transform(colours, np.full((1, 3), 1 / 3))


def log_grey(colours: Colours) -> Plane:
    return np.log(np.maximum(grey(colours), 0) + BLACK)


def contrast(one: Colours, other: Colours) -> Plane:
    red, green, blue = cv2.split(cv2.absdiff(one, other))
    return cv2.max(cv2.max(red, green), blue)


def lit(colours: Colours, light: Colours) -> Colours:
    return (colours + BLACK) * np.exp(light) - BLACK


def relit(light: Colours, keyframe: Colours, now: Colours, weight: Weight) -> Colours:
    """Corrects the light: a smooth change of brightness, and one change of tint for the whole patch."""
    expected, total = lit(keyframe, light), weight.sum() + 20  # a few pixels change little
    brighter = log_grey(now) - log_grey(expected)
    overall = (brighter * weight).sum() / total
    brighter = overall + local_mean(brighter - overall, weight, LIGHT_BLUR, prior=0.05)
    shown, wanted = (weight.ravel() @ one.reshape(-1, 3) / total for one in (now, lit(expected, cv2.merge([brighter] * 3))))
    tint = (shown - wanted) * wanted / (np.square(wanted) + np.square(0.7 * wanted.max()) + 1)  # a weak channel says little about the light
    return light + cv2.merge([brighter + one for one in tint])


def difference(now: Colours, expected: Colours) -> Plane:
    """Returns (|change of grey| + HUE_WEIGHT * |change of hue|) / (grey + 30), without what SLACK explains."""
    kernel = np.ones((3, 3), np.uint8)
    low, high = (
        cv2.addWeighted(expected, 1 - SLACK, one, SLACK, BLACK) for one in (cv2.erode(expected, kernel), cv2.dilate(expected, kernel))
    )
    now = now + BLACK
    nearest = cv2.min(cv2.max(now, low), high)
    wanted, shown = np.maximum(grey(nearest), 1), grey(now)
    hue = contrast(now, nearest * cv2.merge([shown / wanted] * 3))
    return (np.abs(shown - wanted) + HUE_WEIGHT * hue) / (0.5 * (shown + wanted) + 30)


def shadow(now: Colours, expected: Colours) -> Plane:
    """Returns log(now / expected) where a shadow has fallen, else 0. It keeps the hue, and no hard edge parts it from the lit surface."""
    ratio = blurred(log_grey(now) - log_grey(expected), 1)
    if np.mean(ratio < -SHADOW[0]) < 0.005:
        return np.zeros_like(ratio)
    square, slope = np.ones((13, 13), np.uint8), cv2.magnitude(*(cv2.Sobel(ratio, -1, dx, 1 - dx, ksize=1, scale=0.5) for dx in (1, 0)))
    is_soft = slope < 0.01 + SOFT_EDGE * cv2.morphologyEx(ratio, cv2.MORPH_GRADIENT, square)
    keeps_hue = blurred(contrast(now, lit(expected, cv2.merge([ratio] * 3))) / (grey(now) + 30), 1) < SHADOW_HUE
    keeps_detail = blurred(np.abs(ratio - blurred(ratio, 2.5)), 2) < SHADOW_DETAIL
    count, labels = cv2.connectedComponents(
        eroded((is_soft & keeps_hue & keeps_detail & (ratio > -SHADOW[1])).astype(np.uint8), 1), connectivity=4
    )
    is_open = np.bincount(labels[np.abs(ratio) < SHADOW[0] / 2], minlength=count) > 50
    is_open[0] = False
    body = eroded((is_open[labels] & (ratio < -SHADOW[0])).astype(np.uint8), 2)  # the fringe of a dark object has none
    return np.minimum(ratio, 0) * dilated(body, 6) * dilated(is_open.astype(np.uint8)[labels], 2)


def hidden_area(differs: Plane, suspected: Weight, closing: int) -> Weight:
    """Returns 1 where an object lies before the surface, by thresholds with hysteresis. Gaps of twice `closing` pixels are filled."""
    smooth = blurred(differs, 0.8)
    outline = np.clip(OUTLINE[0] + 3 * np.median(smooth[::4, ::4]), *OUTLINE)
    count, labels = cv2.connectedComponents((smooth * suspected > outline).astype(np.uint8))
    is_proof = (smooth > THIN_OBJECT) | (eroded(smooth, 2) > THICK_OBJECT)
    is_object = np.bincount(labels[is_proof], minlength=count) >= 3
    is_object[0] = False
    area = eroded(dilated(is_object.astype(np.uint8)[labels], closing), closing)
    return np.maximum(area, _false_gaps(area, smooth > OUTLINE[0] / 2)).astype(np.float32)


def _false_gaps(area: np.ndarray, differs: np.ndarray) -> np.ndarray:
    """Returns 1 in the holes of an object where it only has the surface's colour. A real gap, as under an arm, hardly differs at all."""
    count, labels = cv2.connectedComponents(1 - area, connectivity=4)
    inner = eroded(1 - area, 2) > 0
    share = np.bincount(labels[inner], differs[inner], minlength=count) / (np.bincount(labels[inner], minlength=count) + 1)
    is_false = share > FALSE_GAP
    is_false[np.concatenate([labels[0], labels[-1], labels[:, 0], labels[:, -1]])] = False  # these are no holes
    return is_false.astype(np.uint8)[labels]


def occlusion(now: Colours, expected: Colours, suspected: Weight, closing: int) -> Weight:
    """Returns the matte of what hides the surface. At its outline, that is the contrast of a pixel over the largest one nearby."""
    area = hidden_area(difference(now, expected), suspected, closing)
    strength = contrast(now, expected)
    outline = ramp(strength / (dilated(strength, 2) + 1), 0.15, 0.85) * dilated(area, 1)
    return np.maximum(outline, blurred(eroded(area, 2), 0.7))


def edges(colours: Colours) -> Plane:
    """Returns the length of the gradient, in levels for each pixel."""
    return np.hypot(*np.gradient(grey(colours)))


def paint_alpha(below: Colours, edited: Colours, mask: Weight) -> Weight:
    """Estimates a in edited = (1 - a) * below + a * paint.

    Inside the paint, 1 - a is the share of the footage's detail that the keyframe still has. At its rim, a falls with the change.
    Erased edges are covered with a margin, so that they leave no ghost.
    """
    inner = eroded(mask, 2)
    detail, kept = (cv2.Laplacian(grey(one), cv2.CV_32F) for one in (below, edited))
    passes = blurred(detail * kept * inner, 5) / (blurred(detail * detail * inner, 5) + 0.05)
    change = contrast(edited, below)
    body = np.maximum(change / (dilated(change, 2) + 1e-3), inner) * ramp(passes, 1, 0.05)
    erased = ramp(0.5 * edges(below) - dilated(edges(edited), 1), *ERASED_EDGE) * mask
    return np.maximum(body, np.minimum(blurred(dilated(erased, 3), 0.7), dilated(mask, 3)))


def pixels_of(box: Slices) -> Points:
    rows, columns = box
    return grid(np.arange(columns.start, columns.stop), np.arange(rows.start, rows.stop))


class Decal:
    """The paint of one region, cut out of its keyframe, with its track. `first` is the frame at which the track starts."""

    def __init__(self, region: Region, track: Track, first: int) -> None:
        self.region, self.track, self.first = region, track, first
        self.patch = Patch.around(region.mask)
        left, top, width, height = Box.of(region.mask)
        self.box = Box.of_points(np.array([[left, top], [left + width, top + height]]), region.mask.shape, BORDER).slices
        self.pixels = pixels_of(self.box)
        self.mask = (region.mask[self.box] > 0).astype(np.float32)
        self.source, self.below, edited = (one[self.box].astype(np.float32) for one in (region.source, region.below, region.edited))
        self.change = (edited - self.below) * self.mask[..., None]
        if region.alpha is None:
            alpha = paint_alpha(self.below, self.below + self.change, self.mask)[..., None]
        else:
            alpha = (region.alpha[self.box] / np.float32(255) * self.mask)[..., None]
        self.premultiplied = np.concatenate([self.change + alpha * (self.below + BLACK), alpha], axis=-1)

    def at(self, name: str, t: int) -> np.ndarray:
        return np.asarray(self.track[name][t - self.first])

    def warp(self, t: int) -> Warp:
        return Warp(self.patch, self.at("mesh", t))

    def suspected(self, t: int, points: Points) -> Weight:
        """Returns 1 at the points of the keyframe that something may hide in frame t."""
        return self.patch.at(np.unpackbits(self.at("hidden", t), axis=-1).astype(np.float32), points)

    def taken(self, image: np.ndarray, points: Points, *, scale: float = 1.0, border: int = cv2.BORDER_CONSTANT) -> np.ndarray:
        """Samples an image of the box at points of the keyframe. If it gets smaller, it is blurred first, against aliasing."""
        if scale < 0.9:
            image = blurred(image, 0.45 * np.sqrt(1 / max(scale, 0.05) ** 2 - 1))
        return sampled(image, points - self.pixels[0, 0], cv2.INTER_CUBIC, border)

    def visible(self, t: int, filmed: Picture, points: Points, scale: float) -> Weight:
        """Returns 1 where a part of frame t shows the surface. `points` says where its pixels lie in the keyframe."""
        suspected = self.suspected(t, points)
        if not suspected.any():
            return np.ones_like(suspected)
        source = np.maximum(self.taken(self.source, points, scale=scale, border=cv2.BORDER_REPLICATE), 0)
        suspected *= self.taken(np.ones_like(self.mask), points) > 0.5
        return 1 - occlusion(filmed.astype(np.float32), lit(source, self._light(t, points)), suspected, round(3 * self.patch.step))

    def repeats(self, other: "Decal") -> bool:
        """True if this is only a part of another keyframe's paint, unchanged and where that is drawn anyway. The rest was hidden."""
        t, warp = self.region.t, other.warp(self.region.t)
        if t == other.region.t or np.abs(self.change).sum() > PART * np.abs(other.change).sum() * np.prod(warp.scales):
            return False
        frame = Drawn(self.region.source, self.region.below)
        drawn = other.change_in(frame, t, box=self.box, points=warp.to_keyframe(self.pixels), scale=warp.scales[1])
        return bool(np.abs(drawn - self.change)[self.mask > 0].sum() < UNCHANGED * np.abs(self.change).sum())

    def change_in(self, frame: Drawn, t: int, *, box: Slices, points: Points, scale: float) -> Colours:
        """Returns opacity * visible * (exp(light) * premultiplied paint - alpha * below) for a box of the frame."""
        paint = self.taken(self.premultiplied, points, scale=scale)
        change = np.exp(self._light(t, points)) * paint[..., :3] - paint[..., 3:] * (frame.rgb[box].astype(np.float32) + BLACK)
        return change * (self.at("opacity", t) * self.visible(t, frame.scene[box], points, scale))[..., None]

    def over(self, below: Picture) -> Colours:
        """Returns the box of the paint's own frame: premultiplied paint + (1 - alpha) * below."""
        return self.premultiplied[..., :3] + (1 - self.premultiplied[..., 3:]) * (below + np.float32(BLACK)) - BLACK

    def _light(self, t: int, points: Points) -> Colours:
        light, shade = (self.patch.at(self.at(name, t).astype(np.float32), points) for name in ("light", "shadow"))
        return light + cv2.merge([shade] * 3)
