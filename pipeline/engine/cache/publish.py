"""Makes the output folder of a stage from its results in the store."""

from collections import Counter
from collections.abc import Sequence
from contextlib import AbstractContextManager
from pathlib import Path

from pipeline import params, paths
from pipeline.engine.plan import StagePlan
from pipeline.engine.sequence_jobs import SequenceJobs
from pipeline.engine.workers.worker import Outcome
from pipeline.errors import NoUsableClips
from pipeline.io import manifest
from pipeline.io.manifest import Row
from pipeline.preprocessing.clips import filters


class AllLeftOut(NoUsableClips):
    def __init__(self, rows: list[Row]) -> None:
        # without `frames 0 to 29: `
        reasons = Counter(row["reason"].partition(": ")[2] or row["reason"] for row in rows)
        most_common = "; ".join(f"{count}: {reason}" for reason, count in reasons.most_common(5))
        super().__init__(f"every clip is left out ({most_common})")
        self.rows = rows


def publish(plan: StagePlan, output: AbstractContextManager[Path], bad_footage: Sequence[Outcome] = ()) -> int:
    """Links the results to the empty folder that `output` yields, and writes its manifest.

    Returns the number of clips that are unusable or filtered out. Raises AllLeftOut if no other remains.
    """
    kind, store = plan.kind, plan.keys.store
    problems = {outcome.name: outcome.problem for outcome in bad_footage}
    results = [result for result in plan.results if result["clip"] not in problems]
    sequences = [
        {"item_key": key, "clip": name, "split": "", "num_frames": 0, "reason": problems[name]}
        for name, key in plan.chosen.items()
        if name in problems
    ]
    clips = [row for result in results for row in _clips_left_out(plan, result["key"])]
    all_rows = kind.rows(results, store)
    if (sequences or clips) and not all_rows:
        raise AllLeftOut([*sequences, *clips])
    rows = kind.apply_filters(all_rows)
    dropped = _dropped_clips(all_rows, kind.entry.clips.filters) if len(rows) < len(all_rows) else []
    left_out = [*sequences, *clips, *dropped]
    left_out += [
        {"item_key": "", "clip": name, "split": "", "num_frames": 0, "reason": f"is a copy of {original}"}
        for name, original in kind.copies().items()
    ]
    with output as new:
        for result in results:
            store.link(result["key"], kind.folder(new, result["clip"]))
            # These tables are about a single job. Their rows are in the manifest and in left_out.csv.
            for table in (paths.clips_table(new), paths.clips_left_out(new)):
                table.unlink(missing_ok=True)
        if left_out:
            manifest.write_table(paths.left_out(new), left_out, list(left_out[0]))
        if dropped:
            manifest.write_table(paths.all_clips(new), all_rows, list(all_rows[0]))
        manifest.write(new, rows)
        kind.add_files(new)
    return len(dropped) + sum(not row["reason"].endswith(manifest.TRANSITION) for row in clips)


def _dropped_clips(rows: list[Row], limits: params.Filters) -> list[Row]:
    """Returns a row of left_out.csv for each clip that `clips.filters` drops."""
    columns = "item_key", "clip", "split", "num_frames"
    reasons = [filters.why_dropped(row, limits) for row in rows]
    return [
        {name: row[name] for name in columns} | {"reason": why} for row, why in zip(rows, reasons, strict=True) if why
    ]


def _clips_left_out(plan: StagePlan, key: str) -> list[Row]:
    """Returns the clips that a job could not use, with the reasons.

    `item_key` keeps `store prune` from removing the result of a sequence without other clips.
    """
    table = paths.clips_left_out(plan.keys.store.path(key))
    rows = manifest.read_table(table) if table.is_file() else []
    return [{"item_key": key, **row} for row in rows] if isinstance(plan.kind, SequenceJobs) else rows
