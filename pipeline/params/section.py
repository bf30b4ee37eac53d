"""The base class of all sections of params.yaml, common types, and the section `machine`."""

import re
from pathlib import Path
from typing import Annotated, Any, ClassVar, Literal

from pydantic import AfterValidator, BaseModel, BeforeValidator, ConfigDict, Field, model_validator

Whole = BeforeValidator(lambda value: int(value) if isinstance(value, float) and value.is_integer() else value)
"""For an integer: YAML reads 1e3 as a float."""
Count = Annotated[int, Field(gt=0, le=1_000_000_000), Whole]
CountOrZero = Annotated[int, Field(ge=0, le=1_000_000_000), Whole]
Many = Annotated[int, Field(gt=0, le=10_000), Whole]
"""For a count of things that are all listed or built before the work begins, such as the samples of a batch."""
Few = Annotated[int, Field(gt=0, le=100)]
Pixels = Annotated[int, Field(ge=16, le=16_384)]
Fraction = Annotated[float, Field(ge=0, le=1)]
Rate = Annotated[float, Field(ge=0.01, le=1000)]
"""Frames per second."""
Size = Annotated[list[Pixels], Field(min_length=2, max_length=2)]
"""Width and height in pixels."""


def _ascending(values: list[float]) -> list[float]:
    if sorted(values) != values:
        raise ValueError("the smaller value must come first")
    return values


Ascending = AfterValidator(_ascending)
MayBeEmpty = BeforeValidator(lambda value: {} if value is None else value)
"""For a mapping: YAML reads a name with nothing after it as null."""
FrameRange = Annotated[list[CountOrZero], Field(min_length=2, max_length=2), Ascending]
"""The numbers of the first and the last frame."""


class Section(BaseModel):
    """Refuses unknown names, and does not convert types: "1" is not a number."""

    model_config = ConfigDict(frozen=True, extra="forbid", strict=True, allow_inf_nan=False)

    not_in_key: ClassVar[frozenset[str]] = frozenset()
    """Fields that do not change the result. They are not part of its key in the store."""

    @model_validator(mode="after")
    def _has_no_misread_text(self) -> Section:
        for name, value in vars(self).items():
            if isinstance(value, str) and re.search(r"\$\{\w+\}|^\$\w+(/|$)", value) and not Path(value).exists():
                raise ValueError(f"{name} is {value}, but variables are not expanded: write the value itself")
            if name == "backend" and value in ("None", "none", "off"):
                raise ValueError(f"backend is {value}, which YAML reads as text: write null")
        return self

    def key_fields(self) -> dict[str, Any]:
        """Returns the values that count in a result's key: those that differ from their defaults."""
        names = set(type(self).model_fields) - self.not_in_key
        nested = {name: section.key_fields() for name in names if isinstance(section := getattr(self, name), Section)}
        return {
            name: nested.get(name, value)
            for name, value in self.model_dump(include=names, exclude_defaults=True).items()
        }


class Machine(Section):
    device: Literal["cpu", "cuda"] = "cpu"
    threads: Annotated[int, Field(gt=0, le=1024)] = 2
    """CPU threads of stages that process the whole dataset at once, such as training, and for tracking objects.
    Other stages use one thread per worker."""
    devices: Many = 1
    """Number of GPUs. Each worker gets one of them. Training splits its batches between them: it uses fewer GPUs if a
    batch size is no multiple of this number. For several machines see docs/guide/gpu-and-servers.md."""
    workers: Many = 2
    """Number of processes that work on clips at the same time. Stages on the CPU share them."""
    task_runner: Literal["local", "dask"] = "local"
    """Where stages compute: on this machine, or on the Dask cluster at DASK_SCHEDULER_ADDRESS."""
    workers_per_gpu: Count | None = 2
    """Most workers on one GPU, in stages that run a network there.
    Each loads its own copy. null = no limit besides `workers`."""
    stall_seconds: Count | None = 1800
    """A worker that neither reads nor stores a frame for this long is ended, and its clip is tried once more.
    A training in several processes is ended if none of them makes progress for this long.
    null = no limit. A single worker is then the stage's own process, in which a debugger works."""
    tuning: Literal["auto", "off"] = "auto"
    """`auto`: on a GPU, training tries CUDA graphs before each long phase, and compilation if `train.compile` is
    `auto`. Inference tries both for long videos. Each uses what gives the same result faster. `off` skips all that."""
