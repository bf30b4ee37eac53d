"""Cars of four shapes, made of flat panels. All sizes are in metres."""

from dataclasses import dataclass

import numpy as np

from pipeline.sample_world.canvas import Canvas, Colour, Texture, mix, shuffled
from pipeline.sample_world.labels import CAR, CAR_GLASS, CAR_LIGHT, WHEEL
from pipeline.sample_world.light import Light, shadow_under
from pipeline.sample_world.scene import Panel, facing, lying


@dataclass(frozen=True)
class CarShape:
    """The body of a car reaches up to the belt, its cabin from there to the roof."""

    width: float
    length: float
    belt: float
    """Height above the ground."""
    roof: float
    """Height above the ground."""
    cabin_start: float
    """Distance from the rear of the car."""
    cabin_length: float
    rear_slope: float
    """How far the rear window leans forward, from its lower to its upper edge."""
    front_slope: float
    """How far the windscreen leans back."""
    light: tuple[float, float]
    """Width and height of a lamp."""
    glazed: float = 0.94
    """Share of the cabin's side, from its front, that has windows."""


SHAPES = (
    CarShape(
        1.7, 3.6, 0.94, 1.52, cabin_start=0.08, cabin_length=2.6, rear_slope=0.3, front_slope=0.7, light=(0.24, 0.4)
    ),
    CarShape(
        1.8, 4.6, 0.9, 1.4, cabin_start=0.75, cabin_length=2.6, rear_slope=0.7, front_slope=0.8, light=(0.5, 0.18)
    ),
    CarShape(
        1.9, 4.5, 1.06, 1.74, cabin_start=0.1, cabin_length=3.2, rear_slope=0.3, front_slope=0.7, light=(0.34, 0.28)
    ),
    CarShape(
        1.95,
        4.9,
        1.16,
        2.2,
        cabin_start=0.04,
        cabin_length=4.1,
        rear_slope=0.08,
        front_slope=0.8,
        light=(0.18, 0.6),
        glazed=0.4,
    ),
)
_LEAN = 0.16  # how far each side of the cabin leans inwards
_PAINTS: list[Colour] = [(196, 36, 38), (36, 86, 168), (226, 226, 222), (236, 172, 36), (40, 122, 96), (78, 82, 92)]
_GLASS = (44, 56, 70)
_SHINE = (150, 178, 200)


def car_panels(number: int, light: Light, *, oncoming: bool) -> list[Panel]:
    """Returns a car centred on x = 0 whose near end stands at z = 0. `number` is the index of its shape.

    An `oncoming` car shows its front, another one its rear.
    """
    shape = SHAPES[number]
    length, belt, roof = shape.length, shape.belt, shape.roof
    half, height = shape.width / 2, roof - belt
    near, near_slope, far_slope = shape.cabin_start, shape.rear_slope, shape.front_slope
    end, left, right = "rear", "side", "flipped"
    if oncoming:  # measure from the front of the car instead
        near, near_slope, far_slope = length - near - shape.cabin_length, far_slope, near_slope
        end, left, right = "front", right, left
    top, far = half - _LEAN, near + shape.cabin_length
    panels = (  # texture, light and place
        (end, light.to_camera, facing(0, 0, 0, shape.width, belt)),
        (f"body.{left}", light.to_left, ((0, 0, -length), (0, -belt, 0), (-half, belt, length))),
        (f"body.{right}", light.to_right, ((0, 0, length), (0, -belt, 0), (half, belt, 0))),
        ("top", light.up, lying(-half, half, 0, length, belt)),
        ("screen", light.to_camera, ((shape.width, 0, 0), (0, -height, -near_slope), (-half, roof, near + near_slope))),
        (f"cabin.{left}", light.to_left, ((0, 0, near - far), (-_LEAN, -height, 0), (-top, roof, far))),
        (f"cabin.{right}", light.to_right, ((0, 0, far - near), (_LEAN, -height, 0), (top, roof, near))),
        ("top", light.up, lying(-top, top, near + near_slope, far - far_slope, roof)),
    )
    return [
        *(Panel(place, f"car.{number}.{texture}", CAR, tint) for texture, tint, place in panels),
        shadow_under(half + 0.4, -0.6, length + 0.5),
        *light.shadow_of_car(shape.width, length, roof),
    ]


