"""Asks NVIDIA's driver about the GPUs, without importing torch, which would take seconds."""

import os
import runpy
import shlex
import subprocess
import sys
from dataclasses import dataclass
from functools import cache
from importlib.util import find_spec
from pathlib import Path

from pipeline.runtime.machine_variables import is_overridden
from pipeline.runtime.progress import notice

CHANGES_RESULTS = False  # see runtime/fingerprint.py

MIN_DRIVER = {12: 525, 13: 580}
"""The oldest Linux driver for each major version of CUDA."""
INSTALL_FOR_CUDA_12 = (
    f"{shlex.quote(sys.executable)} -m pip install --force-reinstall 'torch<2.16' torchvision "
    "--index-url https://download.pytorch.org/whl/cu126"
)
BLACKWELL = 10
"""From this compute capability on, the build for CUDA 12.6 has no kernels."""


@dataclass(frozen=True)
class ListedGpu:
    name: str
    driver: int
    """The major version."""


def first_gpu() -> ListedGpu | None:
    """Returns None without a driver, or if CUDA_VISIBLE_DEVICES hides all GPUs."""
    if os.environ.get("CUDA_VISIBLE_DEVICES") in ("", "-1"):
        return None
    name, _, driver = _query_first_gpu("name,driver_version").rpartition(",")
    return ListedGpu(name, version) if (version := _major_version(driver)) else None


def _query_first_gpu(fields: str) -> str:
    """Returns a line of CSV. It is empty if there is no driver, or the driver is too old for a field."""
    command = ["nvidia-smi", f"--query-gpu={fields}", "--format=csv,noheader"]
    try:
        return subprocess.check_output(command, stderr=subprocess.DEVNULL, text=True, timeout=10).partition("\n")[0]
    except OSError, ValueError, subprocess.SubprocessError:
        return ""


def _major_version(version: str) -> int:
    major = version.strip().partition(".")[0]
    return int(major) if major.isdecimal() else 0


@cache
def cuda_of_torch() -> int | None:
    """Returns the major version of CUDA that torch was built for, or None for a CPU build."""
    spec = find_spec("torch")
    assert spec and spec.origin
    version = runpy.run_path(str(Path(spec.origin).with_name("version.py")))["cuda"]
    return int(version.partition(".")[0]) if version else None


def why_torch_does_not_match(gpu: ListedGpu) -> str:
    """Returns the problem and its remedy, or an empty string if this build of torch suits the driver."""
    if not (cuda := cuda_of_torch()):
        return "this build of torch is for CPUs: run `make install TORCH=cuda`"
    if gpu.driver >= (needed := MIN_DRIVER.get(cuda, 0)):
        return ""
    problem = f"the NVIDIA driver has version {gpu.driver}, but this build of torch needs {needed}: update the driver"
    suits_cuda_12 = gpu.driver >= MIN_DRIVER[12] and _major_version(_query_first_gpu("compute_cap")) < BLACKWELL
    return f"{problem}, or run `{INSTALL_FOR_CUDA_12}`" if suits_cuda_12 else problem


def suggest_unused_gpu(device: str, command: str = "this command") -> None:
    """Says how `command` can use a GPU that is present, unless an option or a variable has chosen the CPU."""
    if device != "cpu" or is_overridden("device") or not (gpu := first_gpu()):
        return
    if problem := why_torch_does_not_match(gpu):
        notice(f"The GPU ({gpu.name}) is not used, because {problem}")
    else:
        notice(f"The GPU ({gpu.name}) is not used: add --device cuda to {command}, or set machine.device to cuda.")
