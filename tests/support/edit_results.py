"""Runs an edit and reads its frames."""

import numpy as np

from pipeline import paths
from pipeline.io import arrays, manifest
from tests.gpu_cases import in_order, run


def result() -> np.ndarray:
    run("shot", *in_order(["report"]))
    made = paths.stage("shot", "synthesize")
    return np.concatenate([arrays.reading(made / clip / "frames.zip")["rgb"][:] for clip in manifest.keys(made)])
