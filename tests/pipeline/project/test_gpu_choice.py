"""How `new`, `run` and the deployments choose a GPU, and what they say about one that is not used."""

import os
import subprocess
import sys
from contextlib import nullcontext
from pathlib import Path
from unittest.mock import MagicMock

import pytest

from flows import deployments, driver
from flows.reporter import Reporter
from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine.checks import preflight
from pipeline.params.file import load
from pipeline.project import create, machine, new_dataset
from pipeline.runtime import nvidia_driver
from pipeline.runtime.progress import notice
from tests.support import listed_gpu
from tests.support.pairs import colour, new, save

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def new_project(project, monkeypatch):
    paths.PARAMS.write_text(create.new_params())
    Path("raw").mkdir()
    notice.cache_clear()
    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)


@pytest.fixture
def install_driver(tmp_path_factory, monkeypatch):
    """Puts an nvidia-smi on PATH that prints its documented CSV format."""

    def install(version, capability="7.5"):
        program = tmp_path_factory.mktemp("bin") / "nvidia-smi"
        answers = f"*=compute_cap) echo {capability};; *=name,driver_version) echo 'Tesla T4, {version}';; *) exit 2"
        program.write_text(f"#!/bin/sh\ncase $1 in {answers};; esac\n")
        program.chmod(0o755)
        monkeypatch.setenv("PATH", str(program.parent), prepend=os.pathsep)
        monkeypatch.setattr(nvidia_driver, "cuda_of_torch", lambda: 13)

    return install


@pytest.fixture
def four_gpus(monkeypatch):
    listed_gpu.pretend_t4s(4, monkeypatch.setattr)
    monkeypatch.setenv("LISTED_T4S", "4")
    monkeypatch.setattr("flows.run._run_up_to", lambda *_, **__: 0)
    monkeypatch.setattr(deployments, "_run_stages", lambda *_, **__: deployments.Completed())
    monkeypatch.setattr(deployments, "Reporter", MagicMock(return_value=MagicMock(Reporter, reporting=nullcontext)))
    monkeypatch.setattr(deployments, "signal", MagicMock())


@pytest.mark.parametrize("name", ["cityscapes", "cityscapes-fast"])
def test_the_three_ways_to_add_an_entry_write_equal_settings(four_gpus, monkeypatch, name):
    empty, written = paths.PARAMS.read_text(), set()
    for add in (
        lambda: main(["new", "raw", "--like", name, "--name", name]),
        lambda: main(["run", name, "--path", "raw"]),
        lambda: deployments.preprocess.fn(name, path="raw"),
    ):
        paths.PARAMS.write_text(empty)
        add()
        written.add(paths.PARAMS.read_text())
    settings = load(paths.PARAMS)
    assert len(written) == 1 and (settings.machine.device, settings.machine.devices) == ("cuda", 4)
    assert (settings.entry(name).train.batch_size, settings.entry(name).train.precision) == (4, "float16")


def test_a_run_leaves_other_entries_and_existing_ones_on_the_cpu(four_gpus, capsys):
    driver.add_missing("edges", Path("raw"))
    new_dataset.run("cityscapes-fast", Path("raw"), "cityscapes-fast")
    driver.add_missing("cityscapes-fast", Path("raw"))
    assert load(paths.PARAMS).machine.device == "cpu"
    preflight._say_what_is_slow("cityscapes-fast", load(paths.PARAMS), trains=False)
    assert "the frames of cityscapes-fast need a GPU" in capsys.readouterr().err


def test_variables_win_over_the_gpus_that_are_found(four_gpus, monkeypatch):
    monkeypatch.setenv("V2V_MACHINE_DEVICE", "cpu")
    monkeypatch.setenv("V2V_MACHINE_DEVICES", "3")
    main(["run", "cityscapes", "--path", "raw"])
    train = load(paths.PARAMS).entry("cityscapes").train
    assert (train.batch_size, train.precision) == (3, "bfloat16") and "device: cpu" in paths.PARAMS.read_text()


@pytest.mark.parametrize(("option", "device"), [("", "cpu"), ("--gpus 1", "cuda")])
def test_the_quick_recipe_uses_a_gpu_only_if_asked(four_gpus, install_driver, capsys, option, device):
    install_driver("580.82.07")
    save("a.mp4", colour(0))
    train = new(f"--task edges --quick {option}").train
    assert (train.total_steps, train.generator.width, train.precision) == (1000, 16, "float32")
    assert (load(paths.PARAMS).machine.device, load(paths.PARAMS).machine.devices) == (device, 1)
    assert capsys.readouterr().err.count("add --device cuda to `vid2vid run mine`") == (device == "cpu")


@pytest.mark.parametrize("command", ["demo", "run sample-street"])
def test_the_option_holds_for_one_run_and_writes_nothing(monkeypatch, command):
    used = []
    monkeypatch.setattr("flows.run._run_up_to", lambda *_, **__: used.append(load(paths.PARAMS).machine.device) or 0)
    monkeypatch.setenv("V2V_MACHINE_DEVICE", "cpu")
    main([*command.split(), "--device", "cuda"])
    main(command.split())
    assert used == ["cuda", "cpu"] and "device: cpu" in paths.PARAMS.read_text()


@pytest.mark.parametrize(
    ("version", "capability", "advice"),
    [
        ("550.54.15", "7.5", "/whl/cu126`\n"),
        ("570.86.16", "12.0", "version 570, but this build of torch needs 580: update the driver\n"),
        ("470.57.02", "7.5", "version 470, but this build of torch needs 580: update the driver\n"),
    ],
)
def test_an_old_driver_is_named(install_driver, monkeypatch, capsys, version, capability, advice):
    install_driver(version, capability)
    monkeypatch.setattr("torch.cuda.is_available", lambda: False)
    assert machine.count_gpus() == 0
    assert capsys.readouterr().err.endswith(advice)


@pytest.mark.parametrize(
    ("variables", "is_named"),
    [({}, True), ({"CUDA_VISIBLE_DEVICES": ""}, False), ({"V2V_MACHINE_DEVICE": "cpu"}, False)],
)
def test_an_unused_gpu_is_found_without_torch(install_driver, variables, is_named):
    install_driver("580.82.07")
    code = f"from {nvidia_driver.__name__} import *; suggest_unused_gpu('cpu'); sys.exit('torch' in sys.modules)"
    done = subprocess.run([sys.executable, "-c", code], env=os.environ | variables, capture_output=True, check=True)
    assert (b"The GPU (Tesla T4) is not used" in done.stderr) == is_named
