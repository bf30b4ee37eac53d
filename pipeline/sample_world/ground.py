"""Textures of the road, the pavement, the kerb, and of grass, hedges, walls and fences of gardens.

Sizes are in metres.
"""

import numpy as np

from pipeline.sample_world.canvas import Canvas, Texture, noise
from pipeline.sample_world.labels import ROAD_MARKING

BLOCK_METRES = 24
"""Length of the textures of road, pavement and kerb."""


def draw_textures(rng: np.random.Generator, lane: float, road: float, pavement: float) -> dict[str, Texture]:
    """Returns the textures by name. `lane`, `road` and `pavement` are the distances in `City`."""
    slabs = _draw_pavement(rng, pavement - road)
    roads = {
        "road": _draw_road(rng, road, lane, crossing=False),
        "road.crossing": _draw_road(rng, road, lane, crossing=True),
    }
    return roads | {"pavement.left": slabs, "pavement.right": slabs[:, ::-1]} | _draw_roadside(rng)


def _draw_road(rng: np.random.Generator, half_width: float, lane: float, *, crossing: bool) -> Texture:
    """Draws two lanes between parking strips. `crossing`: with a zebra crossing."""
    canvas, white = Canvas(2 * half_width, BLOCK_METRES, (512, 512), (112, 114, 120)), (226, 224, 216)
    for edge in (half_width - lane, half_width + lane):
        canvas.rectangle(edge - 0.07, 0, edge + 0.07, BLOCK_METRES, white, ROAD_MARKING)
    for start in (2.5, 18.5) if crossing else (2.5, 10.5, 18.5):
        canvas.rectangle(half_width - 0.08, start, half_width + 0.08, start + 3.2, white, ROAD_MARKING)
    if crossing:
        for stripe in np.arange(0.5, 2 * half_width - 0.5):
            canvas.rectangle(stripe, 10, stripe + 0.5, 13.4, white, ROAD_MARKING)
    across = np.linspace(-1, 1, 512, dtype=np.float32)  # from the left to the right border
    from_lane_centre = np.abs(np.abs(across * half_width) - lane / 2)  # in metres
    wear = 1 - 0.06 * np.exp(-(((from_lane_centre - 0.75) / 0.3) ** 2))  # dark tracks 0.75 m to each side
    gutter = 1 - 0.2 * np.clip((np.abs(across) - 0.95) / 0.05, 0, 1)  # up to a fifth darker at the borders
    canvas.shade((1 + 0.025 * noise(rng, 512, 512, 0.3) + 0.02 * noise(rng, 512, 512, 1.3)) * wear * gutter)
    return canvas.texture()


def _draw_pavement(rng: np.random.Generator, width: float) -> Texture:
    """Draws slabs. They are darker towards the houses, which are on the left."""
    canvas = Canvas(width, BLOCK_METRES, (128, 512), (168, 160, 150))
    for y in range(BLOCK_METRES):
        for column in range(4):
            x, tone = column * width / 4, 190 + 8 * ((y + column) % 2)
            canvas.rectangle(x + 0.02, y + 0.03, x + width / 4 - 0.02, y + 0.97, (tone + 6, tone, tone - 10))
    occlusion = 1 - 0.3 * np.exp(-np.linspace(0, width, 128, dtype=np.float32) / 0.5)
    canvas.shade(occlusion * (1 + 0.03 * noise(rng, 512, 128, 0.9)))
    return canvas.texture()


def _draw_roadside(rng: np.random.Generator) -> dict[str, Texture]:
    """Draws the kerb, grass, and 12 metres each of garden hedge, wall and fence."""
    kerb = Canvas(BLOCK_METRES, 1, (512, 16), (172, 168, 162))
    for stone in range(BLOCK_METRES):
        kerb.rectangle(stone - 0.03, 0, stone + 0.03, 1, (122, 118, 112))
    grass = Canvas(1, 1, (256, 256), (112, 150, 66))
    grass.shade(1 + 0.06 * noise(rng, 256, 256, 0.4) + 0.06 * noise(rng, 256, 256, 1.5))
    hedge = Canvas(12, 1, (256, 64), (70, 112, 46))
    hedge.shade(np.linspace(1.25, 0.6, 64, dtype=np.float32)[:, None] * (1 + 0.14 * noise(rng, 64, 256, 0.5)))
    wall = Canvas(12, 1.6, (512, 64), (128, 118, 106))
    for row in range(5):
        for column in range(-1, 20):
            x, tone = column * 0.62 + 0.31 * (row % 2), 156 + 14 * ((row + column) % 3)
            wall.rectangle(x, row * 0.28 + 0.02, x + 0.59, row * 0.28 + 0.26, (tone, tone - 8, tone - 20))
    wall.rectangle(0, 1.42, 12, 1.6, (190, 184, 174))
    fence = Canvas(12, 1.6, (512, 64), (92, 66, 46))
    for board in range(60):
        fence.rectangle(board * 0.2 + 0.015, 0.08, board * 0.2 + 0.185, 1.5, (168, 124, 84))
    for post in range(0, 14, 2):
        fence.rectangle(post - 0.07, 0, post + 0.07, 1.6, (122, 88, 60))
    painted = {"kerb": kerb, "grass": grass, "hedge": hedge, "wall": wall, "fence": fence}
    return {name: canvas.texture() for name, canvas in painted.items()}
