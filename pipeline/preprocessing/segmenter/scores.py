"""Scores the labels that a backend has found against the true ones."""

import math
from pathlib import Path
from typing import Any

from pipeline.io import arrays
from pipeline.io.palettes import Palette
from pipeline.preprocessing.segmenter.iou import confusion, iou, mean_iou
from pipeline.preprocessing.segmenter.labelled_frames import labelled_frames
from pipeline.runtime.progress import notice


def kept_given(segmentation: Path, clip: str) -> bool:
    """Returns whether the backend has skipped this clip, because of `segmentation.prefer_given`."""
    return arrays.reading(segmentation / clip / "segmentation.zip").attributes.get("backend") == "given"


def label_scores(clips: Path, segmentation: Path) -> dict[str, Any]:
    """Returns the mean IoU, and the IoU of each class. Empty if no test frame has ground truth in the same palette."""
    labelled = [frame for frame in labelled_frames(clips, "test") if not kept_given(segmentation, frame.folder.name)]
    if not labelled:
        return {}
    palette = labelled[0].palette()
    counts: Any = 0
    for frame in labelled:
        predicted = segmentation / frame.folder.name / "predicted.zip"
        labels = arrays.reading(predicted if predicted.is_file() else predicted.with_name("segmentation.zip"))
        if (predicted_palette := Palette(**labels.attributes["palette"])) != palette:
            notice(
                f"warning: the labels have no scores, because they have the palette {predicted_palette.name}, "
                f"but the ground truth has {palette.name}: see source.palette and segmentation.weights_from"
            )
            return {}
        counts += confusion(palette.learned_labels(frame.label()), labels["label"][frame.t], palette.num_labels)
    names = palette.names()
    by_class = {names[id_]: round(value, 6) for id_, value in enumerate(iou(counts).tolist()) if not math.isnan(value)}
    return {"miou": round(mean_iou(counts), 6) if by_class else None, "iou": by_class}
