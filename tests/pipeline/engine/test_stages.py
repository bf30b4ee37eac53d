import subprocess
import sys

import pytest

from flows import environment
from pipeline import paths
from pipeline.engine.stages import STAGES
from pipeline.engine.unused_stages import is_unused
from pipeline.io import manifest
from tests.conftest import REPOSITORY
from tests.support.settings import changed


def test_unused_stages():
    def unused(dataset: str, changes: dict) -> set[str]:
        found = {name for name in STAGES if is_unused(name, dataset, changed(changes))}
        assert found >= {"extra_maps", "captions"}  # no example has any
        return found - {"extra_maps", "captions"}

    given = {"datasets.smoke.segmentation.backend": "given", "datasets.smoke.segmentation_model.architecture": None}
    assert unused("smoke", given) == {
        "segmentation_model",
        "segmentation_scores",
        "pose",
        "edges",
        "train_image_generator",
    }
    assert unused("smoke", {}) == unused("sample-street", {}) == {"pose", "edges", "train_image_generator"}


@pytest.mark.slow
def test_unused_stage_imports_nothing_slow(project):
    (project / paths.PARAMS).symlink_to(REPOSITORY / paths.PARAMS)
    program = "import sys; from flows import stage; stage.run_command('pose', 'smoke'); print(*sys.modules)"
    done = subprocess.run(
        [sys.executable, "-c", program],
        env=environment.variables(PYTHONPATH=str(REPOSITORY)),
        capture_output=True,
        text=True,
        check=True,
    )
    assert not {"numpy", "pandas", "torch"} & set(done.stdout.split())
    assert manifest.keys(paths.stage("smoke", "pose")) == {}


@pytest.mark.slow
def test_the_stages_of_an_edit_start_without_slow_libraries():
    modules = [
        STAGES[name].for_application("edit").module
        for name in ("clips", "dataset", "train", "synthesize", "evaluate", "report")
    ]
    program = f"import sys, pipeline.engine.runner, vid2vid_apps.edit.model, {', '.join(modules)}; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], cwd=REPOSITORY, capture_output=True, text=True, check=True)
    assert not {"scipy.ndimage", "torch", "zarr"} & set(done.stdout.split())


@pytest.mark.slow
def test_a_run_with_nothing_to_do_imports_no_slow_library():
    program = "import sys, flows.run; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], cwd=REPOSITORY, capture_output=True, text=True, check=True)
    assert not {"pandas", "prefect", "torch"} & set(done.stdout.split())
