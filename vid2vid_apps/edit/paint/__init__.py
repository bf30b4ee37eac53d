"""Paint: a local change of a keyframe, such as a word or a logo, that stays on its surface in other frames.

1. tracks.py follows each painted region through its shot. surface.py does that from one frame to the next.
2. mesh.py has the mesh that says where a surface lies in a frame.
3. decal.py draws one region on its surface, and layer.py draws all of them.
"""