def draw_textures(rng: np.random.Generator) -> dict[str, Texture]:
    painted: dict[str, Texture] = {}
    for number, (shape, paint) in enumerate(zip(SHAPES, shuffled(rng, _PAINTS), strict=False)):
        body, cabin = _draw_body_side(paint, shape), _draw_cabin_side(paint, shape)
        of_car = {
            "body.side": body,
            "body.flipped": body[:, ::-1],
            "cabin.side": cabin,
            "cabin.flipped": cabin[:, ::-1],
            "rear": _draw_body_end(paint, shape, front=False),
            "front": _draw_body_end(paint, shape, front=True),
            "screen": _draw_end_window(paint, shape),
            "top": Canvas(1, 1, (16, 16), mix(paint, (220, 232, 244), 0.35)).texture(),  # mirrors the sky
        }
        painted |= {f"car.{number}.{name}": texture for name, texture in of_car.items()}
    return painted


def _draw_sheet_metal(paint: Colour, length: float, belt: float, columns: int, corner: float) -> Canvas:
    """Returns a painted side or end of the body. It is bright at the top, where it mirrors the sky.

    `corner`: width of the cut lower corners.
    """
    canvas = Canvas(length, belt, (columns, 64))
    canvas.polygon(
        [(0, 0.38), (corner, 0.24), (length - corner, 0.24), (length, 0.38), (length, belt), (0, belt)], paint
    )
    height = np.linspace(1, 0, 64, dtype=np.float32)[:, None]
    gradient = 0.72 + 0.42 * height
    streak = 0.3 * np.exp(-(((height - 0.72) / 0.05) ** 2))  # a narrow bright line at 72% of the height
    top_edge = 0.25 * np.clip(height - 0.9, 0, 1) / 0.1  # rises from 0 to 0.25 in the top tenth
    canvas.shade(gradient + streak + top_edge)
    return canvas


def _draw_body_side(paint: Colour, shape: CarShape) -> Texture:
    """Returns the left side of the body. The front is on the left."""
    length, belt, lamp = shape.length, shape.belt, shape.belt - 0.12 - shape.light[1]
    canvas = _draw_sheet_metal(paint, length, belt, 256, corner=0.1)
    canvas.rectangle(0.05, 0.22, length - 0.05, 0.36, mix(paint, (18, 18, 20), 0.75))
    door = length - shape.cabin_start - shape.cabin_length + 0.55
    for seam in (door, door + 1.0, door + 1.9):
        canvas.rectangle(seam, 0.38, seam + 0.022, belt, mix(paint, (0, 0, 0), 0.45))
        canvas.rectangle(seam - 0.24, belt - 0.2, seam - 0.08, belt - 0.16, mix(paint, (255, 255, 255), 0.35))
    canvas.rectangle(0, lamp, 0.14, belt - 0.12, (240, 240, 230), CAR_LIGHT)
    canvas.rectangle(length - 0.12, lamp, length, belt - 0.12, (190, 32, 28), CAR_LIGHT)
    for axle in (0.8, length - 0.8):
        canvas.ellipse(axle, 0.35, 0.42, 0.41, (18, 18, 20), WHEEL)
        canvas.ellipse(axle, 0.32, 0.23, 0.22, (178, 180, 184))
        for spoke in np.arange(5) * 2 * np.pi / 5:
            canvas.ellipse(axle + 0.135 * np.cos(spoke), 0.32 + 0.13 * np.sin(spoke), 0.05, 0.05, (72, 74, 78))
    return canvas.texture()


