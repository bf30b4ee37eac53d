import os
from types import SimpleNamespace

import psutil
import pytest

from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine.checks import parallel_training
from pipeline.params.file import load
from pipeline.project import create, machine
from pipeline.runtime import resources, torchrun
from tests.conftest import PARAMS_TEXT, change_params


@pytest.mark.parametrize(
    ("allowed", "limits", "gpus", "expected", "readers"),
    [
        (1, {}, 0, (1, 1, 1), 1),
        (128, {}, 0, (8, 64, 1), 32),
        (
            128,
            {"job/cpu.max": "400000 100000", "job/step/cpu.max": "max 100000", "job/memory.max": "max"},
            0,
            (4, 4, 1),
            2,
        ),
        (64, {"cpu,cpuacct/cpu.cfs_quota_us": "200000", "cpu,cpuacct/cpu.cfs_period_us": "100000"}, 0, (2, 2, 1), 1),
        (64, {"cpu,cpuacct/cpu.cfs_quota_us": "-1", "cpu,cpuacct/cpu.cfs_period_us": "100000"}, 0, (8, 64, 1), 32),
        (16, {"job/memory.max": "8000000000"}, 0, (8, 2, 1), 8),
        (16, {"memory/job/memory.limit_in_bytes": "8000000000"}, 4, (8, 4, 4), 8),
    ],
)
def test_a_new_project_fits_its_part_of_a_large_machine(project, monkeypatch, allowed, limits, gpus, expected, readers):
    for name, text in {"own": "4:memory:/job\n3:cpu,cpuacct:/docker/a1\n0::/job/step", **limits}.items():
        (project / name).parent.mkdir(parents=True, exist_ok=True)
        (project / name).write_text(f"{text}\n")
    monkeypatch.setattr(resources, "CGROUPS", project)
    monkeypatch.setattr(resources, "OWN_CGROUPS", project / "own")
    monkeypatch.setattr(machine, "count_gpus", lambda: gpus)
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: range(allowed), raising=False)
    monkeypatch.setattr(psutil, "cpu_count", lambda logical: 64)
    monkeypatch.setattr(psutil, "virtual_memory", lambda: SimpleNamespace(total=512 * 10**9))
    paths.PARAMS.write_text(create.new_params())
    machine.use_gpus()
    chosen = load(paths.PARAMS).machine
    assert (chosen.threads, chosen.workers, chosen.devices) == expected
    for name in ("WORLD_SIZE", "LOCAL_WORLD_SIZE", "RANK"):
        monkeypatch.setenv(name, "1" if name == "RANK" else "2")
    assert torchrun.share_of_cores() == readers


@pytest.mark.slow
@pytest.mark.parametrize(("like", "gpus", "batch_size"), [("cityscapes", 8, 8), ("dance", 3, 9), ("dance", 4, 8)])
def test_the_entries_of_the_paper_see_as_many_windows_on_more_gpus(project, monkeypatch, like, gpus, batch_size):
    monkeypatch.setattr(machine, "count_gpus", lambda: gpus)
    paths.PARAMS.write_text(create.new_params())
    (project / "raw").mkdir()
    main(["new", str(project / "raw"), "--name=mine", "--like", like])
    all_params = load(paths.PARAMS)
    assert parallel_training.training_processes("train", "mine", all_params) == gpus
    for new, old in zip(all_params.entry("mine").train.phases(), all_params.example(like).train.phases(), strict=True):
        assert (new.batch_size, new.learning_rate) == (batch_size, old.learning_rate)
        assert 0 <= new.steps * batch_size - old.steps * old.batch_size < batch_size
    assert parallel_training.training_processes("train_image_generator", "mine", all_params) == gpus


@pytest.mark.slow
@pytest.mark.parametrize(("gpus", "steps", "share"), [(0, "589,050", "0.01"), (5, "117,810", "0.002")])
def test_new_tells_the_steps_and_how_to_take_fewer(project, monkeypatch, capsys, gpus, steps, share):
    monkeypatch.setattr(machine, "count_gpus", lambda: gpus)
    paths.PARAMS.write_text(create.new_params())
    (project / "raw").mkdir()
    main(["new", str(project / "raw"), "--name=mine", "--like", "cityscapes"])
    printed = capsys.readouterr().out
    assert f"takes {steps} steps" in printed and f"datasets.mine.train.step_share to {share}." in printed
    assert ("not NVIDIA's recipe" in printed) == bool(gpus)
    assert "the segmentation model takes 90,000 steps" in printed
    assert "vid2vid run mine --trial" in printed


@pytest.mark.slow
@pytest.mark.parametrize(("is_ampere", "precision"), [(True, "bfloat16"), (False, "float16")])
def test_new_chooses_the_precision_that_the_gpu_has(project, monkeypatch, is_ampere, precision):
    monkeypatch.setattr(machine, "count_gpus", lambda: 1)
    monkeypatch.setattr("torch.cuda.is_bf16_supported", lambda including_emulation: is_ampere or including_emulation)
    paths.PARAMS.write_text(create.new_params())
    (project / "raw").mkdir()
    main(["new", str(project / "raw"), "--name=mine", "--like", "cityscapes"])
    entry = load(paths.PARAMS).entry("mine")
    assert (entry.train.precision, entry.train.checkpointing) == (precision, "auto")
    assert entry.segmentation_model.precision == ("bfloat16" if is_ampere else "float32")


@pytest.mark.parametrize(("chosen", "expected"), [({}, 64), ({"workers": 1}, 8), ({"workers": 20}, 20)])
def test_a_clone_gets_the_workers_of_a_gpu_server_unless_they_were_chosen(project, monkeypatch, chosen, expected):
    monkeypatch.setattr(machine, "count_gpus", lambda: 8)
    monkeypatch.setattr(machine, "workers", lambda: 64)
    paths.PARAMS.write_text(PARAMS_TEXT)
    change_params(paths.PARAMS, {"machine": chosen})
    machine.use_gpus()
    assert load(paths.PARAMS).machine.workers == expected


def test_new_suggests_no_trial_before_a_short_run(project, capsys):
    paths.PARAMS.write_text(create.new_params())
    main(["new", "--name=mine", "--like", "smoke"])
    assert "--trial" not in capsys.readouterr().out


@pytest.mark.parametrize(("threads", "is_too_many"), [(3, False), (8, True)])
def test_more_threads_than_the_allocation_has_cores_get_a_warning(threads, is_too_many, monkeypatch, capsys):
    monkeypatch.setattr(machine, "cores", lambda: 3)
    machine.warn_of_too_many_threads(load(paths.release("params.yaml")).machine.model_copy(update={"threads": threads}))
    assert ("is 8, but this run may use only 3 cores" in capsys.readouterr().err) == is_too_many
