"""clips -> segmentation_model: the network that labels the pixels of frames.

It is trained on the ground truth of the training clips, or on regions of the scene that are found without labels. Or it
is a finished network, limited to the classes that occur.
"""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from pipeline import params
from pipeline.context import TrainingContext
from pipeline.errors import InputError
from pipeline.params.preprocessing import DEEPLABV3, FINE
from pipeline.preprocessing.segmenter import fine_model, gradient_training, patch_model, pretrained_model
from pipeline.preprocessing.segmenter.labelled_frames import LabelledFrame, labelled_frames, labelled_pictures
from pipeline.preprocessing.segmenter.network import Segmenter

Fit = Callable[[list[LabelledFrame], params.SegmentationModel, TrainingContext], Segmenter]

ARCHITECTURES: dict[str, Fit] = {
    **dict.fromkeys(DEEPLABV3, gradient_training.from_labels),
    "efficientnet_lite0": gradient_training.from_labels,
    **dict.fromkeys(FINE, lambda seen, p, context: fine_model.from_labels(seen, p, context.device)),
    "dinov2": lambda seen, p, context: patch_model.from_labels(seen, seen[0].palette(), p.balance, context.device),
}
"""How each value of `segmentation_model.architecture` learns from ground-truth labels."""


def run(
    clips: Path, own_labels: Path | None, p: params.SegmentationModel, dataset_name: str, context: TrainingContext
) -> None:
    """Writes network.safetensors. `own_labels`: what somebody has saved with `vid2vid label`."""
    labelled = labelled_frames(clips, "train")
    if p.needs_labels or (labelled and not own_labels and not p.pretrained_weights):
        segmenter = ARCHITECTURES[str(p.architecture)](_select_frames(labelled, p, dataset_name), p, context)
    else:
        segmenter = _without_ground_truth(clips, own_labels, p, context.device)
    replace(segmenter, max_side=p.max_side).save(context.out / "network.safetensors")


def _without_ground_truth(clips: Path, own_labels: Path | None, p: params.SegmentationModel, device: str) -> Segmenter:
    if own_labels:
        return patch_model.from_labels(*labelled_pictures(own_labels), p.balance, device)
    if p.pretrained_weights:
        return pretrained_model.from_frames(p.pretrained_weights, clips, device)
    return patch_model.from_frames(clips, p.parts, p.balance, device, max_side=p.max_side)


def _select_frames(
    labelled: list[LabelledFrame], p: params.SegmentationModel, dataset_name: str
) -> list[LabelledFrame]:
    """Returns the frames from whose labels the model learns."""
    where = f"datasets.{dataset_name}"
    if not labelled:
        raise InputError(
            f"{dataset_name}: no training frame has a label: "
            f"set {where}.segmentation.weights_from to a dataset with labels"
        )
    seen = [replace(frame, max_side=p.max_side) for frame in labelled if frame.number % p.label_every == 0]
    if not seen:
        raise InputError(
            f"{where}.segmentation_model.label_every {p.label_every} skips all {len(labelled)} labelled frames: "
            "set it to 1"
        )
    return seen
