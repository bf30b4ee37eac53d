"""Labels and colours of a frame: texture, light, shadows on the ground, haze."""

import cv2
import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.sample_world import labels
from pipeline.sample_world.raster import RasterFrame, evaluate_planes

_HAZE_METRES = 170.0  # at this distance, 63 % of the colour is haze
_DEEPEST = (0.06, 0.08, 0.14)  # the light that is left in the darkest shadow: that of the sky, so mostly blue
_GROUND = (labels.ROAD, labels.SIDEWALK, labels.TERRAIN)
_FEWEST_SAMPLES = 24  # smaller shadows are not drawn
_TENT = np.array([0.25, 0.5, 0.25], np.float32)

Samples = Float32[np.ndarray, "rows columns"]
"""A value for each sample of a RasterFrame. Samples lie half a pixel apart."""


def atlas_places(raster: RasterFrame) -> tuple[Samples, Samples]:
    """Returns the column and row in the atlas where each sample of the frame finds its colour.

    The atlas has each texture in many sizes.
    The size is chosen by the footprint of a sample: the number of texels that it covers.
    """
    atlas, texture, depth = raster.world.atlas, raster.world.panels["texture"], 1 / raster.inverse_depth
    planes = raster.to_texture.astype(np.float32)
    # change of the inverse depth per pixel, right and down
    zu, zv = (np.take(planes[:, 2, axis], raster.owner) for axis in (0, 1))
    places = []
    for axis in (0, 1):
        size, first = (
            np.take(values[texture, axis].astype(np.float32), raster.owner) for values in (atlas.size, atlas.first)
        )
        texels = raster.to_texture[:, axis] * atlas.size[texture, axis, None]
        a, b, c = (np.take(values, raster.owner) for values in texels.T.astype(np.float32))
        texel = (a * raster.columns + b * raster.rows[:, None] + c) * depth
        # Texels from one sample to the next: those to the right plus those down.
        footprint = (np.abs(a - texel * zu) + np.abs(b - texel * zv)) * (depth / 2)
        scale = np.exp2(-np.rint(np.log2(np.clip(footprint, 1, size))))
        level = first + 2 * size * (1 - scale)  # see atlas.py
        places.append(level + np.clip(texel * scale, 0.5, size * scale - 0.5) - 0.5)
    return places[0], places[1]


def pixel_labels(raster: RasterFrame, places: tuple[Samples, Samples]) -> UInt8[np.ndarray, "h w"]:
    """Returns the label of the panel that each pixel shows. `places` is the result of `atlas_places`.

    A detail of the texture, such as a window, has its own label. It counts where it fills more than half of the pixel's
    middle sample.
    """
    atlas, panels, owner = raster.world.atlas, raster.world.panels, raster.owner[raster.centres]
    column, row = (place[raster.centres] for place in places)
    shares = cv2.remap(atlas.shares, column, row, cv2.INTER_LINEAR)
    label = panels["label"][owner]
    for share, detail_label in zip(cv2.split(shares), atlas.detail_labels[panels["texture"]].T, strict=True):
        label = np.where(share > 127, detail_label[owner], label)
    return label.astype(np.uint8)


def pixel_colours(raster: RasterFrame, places: tuple[Samples, Samples]) -> UInt8[np.ndarray, "h w 3"]:
    """Returns the colour of each pixel. `places` is the result of `atlas_places`."""
    world, panels, owner = raster.world, raster.world.panels, raster.owner
    shadow = _shadows(raster) * np.take(np.isin(panels["label"], _GROUND).astype(np.float32) / 255, owner)
    thinness = np.where(panels["far_away"], 0, -1 / _HAZE_METRES).astype(np.float32)  # the sky is painted with its haze
    haze = 1 - np.exp(np.take(thinness, owner) / raster.inverse_depth)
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


def _shadows(raster: RasterFrame) -> UInt8[np.ndarray, "rows columns"]:
    """Returns how much light each sample of the ground loses to its darkest shadow, from 0 to 255 (all)."""
    taken = np.zeros(raster.owner.shape, np.uint8)
    for panel in np.flatnonzero(raster.world.panels["is_shadow"] & (raster.samples > _FEWEST_SAMPLES)):
        left, top, right, bottom = raster.bounds[panel]
        planes = raster.planes[..., panel].astype(np.float32)
        inverse_depth, a, b, *texels = evaluate_planes(
            planes, raster.columns[left:right], raster.rows[top:bottom, None]
        )
        depth = 1 / np.maximum(inverse_depth, 1e-4)
        first, last = raster.first_texel[:, panel], raster.last_texel[:, panel]
        column, row = (
            np.clip(texels[axis] * depth - 0.5, np.float32(first[axis]), np.float32(last[axis])) for axis in (0, 1)
        )
        alpha = cv2.remap(raster.world.atlas.alpha, column, row, cv2.INTER_LINEAR)
        alpha *= (np.abs(a) <= inverse_depth) & (np.abs(b) <= inverse_depth)
        np.maximum(taken[top:bottom, left:right], alpha, out=taken[top:bottom, left:right])
    return taken
