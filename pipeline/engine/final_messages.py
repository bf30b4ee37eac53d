"""What a run says at its end: its scores, its warnings, and where its result is."""

import json
import logging

from pipeline import params, paths
from pipeline.engine.cache.stage_outputs import unusable_sequences
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target
from pipeline.engine.unused_stages import is_unused
from pipeline.errors import with_unit
from pipeline.evaluation.report.score_table import as_lines, score_rows
from pipeline.older_releases.projects import warn_of_older_blur
from pipeline.params import metrics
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
    if not (page := target.folder / "index.html").is_file():
        return
    if stage == "report":
        entry = all_params.entry(dataset)
        _show_main_scores(dataset, is_custom=entry.train.generator.kind.runs_user_code)
        if entry.segmentation.backend and entry.train.generator.kind.can_be_played:
            log.say(f"To draw on the labels: vid2vid play {dataset}")
        warn_of_older_blur(dataset, STAGES[stage].version)
    if (warnings := paths.warnings(target.folder)).is_file():
        log.say("Please check:")
        for line in warnings.read_text(encoding="utf-8").splitlines():
            log.write(logging.WARNING, f"  {line}", "stdout")
    if result := next((file for file in map(page.with_name, ("result.mov", "result.mp4")) if file.is_file()), None):
        log.say(f"The result is {result}")
    log.say(f"Open this page in a browser: {page.absolute().as_uri()}")


def _show_main_scores(dataset: str, *, is_custom: bool) -> None:
    """Prints the main scores of the model beside those of a baseline. A reference has two: warped and frozen."""
    file = paths.stage(dataset, "evaluate") / "metrics.json"
    if not file.is_file():  # as after a `dvc pull` of the report alone
        return
    scores = json.loads(file.read_text())
    methods = [*metrics.method_labels(scores, is_custom=is_custom).items()][: 2 + (metrics.WARPED_REFERENCE in scores)]
    main = [metric for metric in metrics.METRICS if metric.is_main or metric.when == "if asked"]
    title = f"Scores on {with_unit(scores['test']['frames'], 'test frame')} (arrows point to the better values):"
    lines = as_lines([label for _, label in methods], score_rows([scores[key] for key, _ in methods], main))
    log.say("\n".join(["", title, *lines, ""]))
