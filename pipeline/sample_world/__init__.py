"""Renders random streets with exact labels, instances, depth and optical flow: see rendering.py.

Warping an earlier frame by the flow gives the later one, wherever a surface is visible in both.
"""

from pipeline.sample_world.rendering import RenderedFrame, render, render_depth, render_maps

__all__ = ["RenderedFrame", "render", "render_depth", "render_maps"]
