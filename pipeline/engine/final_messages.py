"""What a run says at its end: its scores, its warnings, and where its result is."""

import json
import logging
from pathlib import Path

from pipeline import params, paths
from pipeline.engine.cache.stage_outputs import unusable_sequences
from pipeline.engine.targets import Target
from pipeline.engine.unused_stages import is_unused
from pipeline.errors import with_unit
from pipeline.evaluation.report.score_table import ModelScores, as_lines
from pipeline.params.file import Params
from pipeline.preprocessing.dataset.page_address import is_quality_page_stale, quality_page_hint
from pipeline.runtime import log


def describe_left_out(dataset: str, all_params: Params) -> str:
    """Returns a clause that counts the unusable videos of a dataset, or an empty string."""
    clips = paths.stage(dataset, "clips")
    count = len(unusable_sequences(clips) - {""})  # a copy has no key
    unit = "video" if isinstance(all_params.entry(dataset).source, params.VideoFiles) else "sequence"
    return f"; {with_unit(count, unit)} left out, see {paths.left_out(clips)}" if count else ""


def show_result(targets: list[Target], all_params: Params) -> None:
    """Prints the scores, warnings and page of the first target. Names a quality page that the run has not renewed."""
    stage, dataset = target = targets[0]
    if stage == "dataset" and not is_unused("quality_page", dataset, all_params):
        log.say(quality_page_hint(dataset))
    elif stage == "report" and Target("quality_page", dataset) not in targets and is_quality_page_stale(dataset):
        log.say(f"The quality page is out of date: vid2vid run {dataset} --stage quality_page")
    if stage == "report" and all_params.entry(dataset).is_test_only:
        log.say(f"{dataset} has only test clips. To score models on them: vid2vid compare MODEL... --on {dataset}")
    if Target("segmentation_scores", dataset) in targets:
        _show_label_scores(dataset)
    pages = (folder / "index.html" for folder in (paths.page(dataset, stage), target.folder))
    if not (page := next(filter(Path.is_file, pages), None)):
        return
    if stage == "report":
        entry = all_params.entry(dataset)
        _show_scores(dataset, entry)
        if entry.segmentation.backend and entry.train.generator.kind.can_be_played:
            log.say(f"To draw on the labels: vid2vid play {dataset}")
    if (warnings := paths.warnings(target.folder)).is_file():
        log.say("Please check:")
        for line in warnings.read_text(encoding="utf-8").splitlines():
            log.write(logging.WARNING, f"  {line}", "stdout")
    if result := next((file for file in map(page.with_name, ("result.mov", "result.mp4")) if file.is_file()), None):
        log.say(f"The result is {result}")
    log.say(f"Open this page in a browser: {page.absolute().as_uri()}")


def _show_label_scores(dataset: str) -> None:
    file = paths.stage(dataset, "segmentation_scores") / "metrics.json"
    if file.is_file() and (miou := json.loads(file.read_text()).get("miou")) is not None:
        log.say(f"The predicted labels have an mIoU of {miou:.3f} against the ground truth of the test frames.")


def _show_scores(dataset: str, entry: params.Entry) -> None:
    """Prints the table and the result of the report."""
    file = paths.stage(dataset, "evaluate") / "metrics.json"
    if file.is_file():  # not after a `dvc pull` of the report alone
        scores = json.loads(file.read_text())
        table = ModelScores.of(scores, is_custom=entry.train.generator.kind.runs_user_code)
        legend = "* marks the best value. Arrows point to better ones; sharpness is best at 1."
        log.say("\n".join(["", *as_lines(table.labels, table.rows), legend, table.result, ""]))
        if entry.segmentation.backend and "miou" not in scores["vid2vid"]:
            log.say("There is no mIoU, because no independent segmentation model is available: set evaluate.segmenter.")
