"""Splits the reference of a person into layers, and fills what each layer hides of those behind it.

All lengths are in shoulder widths.
"""

from dataclasses import dataclass

import cv2
import numpy as np
import scipy  # loads ndimage on first use, which is slow

from pipeline.io.images.pixels import Picture
from pipeline.io.keypoints import EYES, FACE, MIDDLE_OF_HIPS, NECK, NOSE, SHOULDERS
from pipeline.maps.conditions.reference import NEUTRAL
from pipeline.preprocessing.keypoint_warp import geometry, hands
from pipeline.preprocessing.keypoint_warp.geometry import Colour, Layer, Points, as_xy, hull, is_same_colour, polygon
from pipeline.preprocessing.keypoint_warp.keypoints import ARMS, HANDS, HEAD, LEGS, LEGS_AND_TOES, body_size, has_all
from pipeline.preprocessing.keypoint_warp.limbs import BoneStrip
from pipeline.preprocessing.keypoint_warp.outline import find_outline, with_fitted_wrists
from pipeline.vision.boxes import Box
from pipeline.vision.inpainting import smooth_fill, textured_fill
from pipeline.vision.masks import Area, Colours, dilated, distance_to, eroded, grown
from pipeline.vision.warping import sample_at

ARM_RADII, LEG_RADII = (0.17, 0.14, 0.09), (0.27, 0.19, 0.13, 0.1)
"""The usual radius at each joint."""
MIN_HALF_WIDTH, MAX_HALF_WIDTH = 0.36, 0.75
USUAL_HALF_WIDTHS = 0.48, 0.43
"""From the trunk's axis to its sides. The usual values, at neck and hips, hold where an arm hides a side."""
HEAD_RADIUS, NECK_RADIUS = 0.3, 0.17
COLLAR, ARMPITS = -0.1, 0.35
"""How far they are below the neck."""
MARGIN = 0.04
"""This much more is removed around the person and the limbs, so that no ghost of their edges remains."""
SIDE = 0.15
"""An arm that hangs down hides this much of the trunk."""
SKIN_TINT = 0.5
"""Near a hand, a colour with this share of the skin's tint is taken for its motion blur."""
MAX_GAP_SHARE = 0.05
"""If more of the arms' bones has the background's colour, that colour does not mark gaps."""
CHEEKS, CHEEK_LEVELS = [2, 28, 14, 33], np.array([1, 1.5])
"""Landmarks. Without them, the cheeks are at these multiples of the way from the eyes to the nose, below sunglasses."""


@dataclass(frozen=True)
class TrunkGrid:
    """The position of each pixel relative to the trunk's axis, which runs from the neck to the hips."""

    down: np.ndarray
    aside: np.ndarray
    is_central: Area
    """So near the axis that even the narrowest trunk covers it."""
    length: float
    end: float
    """Where the legs take over. Without legs, the trunk reaches the frame's border."""

    @property
    def beside_axis(self) -> Area:
        return (self.down > 0) & (self.down < self.length)


