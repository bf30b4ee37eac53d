"""Lets a command compute clips as the stages do: in all workers, and with each result in the store."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pipeline import params, paths
from pipeline.context import StageContext
from pipeline.engine.cache.keys import root_modules
from pipeline.engine.plan import Job
from pipeline.engine.stages import STAGES
from pipeline.engine.workers import dispatch, worker
from pipeline.engine.workers.subjobs import ClipSubjobs
from pipeline.errors import InputError
from pipeline.io.manifest import WHOLE
from pipeline.io.store import Store
from pipeline.runtime import fingerprint

FEW_PIXELS = 10_000_000
"""With fewer in all clips together, the command's own process computes them. It has loaded the libraries already."""


@dataclass(frozen=True)
class CommandJobs(ClipSubjobs):
    """Its `results` and `files` start the workers themselves."""

    machine: params.Machine = params.Machine()  # noqa: RUF009  # it is frozen

    @classmethod
    def like(cls, stage: str, settings: Any, keys: Mapping[str, Any], machine: params.Machine) -> CommandJobs:
        """Returns jobs for the work of `stage`. A clip's cache key has `settings`, and its value in `keys`."""
        store, declared = Store(paths.store()), STAGES[stage]
        modules = fingerprint.reached_modules(*root_modules(declared, None))
        fields = {
            "command": [paths.VERSION, stage, declared.version, fingerprint.edited_modules(modules), settings],
            "inputs": {"clips": dict(keys)},
        }
        libraries, context = fingerprint.library_versions(modules), StageContext(Path())
        job = Job(declared, WHOLE, "", store, declared, {}, context, libraries, machine.device, machine.threads, fields)
        return cls(job, store.project / "planned" / "command", FEW_PIXELS, machine=machine)

    def _compute(self, title: str, subjobs: list[Job], pixels: int) -> list[Path]:
        try:
            return super()._compute(title, subjobs, pixels)
        except worker.SubjobsMissing as missing:
            reused = len(subjobs) - len(missing.subjobs)
            outcomes = dispatch.compute(title, missing.subjobs, self.machine, dispatch.Observer(), reused)
        if failed := [outcome for outcome in outcomes if outcome.state == "failed"]:
            raise InputError("\n".join(map(str, failed)))
        return super()._compute(title, subjobs, pixels)

    def folders(self, title: str, calls: Mapping[str, Callable[[Path], None]], pixels: int) -> dict[str, Path]:
        """Returns the folder of each clip. A call gets the path of a file in it, and may write others instead."""
        return {clip: file.parent for clip, file in zip(calls, self.files(title, calls, pixels), strict=True)}
