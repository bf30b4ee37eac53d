"""The tables and links that the Prefect UI shows beside a run. One with an earlier key becomes a new version."""

import json
import re
from pathlib import Path

from prefect.artifacts import create_link_artifact, create_table_artifact

from flows import environment, reports_server
from pipeline import paths
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target
from pipeline.evaluation.report.score_table import ModelScores
from pipeline.params.file import load


def key(*words: str) -> str:
    return re.sub("[^a-z0-9]+", "-", "-".join(words).lower())  # Prefect allows only these characters


def show_results(target: Target) -> None:
    """Shows the page or the scores in the output of a stage."""
    stage, dataset = target
    if STAGES[stage].page_title and (target.folder / "index.html").is_file():
        show_link(key(*target), f"{STAGES[stage].page_title}: {dataset}", paths.page(dataset, stage))
    if stage not in ("segmentation_scores", "evaluate"):
        return
    scores = json.loads((target.folder / "metrics.json").read_text())
    if stage == "segmentation_scores" and scores.get("iou"):
        rows = [{"class": name, "IoU": round(iou, 3)} for name, iou in scores["iou"].items()]
        create_table_artifact(rows, key("labels", dataset), f"Predicted test labels: mIoU {scores['miou']:.3f}")
    if stage == "evaluate":
        is_custom = load(paths.PARAMS).entry(dataset).train.generator.kind.runs_user_code
        table = ModelScores.of(scores, is_custom=is_custom)
        rows = [
            {"score": row.name, **{name: row.cells[n] + " *" * (n in row.best) for n, name in enumerate(table.labels)}}
            for row in table.rows
        ]
        create_table_artifact(rows, key("scores", dataset), f"{table.result} A star marks the best value.")


def show_link(artifact_key: str, text: str, folder: Path) -> None:
    """Links to the page in this folder on the reports server, or to the file if there is no such server."""
    page, server = folder / "index.html", environment.with_dotenv().get(environment.REPORTS_URL)
    name = reports_server.versioned_name(folder)
    link = f"{server.rstrip('/')}/{name}/" if server else page.absolute().as_uri()
    create_link_artifact(link, text, artifact_key)
