"""Pedestrians, made of flat panels: a trunk with a head, and arms and legs that swing."""

import numpy as np

from pipeline.sample_world.canvas import Canvas, Colour, Texture, mix, shuffled
from pipeline.sample_world.labels import PERSON
from pipeline.sample_world.light import Light, shadow_under
from pipeline.sample_world.scene import Panel, facing

SIZES = (1.0, 0.9, 0.7)
"""Heights of people, divided by 1.84 metres."""
_SHIRTS: list[Colour] = [(196, 52, 48), (52, 92, 168), (228, 220, 204), (52, 120, 88), (222, 162, 52), (112, 76, 136)]
_TROUSERS: list[Colour] = [(48, 56, 88), (62, 56, 54), (132, 112, 88)]
_SKIN: list[Colour] = [(226, 184, 156), (190, 140, 108), (140, 96, 70)]
_HAIR: list[Colour] = [(58, 42, 32), (30, 26, 26), (150, 112, 64)]
_BLACK = (0, 0, 0)


def walker_panels(number: int, light: Light, *, from_behind: bool) -> list[Panel]:
    """Returns a person centred on x = 0. `number` is the index of size and clothes."""
    size, name = SIZES[number], f"person.{number}"
    panels: list[Panel] = []
    # Width, length, height of the joint, and place of the right limb (x, z), all in metres; then its swing in radians.
    for limb, width, length, joint, x, depth, swing in (
        ("leg", 0.22, 0.92, 0.9, 0.085, 0.02, 0.45),
        ("arm", 0.16, 0.66, 1.44, 0.25, 0.03, -0.45),
    ):
        for side in (-1, 1):
            place = facing(x * side * size, (joint - length) * size, depth * side, width * size, length * size)
            panels.append(
                Panel(place, f"{name}.{limb}", PERSON, light.to_camera, swing=swing * side, pivot=joint * size)
            )
    trunk = facing(0, 0.84 * size, 0, 0.6 * size, size)
    panels.append(Panel(trunk, f"{name}.{'back' if from_behind else 'front'}", PERSON, light.to_camera))
    return [*panels, shadow_under(0.5, -0.35, 0.35), *light.shadow_of_post(0, 0, 0.5, 1.8 * size)]


def draw_textures(rng: np.random.Generator) -> dict[str, Texture]:
    painted: dict[str, Texture] = {}
    colours = [shuffled(rng, choices) for choices in (_SHIRTS, _TROUSERS, _SKIN, _HAIR)]
    for number, (shirt, trousers, skin, hair) in enumerate(zip(*colours, strict=False)):
        name = f"person.{number}"
        painted |= {f"{name}.leg": _draw_leg(trousers), f"{name}.arm": _draw_arm(shirt, skin)}
        painted |= {
            f"{name}.{side}": _draw_trunk(shirt, skin, hair, front=side == "front") for side in ("front", "back")
        }
    return painted


def _draw_trunk(shirt: Colour, skin: Colour, hair: Colour, *, front: bool) -> Texture:
    """Draws a person from the hips to the top of the head. The back has a bag."""
    canvas = Canvas(0.6, 1, (64, 128))
    canvas.rectangle(0.255, 0.58, 0.345, 0.72, mix(skin, _BLACK, 0.25))
    canvas.polygon([(0.14, 0), (0.46, 0), (0.51, 0.55), (0.43, 0.625), (0.17, 0.625), (0.09, 0.55)], shirt)
    canvas.polygon([(0.36, 0), (0.46, 0), (0.51, 0.55), (0.43, 0.625)], mix(shirt, _BLACK, 0.2))
    canvas.ellipse(0.3, 0.83, 0.112, 0.155, hair)
    if front:
        canvas.ellipse(0.3, 0.79, 0.1, 0.125, skin)
    else:
        canvas.rectangle(0.19, 0.16, 0.41, 0.56, mix(shirt, (30, 30, 36), 0.7))
    return canvas.texture()


def _draw_leg(trousers: Colour) -> Texture:
    canvas = Canvas(0.22, 0.92, (32, 128))
    canvas.polygon([(0.06, 0.06), (0.165, 0.06), (0.2, 0.92), (0.02, 0.92)], trousers)
    canvas.polygon([(0.12, 0.06), (0.165, 0.06), (0.2, 0.92), (0.13, 0.92)], mix(trousers, _BLACK, 0.3))
    canvas.rectangle(0.03, 0, 0.195, 0.085, (44, 38, 36))
    return canvas.texture()


def _draw_arm(shirt: Colour, skin: Colour) -> Texture:
    canvas = Canvas(0.16, 0.66, (16, 64))
    canvas.polygon([(0.04, 0.1), (0.12, 0.1), (0.15, 0.62), (0.08, 0.66), (0.02, 0.62)], mix(shirt, _BLACK, 0.12))
    canvas.ellipse(0.08, 0.07, 0.05, 0.07, skin)
    return canvas.texture()
