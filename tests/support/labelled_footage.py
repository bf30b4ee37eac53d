"""A project with labelled footage."""

import shutil

import pytest
from PIL import Image

from pipeline import paths
from pipeline.project import new_dataset
from tests.conftest import REPOSITORY


@pytest.fixture
def footage(project):
    """Creates twelve different sequences of ten frames with labels."""
    shutil.copy(REPOSITORY / "params.yaml", paths.PARAMS)
    for n in range(12):
        for kind, mode, colour in (("frames", "RGB", n), ("labels", "L", 0)):
            folder = project / "raw" / kind / f"seq{n:02d}"
            folder.mkdir(parents=True)
            for t in range(10):
                Image.new(mode, (8, 6), colour).save(folder / f"{t}.png")
    new_dataset.run("mine", project / "raw", like="frames")
    paths.PARAMS.write_text(
        paths.PARAMS.read_text()
        .replace("test_frames: 60", "test_frames: 0")
        .replace("  frames: 30\n", "  frames: 10\n")
    )
    return project / "raw"
