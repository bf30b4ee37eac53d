"""Renders the frames of a sample street, with their labels, instances, optical flow and depth."""

from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import numpy as np
from jaxtyping import Bool, Float32, UInt8, UInt16

from pipeline.sample_world import motion, shading, street
from pipeline.sample_world.raster import RasterFrame
from pipeline.sample_world.scene import World


@dataclass(frozen=True)
class RenderedFrame:
    rgb: UInt8[np.ndarray, "h w 3"]
    label: UInt8[np.ndarray, "h w"]
    """Ids of the palette `sample_street`."""
    instance: UInt16[np.ndarray, "h w"]
    """A house, car or person has the same id in the whole clip; 0 = none of these."""
    optical_flow: dict[int, Float32[np.ndarray, "h w 2"]]
    """By stride k: (dx, dy) in pixels from frame t to frame t - k; 0 for t < k and for points that were behind the
    camera."""
    visible: dict[int, Bool[np.ndarray, "h w"]]
    """By stride k: whether frame t - k shows the surface point of the pixel."""


def render(
    *, city: int, seed: int, num_frames: int, width: int, height: int, strides: Sequence[int] = ()
) -> Iterator[RenderedFrame]:
    """Yields the frames of a random street.

    `city` is the seed for colours, light and weather, `seed` the one for the street.
    Frame t does not depend on `num_frames`.

    `strides`: distances in frames for which to compute the optical flow.
    """
    yield from render_world(street.build_world(city, seed, num_frames), num_frames, width, height, strides)


def render_world(
    world: World, num_frames: int, width: int, height: int, strides: Sequence[int]
) -> Iterator[RenderedFrame]:
    """Renders a street that is already built."""
    rasters: deque[RasterFrame] = deque(maxlen=max(strides, default=0) + 1)
    unknown = np.zeros((height, width, 2), np.float32), np.zeros((height, width), bool)
    for time in range(num_frames):
        rasters.append(raster := RasterFrame(world, time, width, height))
        motions = {k: motion.flow_and_visibility(raster, rasters[-1 - k]) if k <= time else unknown for k in strides}
        places = shading.atlas_places(raster)
        yield RenderedFrame(
            rgb=shading.pixel_colours(raster, places),
            label=shading.pixel_labels(raster, places),
            instance=_instances(raster),
            optical_flow={k: optical_flow for k, (optical_flow, _) in motions.items()},
            visible={k: visible for k, (_, visible) in motions.items()},
        )


def render_maps(*, city: int, seed: int, num_frames: int, width: int, height: int) -> Iterator[dict[str, np.ndarray]]:
    """Yields only `label` and `instance` of the frames of `render`, which is several times faster."""
    world = street.build_world(city, seed, num_frames)
    for time in range(num_frames):
        raster = RasterFrame(world, time, width, height, only_centres=True)
        yield {"label": shading.pixel_labels(raster, shading.atlas_places(raster)), "instance": _instances(raster)}


def _instances(raster: RasterFrame) -> UInt16[np.ndarray, "h w"]:
    return raster.world.panels["instance"][raster.owner[raster.centres]].astype(np.uint16)


def render_depth(
    times: range, *, city: int, seed: int, num_frames: int, width: int, height: int, strides: Sequence[int] = ()
) -> Iterator[Float32[np.ndarray, "h w 1"]]:
    """Yields the depth of some frames of `render`: metres along the camera's axis, at the centres of the pixels."""
    world = street.build_world(city, seed, num_frames)
    for time in times:
        yield 1 / RasterFrame(world, time, width, height).inverse_depth[1::2, 1::2, None]
