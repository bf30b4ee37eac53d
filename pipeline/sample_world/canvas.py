"""Draws textures from shapes, whose sizes are in metres, and from noise."""

from collections.abc import Sequence

import cv2
import numpy as np
from jaxtyping import Float32, UInt8

Colour = tuple[float, ...]
"""RGB, 0 to 255."""
Texture = UInt8[np.ndarray, "_ _ 5"]
"""RGBA, and the label of the detail that is drawn there, such as a window of a house; 0 = no detail."""


class Canvas:
    """A texture of `width` x `height` metres. The origin is its lower left corner; y points up."""

    def __init__(self, width: float, height: float, texels: tuple[int, int], ground: Colour | None = None) -> None:
        """Starts a texture of one colour.

        `texels`: number of columns and rows. `ground`: background colour; None = transparent.
        """
        self.width, self.height = width, height
        self.rgba = np.zeros((texels[1], texels[0], 4), np.uint8)
        self.labels = np.zeros((texels[1], texels[0]), np.uint8)
        if ground is not None:
            self.rgba[:] = (*ground, 255)

    def polygon(self, points: Sequence[tuple[float, float]], colour: Colour, label: int | None = None) -> None:
        """Draws a convex polygon. `label` is its label; None = the labels below it stay."""
        rows, columns = self.labels.shape
        x, y = np.array(points, float).T
        texels = np.stack([x * (columns / self.width), (self.height - y) * (rows / self.height)], axis=1) - 0.5
        # OpenCV takes fixed-point numbers, here with 6 bits after the point
        fixed = np.rint(64 * texels).astype(np.int32)
        cv2.fillConvexPoly(self.rgba, fixed, (*colour, 255), cv2.LINE_AA, shift=6)
        if label is not None:
            cv2.fillConvexPoly(self.labels, fixed, label, cv2.LINE_8, shift=6)

    def rectangle(
        self, left: float, bottom: float, right: float, top: float, colour: Colour, label: int | None = None
    ) -> None:
        self.polygon([(left, bottom), (right, bottom), (right, top), (left, top)], colour, label)

    def ellipse(
        self, x: float, y: float, half_width: float, half_height: float, colour: Colour, label: int | None = None
    ) -> None:
        angles = np.linspace(0, 2 * np.pi, 24, endpoint=False)
        self.polygon(
            [*zip(x + half_width * np.cos(angles), y + half_height * np.sin(angles), strict=True)], colour, label
        )

    def shade(self, gain: Float32[np.ndarray, "#h w"]) -> None:
        """Multiplies the colours by `gain`."""
        self.rgba[..., :3] = np.clip(self.rgba[..., :3] * gain[..., None], 0, 255)

    def texture(self) -> Texture:
        """Returns the finished texture.

        Transparent texels get the colours around them, so that blurring the texture gives no dark outlines.
        """
        rgb, alpha = self.rgba[..., :3], self.rgba[..., 3:]
        if not alpha.all():
            # Colours nearby count most. The small weights of larger surroundings only matter where nothing is nearer.
            rgba = self.rgba.astype(np.float32)
            around = cv2.blur(rgba, (3, 3)) + 1e-3 * cv2.blur(rgba, (15, 15)) + 1e-6 * cv2.blur(rgba, (63, 63)) + 1e-9
            filled = np.clip(around[..., :3] * (255 / around[..., 3:]), 0, 255).astype(np.uint8)
            rgb = np.where(alpha == 255, rgb, filled)
        return np.dstack([rgb, alpha, self.labels])


def noise(rng: np.random.Generator, rows: int, columns: int, smoothness: float) -> Float32[np.ndarray, "rows columns"]:
    """Returns noise with mean 0 and standard deviation 1 that can be repeated without seams.

    Smoothness 0 is white noise, 2 looks like clouds.
    """
    spectrum = np.fft.rfft2(rng.standard_normal((rows, columns), np.float32))
    vertical, horizontal = np.fft.fftfreq(rows, 1 / rows), np.fft.rfftfreq(columns, 1 / columns)
    frequency = np.hypot(vertical.astype(np.float32)[:, None], horizontal.astype(np.float32))
    frequency[0, 0] = np.inf
    field = np.fft.irfft2(spectrum * frequency ** np.float32(-smoothness), s=(rows, columns)).astype(np.float32)
    return field / field.std()


def shuffled(rng: np.random.Generator, colours: Sequence[Colour]) -> list[Colour]:
    """Returns the colours in random order."""
    return [colours[number] for number in rng.permutation(len(colours))]


def mix(first: Colour, second: Colour, share: float) -> Colour:
    """Returns the first colour if `share` is 0, the second one if it is 1, a mixture in between."""
    return tuple(a + (b - a) * share for a, b in zip(first, second, strict=True))
