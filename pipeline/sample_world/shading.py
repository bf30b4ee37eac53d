"""Labels and colours of a frame: texture, light, shadows on the ground, haze."""

import cv2
import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.sample_world import labels
from pipeline.sample_world.raster import RasterFrame, affine

_HAZE_METRES = 170.0  # at this distance, 63 % of the colour is haze
_DEEPEST = (0.06, 0.08, 0.14)  # the light that is left in the darkest shadow: that of the sky, so mostly blue
_GROUND = (labels.ROAD, labels.SIDEWALK, labels.TERRAIN)
_FEWEST_SAMPLES = 24  # smaller shadows are not drawn
_TENT = np.array([0.25, 0.5, 0.25], np.float32)

Samples = Float32[np.ndarray, "rows columns"]
"""A value for each sample of a View. Samples lie half a pixel apart."""


def atlas_places(view: RasterFrame) -> tuple[Samples, Samples]:
    """Column and row in the atlas where each sample of the frame finds its colour.

    The atlas has each texture in many sizes.
    The size is chosen by the footprint of a sample: the number of texels that it covers.
    """
    atlas, texture, depth = view.world.atlas, view.world.panels["texture"], 1 / view.inverse_depth
    planes = view.to_texture.astype(np.float32)
    # change of the inverse depth per pixel, right and down
    zu, zv = (np.take(planes[:, 2, of], view.owner) for of in (0, 1))
    places = []
    for axis in (0, 1):
        size, first = (
            np.take(values[texture, axis].astype(np.float32), view.owner) for values in (atlas.size, atlas.first)
        )
        texels = view.to_texture[:, axis] * atlas.size[texture, axis, None]
        a, b, c = (np.take(values, view.owner) for values in texels.T.astype(np.float32))
        texel = (a * view.columns + b * view.rows[:, None] + c) * depth
        # Texels from one sample to the next: those to the right plus those down.
        footprint = (np.abs(a - texel * zu) + np.abs(b - texel * zv)) * (depth / 2)
        scale = np.exp2(-np.rint(np.log2(np.clip(footprint, 1, size))))
        level = first + 2 * size * (1 - scale)  # see atlas.py
        places.append(level + np.clip(texel * scale, 0.5, size * scale - 0.5) - 0.5)
    return places[0], places[1]


def labelled(view: RasterFrame, places: tuple[Samples, Samples]) -> UInt8[np.ndarray, "h w"]:
    """The label of the panel that each pixel shows. `places` is the result of `atlas_places`.

    A part of the texture, such as a window, has its own label.
    It counts where it fills more than half of the pixel's middle sample.
    """
    atlas, panels, owner = view.world.atlas, view.world.panels, view.owner[1::2, 1::2]
    column, row = (place[1::2, 1::2] for place in places)
    shares = cv2.remap(atlas.shares, column, row, cv2.INTER_LINEAR)
    label = panels["label"][owner]
    for share, part in zip(cv2.split(shares), atlas.parts[panels["texture"]].T, strict=True):
        label = np.where(share > 127, part[owner], label)
    return label.astype(np.uint8)


def coloured(view: RasterFrame, places: tuple[Samples, Samples]) -> UInt8[np.ndarray, "h w 3"]:
    """The colour of each pixel. `places` is the result of `atlas_places`."""
    world, panels, owner = view.world, view.world.panels, view.owner
    shadow = _shadows(view) * np.take(np.isin(panels["label"], _GROUND).astype(np.float32) / 255, owner)
    thinness = np.where(panels["far_away"], 0, -1 / _HAZE_METRES).astype(np.float32)  # the sky is painted with its haze
    haze = 1 - np.exp(np.take(thinness, owner) / view.inverse_depth)
    textured = cv2.split(cv2.remap(world.atlas.rgb, *places, cv2.INTER_LINEAR))
    colours = []
    for texture, tint, far, deepest in zip(
        textured, panels["tint"].T.astype(np.float32), world.haze, _DEEPEST, strict=True
    ):
        colour = np.take(tint, owner) * texture * (1 - np.float32(1 - deepest) * shadow)
        colour += (np.float32(far) - colour) * haze
        # A pixel is the weighted mean of its middle sample and the eight around it.
        colours.append(cv2.sepFilter2D(colour, cv2.CV_32F, _TENT, _TENT)[1::2, 1::2])
    return np.clip(np.rint(np.stack(colours, axis=-1)), 0, 255).astype(np.uint8)


def _shadows(view: RasterFrame) -> UInt8[np.ndarray, "rows columns"]:
    """How much light each sample of the ground loses to the darkest shadow that falls on it, from 0 to 255 (all)."""
    taken = np.zeros(view.owner.shape, np.uint8)
    for panel in np.flatnonzero(view.world.panels["is_shadow"] & (view.samples > _FEWEST_SAMPLES)):
        left, top, right, bottom = view.bounds[panel]
        planes = view.planes[..., panel].astype(np.float32)
        inverse_depth, a, b, *texels = affine(planes, view.columns[left:right], view.rows[top:bottom, None])
        depth, first, last = 1 / np.maximum(inverse_depth, 1e-4), view.first_texel[:, panel], view.last_texel[:, panel]
        column, row = (
            np.clip(texels[axis] * depth - 0.5, np.float32(first[axis]), np.float32(last[axis])) for axis in (0, 1)
        )
        alpha = cv2.remap(view.world.atlas.alpha, column, row, cv2.INTER_LINEAR)
        alpha *= (np.abs(a) <= inverse_depth) & (np.abs(b) <= inverse_depth)
        np.maximum(taken[top:bottom, left:right], alpha, out=taken[top:bottom, left:right])
    return taken
