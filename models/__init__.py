"""The networks and losses of vid2vid (Wang et al., NeurIPS 2018). "The reference" is NVIDIA's published code.

The generators turn "maps" into frames: label maps, edges, face sketches or poses, as channels of a tensor.

Equation numbers are those of arXiv:1808.06601. docs/reference/model.md has the formulas, and the file of each part.

Frames are float RGB in [-1, 1]; axes are `b t c h w`; optical flow is (dx, dy) in pixels from a frame to an earlier
one.
"""

import sys
from pathlib import Path

# Python prefers this package to a trainer's own folder `models` without an __init__.py.
# Keep the modules of that folder importable.
__path__[:0] = [
    str(own.absolute())
    for top in sys.path
    if (own := Path(top, "models")).is_dir() and not (own / "__init__.py").exists()
]
