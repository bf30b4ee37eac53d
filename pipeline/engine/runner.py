"""Runs a stage for a data set: computes the jobs whose results are not in the store, and links all results to the
output folder.
"""

import shutil
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from copy import copy
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from pipeline import params, paths
from pipeline.clips import clip_table, raw_files
from pipeline.engine import dispatch, extra_maps, preflight, raw_changes, resuming
from pipeline.engine.dispatch import Observer
from pipeline.engine.dry_run import causes
from pipeline.engine.parts import with_parts
from pipeline.engine.plan import Job, Plan, plan
from pipeline.engine.records import Record
from pipeline.engine.stage_outputs import clips_of_item, require_complete
from pipeline.engine.stages import STAGES, Stage, is_unused, skip_if_unused
from pipeline.engine.worker import Outcome, call
from pipeline.errors import InputError, one_line, some_names, storage_problem
from pipeline.io import captions, manifest
from pipeline.io.outputs import UNFINISHED
from pipeline.io.store import ALL_RESULTS, InUse, Store
from pipeline.params.file import Params, load


@dataclass(frozen=True)
class Summary:
    """The result of a run."""

    stage: str
    dataset: str
    computed: int
    reused: int
    """The numbers of jobs that were computed, and of those whose results were in the store."""
    failed: list[Outcome]
    seconds: float
    left_out: int = 0
    """The number of clips that could not be used."""
    bad_footage: tuple[Outcome, ...] = ()
    """The videos or sequences that were left out."""
    advice: str = ""

    def counts(self) -> str:
        counts = f"{self.computed} computed, {self.reused} reused, {len(self.failed)} failed in {self.seconds:.1f} s"
        numbers = {"sequence": len(self.bad_footage), "clip": self.left_out}
        left_out = " and ".join(f"{number} {what}{'s' * (number > 1)}" for what, number in numbers.items() if number)
        return (
            f"{counts}; {left_out} left out, see {paths.left_out(paths.stage(self.dataset, self.stage))}"
            if left_out
            else counts
        )

    def errors(self) -> str:
        return "\n".join([*map(str, self.failed), self.advice]).strip()

    def __str__(self) -> str:
        return f"{self.stage}@{self.dataset}: {self.counts()}"


