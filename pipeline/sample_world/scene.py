"""The street as flat textured rectangles ("panels"), and the camera that drives through it.

World axes in metres: x right, y up, z forward along the street. Time counts frames.
"""

from collections.abc import Sequence
from dataclasses import dataclass, fields

import numpy as np
from jaxtyping import Float

from pipeline.sample_world.atlas import Atlas
from pipeline.sample_world.canvas import Colour

CAMERA_METRES = 1.6
"""Height of the camera above the road."""
_SHAKE = np.array([0.06, 0.02, 0.006, 0.0025])
"""How far the camera shakes in x and y (metres), yaw and pitch (radians)."""

Vector = tuple[float, float, float]
Place = tuple[Vector, Vector, Vector]
"""Where a texture lies: its edge from left to right, its edge from top to bottom, and its top left corner."""


def facing(x: float, bottom: float, z: float, width: float, height: float) -> Place:
    """Returns the place of an upright texture that faces the camera, centred on x."""
    return (width, 0, 0), (0, -height, 0), (x - width / 2, bottom + height, z)


def wall_placement(x: float, bottom: float, near: float, far: float, height: float) -> Place:
    """Returns the place of an upright texture along the left (x < 0) or right side of the street.

    It reaches from z = `near` to `far`, and faces the middle.
    """
    start, length = (near, far - near) if x < 0 else (far, near - far)
    return (0, 0, length), (0, -height, 0), (x, bottom + height, start)


def lying(left: float, right: float, near: float, far: float, y: float) -> Place:
    """Returns the place of a texture that lies at height `y` and faces up. Its upper edge is the far one."""
    return (right - left, 0, 0), (0, 0, near - far), (left, y, far)


@dataclass(frozen=True)
class Panel:
    """A textured rectangle, seen only from the side where the texture is not mirrored."""

    place: Place
    """Relative to the object that the panel belongs to."""
    texture: str
    """Name of the texture in the atlas."""
    label: int
    """Id in the palette `sample_street`."""
    tint: tuple[float, ...] = (1, 1, 1)
    """Light: the colours (RGB) are multiplied by this."""
    swing: float = 0
    """How far it swings forwards and backwards, in radians, as a leg does."""
    pivot: float = 0
    """Height of the joint about which it swings, in metres."""
    is_shadow: bool = False
    """A shadow is not seen itself, but darkens the ground."""


@dataclass(frozen=True)
class Prop:
    """Panels that move together.

    In frame t, their position is start + velocity * t + amplitude * sin(rate * t + phase), in metres.
    """

    panels: Sequence[Panel]
    start: Vector = (0, 0, 0)
    velocity: Vector = (0, 0, 0)
    amplitude: Vector = (0, 0, 0)
    rate: float = 0
    phase: float = 0
    instance: int = 0
    """Id in the instance map; 0 = none."""
    far_away: bool = False
    """Infinitely far away: keeps its distance from the camera."""


@dataclass(frozen=True)
class Camera:
    """Drives along the street and shakes a little."""

    x: float
    """Metres to the right of the middle of the street."""
    speed: float
    """Metres per frame."""
    shake: Float[np.ndarray, "4 2"]
    """Rate (radians per frame) and phase of the camera shake in x, y, yaw and pitch."""

    def position(self, time: int) -> Float[np.ndarray, "3"]:
        x, y, _, _ = self._shake_at(time)
        return np.array([self.x + x, CAMERA_METRES + y, self.speed * time])

    def matrix(self, time: int, width: int, height: int) -> Float[np.ndarray, "3 3"]:
        """Returns the matrix that turns a vector from the camera to a point into (u z, v z, z).

        (u, v) is the point's pixel, and z its depth.
        """
        _, _, yaw, pitch = self._shake_at(time)
        forward = (np.sin(yaw) * np.cos(pitch), np.sin(pitch), np.cos(yaw) * np.cos(pitch))
        down = (np.sin(yaw) * np.sin(pitch), -np.cos(pitch), np.cos(yaw) * np.sin(pitch))
        return intrinsics(width, height) @ np.array([(np.cos(yaw), 0, -np.sin(yaw)), down, forward])

    def _shake_at(self, time: int) -> Float[np.ndarray, "4"]:
        return _SHAKE * np.sin(self.shake[:, 0] * time + self.shake[:, 1])


def intrinsics(width: int, height: int) -> Float[np.ndarray, "3 3"]:
    """Returns the camera's intrinsic matrix.

    Pixel centres lie at integers; the horizon is a little above the middle.
    """
    focal = 0.75 * max(width, height)
    return np.array([[focal, 0, (width - 1) / 2], [0, focal, 0.47 * (height - 1)], [0, 0, 1]])


class World:
    """All panels of a street, as arrays, so that NumPy can move them all at once."""

    def __init__(self, props: Sequence[Prop], camera: Camera, atlas: Atlas, haze: Colour) -> None:
        self.camera, self.atlas, self.haze = camera, atlas, haze
        panels = [panel for prop in props for panel in prop.panels]
        props_of_panels = [prop for prop in props for _ in prop.panels]
        self.panels = _fields_as_arrays(props_of_panels) | _fields_as_arrays(panels)
        """The fields of Prop and of Panel by name. Each is an array with one entry for each panel."""
        self.panels["texture"] = np.array([atlas.names.index(panel.texture) for panel in panels])

    def to_image(self, time: int, width: int, height: int) -> Float[np.ndarray, "panels 3 3"]:
        """Returns for each panel, the matrix from a point (s, t, 1) of its texture to (u z, v z, z).

        s and t go from 0 to 1 between the edges of the texture. (u, v) is the pixel that shows the point, and z its
        depth in metres.
        """
        panels, position = self.panels, self.camera.position(time)
        wave = np.sin(panels["rate"] * time + panels["phase"])[:, None]
        angle, pivot = panels["swing"][:, None] * wave, panels["pivot"][:, None] * (0, 0, 1)
        x, y, z = panels["place"].transpose(2, 0, 1)
        y = y - pivot
        # a panel swings around an axis along x, at the height of its pivot
        turned_y = z * np.sin(angle) + y * np.cos(angle) + pivot
        turned_z = z * np.cos(angle) - y * np.sin(angle)
        turned = np.stack([x, turned_y, turned_z], axis=1)
        moved = panels["start"] + panels["velocity"] * time + panels["amplitude"] * wave - position
        turned[:, :, 2] += np.where(panels["far_away"][:, None], 0, moved)
        return self.camera.matrix(time, width, height) @ turned


def _fields_as_arrays(items: Sequence[Prop] | Sequence[Panel]) -> dict[str, np.ndarray]:
    """Returns each field of the items as an array."""
    names = [field.name for field in fields(items[0]) if field.name != "panels"]
    return {name: np.array([getattr(item, name) for item in items]) for name in names}
