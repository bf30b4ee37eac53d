"""The light on surfaces, and the shadows that objects cast on the ground."""

from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from pipeline.sample_world.canvas import Colour, Texture
from pipeline.sample_world.labels import ROAD
from pipeline.sample_world.scene import Panel, Place, lying

_SHADE = (0.78, 0.81, 0.87)  # how much of the light remains in the shadow of houses
_ABOVE_GROUND = 0.01  # height of shadows, in metres
_OVERLAP_METRES = 0.4  # shadows of neighbouring houses overlap by twice this, so that there is no gap


@dataclass(frozen=True)
class Light:
    """The colours of a surface are multiplied by one of these tints, which depends on where it faces."""

    to_right: Colour
    to_left: Colour
    to_camera: Colour
    up: Colour
    shadow: tuple[float, float]
    """The shadow of a post one metre high: metres to the right and forward."""
    has_shadows: bool = True
    """False if clouds or houses hide the sun."""

    def at(self, x: float) -> Light:
        """Returns the light on objects that stand at x. On one side of the street, the houses hide the sun."""
        if not self.has_shadows or x * self.shadow[0] > 0:
            return self
        tints: dict[str, Any] = {
            name: tinted(getattr(self, name), _SHADE) for name in ("to_right", "to_left", "to_camera", "up")
        }
        return replace(self, has_shadows=False, **tints)

    def beside(self, x: float) -> Colour:
        """Returns the light on a wall along the street that faces its middle."""
        return self.to_right if x < 0 else self.to_left

    def shadow_of_wall(self, x: float, near: float, far: float, height: float) -> list[Panel]:
        """Returns the shadow of a wall along the street, if it falls into the street."""
        right, forward = self.shadow
        start, end = near - _OVERLAP_METRES, far + _OVERLAP_METRES
        if right < 0:
            start, end = end, start
        place = (0, 0, end - start), (right * height, 0, forward * height), (x, _ABOVE_GROUND, start)
        return [] if x * right > 0 else self._shadow(place, "edge")

    def shadow_of_post(
        self, x: float, z: float, width: float, top: float, bottom: float = 0, texture: str = "box"
    ) -> list[Panel]:
        """Returns the shadow of something upright that is `width` wide and reaches from height `bottom` to `top`."""
        right, forward = self.shadow
        # so that the shadow is `width` wide, at a right angle to its direction
        aside = width / np.hypot(right, forward)
        start_x, start_z = x + right * bottom, z + forward * bottom  # where the shadow of the lower end falls
        corner = (start_x + forward * aside / 2, _ABOVE_GROUND, start_z - right * aside / 2)
        down = (right * (top - bottom), 0, forward * (top - bottom))
        return self._shadow(((-forward * aside, 0, right * aside), down, corner), texture)

    def shadow_of_crown(self, x: float, z: float, middle: float, size: float) -> list[Panel]:
        """Returns the shadow of a ball of leaves, which is a stretched disc.

        `middle` is the height of its centre, `size` its diameter.
        """
        reach = np.hypot(*self.shadow)
        half = size / 2 * (np.hypot(1, reach) / reach)
        return self.shadow_of_post(x, z, size, middle + half, middle - half, "crown")

    def shadow_of_car(self, width: float, length: float, height: float) -> list[Panel]:
        """Returns the shadow of a car that stands between z = 0 and `length`, centred on x = 0."""
        right, forward = self.shadow[0] * height, self.shadow[1] * height
        place = lying(min(0, right) - width / 2, max(0, right) + width / 2, 0, length + forward, _ABOVE_GROUND)
        return self._shadow(place, "box")

    def _shadow(self, place: Place, texture: str) -> list[Panel]:
        return [Panel(place, f"shadow.{texture}", ROAD, is_shadow=True)] if self.has_shadows else []


def shadow_under(half_width: float, near: float, far: float, x: float = 0) -> Panel:
    """Returns the dark place under an object, which the light of the sky does not reach. It also exists without sun."""
    return Panel(
        lying(x - half_width, x + half_width, near, far, _ABOVE_GROUND), "shadow.contact", ROAD, is_shadow=True
    )


def tinted(colour: Colour, by: Colour) -> Colour:
    return tuple(a * b for a, b in zip(colour, by, strict=True))


def draw_textures(crown: Texture, darkness: float) -> dict[str, Texture]:
    """Returns the textures of the shadows by name.

    Alpha is the share of the light that a shadow takes away: up to `darkness` where the sun does not reach.
    """
    across, down = np.linspace(-1, 1, 64), np.linspace(0, 1, 64)[:, None]
    squares = across**2
    rise = np.clip((1 - np.abs(across)) / 0.2, 0, 1)  # 0 at both borders, and 1 from a tenth of the width inwards
    shadows = {
        "contact": 0.8 * np.minimum(2.2 * np.outer(1 - squares, 1 - squares), 1),
        "edge": np.tile(darkness * np.clip((1 - down) / 0.04, 0, 1), 64),
        "box": darkness * np.outer(rise, rise),
        "crown": darkness / 255 * crown[..., 3],
    }
    only_alpha = (0, 0, 0, 1, 0)  # of the channels red, green, blue, alpha and label
    return {
        f"shadow.{name}": (np.rint(255 * alpha)[..., None] * only_alpha).astype(np.uint8)
        for name, alpha in shadows.items()
    }
