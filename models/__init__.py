"""The networks and losses of vid2vid (Wang et al., NeurIPS 2018). "The reference" is NVIDIA's published code.

The generators turn "maps" into frames: label maps, edges, face sketches or poses, as channels of a tensor.

Equation numbers are those of arXiv:1808.06601. docs/reference/model.md has the formulas, and the file of each part.

Frames are float RGB in [-1, 1]; axes are `b t c h w`; optical flow is (dx, dy) in pixels from a frame to an earlier one.
"""