class BodyLayers:
    def __init__(self, rgb: Picture, points: Points, *, fills_texture: bool) -> None:
        """With `fills_texture`, the background is filled with patches. That is sharper, but takes a second."""
        self.size, self.box = body_size(points), Box(0, 0, *rgb.shape[1::-1])
        self._colours, self._person = rgb.astype(np.float32), find_outline(rgb, points)
        self.points = points = with_fitted_wrists(points, self._person)
        self.skin = self._skin_colour()
        to_hands, on_skin = self._hand_areas()
        only_hands = (to_hands == 0) | on_skin
        on_hands = (to_hands < hands.MARGIN) | grown(on_skin, self._pixels(MARGIN))
        self.hands = [hands.Hand.cut_out(self._colours, points, side, self._person & only_hands) for side in (0, 1)]
        is_background = ~grown(self._person | on_hands, self._pixels(MARGIN))
        background = smooth_fill(self._colours, is_background)
        like_background = is_same_colour(self._colours, background)
        hidden = [on_hands | self._forearm_area(), to_hands < MARGIN]
        outline = self._arm_outline(like_background)
        right, left = (self._cut_out(points[arm], ARM_RADII, outline, hidden) for arm in ARMS)
        self.arms = [_with_stand_ins(right, left), _with_stand_ins(left, right)]
        on_arms, like_forearms = self._arm_areas([right, left])
        on_arms |= on_hands
        has_legs = has_all(points[np.ravel(LEGS)])
        self.legs = [
            self._cut_out(points[leg], LEG_RADII, self._person, [on_arms] * 3) if has_legs else []
            for leg in LEGS_AND_TOES
        ]

        if fills_texture:
            background = textured_fill(self._colours, ~is_background, is_background)
        self.background = _with_coverage(background, is_background | fills_texture)  # a network blurs uncovered parts
        self.reference = np.dstack([rgb, cv2.blur(~is_background * np.uint8(255), (5, 5))])
        """RGB, and a matte of the person with a margin."""

        self._grid = self._trunk_grid()
        visible, whole = self._trunk_areas(on_arms, on_hands, like_background)
        may_be_cloth = self._person & ~on_hands & ~grown(like_background, 2)
        self.trunk = self._filled_trunk(visible & ~like_forearms, whole, may_be_cloth)
        self.trunk_opacity = cv2.GaussianBlur(whole.astype(np.float32), (0, 0), 1)
        self.lower_mattes = self._lower_mattes(on_arms)
        del self._colours, self._person, self._grid  # a data loader keeps dozens of references

    def _pixels(self, length: float) -> int:
        return max(1, round(length * self.size))

    def _opened(self, area: Area) -> Area:
        """Removes the parts that are thinner than twice the margin."""
        return dilated(eroded(area.astype(np.uint8), self._pixels(MARGIN)), self._pixels(MARGIN)) > 0

    def _lower_mattes(self, on_arms: Area) -> np.ndarray:
        """Returns two mattes: the person below the hips, and all that the arms do not hide there."""
        visible = ~on_arms & (self._grid.down > self._grid.length)
        areas = np.dstack([self._person & visible, ~grown(~visible, self._pixels(MARGIN))])
        return cv2.GaussianBlur(areas * np.uint8(255), (0, 0), 1)

    def _skin_colour(self) -> Colour:
        """Returns the mean of the median colours of the face and of each hand that resembles it."""
        eyes = self.points[list(EYES)]
        below_eyes = np.add.outer(eyes, CHEEK_LEVELS * (self.points[NOSE] - eyes.mean())).ravel()
        face = self.points[FACE][CHEEKS] if has_all(self.points[FACE]) else below_eyes
        parts = [face, *(self.points[hand][hands.PALM] for hand in HANDS)]
        areas = [(polygon(hull(part), self.box) > 0.5) & self._person for part in parts if has_all(part)]
        colours = [np.median(self._colours[area], axis=0) for area in areas if area.any()]
        if not colours:
            return np.full(3, NEUTRAL, np.float32)
        return np.mean([colours[0], *(colour for colour in colours[1:] if _has_tint(colour, colours[0]))], axis=0)

    def _head_area(self) -> Area:
        """Returns roughly where head and neck are."""
        head = self.points[HEAD][np.isfinite(self.points[HEAD])]
        ends = {HEAD_RADIUS: head.mean() if len(head) else self.points[NECK], NECK_RADIUS: self.points[NECK]}
        circles = [centre + radius * self.size * geometry.CIRCLE for radius, centre in ends.items()]
        return polygon(hull(np.concatenate(circles)), self.box) > 0.5

    def _hand_areas(self) -> tuple[np.ndarray, Area]:
        """Returns the distance to the hands, and the skin near them, which the keypoints of a blurred hand miss."""
        shapes = [hull(hands.hand_points(self.points, side, self.size)) for side in (0, 1)]
        distance = distance_to(polygon(shapes[0], self.box) + polygon(shapes[1], self.box) > 0) / self.size
        is_skin = _has_tint(self._colours, self.skin) & (distance < 2 * hands.MARGIN)
        return distance, is_skin & ~self._head_area()

    def _forearm_area(self) -> Area:
        """Returns where the forearms may hide an upper arm. That leaves out the elbows."""
        area = np.zeros(self._person.shape, np.uint8)
        for elbow, wrist in (self.points[arm[1:]] for arm in ARMS):
            ends = as_xy(np.array([(elbow + wrist) / 2, wrist])).astype(np.int32)
            cv2.polylines(area, [ends], False, 1, self._pixels(2 * ARM_RADII[1]))
        return area > 0

    def _arm_outline(self, like_background: Area) -> Area:
        """Returns the person without the gaps beside the arms, unless the arms have the background's colour."""
        solid = self._without_gaps(like_background)
        bones = np.zeros(solid.shape, np.uint8)
        cv2.polylines(bones, [as_xy(self.points[arm]).astype(np.int32) for arm in ARMS], False, 1)
        on_bones = self._person & (bones > 0)
        return solid if (on_bones & ~solid).sum() < MAX_GAP_SHARE * on_bones.sum() else self._person

    def _cut_out(self, joints: Points, radii: tuple[float, ...], outline: Area, hidden: list[Area]) -> list[BoneStrip]:
        """Returns the bones of a limb, up to the first missing joint. `hidden`: what covers each of them."""
        bones: list[BoneStrip] = []
        for n in range(np.isfinite(joints).cumprod().sum() - 1):
            size = max(self.size, bones[-1].last_radius / radii[n]) if bones else self.size  # a thick limb stays thick
            usual = radii[n] * size, radii[n + 1] * size
            fallback = bones[-1].last_colour if bones else self.skin
            bones.append(BoneStrip.cut_out(self._colours, joints[n : n + 2], usual, outline, hidden[n], fallback))
        return bones

    def _arm_areas(self, arms: list[list[BoneStrip]]) -> tuple[Area, Area]:
        """Returns what the arms cover below the shoulders, and what has the forearms' colour beside them.

        In front of the trunk, an arm has no outline, so it may be thicker than its bones.
        """
        covered, similar = np.zeros_like(self._person), np.zeros_like(self._person)
        for bones, arm in zip(arms, ARMS, strict=True):
            for n, bone in enumerate(bones):
                joints = self.points[arm[n : n + 2]]
                if part := geometry.part_around(joints, bone.margin + SIDE * self.size, self.box):
                    colours, distance, along = bone.drawn(joints, 1.0, part)
                    distance = np.where((along > 0) | (n > 0), distance / self.size, np.inf)
                    covered[part.slices] |= distance < MARGIN
                    is_similar = is_same_colour(self._colours[part.slices], colours) & (distance < 3 * MARGIN)
                    similar[part.slices] |= is_similar & (n > 0)
        return covered, grown(similar, self._pixels(MARGIN / 2))

    def _trunk_grid(self) -> TrunkGrid:
        neck, hips = self.points[[NECK, MIDDLE_OF_HIPS]]
        to_local = np.complex64(np.exp(-1j * np.angle(hips - neck)) / self.size)
        local = (geometry.pixels(self.box) - np.complex64(neck)) * to_local
        length = abs(hips - neck) / self.size
        end = length + (LEG_RADII[0] if all(self.legs) else np.inf)
        right, left = self.points[list(SHOULDERS)]
        is_central = np.abs(local.imag) < MIN_HALF_WIDTH * abs(left - right) / self.size
        return TrunkGrid(local.real, np.abs(local.imag), is_central, length, end)

    def _trunk_areas(self, on_arms: Area, on_hands: Area, like_background: Area) -> tuple[Area, Area]:
        """Returns the visible part of trunk and head, and their whole area, which continues behind the arms."""
        grid = self._grid
        gaps = like_background & ~grid.is_central & (grid.down > ARMPITS)  # the outline includes those beside the arms
        solid = self._without_gaps(gaps)
        uncovered = self._uncovered_trunk(on_arms, excluded=gaps | on_hands)
        core = grid.is_central & (grid.beside_axis | (self._person & (grid.down > 0) & (grid.down < grid.end)))
        lower = self._lower_trunk(core | (uncovered & (grid.down > ARMPITS)), gaps, solid)
        upper = self._opened(solid & self._shoulders_and_covered_head(on_arms))
        whole = self._smooth_sides(scipy.ndimage.binary_fill_holes(uncovered | core | lower | upper))
        return self._visible_trunk(whole, uncovered, on_arms, gaps), whole

    def _without_gaps(self, gaps: Area) -> Area:
        """Returns the person without the upright gaps. A horizontal stripe in the background's colour is no gap."""
        upright = np.ones((self._pixels(SIDE), 1), np.uint8)
        return self._person & (cv2.morphologyEx(gaps.astype(np.uint8), cv2.MORPH_OPEN, upright) == 0)

    def _shoulder_area(self) -> Area:
        """Returns a disc around each shoulder, as wide as the arm. The trunk keeps these when the arms move."""
        area = np.zeros_like(self._person)
        for shoulder, (upper_arm, _) in zip(self.points[list(SHOULDERS)], self.arms, strict=True):
            area |= np.abs(geometry.pixels(self.box) - shoulder) < upper_arm.first_radius
        return area

    def _uncovered_trunk(self, on_arms: Area, excluded: Area) -> Area:
        """Returns what remains of the person without the limbs."""
        grid = self._grid
        too_far = grid.beside_axis & (grid.aside > MAX_HALF_WIDTH)
        is_arm = (on_arms | too_far) & ~self._shoulder_area()
        return self._opened(self._person & ~is_arm & ~excluded & (grid.down < grid.end))

    def _lower_trunk(self, known: Area, gaps: Area, solid: Area) -> Area:
        """Continues the known trunk behind the arms. It is taken to be convex, and at least as wide as usual."""
        grid = self._grid
        usual = grid.beside_axis & (grid.aside < np.interp(grid.down, (0, grid.length), USUAL_HALF_WIDTHS))
        convex = geometry.convex_area(known | (usual & self._person & ~gaps))
        below_hips = np.maximum.accumulate(convex & (grid.down > grid.length), axis=0)  # hands hang beside the hips
        inner = self._opened((convex | (below_hips & (grid.down < grid.end))) & solid)
        # It takes back the margin of the arms, but not across a gap.
        return np.asarray(scipy.ndimage.binary_dilation(inner, iterations=self._pixels(MARGIN), mask=solid))

    def _shoulders_and_covered_head(self, on_arms: Area) -> Area:
        grid = self._grid
        collar = (grid.down > COLLAR) & (grid.down < 0) & (grid.aside < USUAL_HALF_WIDTHS[0])
        return self._shoulder_area() | (on_arms & (self._head_area() | collar))

    def _smooth_sides(self, trunk: Area) -> Area:
        """Removes the steps that the arms leave in the outline below the chest."""
        grid = self._grid
        smooth = cv2.blur(trunk.astype(np.float32), (3, self._pixels(3 * SIDE) | 1)) > 0.7
        return np.where((grid.down > 2 * ARMPITS) & (grid.down < grid.end - 1.5 * SIDE), smooth, trunk)

    def _visible_trunk(self, whole: Area, uncovered: Area, on_arms: Area, gaps: Area) -> Area:
        """Returns the pixels that surely show the trunk, and neither an arm nor the background."""
        depth = distance_to(~whole) / self.size
        interior = ~on_arms & (depth > 2 * MARGIN)
        beside_gaps = grown(gaps, 2) & (depth < SIDE)
        return (uncovered | interior) & ~beside_gaps & (eroded(self._person.astype(np.uint8), 1) > 0)

    def _filled_trunk(self, visible: Area, whole: Area, may_be_cloth: Area) -> Layer:
        """Fills the clothes only from clothes, so that no skin spreads over them. Patches would repeat their prints."""
        colours, is_clothed = self._colours, self._grid.down > COLLAR
        clothes = smooth_fill(colours, visible & is_clothed)
        # A sleeve of the same cloth can stand in for the side of the trunk that it hides.
        is_side = whole & is_clothed & (distance_to(~whole) < SIDE * self.size)
        visible = visible | (is_side & may_be_cloth & is_same_colour(colours, clothes, self._pixels(SIDE)))
        # Clothes are roughly symmetric.
        neck, hips = self.points[[NECK, MIDDLE_OF_HIPS]]
        mirror = as_xy(neck + (geometry.pixels(self.box) - neck).conj() * np.exp(2j * np.angle(hips - neck)))
        is_known = (visible & is_clothed).astype(np.float32)
        in_mirror = cv2.blur(eroded(sample_at(is_known, mirror), 2), (5, 5))
        clothes = smooth_fill(
            np.where(visible[..., None], colours, sample_at(colours, mirror)),
            np.maximum(is_known, in_mirror * ~visible),
        )
        return _with_coverage(np.where(is_clothed[..., None], clothes, smooth_fill(colours, visible)), visible)


def _has_tint(colours: np.ndarray, skin: Colour) -> np.ndarray:
    tint = skin - skin.mean()
    return np.asarray(colours @ tint > SKIN_TINT * (tint @ tint))


def _with_stand_ins(bones: list[BoneStrip], others: list[BoneStrip]) -> list[BoneStrip]:
    """Replaces hidden bones by those of the other side."""
    return [other if other.is_visible and not own.is_visible else own for own, other in zip(bones, others, strict=True)]


def _with_coverage(colours: Colours, known: Area) -> Layer:
    return np.dstack([colours, 255 * cv2.blur(known.astype(np.float32), (3, 3))])
