"""Writes metrics/NAME.json, the few scores of a dataset that `dvc metrics show` lists."""

import json
import re
from contextlib import suppress

from pipeline import paths
from pipeline.io import dvc_lock, outputs
from pipeline.params.metrics import METRICS

SCORES = {
    "evaluate": [*(metric.key for metric in METRICS if metric.is_main and metric.when == "always"), "video_fid"],
    "segmentation_scores": ["miou"],
}


def update(dataset: str, stage: str) -> None:
    """Writes the scores of a finished stage. Keeps those of the other stage, whose output may not be pulled."""
    if stage not in SCORES:
        return
    file, scores = paths.main_scores(dataset), json.loads((paths.stage(dataset, stage) / "metrics.json").read_bytes())
    before = {}
    with suppress(FileNotFoundError, ValueError):  # it may have a merge conflict
        before = json.loads(file.read_bytes())
    known = before | {key: scores.get("vid2vid", scores).get(key) for key in SCORES[stage]}
    main = {key: known[key] for keys in SCORES.values() for key in keys if known.get(key) is not None}
    if not main:  # DVC would show an empty row
        file.unlink(missing_ok=True)
    elif main != before:
        with outputs.replacing(file) as new:
            new.write_text(json.dumps(main, indent=1) + "\n")


def has_only_main_scores(content: bytes) -> bool:
    """Returns whether `update` may have written this content. It need not be valid JSON after a merge conflict."""
    names = {name.decode(errors="replace") for name in re.findall(rb'"(.*?)"', content)}
    return bool(names) and names <= {key for keys in SCORES.values() for key in keys}


def restore(dataset: str) -> None:
    """Rewrites the scores from the outputs that match dvc.lock, in case git has restored only that file."""
    for stage in SCORES:
        file = paths.stage(dataset, stage) / "metrics.json"
        locked = dvc_lock.read_entry(paths.DVC_LOCK, stage, dataset).get("outs", [])
        if file.is_file() and dvc_lock.file_md5(file) in (output["md5"] for output in locked):
            update(dataset, stage)