def run(stage_name: str, dataset: str, observer: Observer | None = None, *, is_checked: bool = False) -> Summary:
    """Computes a stage and creates its output folder.

    If a job fails, the old output stays, and the other results stay in the store.
    Raises InputError if the stage cannot run, or if its settings or inputs have changed while it ran.
    `is_checked`: the driver has looked for missing weights and libraries already.
    """
    if skip_if_unused(stage_name, dataset):
        return Summary(stage_name, dataset, 0, 0, [], 0.0)
    stage, folder, store = STAGES[stage_name], paths.stage(dataset, stage_name), Store(paths.store())
    with _alone(f"{stage_name}@{dataset}", folder, store):
        start, all_params = time.monotonic(), load(paths.PARAMS)
        try:
            begun = plan(stage, dataset, all_params, store)
        except InputError:
            if not is_checked:  # it has the better message
                preflight.check(stage, dataset, all_params, targets=None)
            raise
        jobs, keys, inputs = begun
        missing = [job for job in jobs if not job.is_stored()]
        if (missing or not jobs) and not is_checked:
            preflight.check(stage, dataset, all_params, targets=None)
        planned = store.root / "planned" / f"{stage_name}@{dataset}"
        if missing:
            require_complete([*stage.reads(), *stage.models(all_params.entry(dataset))], dataset)
            # If the stage fails, `store prune` must keep what is finished.
            manifest.write(planned, [{"clip": job.name, "key": job.key} for job in jobs])
        for job in missing if stage.takes("work") else ():
            resuming.take_over(keys, inputs[job.name], job.key)
        observer = observer or Observer()
        missing = [with_parts(job, dataset) if job.key_parts else job for job in missing]
        outcomes = []
        with raw_changes.refused(missing, dataset, all_params.entry(dataset).source):
            # extra maps take turns, because their back-ends may need other devices
            for extra_map, own in groupby(missing, lambda job: job.arguments.get("name", "")):
                title, stored = f"{stage_name}@{dataset} {extra_map}".strip(), len(jobs) - len(missing)
                outcomes += dispatch.compute(title, [*own], all_params.machine, observer, stored, folder)
        computed = sum(outcome.state == "computed" for outcome in outcomes)
        failed = [outcome for outcome in outcomes if outcome.state == "failed"]
        reused = len(jobs) - computed - len(failed)
        bad = tuple(outcome for outcome in failed if outcome.is_bad_footage)
        advice = preflight.advice_to_leave_out(len(bad), len(jobs), dataset, all_params)
        if bad and len(bad) == len(failed) and all_params.entry(dataset).clips.may_leave_out(len(bad), len(jobs)):
            failed = []
        if failed:
            return Summary(stage_name, dataset, computed, reused, failed, time.monotonic() - start, advice=advice)
        if missing:
            all_params = _require_unchanged(begun, all_params)
        entry = all_params.entry(dataset)
        try:
            left_out = publish(stage, jobs, store, folder, bad, entry)
        except AllLeftOut as error:
            table = paths.RUNS / f"{stage_name}-{dataset}.left_out.csv"
            manifest.write_table(table, error.rows, list(error.rows[0]))
            raise InputError(f"{error}; {table} lists them") from None
        if stage.per == "item" and isinstance(source := entry.source, params.VideoFiles):
            videos = {job.name: job.arguments["item"].files[0] for job in jobs}
            files = [*raw_files.read(paths.files_table(dataset))] if source.caption_tables else []
            captions.write(folder, raw_files.root(paths.raw(source.path)), videos, files)
        Record.of(keys, entry, inputs, [job.key for job in jobs]).save(stage, dataset, store)
        shutil.rmtree(planned, ignore_errors=True)
        if stage.per == "item":
            clip_table.write(dataset)
        return Summary(stage_name, dataset, computed, reused, [], time.monotonic() - start, left_out, bad)


def _require_unchanged(begun: Plan, before: Params) -> Params:
    """Returns the present settings. Raises InputError if they, or the inputs, now ask for other results.

    DVC reads both after the stage, and would record them for results that were made with the earlier ones.
    """
    stage, dataset, store = begun.keys.stage, begun.keys.dataset, begun.keys.store

    def results(one: Plan, all_params: Params) -> list[dict[str, Any]]:
        rows = [{"clip": job.name, "key": job.key} for job in one.jobs]
        return extra_maps.with_use(rows, all_params.entry(dataset)) if stage.per == "map" else rows

    def record(one: Plan, all_params: Params) -> Record:
        return Record.of(one.keys, all_params.entry(dataset), one.inputs, [])

    try:
        all_params = copy(load(paths.PARAMS))
        all_params.machine = before.machine  # a finished result keeps its device and its threads
        if is_unused(stage.name, dataset, all_params):
            raise InputError(f"{dataset} no longer uses it")
        now = plan(stage, dataset, all_params, store)
        if results(now, all_params) == results(begun, before):
            return all_params
        found = causes.found(now.keys, all_params.entry(dataset), record(begun, before), record(now, all_params), {})
        change = some_names(found) or "its inputs or its version are different"
    except InputError as error:
        change = one_line(error)
    raise InputError(
        f"{stage.name}@{dataset} is not recorded, because of a change while it ran: {change}; "
        "its result is kept in the store, so run again"
    )


@contextmanager
def _alone(name: str, folder: Path, store: Store) -> Iterator[None]:
    """Waits until no other run writes to the folder. Turns errors of the disk into messages."""
    try:
        with store.locked(ALL_RESULTS, shared=True), store.locked(str(folder.resolve())):
            yield
    except InUse as error:
        raise InputError(f"{error}: wait for that run to end, or cancel it") from None
    except OSError as error:
        if problem := storage_problem(error):
            raise InputError(f"{name}: {problem}") from None
        raise


