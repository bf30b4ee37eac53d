"""Stages and backends declare whether the device and the number of threads count in their cache keys.

machine_in_keys.csv says how it is in release 0.4.0, for every stage, source, backend and application.
Add rows, but change none.
"""

import csv
from pathlib import Path

import pytest

from pipeline import applications, params
from pipeline.engine.cache.keys import machine_in_key, root_modules
from pipeline.engine.plan import job_maker
from pipeline.engine.stages import STAGES
from pipeline.io.store import Store
from pipeline.params.file import load
from pipeline.preprocessing import backends
from pipeline.preprocessing.clips import sources
from pipeline.runtime import fingerprint
from tests.conftest import REPOSITORY
from tests.support.settings import changed

STORED = {"0.2.0": ("edit", "portrait", "person"), "0.3.0": ("layers",), "0.4.0": ("person", "street")}


def cases():
    """Yields the name of a case, a stage and the settings."""
    smoke = changed({}).entry("smoke")
    entries = {
        f"{name} of {release}": load(REPOSITORY / "tests/releases" / release / "params.yaml").entry(name)
        for release, names in STORED.items()
        for name in names
    }
    for name, entry in {"smoke": smoke, **entries}.items():
        yield from ((name, stage, entry) for stage in STAGES if stage not in params.OPTIONAL_SECTIONS)
    for kind in sorted(params.SOURCE_KINDS):
        yield kind, "clips", smoke.model_copy(update={"source": smoke.source.model_copy(update={"kind": kind})})
    for file in sorted(backends.FOLDER.glob("*/[!_]*.py")):
        stage = file.parent.name
        if stage == "extra_maps":
            section = {"depth": params.ExtraMap(backend=file.stem)}
        else:
            section = getattr(smoke, stage).model_copy(update={"backend": file.stem})
        yield file.stem, stage, smoke.model_copy(update={stage: section})


def keys(stage: str, entry: params.Entry, all_params, store: Store) -> list[str]:
    all_params.entry, found = lambda name: entry, []
    for device, threads in (("cpu", 1), ("cuda", 1), ("cpu", 2)):
        all_params.machine = all_params.machine.model_copy(update={"device": device, "threads": threads})
        found.append(job_maker(STAGES[stage], "smoke", all_params, store)("*", {"map": "depth"}, {}).key)
    return found


def test_the_declarations_match_the_imports_of_torch():
    """A changed declaration changes cache keys. For released code, move the import instead."""
    chosen = [(stage, application, []) for stage in STAGES for application in (None, *applications.HOOKS)]
    chosen += [("clips", None, [sources.module_name(kind)]) for kind in params.SOURCE_KINDS]
    chosen += [(module.split(".")[-2], None, [module]) for module in backends.built_in_modules().values()]
    for stage, application, modules in chosen:
        reached = fingerprint.reached_modules(*root_modules(STAGES[stage], application), *modules)
        imports_torch = "torch" in fingerprint.library_versions(reached)
        assert machine_in_key(STAGES[stage], modules) == imports_torch, (stage, application, modules)


def test_the_device_counts_for_a_custom_backend(project):
    Path("mine.py").write_text("def build(): ...")
    all_params = changed({"datasets.smoke.edges": {"backend": "mine.py"}})
    plain, on_gpu, with_threads = keys("edges", all_params.entry("smoke"), all_params, Store(project))
    assert plain == with_threads != on_gpu


@pytest.mark.slow
def test_device_and_threads_count_where_they_did(tmp_path, monkeypatch):
    monkeypatch.setattr("pipeline.engine.cache.keys.MOST_THREADS", 1)
    with Path(__file__).with_name("machine_in_keys.csv").open() as file:
        recorded = {(row["case"], row["stage"]): row["counts"] for row in csv.DictReader(file)}
    found, all_params = {}, changed({})
    for name, stage, entry in cases():
        plain, on_gpu, with_threads = keys(stage, entry, all_params, Store(tmp_path))
        found[name, stage] = " ".join(["device"] * (on_gpu != plain) + ["threads"] * (with_threads != plain))
    assert found == recorded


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
