"""Scores the labels that a backend has found against the true ones."""

from collections.abc import Iterable
from pathlib import Path
from typing import Any

from pipeline.io import arrays
from pipeline.io.palettes import Palette
from pipeline.preprocessing.segmenter.iou import confusion, iou_by_class, mean_iou
from pipeline.preprocessing.segmenter.labelled_frames import labelled_frames
from pipeline.runtime.progress import notice


def kept_given(segmentation: Path, clip: str) -> bool:
    """Returns whether the backend has skipped this clip, because of `segmentation.prefer_given`."""
    return arrays.reading(segmentation / clip / "segmentation.zip").attributes.get("backend") == "given"


def are_predicted(segmentation: Path, clip: str) -> bool:
    """Returns whether a network has found the labels. Otherwise, they came with the data."""
    made_by = arrays.reading(segmentation / clip / "segmentation.zip").attributes
    backend = made_by.get("parameters", {}).get("p", {}).get("backend", "given")
    return backend != "given" and not kept_given(segmentation, clip)


def labeller_keys(segmentation: Path, clips: Iterable[str]) -> set[str]:
    """Returns the cache keys of the segmentation models that have predicted the labels of these clips."""
    files = (segmentation / clip / "segmentation.zip" for clip in clips if are_predicted(segmentation, clip))
    inputs = (arrays.reading(file).attributes.get("inputs", {}) for file in files)
    return {key for read in inputs for key in read.get("segmentation_model", {}).values()}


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
    by_class = iou_by_class(counts, palette)
    return {"miou": round(mean_iou(counts), 6) if by_class else None, "iou": by_class}
