"""The style of a city: weather, light, the width of its streets, and the textures of all objects in it.

All streets of a city share this style, so the maps determine the image. Otherwise, the best prediction would be grey.
"""

from dataclasses import dataclass
from functools import lru_cache

import numpy as np

from pipeline.sample_world import cars, furniture, ground, houses, light, nature, people
from pipeline.sample_world.atlas import Atlas, pack
from pipeline.sample_world.canvas import Colour, mix
from pipeline.sample_world.light import Light, tinted


@dataclass(frozen=True)
class Weather:
    zenith: Colour
    """Colour of the sky overhead."""
    horizon: Colour
    """Colour of the sky at the horizon, and of haze."""
    cloudiness: float
    """0 = few clouds, 1 = overcast."""
    sunny: Colour
    """Surfaces that the sun reaches have their colour times this."""
    shady: Colour
    """The same for surfaces that it does not reach."""
    darkness: float
    """Share of the light that a shadow takes from the ground; 0 = no sun."""


_WEATHERS = (
    Weather((160, 172, 188), (214, 218, 222), 0.9, (0.98, 0.98, 0.99), (0.9, 0.92, 0.95), 0.0),
    Weather((62, 132, 220), (240, 234, 224), 0.4, (1.2, 1.13, 0.98), (0.74, 0.77, 0.88), 0.5),
    Weather((52, 122, 218), (196, 224, 244), 0.35, (1.18, 1.13, 1.02), (0.74, 0.79, 0.9), 0.5),
    Weather((66, 142, 214), (214, 234, 240), 0.5, (1.14, 1.12, 1.04), (0.76, 0.8, 0.88), 0.46),
)


@dataclass(frozen=True)
class City:
    lane: float
    """Distance in metres from the middle of the street to the end of the lane."""
    road: float
    """The same for the road, which includes the parked cars."""
    pavement: float
    """The same for the pavement."""
    light: Light
    haze: Colour
    atlas: Atlas
    """All textures."""


@lru_cache(maxsize=4)  # a dataset may have several cities
def build_city(number: int) -> City:
    """Returns the style of a city. `number` is the seed for everything that its streets share."""
    rng, weather = np.random.default_rng(number), _WEATHERS[number % len(_WEATHERS)]
    lane = rng.uniform(3.3, 3.7)
    road = lane + rng.uniform(2.2, 2.6)
    pavement = road + rng.uniform(2.8, 4.0)
    textures = ground.draw_textures(rng, lane, road, pavement)
    textures |= nature.draw_textures(rng, weather.zenith, weather.horizon, weather.cloudiness)
    textures |= light.draw_textures(textures["crown.1"], weather.darkness)
    textures |= (
        houses.draw_textures(rng) | cars.draw_textures(rng) | people.draw_textures(rng) | furniture.draw_textures()
    )
    return City(lane, road, pavement, _random_light(rng, weather), weather.horizon, pack(textures))


def _random_light(rng: np.random.Generator, weather: Weather) -> Light:
    """Returns the light of a sun that stands behind the camera, to the left or to the right."""
    right, forward = rng.choice([-1, 1]) * rng.uniform(0.38, 0.55), rng.uniform(0.15, 0.4)
    return Light(
        to_right=weather.shady if right > 0 else weather.sunny,
        to_left=weather.sunny if right > 0 else weather.shady,
        to_camera=mix(weather.shady, weather.sunny, 0.45 + forward),
        up=tinted(weather.sunny, (1.04,) * 3),
        shadow=(right, forward),
        has_shadows=weather.darkness > 0,
    )
