"""clips, segmentation_model -> segmentation: the label of each pixel."""

from collections.abc import Iterator
from itertools import chain
from pathlib import Path

import numpy as np

from pipeline import params
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.io.palettes import VOID, Palette
from pipeline.preprocessing import backends
from pipeline.preprocessing.backends import _source_maps
from pipeline.preprocessing.backends.segmentation import Labels
from pipeline.preprocessing.clips.scene_cuts import shots_of_clip
from pipeline.runtime.prefetch import background_writer, read_ahead
from pipeline.runtime.progress import track_frames
from pipeline.vision.label_scaling import limit_frame, upscale_labels
from pipeline.vision.label_votes import Label, steady_labels


def run_clip(clips: Path, segmentation_model: Path, p: params.Segmentation, context: StageContext) -> None:
    """Writes `segmentation.zip` with `label`, the class id of each pixel. The attribute `palette` has the classes.

    Where the ground truth is kept, `predicted.zip` has what the backend has predicted, for the scores.
    """
    p = _source_maps.settings_for_clip(p, clips)
    labels: Labels = backends.load(p, clips=clips, segmentation_model=segmentation_model, device=context.device)
    frames = arrays.reading(clips / "frames.zip")
    attributes = {**context.made_by, "palette": labels.palette.as_attributes()}
    if p.prefer_given:
        attributes["backend"] = p.backend
    given = clips / "segmentation.zip"
    keeps_given = p.keep_given and given.is_file() and p.backend != "given"
    predicted_file = context.out / ("predicted.zip" if keeps_given else "segmentation.zip")
    with arrays.writing(predicted_file, attributes) as writer, background_writer(writer.append) as append:
        shots = (_label_shot(labels, frames["rgb"], shot, p) for shot in shots_of_clip(frames))
        for label in track_frames(chain.from_iterable(shots), context.bar, len(frames["rgb"])):
            append("label", label)
    if keeps_given:
        true, predicted = arrays.ArrayFile(given), arrays.ArrayFile(predicted_file)
        if Palette(**true.attributes["palette"]).names() != labels.palette.names():
            raise InputError(
                f"{clips.name}: the backend has other classes than the ground truth: "
                "set segmentation.keep_given to false"
            )
        known = set(true.attributes["labelled_frames"])
        merged = ((true if t in known else predicted)["label"][t] for t in range(len(frames["rgb"])))
        if p.fill_unlabelled:
            merged = (np.where(label == VOID, predicted["label"][t], label) for t, label in enumerate(merged))
        arrays.write(context.out / "segmentation.zip", attributes, label=merged)


def _label_shot(labels: Labels, rgb: arrays.ArrayView, shot: range, p: params.Segmentation) -> Iterator[Label]:
    is_predicted = p.backend != "given"

    def read(frames: range) -> np.ndarray:
        return np.stack([limit_frame(rgb[t], p.max_side if is_predicted else None) for t in frames])

    batches = read_ahead(read(shot[first : first + p.batch_size]) for first in range(0, len(shot), p.batch_size))
    labelled = chain.from_iterable(zip(batch, labels.find(batch), strict=True) for batch in batches)
    voted = steady_labels(labelled, p.votes) if p.votes and is_predicted else (label for _, label in labelled)
    return (upscale_labels(label, rgb.shape[1:3]) for label in voted)