def _draw_body_end(paint: Colour, shape: CarShape, *, front: bool) -> Texture:
    """Returns the front or the rear of the body."""
    width, belt, (wide, tall) = shape.width, shape.belt, shape.light
    canvas = _draw_sheet_metal(paint, width, belt, 128, corner=0.08)
    for x in (0.1, width - 0.32):
        canvas.rectangle(x, 0, x + 0.22, 0.3, (28, 28, 30), WHEEL)
    canvas.rectangle(0.03, 0.22, width - 0.03, 0.38, mix(paint, (20, 20, 22), 0.75))
    if front:
        canvas.rectangle(wide + 0.12, belt - 0.36, width - wide - 0.12, belt - 0.16, (34, 36, 40))
        canvas.rectangle(wide + 0.12, belt - 0.27, width - wide - 0.12, belt - 0.24, (160, 162, 166))
    outer, inner = ((216, 220, 220), (255, 253, 244)) if front else ((172, 22, 22), (236, 70, 56))
    for x in (0.05, width - 0.05 - wide):
        canvas.rectangle(x, belt - 0.12 - tall, x + wide, belt - 0.12, outer, CAR_LIGHT)
        canvas.ellipse(x + wide / 2, belt - 0.12 - tall / 2, 0.3 * wide, 0.3 * tall, inner)
    canvas.rectangle(width / 2 - 0.27, 0.42, width / 2 + 0.27, 0.56, (236, 236, 230))
    canvas.rectangle(width / 2 - 0.2, 0.46, width / 2 + 0.2, 0.52, (92, 92, 96))
    return canvas.texture()


def _draw_end_window(paint: Colour, shape: CarShape) -> Texture:
    """Returns the window at the near end of the cabin, narrower at the top."""
    width, top = shape.width, shape.width - _LEAN
    canvas = Canvas(width, 1, (128, 64))
    canvas.polygon([(0, 0), (width, 0), (top, 1), (_LEAN, 1)], paint)
    canvas.polygon([(0.1, 0.06), (width - 0.1, 0.06), (top - 0.08, 0.88), (_LEAN + 0.08, 0.88)], _GLASS, CAR_GLASS)
    canvas.polygon(
        [(0.16, 0.5), (width - 0.16, 0.62), (top - 0.08, 0.88), (_LEAN + 0.08, 0.88)], mix(_GLASS, _SHINE, 0.45)
    )
    for seat in (0.28 * width, 0.62 * width):
        canvas.rectangle(seat, 0.06, seat + 0.2, 0.4, (24, 26, 30))
    return canvas.texture()


def _draw_cabin_side(paint: Colour, shape: CarShape) -> Texture:
    """Returns the left side of the cabin. The front is on the left."""
    length, end, rear_top = shape.cabin_length, shape.glazed * shape.cabin_length, shape.cabin_length - shape.rear_slope
    canvas = Canvas(length, 1, (256, 64))
    canvas.polygon([(0, 0), (length, 0), (rear_top, 1), (shape.front_slope, 1)], paint)
    middle = min(end, 0.46 * length)
    # Left, right, right end of the upper edge, left end of the upper edge.
    panes = [
        (0.2, middle, middle, shape.front_slope + 0.05),
        (middle + 0.1, end, min(end, rear_top - 0.05), middle + 0.1),
    ]
    num_panes = 2 if middle < end else 1
    for left, right, right_top, left_top in panes[:num_panes]:
        canvas.polygon([(left, 0.08), (right, 0.08), (right_top, 0.86), (left_top, 0.86)], _GLASS, CAR_GLASS)
        shine = [((left + left_top) / 2, 0.5), ((right + right_top) / 2, 0.6), (right_top, 0.86), (left_top, 0.86)]
        canvas.polygon(shine, mix(_GLASS, _SHINE, 0.5))
    return canvas.texture()
