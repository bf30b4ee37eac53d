"""Places everything that stands and moves in a street.

The street consists of blocks, each with four houses.
A block has its own random numbers, so a longer clip begins with the same frames.
Positions are in metres: x from the middle of the street to the right, z forward. Speeds are in metres per frame.
"""

from collections.abc import Iterator

import numpy as np

from pipeline.sample_world import cars, furniture, houses, labels, nature, people
from pipeline.sample_world.city import City, build_city
from pipeline.sample_world.ground import BLOCK_METRES
from pipeline.sample_world.raster import VIEW_METRES
from pipeline.sample_world.scene import Camera, Panel, Prop, World, lying, wall_placement

_KERB_METRES = 0.13  # height
_GARDEN_METRES = 9  # depth of a garden between pavement and house
_BLOCKS_BEHIND = 2  # blocks behind the first position of the camera
# parking spaces, from the start of the block; those in the middle are empty at a crossing
_PARKING = (0.5, 6.5, 12.5, 18.3)
# an instance's id is this plus 5 times its number among its kind
_PARKED, _WALKING, _ONCOMING, _AHEAD, _HOUSE = range(1, 6)


def build_world(city_number: int, seed: int, num_frames: int) -> World:
    """Builds a street that is long enough for `num_frames` frames."""
    style, rng = build_city(city_number), np.random.default_rng([seed, 1])
    shake = np.stack([rng.uniform(0.05, 0.12, 4), rng.uniform(0, 2 * np.pi, 4)], axis=1)
    camera = Camera(style.lane / 2, rng.uniform(0.28, 0.5), shake)
    traffic = list(_traffic(rng, camera, style, num_frames))
    num_blocks = int((camera.speed * (num_frames - 1) + VIEW_METRES) / BLOCK_METRES) + 1 + _BLOCKS_BEHIND
    blocks = (prop for number in range(num_blocks) for prop in _block(seed, number, style))
    return World([nature.sky_and_skyline(), *blocks, *traffic], camera, style.atlas, style.haze)


def _traffic(rng: np.random.Generator, camera: Camera, style: City, num_frames: int) -> Iterator[Prop]:
    """Yields cars that come towards the camera, and sometimes a car that drives ahead of it."""
    if rng.random() < 0.6:
        model, ahead, phase = int(rng.integers(len(cars.SHAPES))), rng.uniform(11, 24), rng.uniform(0, 6)
        panels = cars.car_panels(model, style.light, oncoming=False)
        yield Prop(
            panels,
            (camera.x, 0, ahead),
            (0, 0, camera.speed),
            amplitude=(0, 0, 2),
            rate=0.05,
            phase=phase,
            instance=_AHEAD,
        )
    speed, z, instance = rng.uniform(0.25, 0.5), rng.uniform(10, 40), _ONCOMING
    while z < VIEW_METRES + (speed + camera.speed) * num_frames:
        panels = cars.car_panels(int(rng.integers(len(cars.SHAPES))), style.light, oncoming=True)
        yield Prop(panels, (-camera.x, 0, z), (0, 0, -speed), instance=instance)
        z, instance = z + rng.uniform(14, 70), instance + 5


def _block(seed: int, number: int, style: City) -> Iterator[Prop]:
    """Yields everything in a block except the traffic."""
    rng, start = np.random.default_rng([seed, 0, number]), (0, 0, (number - _BLOCKS_BEHIND) * BLOCK_METRES)
    crossing = bool(rng.random() < 0.22)
    fixed = [*_ground(style, crossing=crossing), *_furniture(rng, style, crossing=crossing)]
    for lot, side in enumerate((-1, -1, 1, 1)):  # two houses on the left, two on the right
        near, garden = lot % 2 * houses.WIDTH, bool(rng.random() < 0.25)
        floors = int(rng.integers(1, 3 if garden else len(houses.STYLES) + 1))
        setback = _GARDEN_METRES if garden else 0
        house = houses.house_panels(side * (style.pavement + setback), near, floors, style.light)
        yield Prop(house, start, instance=_HOUSE + 5 * (4 * number + lot))
        if garden:
            fixed += _garden(rng, side, near, style)
    for x in (-style.road - 0.8, style.road + 0.8):
        for z in (4, 16):
            if rng.random() < 0.55:
                width = rng.uniform(3.0, 4.4)
                height = width * rng.uniform(0.95, 1.4)
                fixed += nature.tree_panels(x, z + rng.uniform(-2, 2), width, height, style.light)
    yield Prop(fixed, start)
    yield from _parked_cars(rng, number, start[2], style, crossing=crossing)
    yield from _walkers(rng, number, start[2], style)


