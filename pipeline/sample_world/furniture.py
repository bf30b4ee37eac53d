"""Street lamps, traffic signs and traffic lights. All sizes are in metres; see scene.py for the axes."""

from pipeline.sample_world.canvas import Canvas, Texture
from pipeline.sample_world.labels import POLE, TRAFFIC_LIGHT, TRAFFIC_SIGN
from pipeline.sample_world.light import Light
from pipeline.sample_world.scene import Panel, facing

_SIGN = 0.72
"""Width and height of a traffic sign."""


def lamp_panels(x: float, z: float, light: Light) -> list[Panel]:
    """Returns a street lamp whose post stands at x, and whose arm reaches over the road."""
    texture, middle = ("lamp.right", x + 0.6) if x < 0 else ("lamp.left", x - 0.6)
    return [
        Panel(facing(middle, 0.1, z, 2.4, 6.4), texture, POLE, light.to_camera),
        *light.shadow_of_post(x, z, 0.24, 6.4),
    ]


def sign_panels(x: float, z: float, kind: int, light: Light) -> list[Panel]:
    """Returns a traffic sign on its post. `kind`: 0 = prohibition, 1 = warning, 2 = parking."""
    plate = Panel(facing(x, 2.1, z - 0.05, _SIGN, _SIGN), f"sign.{kind}", TRAFFIC_SIGN, light.to_camera)
    return [*_post_panels(x, z, 2.7, light), plate]


def traffic_light_panels(x: float, z: float, light: Light) -> list[Panel]:
    return [*_post_panels(x, z, 3.2, light), Panel(facing(x, 2.5, z - 0.08, 0.36, 0.96), "light", TRAFFIC_LIGHT)]


def _post_panels(x: float, z: float, height: float, light: Light) -> list[Panel]:
    return [
        Panel(facing(x, 0.1, z, 0.12, height), "pole", POLE, light.to_camera),
        *light.shadow_of_post(x, z, 0.2, height),
    ]


def draw_textures() -> dict[str, Texture]:
    steel = (86, 90, 94)
    lamp = Canvas(2.4, 6.4, (128, 512))
    lamp.rectangle(0.51, 0, 0.69, 6.2, steel)
    lamp.rectangle(0.51, 0, 0.57, 6.2, (132, 136, 140))
    lamp.rectangle(0.46, 0, 0.74, 0.5, (70, 74, 78))
    lamp.polygon([(0.55, 6.05), (0.55, 6.2), (1.8, 6.4), (1.8, 6.28)], steel)
    lamp.polygon([(1.5, 6.22), (1.6, 6.4), (2.2, 6.4), (2.3, 6.22)], (60, 62, 66))
    lamp.rectangle(1.56, 6.16, 2.24, 6.23, (250, 244, 214))
    pole = Canvas(0.12, 3.2, (16, 64), (112, 116, 120))
    pole.rectangle(0, 0, 0.04, 3.2, (160, 164, 168))
    light = Canvas(0.36, 0.96, (32, 64), (36, 38, 40))  # always green
    for height, colour in ((0.8, (70, 16, 12)), (0.48, (72, 54, 15)), (0.16, (60, 220, 130))):
        light.ellipse(0.18, height, 0.12, 0.12, colour)
    prohibition, warning, parking = (Canvas(_SIGN, _SIGN, (64, 64)) for _ in range(3))
    prohibition.ellipse(0.36, 0.36, 0.35, 0.35, (196, 34, 36))
    prohibition.ellipse(0.36, 0.36, 0.25, 0.25, (240, 238, 232))
    prohibition.rectangle(0.22, 0.24, 0.32, 0.48, (40, 40, 44))
    prohibition.ellipse(0.44, 0.36, 0.08, 0.12, (40, 40, 44))
    warning.polygon([(0.01, 0.05), (0.71, 0.05), (0.36, 0.7)], (196, 34, 36))
    warning.polygon([(0.14, 0.13), (0.58, 0.13), (0.36, 0.54)], (240, 238, 232))
    warning.rectangle(0.32, 0.17, 0.4, 0.42, (40, 40, 44))
    parking.rectangle(0.04, 0.04, 0.68, 0.68, (32, 82, 168))
    parking.rectangle(0.24, 0.14, 0.32, 0.58, (240, 240, 240))
    parking.ellipse(0.38, 0.47, 0.13, 0.12, (240, 240, 240))
    parking.ellipse(0.38, 0.47, 0.06, 0.06, (32, 82, 168))
    painted = {
        "lamp.right": lamp,
        "pole": pole,
        "light": light,
        "sign.0": prohibition,
        "sign.1": warning,
        "sign.2": parking,
    }
    return {name: canvas.texture() for name, canvas in painted.items()} | {"lamp.left": lamp.texture()[:, ::-1]}
