"""`vid2vid demo`, at its true size."""

import subprocess
import sys

import numpy as np
import pytest

from flows import environment
from pipeline import paths
from pipeline.io import arrays
from pipeline.sample_world.labels import SKY


@pytest.mark.slow
def test_the_top_of_the_sky_is_not_purple(tmp_path):
    """With the default loss weights, a fifth of these pixels are."""
    without_server = environment.variables(**{environment.API_URL: ""})
    subprocess.run([sys.executable, "-m", "pipeline", "demo"], cwd=tmp_path, env=without_server, check=True)
    (file,) = (tmp_path / paths.stage("sample-street", "synthesize")).glob("test*/frames.zip")
    labels = arrays.reading(tmp_path / paths.stage("sample-street", "clips") / file.parent.name / "segmentation.zip")
    red, green, blue = arrays.reading(file)["rgb"][:][:, :2][labels["label"][:][:, :2] == SKY].astype(int).T
    assert np.mean(np.minimum(red, blue) - green > 25) < 0.1
