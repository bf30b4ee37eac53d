"""Houses, 12 metres wide, with one to five floors above the ground floor. All sizes are in metres."""

from dataclasses import dataclass

import numpy as np

from pipeline.sample_world.canvas import Canvas, Colour, Texture, mix, noise, shuffled
from pipeline.sample_world.labels import BUILDING, DOOR, ROOF, SHOP_SIGN, WINDOW
from pipeline.sample_world.light import Light
from pipeline.sample_world.scene import Panel, facing, wall_placement

WIDTH = 12
_GROUND_FLOOR = 3.9
"""In metres: the height of the ground floor."""
_FLOOR = 3.15
"""In metres: the height of each floor above it."""
_WALLS: list[Colour] = [(206, 108, 80), (226, 178, 92), (222, 206, 172), (216, 150, 138)]
_WALLS += [(142, 178, 196), (164, 188, 146), (170, 82, 64), (216, 214, 208)]
_ACCENTS: list[Colour] = [(156, 44, 42), (36, 96, 84), (44, 72, 128), (206, 140, 44), (104, 60, 88), (58, 116, 140)]
_WHITE, _BLACK = (255, 255, 255), (0, 0, 0)


@dataclass(frozen=True)
class Style:
    columns: int
    """Number of windows beside each other."""
    window: tuple[float, float]
    """Width and height of a window."""
    shop: bool
    """True: there is a shop on the ground floor. False: there is a door, and the windows have shutters."""


STYLES = (
    Style(3, (1.5, 1.5), False),
    Style(4, (1.1, 1.7), False),
    Style(4, (1.5, 1.9), True),
    Style(5, (1.1, 1.9), True),
    Style(6, (0.9, 1.8), True),
)
"""The first style is for houses with one floor above the ground floor, the last one for five."""


def house_panels(x: float, near: float, floors: int, light: Light) -> list[Panel]:
    """Returns a house whose front stands at `x`, along the street from z = `near`.

    `floors` does not count the ground floor.
    """
    side = 1 if x > 0 else -1  # of the street: right or left
    height, far = _GROUND_FLOOR + floors * _FLOOR, near + WIDTH
    lit, middle = light.beside(x), x + side * 5.5
    along, _, (_, _, start) = wall_placement(x, 0, near, far, height)
    roof = (along, (-1.3 * side, -2.2, 0), (x + 1.3 * side, height + 2.2, start))
    return [
        Panel(wall_placement(x, 0, near, far, height), f"front.{floors}", BUILDING, lit),
        Panel(facing(middle, 0, near, 11, height), f"blind.{floors}", BUILDING, light.to_camera),
        Panel(wall_placement(x - 0.2 * side, height - 0.35, near, far, 0.6), "cornice", BUILDING, lit),
        Panel(roof, "roof", ROOF, lit),
        Panel(
            facing(middle, height, near, 11, 2.2), "gable.right" if side > 0 else "gable.left", ROOF, light.to_camera
        ),
        Panel(facing(middle - side * 2.5, height + 2, near + 3, 1.1, 1.5), "chimney", ROOF, light.to_camera),
        *light.shadow_of_wall(x, near, far, height),
    ]


def draw_textures(rng: np.random.Generator) -> dict[str, Texture]:
    painted = _draw_roofs(rng)
    for floors, wall, accent in zip(
        range(1, len(STYLES) + 1), shuffled(rng, _WALLS), shuffled(rng, _ACCENTS), strict=False
    ):
        painted |= {
            f"front.{floors}": _draw_front(rng, floors, wall, accent),
            f"blind.{floors}": _draw_side_wall(rng, floors, wall),
        }
    return painted


def _draw_front(rng: np.random.Generator, floors: int, wall: Colour, accent: Colour) -> Texture:
    style = STYLES[floors - 1]
    shutters = None if style.shop else accent
    canvas = Canvas(WIDTH, _GROUND_FLOOR + floors * _FLOOR, (512, 512), wall)
    canvas.shade(1 + 0.03 * noise(rng, 512, 512, 1.2))
    places = (np.arange(style.columns) + 0.5) * WIDTH / style.columns  # centres of the windows
    for floor in range(floors):
        bottom = _GROUND_FLOOR + floor * _FLOOR
        canvas.rectangle(0, bottom - 0.2, WIDTH, bottom - 0.12, mix(wall, _BLACK, 0.35))
        canvas.rectangle(0, bottom - 0.12, WIDTH, bottom + 0.1, mix(wall, _WHITE, 0.6))
        for x in places:
            _draw_window(canvas, x, bottom + 0.75, style.window, wall, shutters)
    if style.shop:
        _draw_shop(canvas, accent)
    else:
        canvas.rectangle(0, 0, WIDTH, 0.8, mix(wall, (120, 114, 108), 0.7))
        _draw_door(canvas, places[1], wall, accent)
        for x in np.delete(places, 1):
            _draw_window(canvas, x, 1.25, style.window, wall, shutters)
    return canvas.texture()


def _draw_side_wall(rng: np.random.Generator, floors: int, wall: Colour) -> Texture:
    """Draws the side wall, with two columns of small windows."""
    canvas = Canvas(WIDTH, _GROUND_FLOOR + floors * _FLOOR, (128, 256), mix(wall, (146, 134, 122), 0.25))
    canvas.shade(1 + 0.04 * noise(rng, 256, 128, 1.2))
    for floor in range(floors):
        for x in (2, 10):
            _draw_window(canvas, x, _GROUND_FLOOR + floor * _FLOOR + 0.9, (0.8, 1.25), wall, None)
    return canvas.texture()


