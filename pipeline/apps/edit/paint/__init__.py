"""Each painted region is followed (tracks.py) as a surface (surface.py) by a mesh (mesh.py), and drawn on it (decal.py,
layer.py).
"""
