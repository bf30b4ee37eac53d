"""What keeps a large dataset affordable, tried on a tiny one."""

import json
import subprocess
import sys

import numpy as np
import pytest
import zarr

from flows import environment
from pipeline import paths
from pipeline.engine import runner
from pipeline.engine.cache import stage_outputs, store_admin
from pipeline.engine.checks import disk_space
from pipeline.engine.workers import subjobs
from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.io.store import Store
from pipeline.params.file import load
from tests.conftest import IN_PROCESS, PARAMS_TEXT, change_params
from tests.gpu_cases import in_order, run

COMPACT = {"strides": [1, 2], "coarse_strides": [2], "binary_confidence": True}


def change(**sections):
    change_params(paths.PARAMS, {"datasets": {"smoke": sections}})


@pytest.fixture(autouse=True)
def smoke(project):
    paths.PARAMS.write_text(PARAMS_TEXT)
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    change(
        segmentation_model={"architecture": None}, segmentation={"backend": "given"}, optical_flow={"strides": [1, 2]}
    )


@pytest.mark.slow
def test_compact_flow_has_what_is_read_and_plain_zarr_opens_it():
    run("smoke", "clips", "optical_flow")
    file = next(paths.stage("smoke", "optical_flow").glob("*/*.zip"))
    whole = arrays.reading(file)
    change(optical_flow=COMPACT)
    run("smoke", "optical_flow")
    compact = zarr.open_group(zarr.storage.ZipStore(file), mode="r")
    assert sorted(compact) == ["coarse_flow_2", "confidence_1", "optical_flow_1"] and compact["coarse_flow_2"].shape[
        1:
    ] == (8, 16, 2)
    assert np.array_equal(compact["optical_flow_1"][:], whole["optical_flow_1"][:])
    assert np.array_equal(compact["confidence_1"][:], 255 * (whole["confidence_1"][:] >= 128))
    enlarged, expected = (arrays.read_flow(one, 2, [2, 3]).astype(float) for one in (arrays.reading(file), whole))
    assert np.abs(enlarged - expected).mean() < 0.15 * np.abs(expected).mean()


@pytest.mark.parametrize("needs_it", [{"evaluate": {"stride": 2}}, {"train": {"augmentation": {"spacing": [1, 2]}}}])
def test_a_setting_that_needs_a_coarse_stride_is_refused(needs_it):
    change(optical_flow=COMPACT, **needs_it)
    with pytest.raises(
        InputError, match="needs the whole optical flow of stride 2: remove it from optical_flow.coarse_strides"
    ):
        load(paths.PARAMS).require("smoke")


@pytest.mark.slow
def test_a_stage_that_will_not_fit_stops_after_its_first_clips(monkeypatch):
    change(source={"train_clips": 4})
    monkeypatch.setattr(disk_space, "FIRST_CLIPS", 2)
    with (
        monkeypatch.context() as patched,
        pytest.raises(InputError, match=r"clips@smoke needs about \d+ kB more, but .* has 1.00 kB free"),
    ):
        patched.setattr(disk_space, "free_bytes", lambda folder: 1000)
        runner.run("clips", "smoke")
    assert runner.run("clips", "smoke").reused == 2


@pytest.mark.slow
def test_one_more_test_clip_scores_one_clip_and_workers_give_the_same_scores(monkeypatch):
    def evaluated():
        run("smoke", *in_order(["evaluate"]))
        scores = json.loads((paths.stage("smoke", "evaluate") / "metrics.json").read_text())
        return scores, {file: file.stat().st_mtime_ns for file in paths.store().glob(f"??/*/{subjobs.JSON_FILE}")}

    _, first = evaluated()
    store_admin.prune()
    change(source={"test_clips": 2})
    scores, second = evaluated()
    assert scores["test"]["clips"] == 2
    assert len(second.items() - first.items()) == 3  # its scores, label counts and thumbnails

    for key in [*stage_outputs.keys_in(paths.stage("smoke", "evaluate")), *(file.parent.name for file in second)]:
        Store(paths.store()).remove(key)
    monkeypatch.setattr(subjobs, "FEW_PIXELS", 0)
    change_params(paths.PARAMS, {"machine": {"workers": 2}})
    assert evaluated()[0] == scores


@pytest.mark.slow
def test_methods_train_on_all_devices_and_the_tables_follow_them():
    change(
        train={"earlier_phases": [], "steps": 1, "batch_size": 2},
        tables={"methods": ["vid2vid", "pix2pix_hd"]},
        evaluate={"pairs": 1},
    )
    run("smoke", *in_order(["train", "tables"]))
    change(train={"steps": 2})
    run("smoke", "train")
    change_params(paths.PARAMS, {"machine": {"devices": 2, "workers": 2}})
    command = [sys.executable, "-m", "flows.stage", "methods", "--dataset", "smoke"]
    assert "2 computed" in subprocess.check_output(command, env=environment.variables(PREFECT_API_URL=""), text=True)
    assert runner.run("tables", "smoke").computed == 1