def take_part(stage_name: str, dataset: str) -> None:
    """Called in all processes of torchrun except the first.

    Trains together with the first, which calls `run` and saves the result.
    """
    store = Store(paths.store())
    for job in plan(STAGES[stage_name], dataset, load(paths.PARAMS), store).jobs:
        if not job.is_stored():
            with TemporaryDirectory() as out:
                call(job, Path(out))


class AllLeftOut(InputError):
    def __init__(self, rows: list[dict[str, Any]]) -> None:
        # without `frames 0 to 29: `
        reasons = Counter(row["reason"].partition(": ")[2] or row["reason"] for row in rows)
        most_common = "; ".join(f"{count}: {reason}" for reason, count in reasons.most_common(5))
        super().__init__(f"every clip is left out ({most_common})")
        self.rows = rows


def publish(
    stage: Stage, jobs: list[Job], store: Store, folder: Path, bad: Sequence[Outcome], entry: params.Entry
) -> int:
    """Links all results to the output folder and writes its manifest.

    Returns the number of clips that could not be used.
    """
    problems = {outcome.name: outcome.problem for outcome in bad}
    sequences = [
        {"item_key": job.key, "clip": job.name, "split": "", "num_frames": 0, "reason": problems[job.name]}
        for job in jobs
        if job.name in problems
    ]
    jobs = [job for job in jobs if job.name not in problems]
    left_out = [*sequences, *_left_out(stage, jobs, store)]
    if stage.per == "item":
        rows = [row for job in jobs for row in clips_of_item(store, job.key)]
    else:
        rows = [{"clip": job.name, "key": job.key} for job in jobs]
    if left_out and not rows:
        raise AllLeftOut(left_out)
    with _replacing(folder) as new:
        for job in jobs:
            store.link(job.key, new / job.name if stage.folders else new)
            # These tables are about a single job. Their rows are in the manifest and in left_out.csv.
            for table in (paths.clips_table(new), paths.clips_left_out(new)):
                table.unlink(missing_ok=True)
        if left_out:
            manifest.write_table(paths.left_out(new), left_out, list(left_out[0]))
        if stage.per == "map":
            extra_maps.describe(new, manifest.clips(folder.with_name("clips")), entry)
            rows = extra_maps.with_use(rows, entry)
        if stage.per == "split" and entry.extra_maps:  # outside of all keys, so that a further map trains nothing again
            (new / paths.EXTRA_MAPS).write_text("\n".join(sorted(entry.extra_maps)))
        manifest.write(new, rows)
    return len(left_out) - len(sequences)


@contextmanager
def _replacing(folder: Path) -> Iterator[Path]:
    """Yields an empty folder, which takes the place of `folder` at the end of the block.

    Unlike `outputs.replacing`, it does not flush thousands of files that are on the disk already, and it removes what
    a killed run has left.
    """
    folder = folder.resolve()
    beside = folder.with_name(UNFINISHED + folder.name)
    new, old = beside / "new", beside / "old"
    shutil.rmtree(beside, ignore_errors=True)
    new.mkdir(parents=True)
    try:
        yield new
        if folder.exists():
            folder.rename(old)
        new.rename(folder)
    finally:
        if old.exists() and not folder.exists():
            old.rename(folder)
        shutil.rmtree(beside, ignore_errors=True)


def _left_out(stage: Stage, jobs: list[Job], store: Store) -> list[dict[str, Any]]:
    """Returns the clips that could not be used, with the reasons.

    `item_key` keeps `store prune` from removing the item's result.
    """
    tables = ((job, paths.clips_left_out(store.path(job.key))) for job in jobs)
    rows = [(job, row) for job, table in tables if table.is_file() for row in manifest.table(table)]
    return [{"item_key": job.key, **row} if stage.per == "item" else row for job, row in rows]
