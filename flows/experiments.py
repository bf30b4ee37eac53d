"""Opens the results of an evaluated data set: in the workspace, or at a git revision or DVC experiment."""

import json
import logging
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

from dvc.api import DVCFileSystem

from flows.get_dataset import as_input_errors
from pipeline import params, paths
from pipeline.engine.cache import records
from pipeline.engine.checkpoints import model_status
from pipeline.engine.checkpoints.model_records import portable_settings
from pipeline.errors import InputError
from pipeline.evaluation.report import comparison
from pipeline.inference import provenance
from pipeline.io import arrays, dvc_lock, outputs
from pipeline.params.file import load, parse
from pipeline.params.tasks import require_ability

UNCOMPARED = ("quality_page", "report", "tables")


@dataclass
class Experiment:
    label: str
    dataset: str
    revision: str
    """Empty for the workspace."""
    copies: Path
    """The folder to which the files of a revision are fetched."""

    @cached_property
    def _project(self) -> Any:
        with as_input_errors(f"{self.label} is no dataset, revision or experiment: `dvc exp list` shows these"):
            return DVCFileSystem(".", rev=self.revision)

    @cached_property
    def _entry(self) -> params.Entry:
        if not self.revision:
            return load(paths.PARAMS).entry(self.dataset)
        project = self._project
        with as_input_errors(f"{self.label} has no {paths.PARAMS}"):
            text = project.read_text(str(paths.PARAMS), encoding="utf-8-sig")
        return parse(text, Path(f"{self.revision}:{paths.PARAMS}")).entry(self.dataset)

    def file(self, stage: str, name: str) -> Path:
        """Returns a file of a stage's output. It is missing if the output does not have it."""
        return self._fetch(paths.stage(self.dataset, stage) / name)

    def _fetch(self, path: Path) -> Path:
        if not self.revision:
            return path
        project, copy = self._project, self.copies / path
        advice = "ask for `dvc push` or `dvc exp push`"
        with as_input_errors(f"{self.label}: {path} is not in DVC's cache or remote: {advice}"):
            if not copy.exists() and project.exists(path.as_posix()):
                copy.parent.mkdir(parents=True, exist_ok=True)
                project.get_file(path.as_posix(), str(copy))
        return copy

    @cached_property
    def _has_recorded_results(self) -> bool:
        return model_status.lock_has_own_results(self.dataset, self._fetch)

    def _recorded_entry(self) -> params.Entry:
        """Returns the entry with the settings that have made its videos and scores."""
        if not self._has_recorded_results:
            return self._entry
        sections = {}
        for stage in model_status.RESULTS:
            locked = dvc_lock.read_entry(self._fetch(paths.DVC_LOCK), stage, self.dataset)
            with suppress(KeyError, ValueError):  # the lock of an older release may have other settings
                sections[stage] = params.SECTIONS[stage](
                    **records.locked_settings(locked, [stage], self.dataset)[stage]
                )
        return self._entry.model_copy(update=sections)

    @cached_property
    def scores(self) -> dict[str, Any]:
        require_ability(self._entry.task, "compare", self.label)
        file = self.file("evaluate", "metrics.json")
        are_own = self._has_recorded_results if self.revision else model_status.has_own_results(self.dataset)
        if not (file.is_file() and are_own):
            where = " at that revision" if self.revision else ""
            raise InputError(
                f"{self.label} has no scores of its model: `vid2vid run {self.dataset}`{where} computes them"
            )
        return dict(json.loads(file.read_bytes()))

    @cached_property
    def settings(self) -> dict[str, Any]:
        """The recorded settings override params.yaml, which may have changed since the training."""
        record = provenance.read(self.file("train", f"networks/{provenance.FILE}").parent)
        sections = portable_settings(self._recorded_entry(), self.dataset) | record.get("settings", {})
        compared = {name: values for name, values in sections.items() if name not in UNCOMPARED}
        hashes = record.get("own_files", {}) | record.get("edited_code", {})
        return provenance.flat_settings(compared) | {f"hash of {name}": sha256[:8] for name, sha256 in hashes.items()}


@outputs.clean_up_on_signals()
def compare(names: list[str], out: Path | None) -> None:
    """`vid2vid compare`: writes the page, and prints the table. Each of `names` is NAME, REVISION or REVISION:NAME."""
    logging.getLogger("dvc").setLevel(logging.CRITICAL)
    datasets = load(paths.PARAMS).datasets()
    if len(names) < 2 or len(set(names)) < len(names):
        raise InputError("name two or more different datasets, revisions or experiments to compare")
    named = [name.rpartition(":")[2] for name in names if ":" in name or name in datasets] or datasets
    with arrays.temporary_folder() as copies:
        experiments = []
        for number, label in enumerate(names):
            revision, dataset = _split(label, datasets, set(named))
            experiments.append(Experiment(label, dataset, revision, copies / str(number)))
        is_default = out is None
        out = out or paths.REPORTS / f"{experiments[0].dataset}.compare"
        with outputs.writing_folder(out, comparison.written_files) as new:
            lines = comparison.write(experiments, new)
            if is_default:  # in another folder, it would hide the user's files from git
                (new / ".gitignore").write_text("*\n")
    print(*lines, f"\nOpen this page in a browser: {(out / 'index.html').absolute().as_uri()}", sep="\n")


def _split(label: str, datasets: list[str], named: set[str]) -> tuple[str, str]:
    """Returns the revision and the data set. A revision alone takes the only data set that is `named`."""
    revision, colon, dataset = label.rpartition(":")
    if colon or label in datasets:
        return revision, dataset
    if len(named) != 1:
        raise InputError(f"{label} is no dataset: for a revision or an experiment, add the dataset, as in {label}:NAME")
    return label, next(iter(named))