def _ground(style: City, *, crossing: bool) -> Iterator[Panel]:
    road, pavement, up = style.road, style.pavement, style.light.up
    lawn = pavement + _GARDEN_METRES + 0.5
    yield Panel(lying(-road, road, 0, BLOCK_METRES, 0), "road.crossing" if crossing else "road", labels.ROAD, up)
    yield Panel(lying(-pavement, -road, 0, BLOCK_METRES, _KERB_METRES), "pavement.left", labels.SIDEWALK, up)
    yield Panel(lying(road, pavement, 0, BLOCK_METRES, _KERB_METRES), "pavement.right", labels.SIDEWALK, up)
    yield Panel(lying(-lawn, -pavement, 0, BLOCK_METRES, _KERB_METRES), "grass", labels.TERRAIN, up)
    yield Panel(lying(pavement, lawn, 0, BLOCK_METRES, _KERB_METRES), "grass", labels.TERRAIN, up)
    for x in (-road, road):
        yield Panel(wall_placement(x, 0, 0, BLOCK_METRES, _KERB_METRES), "kerb", labels.SIDEWALK, style.light.beside(x))


def _garden(rng: np.random.Generator, side: int, near: int, style: City) -> list[Panel]:
    """Returns what stands between the pavement and a house that is set back."""
    texture, label = (("hedge", labels.VEGETATION), ("wall", labels.WALL), ("fence", labels.FENCE))[rng.integers(3)]
    far, x = near + houses.WIDTH, side * style.pavement
    barrier = Panel(wall_placement(x + 0.05 * side, 0.1, near, far, 1.4), texture, label, style.light.beside(side))
    crown, z = rng.uniform(3.5, 5), near + rng.uniform(4, 9)
    tree = nature.tree_panels(x + side * rng.uniform(3, 5.5), z, crown, crown, style.light)
    return [barrier, *style.light.shadow_of_wall(x, near, far, 1.5), *tree]


def _furniture(rng: np.random.Generator, style: City, *, crossing: bool) -> Iterator[Panel]:
    """Yields lamps, traffic signs and traffic lights."""
    edge = style.road + 0.45
    for side in (-1, 1):
        yield from furniture.lamp_panels(side * edge, 10 + side, style.light)
        if rng.random() < 0.4:
            yield from furniture.sign_panels(side * edge, rng.uniform(19, 23), int(rng.integers(3)), style.light)
    if crossing:
        yield from furniture.traffic_light_panels(edge, 9.5, style.light)
        yield from furniture.traffic_light_panels(-edge, 13.8, style.light)


def _parked_cars(rng: np.random.Generator, number: int, start: int, style: City, *, crossing: bool) -> Iterator[Prop]:
    """Yields the parked cars of the block `number`, which begins at z = `start`."""
    for slot, (side, place) in enumerate((side, place) for side in (-1, 1) for place in _PARKING):
        x = side * (style.road - 1.1)
        model = int(rng.integers(len(cars.SHAPES)))
        z = start + place + rng.uniform(-0.4, 0.4)
        if rng.random() < 0.45 and not (crossing and place in _PARKING[1:3]):
            yield Prop(
                cars.car_panels(model, style.light.at(x), oncoming=x < 0),
                (x, 0, z),
                instance=_PARKED + 5 * (8 * number + slot),
            )


def _walkers(rng: np.random.Generator, number: int, start: int, style: City) -> Iterator[Prop]:
    """Yields the people on the pavement.

    On the left side of the street they walk towards the camera, on the right side away from it.
    """
    for slot, side in enumerate((-1, -1, 1, 1)):
        x, z = side * rng.uniform(style.road + 1.5, style.pavement - 0.5), start + rng.uniform(0, BLOCK_METRES)
        who = int(rng.integers(len(people.SIZES)))
        if rng.random() < 0.8:
            yield Prop(
                panels=people.walker_panels(who, style.light.at(x), from_behind=side > 0),
                start=(x, _KERB_METRES, z),
                velocity=(0, 0, side * rng.uniform(0.05, 0.09)),
                amplitude=(0.015, 0, 0),
                rate=0.42,
                phase=rng.uniform(0, 6),
                instance=_WALKING + 5 * (4 * number + slot),
            )
