"""clips, segmentation -> metrics.json: how well the predicted labels of the test clips match the true ones (IoU)."""

import json
from pathlib import Path

from pipeline.context import StageContext
from pipeline.preprocessing.segmenter.scores import label_scores


def run(clips: Path, segmentation: Path, context: StageContext) -> None:
    (context.out / "metrics.json").write_text(json.dumps(label_scores(clips, segmentation), indent=1) + "\n")
