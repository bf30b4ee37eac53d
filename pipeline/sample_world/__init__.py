"""Renders videos of a random street, as seen from a moving car, with the exact truth about every pixel.

Warping an earlier frame by the optical flow gives the later one, where its surface is visible in both.

rendering.py   start here: the loop over the frames
street.py      places the objects of houses.py, cars.py, people.py, nature.py, furniture.py and ground.py
city.py        the weather, the light (light.py) and the textures (canvas.py, atlas.py) that streets share
scene.py       a street as textured rectangles, and the camera
raster.py      which rectangle each pixel shows
shading.py     the colour and the label (labels.py) of each pixel
motion.py      its optical flow
"""

from pipeline.sample_world.rendering import RenderedFrame, render, render_depth, render_maps

__all__ = ["RenderedFrame", "render", "render_depth", "render_maps"]
