"""Renders random streets with exact labels, instances, depth and optical flow. Begin with rendering.py."""

from pipeline.sample_world.rendering import RenderedFrame, render, render_depth, render_maps

__all__ = ["RenderedFrame", "render", "render_depth", "render_maps"]
