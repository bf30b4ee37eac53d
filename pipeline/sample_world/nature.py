"""Sky, the far skyline, and trees."""

import cv2
import numpy as np
from jaxtyping import Float32

from pipeline.sample_world.canvas import Canvas, Colour, Texture, mix, noise
from pipeline.sample_world.labels import SKY, VEGETATION
from pipeline.sample_world.light import Light, shadow_under, tinted
from pipeline.sample_world.scene import Panel, Prop, facing


def sky_and_skyline() -> Prop:
    sky, skyline = facing(0, -200, 6000, 18000, 6200), facing(0, -300, 5000, 14000, 640)
    return Prop([Panel(sky, "sky", SKY), Panel(skyline, "skyline", VEGETATION)], far_away=True)


def tree_panels(x: float, z: float, width: float, height: float, light: Light) -> list[Panel]:
    """Returns a tree whose crown has this width and height, and three layers that stand one behind the other."""
    panels = [Panel(facing(x, 0.1, z, 0.5, 2.6), "trunk", VEGETATION, light.to_camera)]
    # Place of each layer: dx and dy as shares of width and height, dz in metres. Layers farther back are darker.
    layers = ((-0.09, 0, -0.9, 1), (0.075, 0.075, 0, 0.86), (-0.025, 0.025, 0.9, 0.74))
    for layer, (dx, dy, dz, shade) in enumerate(layers):
        place = facing(x + dx * width, 1.8 + dy * height, z + dz, width, height)
        panels.append(Panel(place, f"crown.{layer}", VEGETATION, tinted(light.up, (shade,) * 3)))
    return [
        *panels,
        shadow_under(1, z - 0.9, z + 0.9, x),
        *light.shadow_of_post(x, z, 0.3, 2.2),
        *light.shadow_of_crown(x, z, 1.8 + height / 2, (width + height) / 2),
    ]


def draw_textures(rng: np.random.Generator, zenith: Colour, horizon: Colour, cloudiness: float) -> dict[str, Texture]:
    crowns = {f"crown.{layer}": _draw_crown(rng) for layer in range(3)}
    return crowns | {
        "sky": _draw_sky(rng, zenith, horizon, cloudiness),
        "skyline": _draw_skyline(rng, horizon),
        "trunk": _draw_trunk(rng),
    }


def _draw_sky(rng: np.random.Generator, zenith: Colour, horizon: Colour, cloudiness: float) -> Texture:
    """Draws the sky. Clouds lie on a level sheet, so they get flatter towards the horizon, at the bottom."""
    height = np.linspace(1, 0, 256, dtype=np.float32)[:, None]
    distance = 1 / (height + 0.12)
    x = np.linspace(-1, 1, 1024, dtype=np.float32) * distance * 45
    places = np.mod(x, 255), np.mod(np.broadcast_to(distance * 30, x.shape), 255)  # on the sheet, which repeats
    sheet = cv2.GaussianBlur(cv2.remap(noise(rng, 256, 256, 1.6), *places, cv2.INTER_LINEAR), (0, 0), 2.0)
    # the opacity of the clouds: at most 0.85, and less in the lowest fifth of the sky
    cover = 0.85 * np.clip((sheet - 1 + 1.6 * cloudiness) * 0.8, 0, 1) * np.clip(height * 5, 0.15, 1)
    white = np.clip(0.93 + 0.06 * cv2.GaussianBlur(sheet, (0, 0), 6.0), 0.8, 1.05)[..., None] * (250, 249, 246)
    blue = np.array(horizon) + np.subtract(zenith, horizon) * height[..., None] ** 0.6
    rgb = np.clip(blue + (white - blue) * cover[..., None], 0, 255)
    return np.dstack([rgb, np.full_like(x, 255), np.zeros_like(x)]).astype(np.uint8)


def _draw_skyline(rng: np.random.Generator, haze: Colour) -> Texture:
    """Draws far trees in the haze, with an irregular upper edge."""
    canvas = Canvas(1024, 64, (1024, 64), mix((104, 124, 100), haze, 0.45))
    canvas.shade(1 + 0.06 * noise(rng, 64, 1024, 0.6))
    height = 44 + 7 * noise(rng, 1, 1024, 0.9)
    canvas.rgba[np.arange(64)[::-1, None] >= height] = 0
    return canvas.texture()


def _draw_crown(rng: np.random.Generator) -> Texture:
    """Draws the leaves of a tree as a ragged ball, lit from above."""
    inside, light = (
        cv2.resize(values, (256, 256), interpolation=cv2.INTER_LINEAR) for values in _heap_of_balls(rng, 64)
    )
    leaves = cv2.GaussianBlur(noise(rng, 256, 256, 0.3), (0, 0), 1.2)
    leaves = leaves / leaves.std()
    canvas = Canvas(1, 1, (256, 256), (92, 138, 48))
    rows = np.linspace(0, 1, 256, dtype=np.float32)[:, None]
    lighting = 1.25 + 0.22 * light - 0.5 * rows  # darker towards the bottom
    dark_rim = 0.9 + 0.15 * np.clip(inside, 0, 1)
    canvas.shade(lighting * (1 + 0.14 * leaves) * dark_rim)
    canvas.rgba[inside + 0.16 * leaves <= 0.1] = 0
    return canvas.texture()


def _heap_of_balls(
    rng: np.random.Generator, size: int
) -> tuple[Float32[np.ndarray, "size size"], Float32[np.ndarray, "size size"]]:
    """Returns two maps of a random heap of balls.

    They say how far inside the heap each pixel lies (negative = outside), and how much light its ball has there (-1 to
    1).
    """
    rows, columns = np.mgrid[0:size, 0:size].astype(np.float32) / size
    inside, light = np.full((size, size), -1, np.float32), np.zeros((size, size), np.float32)
    for _ in range(16):
        angle, radius = rng.uniform(0, 2 * np.pi), 0.27 * np.sqrt(rng.random())
        x, y, reach = 0.5 + radius * np.cos(angle), 0.5 + radius * np.sin(angle), rng.uniform(0.13, 0.2)
        ball = (1 - np.hypot(columns - x, rows - y) / reach).astype(np.float32)
        light = np.where(ball > inside, (y - rows) / reach, light).astype(np.float32)
        inside = np.maximum(inside, ball)
    return inside, light


def _draw_trunk(rng: np.random.Generator) -> Texture:
    canvas = Canvas(0.5, 3, (32, 128))
    canvas.polygon([(0.08, 0), (0.42, 0), (0.34, 0.4), (0.16, 0.4)], (98, 80, 62))
    canvas.rectangle(0.16, 0.3, 0.34, 3, (98, 80, 62))
    canvas.shade((1.15 - 0.45 * np.linspace(0, 1, 32, dtype=np.float32)) * (1 + 0.12 * noise(rng, 128, 32, 0.5)))
    return canvas.texture()