def _draw_window(
    canvas: Canvas, x: float, bottom: float, size: tuple[float, float], wall: Colour, shutters: Colour | None
) -> None:
    """Draws a window centred on `x`. `shutters` is their colour; None = no shutters."""
    half, top, frame = size[0] / 2, bottom + size[1], mix(wall, _WHITE, 0.75)
    if shutters:
        canvas.rectangle(x - half - 0.65, bottom - 0.05, x + half + 0.65, top + 0.05, shutters)
        for slat in np.arange(bottom + 0.1, top - 0.05, 0.2):
            canvas.rectangle(x - half - 0.6, slat, x + half + 0.6, slat + 0.06, mix(shutters, _BLACK, 0.3))
    canvas.rectangle(x - half - 0.12, bottom - 0.22, x + half + 0.2, bottom, mix(wall, _BLACK, 0.4))
    canvas.rectangle(x - half - 0.14, bottom - 0.1, x + half + 0.14, top + 0.14, frame)
    canvas.rectangle(x - half, bottom, x + half, top, (62, 82, 104), WINDOW)
    canvas.polygon([(x - half, top - 0.9), (x + half, top - 0.3), (x + half, top), (x - half, top)], (142, 172, 196))
    canvas.rectangle(x - 0.035, bottom, x + 0.035, top, frame)
    canvas.rectangle(x - half, top - 0.6, x + half, top - 0.53, frame)
    canvas.rectangle(x - half - 0.2, bottom - 0.16, x + half + 0.2, bottom - 0.04, mix(frame, _WHITE, 0.4))


def _draw_door(canvas: Canvas, x: float, wall: Colour, accent: Colour) -> None:
    canvas.rectangle(x - 0.8, 0, x + 0.8, 2.95, mix(wall, _WHITE, 0.75))
    canvas.rectangle(x - 0.62, 0.1, x + 0.62, 2.8, accent, DOOR)
    canvas.rectangle(x - 0.5, 2.3, x + 0.5, 2.7, (122, 146, 166))
    for bottom, top in ((0.4, 1.1), (1.3, 2.1)):
        canvas.rectangle(x - 0.48, bottom, x - 0.08, top, mix(accent, _BLACK, 0.3))
        canvas.rectangle(x + 0.08, bottom, x + 0.48, top, mix(accent, _BLACK, 0.3))


def _draw_shop(canvas: Canvas, accent: Colour) -> None:
    """Draws a sign over four panes, of which the second is the door."""
    canvas.rectangle(0, 0, WIDTH, 3.7, mix(accent, (40, 36, 34), 0.5))
    canvas.rectangle(0.3, 2.95, WIDTH - 0.3, 3.6, accent, SHOP_SIGN)
    for letter in np.arange(3.4, 8.4, 0.42):
        canvas.rectangle(letter, 3.1, letter + 0.27, 3.45, (244, 236, 216))
    for left, bottom, label in ((0.4, 0.55, WINDOW), (3.25, 0.1, DOOR), (6.1, 0.55, WINDOW), (8.95, 0.55, WINDOW)):
        canvas.rectangle(left, bottom, left + 2.5, 2.75, (92, 118, 138), label)
        canvas.rectangle(left + 0.2, bottom, left + 2.3, 1.2, (226, 190, 132))
        canvas.polygon([(left, 1.3), (left + 1.2, 2.75), (left + 0.3, 2.75), (left, 2.3)], (188, 208, 220))


def _draw_roofs(rng: np.random.Generator) -> dict[str, Texture]:
    roof = Canvas(WIDTH, 2.5, (256, 64), (172, 88, 64))
    for row in range(8):
        roof.rectangle(0, row * 0.31, WIDTH, row * 0.31 + 0.07, (128, 64, 50))
    roof.shade(1 + 0.06 * noise(rng, 64, 256, 0.5))
    for x in (3, 9):
        roof.rectangle(x - 0.45, 0.7, x + 0.45, 1.8, (74, 62, 58))
        roof.rectangle(x - 0.36, 0.78, x + 0.36, 1.72, (122, 152, 180), WINDOW)
    cornice = Canvas(WIDTH, 0.6, (256, 16), (220, 212, 198))
    for bracket in np.arange(0.1, WIDTH, 0.5):
        cornice.rectangle(bracket, 0, bracket + 0.2, 0.3, (160, 150, 138))
    cornice.rectangle(0, 0.45, WIDTH, 0.6, (128, 104, 92))
    chimney = Canvas(1.1, 1.5, (32, 64), (164, 92, 72))
    for row in range(12):
        chimney.rectangle(0, row * 0.125, 1.1, row * 0.125 + 0.03, (136, 96, 84))
    chimney.rectangle(0, 1.38, 1.1, 1.5, (92, 78, 72))
    gable = Canvas(11, 2.2, (128, 32))
    gable.polygon([(0, 0), (11, 0), (11, 2.2), (1.3, 2.2)], (150, 80, 60))
    painted = {"roof": roof, "cornice": cornice, "chimney": chimney, "gable.right": gable}
    return {name: canvas.texture() for name, canvas in painted.items()} | {"gable.left": gable.texture()[:, ::-1]}
