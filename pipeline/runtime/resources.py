"""Tells how many cores and how much memory this process may use. Slurm and Docker allow only a part of a machine."""

import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import psutil  # type: ignore[import-untyped]

CGROUPS = Path("/sys/fs/cgroup")
OWN_CGROUPS = Path("/proc/self/cgroup")


def cores() -> int:
    """Returns the number of cores that this process may use."""
    limits = [max(psutil.cpu_count(logical=False) or 2, 2)]  # a virtual machine may show its two cores as one
    if hasattr(os, "sched_getaffinity"):  # macOS has none
        limits.append(len(os.sched_getaffinity(0)))
    cgroup_v1_limits = zip(_cgroup_limits("cpu.cfs_quota_us"), _cgroup_limits("cpu.cfs_period_us"), strict=False)
    for quota, period in (*map(str.split, _cgroup_limits("cpu.max")), *cgroup_v1_limits):
        if quota.isdigit():  # without a limit, it is max or -1
            limits.append(int(quota) // int(period))
    return max(1, min(limits))


def memory() -> int:
    """Returns the number of bytes of memory that this process may use."""
    limits = [int(text) for text in _cgroup_limits("memory.max", "memory.limit_in_bytes") if text.isdigit()]
    return min([psutil.virtual_memory().total, *limits])


def _cgroup_limits(*names: str) -> Iterator[str]:
    """Yields the content of these files, in the control groups of this process and in their parents."""
    if not OWN_CGROUPS.exists():
        return
    for line in OWN_CGROUPS.read_text().splitlines():
        _, controller, path = line.split(":", 2)
        group = Path(path.lstrip("/"))
        for file in (CGROUPS / controller / folder / name for folder in (group, *group.parents) for name in names):
            with suppress(OSError):
                yield file.read_text().strip()
