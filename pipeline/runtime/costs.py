"""Time and memory that work has taken, and what a trial concludes from them for a whole run."""

import json
import resource
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
from pathlib import Path

CHANGES_RESULTS = False  # see runtime/fingerprint.py


@dataclass(frozen=True)
class Cost:
    seconds: float = 0.0
    memory: int = 0
    """The peak of the process, in bytes."""
    gpu_memory: int = 0
    """The peak of torch's tensors on the GPU, in bytes."""


def cost_since(start: float) -> Cost:
    """Returns the seconds since `start`, a value of `time.perf_counter`, with the peak memory of this process."""
    torch = sys.modules.get("torch")
    gpu_memory = torch.cuda.max_memory_allocated() if torch and torch.cuda.is_initialized() else 0
    return Cost(time.perf_counter() - start, _peak_memory(), gpu_memory)


def _peak_memory() -> int:
    """Returns the peak in bytes. ru_maxrss is the fallback for macOS and gVisor, because a new process inherits it."""
    with suppress(OSError, IndexError):
        return 1024 * int(Path("/proc/self/status").read_text().partition("VmHWM:")[2].split()[0])
    unit = 1 if sys.platform == "darwin" else 1024
    return unit * resource.getrusage(resource.RUSAGE_SELF).ru_maxrss


def reset_peak_memory() -> None:
    """Lets the peak of this process begin anew. Only Linux can."""
    with suppress(OSError):
        Path("/proc/self/clear_refs").write_text("5")


@dataclass
class CostEstimate:
    """What a trial has found for a stage, or for a part of one, such as a phase of a training."""

    name: str
    cost: Cost | None = None
    """Of one `unit`, in one process. None if it was not measured."""
    unit: str = ""
    """`frame`, `clip`, `step` or `save`. Empty if the cost is that of all work on the sample."""
    total_seconds: float = 0.0
    disk: float = 0.0
    """In bytes. Both are for the whole run."""
    processes: int = 1
    settings: str = ""
    """Where the settings of a part are in its dataset, such as train.earlier_phases[0]."""
    seconds_in_trial: float = 0.0
    """How long the trial has worked on a part."""


@contextmanager
def logging_part(log: Path | None, name: str, settings: str = "") -> Iterator[CostEstimate]:
    """Adds a part of a job to the log of a trial. The block may fill in the estimate; by default, it is timed.

    The part is also written before the block, so that the log names it if the process is killed.
    """

    def write() -> None:
        if log:
            with log.open("a") as file:
                print(json.dumps(asdict(part)), file=file)

    part, start = CostEstimate(name, settings=settings), time.perf_counter()
    write()
    yield part
    part.cost = part.cost or cost_since(start)
    part.seconds_in_trial = time.perf_counter() - start
    write()


def read_parts(log: Path) -> list[CostEstimate]:
    """Returns the parts in a log. One that has begun but not ended has no cost."""
    rows = map(json.loads, log.read_text().splitlines() if log.is_file() else [])
    parts = {row["name"]: CostEstimate(**{**row, "cost": Cost(**row["cost"]) if row["cost"] else None}) for row in rows}
    return list(parts.values())
