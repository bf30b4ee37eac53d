"""Opens a small project that the first release (commit 95e30d4) made, and computes its stages again.

tests/first_release has its settings and results, without the segmentation model of 12 MB.
"""

import json
import shutil
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest
from safetensors.numpy import load_file

from pipeline import paths
from pipeline.engine import store_admin, worker
from pipeline.engine.plan import plan
from pipeline.engine.stages import STAGES, is_unused
from pipeline.engine.store import Store
from pipeline.io import arrays
from pipeline.params.file import load
from tests.conftest import REPOSITORY

FOLDER, DATASET = REPOSITORY / "tests" / "first_release", "small"
RUN = [name for name in STAGES if (paths.manifest(FOLDER / paths.stage(DATASET, name))).is_file()]
SAME = [name for name in RUN if STAGES[name].version == 1]
"""The stages whose results have not changed since."""


@pytest.fixture(scope="module")
def old_project(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return Path(shutil.copytree(FOLDER, tmp_path_factory.mktemp("first") / "project"))


@pytest.fixture
def project(old_project: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """`make release-hashes` runs these tests before it writes the hashes of edited code, which are part of the keys until then."""
    monkeypatch.setattr("pipeline.fingerprint.edited", lambda modules: {})
    monkeypatch.chdir(old_project)
    return old_project


def jobs(stage: str) -> list[Any]:
    return plan(STAGES[stage], DATASET, load(paths.PARAMS), Store(paths.store()))


def test_all_stages_are_there():
    assert {"clips", "segmentation_model", "instances", "edges", "train", "synthesize", "evaluate", "report"} <= set(RUN)


@pytest.mark.parametrize("stage", SAME)
def test_an_update_computes_nothing_again(project, stage):
    """If this fails, people's trainings would start anew. Raise the version of a stage only if its results have changed."""
    if not is_unused(stage, DATASET, load(paths.PARAMS)):
        assert {job.key for job in jobs(stage)} == set(store_admin.keys_in(paths.stage(DATASET, stage)))


@pytest.mark.slow
@pytest.mark.parametrize("stage", SAME)
def test_results_are_those_of_the_same_version(project, tmp_path, stage):
    """If this fails, raise the version of the stage, or keep its results as they were."""
    if is_unused(stage, DATASET, load(paths.PARAMS)):
        return
    for job in jobs(stage):
        out = tmp_path / job.name.replace("*", "all")
        out.mkdir()
        worker.call(job, out)
        old = paths.stage(DATASET, stage) / (job.name if STAGES[stage].folders else "")
        if stage == "segmentation_model":  # it is too large to be stored; the labels that it predicts are compared
            shutil.copytree(out, old, dirs_exist_ok=True)
        for file in sorted(out.rglob("*")):
            if file.suffix in READERS and (stored := old / file.relative_to(out)).is_file():
                assert_close(READERS[file.suffix](file), READERS[file.suffix](stored), file.relative_to(out).as_posix())


def read_arrays(path: Path) -> dict[str, Any]:
    stored = arrays.reading(path)
    return {name: stored[name][:] for name in stored.names()}


def read_weights(path: Path) -> dict[str, np.ndarray]:
    """Each layer, and all together. The flow head is only compared in the latter: it began with zeros, where rounding errors count most.

    Leaves out biases: before a normalization, they have no effect, and follow rounding errors alone.
    """
    weights = {name: weight for name, weight in sorted(load_file(path).items()) if not name.endswith("bias")}
    layers = {name: weight for name, weight in weights.items() if "flow_head" not in name}
    return {**layers, "all": np.concatenate([weight.ravel() for weight in weights.values()])}


READERS = {
    ".zip": read_arrays,
    ".safetensors": read_weights,
    ".json": lambda path: json.loads(path.read_text()),
    ".csv": lambda path: pd.read_csv(path).to_dict("list"),
    ".parquet": lambda path: pd.read_parquet(path).to_dict("list"),
}


def assert_close(new: Any, old: Any, name: str) -> None:
    """Processors round differently, which can change single pixels and weights a little."""
    if isinstance(old, dict):
        for key in old:
            assert_close(new[key], old[key], f"{name}: {key}")
    elif isinstance(old, list | np.ndarray) and np.asarray(old).dtype.kind in "fiub":
        new, old = np.asarray(new, dtype=float), np.asarray(old, dtype=float)
        assert new.shape == old.shape, name
        single = np.isfinite(old).sum() == 1  # in a column of losses.csv
        scale = (0.1 * np.nanmean(np.abs(old)) if single else np.nanstd(old)) + 1e-6
        # The gradient of the last step amplifies rounding errors: with ATEN_CPU_CAPABILITY=default, released code is off by 0.033.
        assert np.nanmean(np.abs(new - old)) < (0.05 if name.endswith("generator_gradient") else 0.02) * scale, name
    else:
        assert new == (pytest.approx(old, rel=0.02, abs=1e-3) if isinstance(old, float) else old), name
