"""What counts in a cache key, and what does not."""

import json
import os
import sys
from pathlib import Path

import pytest
from pydantic_core import to_jsonable_python

from pipeline import params
from pipeline.engine.cache.training_keys import keys_for
from pipeline.engine.plan import job_maker, plan
from pipeline.engine.stages import STAGES
from pipeline.engine.workers import worker
from pipeline.io.store import Store
from pipeline.runtime import fingerprint, source_code
from tests.support.settings import changed
from tests.support.stored_projects import VIDEO, as_released, open_copy  # noqa: F401

DEFAULTS = Path(__file__).with_name("defaults.json")


@pytest.mark.parametrize("stage", ["segmentation_model", "segmentation", "train", "synthesize"])
def test_the_machine_is_recorded_but_is_not_in_the_key(tmp_path, stage):
    machines = ({"machine.device": "cpu", "machine.threads": 1}, {"machine.device": "cuda", "machine.threads": 8})
    here, there = (job_maker(STAGES[stage], "smoke", changed(one), Store(tmp_path))("*", {}, {}) for one in machines)
    assert here.key == there.key
    assert (there.context.made_by["device"], there.context.made_by["threads"]) == ("cuda", there.threads)


def test_a_setting_with_its_default_is_not_in_the_key():
    class WithAnother(params.Edges):
        another: int = 3

    assert WithAnother(smooth=2.0).key_fields() == params.Edges(smooth=2.0).key_fields() == {"smooth": 2.0}
    assert WithAnother(another=4).key_fields() == {"another": 4}


def subclasses(cls):
    for one in cls.__subclasses__():
        yield from (one, *subclasses(one))


def test_the_defaults_are_pinned():
    """Keys leave out defaults, so other defaults would take stale results: see "Add a setting" in CONTRIBUTING.md."""
    defaults = {
        f"{cls.__name__}.{name}": to_jsonable_python(field.default, fallback=str)
        for cls in subclasses(params.Section)
        if cls.__module__.startswith("pipeline.params") and cls is not params.Machine
        for name, field in cls.model_fields.items()
        if not (field.is_required() or name in cls.not_in_key or isinstance(field.default, params.Section))
    }
    if os.environ.get("UPDATE_SNAPSHOT"):
        lines = (f"{json.dumps(name)}: {json.dumps(defaults[name])}" for name in sorted(defaults))
        DEFAULTS.write_text("{\n" + ",\n".join(lines) + "\n}\n")
    assert defaults == json.loads(DEFAULTS.read_text())


@pytest.mark.slow
def test_a_training_runs_only_code_that_counts_in_its_key(project):
    """The clips are stored as video, so the training reads video. It does not encode any."""
    all_params, store, called = open_copy(VIDEO), Store(project / "store"), set()
    code = keys_for(STAGES["train"], VIDEO.name, all_params, store).code
    left_out = {*fingerprint.reached_modules(STAGES["train"].module)} - code.keys()
    assert "pipeline.io.video.sound_encoder" in left_out
    (job,) = plan(STAGES["train"], VIDEO.name, all_params, store).jobs
    job.called.load()

    def note(function, _offset):
        called.add(function.co_filename)
        return sys.monitoring.DISABLE

    sys.monitoring.use_tool_id(tool := 4, "calls")
    sys.monitoring.register_callback(tool, sys.monitoring.events.PY_START, note)
    sys.monitoring.set_events(tool, sys.monitoring.events.PY_START)
    try:
        (project / "out").mkdir()
        worker.call(job, project / "out")
    finally:
        sys.monitoring.free_tool_id(tool)
    assert str(source_code.module_file("pipeline.io.video.stored")) in called
    assert not called & {str(source_code.module_file(module)) for module in left_out}


@pytest.mark.parametrize(
    ("backend", "workers", "expected"),
    [("detr_mediapipe", 64, "cpu"), ("detr_mediapipe", 12, "cuda"), ("torchvision_keypoints", 64, "cuda")],
)
def test_many_cores_replace_gpus_that_hardly_speed_up_a_backend(tmp_path, backend, workers, expected):
    settings = {"machine.device": "cuda", "machine.devices": 2, "machine.workers": workers}
    all_params = changed(settings | {"datasets.smoke.pose.backend": backend})
    job = job_maker(STAGES["pose"], "smoke", all_params, Store(tmp_path))("clip", {}, {})
    assert job.context.device == job.context.made_by["device"] == expected
    assert job.uses_gpu == (expected == "cuda")
