"""Backends compute the maps: segmentation, instances, optical flow, poses, edges and extra maps; and captions.

Each is one file, `<modality>/<backend>.py`. params.yaml chooses it by its name, for example `edges.backend: canny`.
A file of the user's project is chosen by its path: `edges.backend: backends/mine.py`.

A backend has one function, `build`. The `__init__.py` of its folder defines what `build` returns.
If `build` has one of these arguments, the stage passes it. All other arguments are options in params.yaml.

clips               folder of the clip: frames.zip, and the maps of the raw data
segmentation_model  folder of the stage segmentation_model (segmentation only)
palette             palette of the labels (instances only)
min_pixels          smaller objects are left out (instances only)
given, bar          the files beside the footage, and the title of a progress bar (extra_maps only)
device              "cpu" or "cuda"

A built-in backend may also have these constants. They are read without importing the file.

WEIGHTS             the names in weights.csv that it needs without an option; * stands for any text
VERSION             raise it when its results change; the default is 1
MACHINE_IN_KEY      True if it computes with torch, so that the device counts in its cache keys
GPU_SPEEDUP         how many CPU workers equal one GPU worker, if few do; the stage then uses the faster device

loading.py finds and builds them.
"""

from pipeline.preprocessing.backends.loading import (
    FOLDER,
    backend_module,
    built_in_modules,
    check_options,
    chosen,
    has_options,
    load,
    missing_libraries,
    own_hash,
    raised_versions,
    uses_segmentation_model,
)

__all__ = [
    "FOLDER",
    "backend_module",
    "built_in_modules",
    "check_options",
    "chosen",
    "has_options",
    "load",
    "missing_libraries",
    "own_hash",
    "raised_versions",
    "uses_segmentation_model",
]
