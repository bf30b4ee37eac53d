"""Converts HDR video to ordinary colours, as players do on an ordinary screen.

FFmpeg's filter lut3d applies a table that is computed here. Curves: ITU-R BT.2100. Levels: BT.2408. Colours: BT.2087.
"""

import tempfile
from collections.abc import Callable
from fractions import Fraction
from functools import cache
from pathlib import Path
from typing import Any

import av.filter
import numpy as np
from jaxtyping import Float

CURVES = {16: "PQ", 18: "HLG"}
"""Number in the file -> transfer function of HDR videos."""

BT2020 = 9
"""The number of the standard by which HDR videos store colours."""

WHITE = 203.0
"""The brightness of white paper, in cd/m2. It becomes nearly white, and what is brighter fills the rest."""

PEAK = 1000.0
"""The brightness that becomes 255."""

SHOULDER = 0.85
"""Brighter colours are compressed. 1 would be white paper without compression."""

GAMMA = 2.4
"""The gamma of ordinary screens: BT.1886."""

STEPS = 65
"""Entries of the table for each of red, green and blue."""

FORMAT = "gbrp16le"
"""The pixel format with which the filter is fastest."""

FULL = 255 * 256 / 65535
"""How FFmpeg stores a signal of 1 in 16 bits, as a fraction of the largest number."""

BRIGHTNESS = np.array([0.2627, 0.6780, 0.0593])
"""The weights of red, green and blue in BT.2020."""

TO_BT709 = np.array([[1.6605, -0.5876, -0.0728], [-0.1246, 1.1329, -0.0083], [-0.0182, -0.1006, 1.1187]])
"""Converts light from BT.2020 to BT.709."""


def converter(curve: str, width: int, height: int) -> Callable[[Any], Any]:
    """Returns a function that converts frames of this size to BT.709. `curve`: a value of CURVES."""
    graph = av.filter.Graph()
    graph.threads = 1  # several clips are read at the same time
    with tempfile.TemporaryDirectory() as folder:
        table = Path(folder) / "table.cube"
        table.write_text(_cube_file(curve))
        graph.link_nodes(
            graph.add_buffer(width=width, height=height, format=av.VideoFormat(FORMAT), time_base=Fraction(1)),
            graph.add("lut3d", file=str(table), interp="tetrahedral"),
            graph.add("buffersink"),
        ).configure()

    def convert(frame: Any) -> Any:
        graph.push(frame.reformat(format=FORMAT))
        return graph.pull()

    return convert


@cache
def _cube_file(curve: str) -> str:
    """Returns the table in the format .cube, in which red changes fastest."""
    steps = np.minimum(np.linspace(0, 1 / FULL, STEPS), 1)
    blue, green, red = np.meshgrid(steps, steps, steps, indexing="ij")
    rows = FULL * to_bt709(np.stack([red, green, blue], axis=-1).reshape(-1, 3), curve)
    template = "%.5f %.5f %.5f\n" * len(rows)  # formats all rows in one call
    return f"LUT_3D_SIZE {STEPS}\n" + template % tuple(rows.ravel().tolist())


def to_bt709(signal: Float[np.ndarray, "n 3"], curve: str) -> Float[np.ndarray, "n 3"]:
    """Converts RGB values from 0 to 1. Bright colours are compressed by their largest channel, which keeps the hue."""
    light = np.maximum((_hlg_to_light(signal) if curve == "HLG" else _pq_to_light(signal)) / WHITE @ TO_BT709.T, 0)
    largest = light.max(axis=-1, keepdims=True) ** (1 / GAMMA)
    excess, most = ((value - SHOULDER) / (1 - SHOULDER) for value in (largest, (PEAK / WHITE) ** (1 / GAMMA)))
    excess = excess.clip(0, most)
    compressed = SHOULDER + (1 - SHOULDER) * excess * (1 + excess / most**2) / (1 + excess)  # at `most`, this is 1
    shown = np.where(largest > SHOULDER, compressed, largest)
    return light ** (1 / GAMMA) * shown / np.maximum(largest, 1e-9)


def _hlg_to_light(signal: Float[np.ndarray, "n 3"]) -> Float[np.ndarray, "n 3"]:
    """Returns the light of a screen with the brightness PEAK, in cd/m2."""
    scene = np.where(signal <= 0.5, signal**2 / 3, (np.exp((signal - 0.55991073) / 0.17883277) + 0.28466892) / 12)
    return PEAK * scene * (scene @ BRIGHTNESS)[:, None] ** 0.2


def _pq_to_light(signal: Float[np.ndarray, "n 3"]) -> Float[np.ndarray, "n 3"]:
    """Returns light in cd/m2."""
    power = signal ** (1 / 78.84375)
    return 10000 * (np.maximum(power - 0.8359375, 0) / (18.8515625 - 18.6875 * power)) ** (1 / 0.1593017578125)
