"""Score the generated videos of the test clips -> metrics.json."""

import json
from pathlib import Path

from pipeline import params
from pipeline.apps.edit import scores as edit_scores
from pipeline.io.split_table import read_index
from pipeline.params.tasks import Task


def run(
    clips: Path,
    segmentation: Path | None,
    optical_flow: Path | None,
    segmentation_model: Path,
    dataset: Path,
    synthesize: Path,
    out: Path,
    p: params.Evaluate,
    device: str,
    root: Path = Path(),
    task: Task = "maps",
) -> None:
    """Writes metrics.json: the scores of the test clips, for vid2vid and for simple methods to compare with."""
    if task == "edit":
        folders = [clips / name for name in read_index(dataset, "test")["clip"]]
        text = json.dumps(edit_scores.score(folders, synthesize, root))
    else:
        from pipeline.evaluation import clip_scores  # imports torch

        scores = clip_scores.score_test_clips(clips, segmentation, optical_flow, segmentation_model, dataset, synthesize, p, device)
        text = json.dumps(scores, indent=1)
    (out / "metrics.json").write_text(text + "\n")
