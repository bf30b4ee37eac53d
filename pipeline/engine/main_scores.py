"""Writes what DVC shows of a dataset: a few scores in metrics/NAME.json, and a preview."""

import json
import re
import shutil
from contextlib import suppress
from typing import Any

from pipeline import paths
from pipeline.io import dvc_lock, outputs
from pipeline.params.file import load
from pipeline.params.metrics import METRICS

LABELS = "segmentation_scores"
MAIN_METRICS = [*(metric.key for metric in METRICS if metric.is_main and metric.when != "elsewhere"), "video_fid"]
SCORES = {"evaluate": {key: key for key in MAIN_METRICS}, LABELS: {"segIoU": "miou"}}
"""For each stage: the name of a score in metrics/NAME.json, and its name in the stage's output."""


def update(dataset: str, stage: str) -> None:
    """Writes the scores or the preview of a finished stage."""
    if stage == "report":
        _copy_preview(dataset)
    elif stage in SCORES:
        scores = json.loads((paths.stage(dataset, stage) / "metrics.json").read_bytes())
        _write(dataset, {name: scores.get("vid2vid", scores).get(key) for name, key in SCORES[stage].items()})


def restore(dataset: str, finished: str = "") -> None:
    """Rewrites the scores from the outputs that match dvc.lock, and removes those of other labels or datasets.

    `finished`: a stage that is not in dvc.lock yet.
    """
    for stage in SCORES.keys() - {finished}:
        file = paths.stage(dataset, stage) / "metrics.json"
        locked = dvc_lock.read_entry(paths.DVC_LOCK, stage, dataset)
        is_locked = file.is_file() and dvc_lock.file_md5(file) in (output["md5"] for output in locked.get("outs", []))
        if stage == LABELS and dvc_lock.has_other_inputs(locked):  # no later stage makes DVC run it
            _write(dataset, dict.fromkeys(SCORES[stage]))
            if is_locked:
                file.unlink()  # so it runs, and writes its score, even if DVC's run cache brings the old labels back
        elif is_locked:
            update(dataset, stage)
    for file in paths.main_scores(dataset).parent.glob("*.json"):
        was_dataset = paths.files_table(file.stem).is_file() and file.stem not in load(paths.PARAMS).datasets()
        if was_dataset and has_only_main_scores(file.read_bytes()):
            file.unlink()


def has_only_main_scores(content: bytes) -> bool:
    """Returns whether `update` may have written this content. It need not be valid JSON after a merge conflict."""
    names = {name.decode(errors="replace") for name in re.findall(rb'"(.*?)"', content)}
    return bool(names) and names <= {name for keys in SCORES.values() for pair in keys.items() for name in pair}


def _write(dataset: str, scores: dict[str, Any]) -> None:
    """Keeps the scores of the other stage, whose output may not be pulled."""
    file, before = paths.main_scores(dataset), {}
    with suppress(FileNotFoundError, ValueError):  # it may have a merge conflict
        before = json.loads(file.read_bytes())
    known = before | scores
    main = {name: known[name] for names in SCORES.values() for name in names if known.get(name) is not None}
    if not main:  # DVC would show an empty row
        file.unlink(missing_ok=True)
    elif main != before:
        with outputs.replacing(file) as new:
            new.write_text(json.dumps(main, indent=1) + "\n")


def _copy_preview(dataset: str) -> None:
    from PIL import Image

    preview = paths.stage(dataset, "report") / "media" / paths.LAST_PREVIEW
    paths.plotted_preview(dataset).unlink(missing_ok=True)  # it may be a link into DVC's cache
    with outputs.replacing(paths.plotted_preview(dataset)) as new:
        if preview.is_file():
            shutil.copyfile(preview, new)
        else:  # DVC needs the file
            Image.new("LA", (1, 1)).save(new, "PNG")
