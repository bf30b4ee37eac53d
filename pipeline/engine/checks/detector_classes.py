"""Warns if the masks of Mask R-CNN are dropped, because the classes of a dataset have other names."""

from contextlib import suppress

from pipeline.errors import InputError
from pipeline.io.palettes import Palette, class_lists
from pipeline.io.palettes.class_names import CONFUSED_LABELS, allowed_labels
from pipeline.params.file import Params
from pipeline.runtime.progress import notice


def warn_of_dropped_masks(dataset: str, all_params: Params) -> None:
    entry = all_params.entry(dataset)
    palette = _palette(dataset, all_params) if str(entry.instances.backend).endswith("maskrcnn") else None
    if not palette or (palette.things and all(palette.names()[id_] in CONFUSED_LABELS for id_ in palette.things)):
        return
    from pipeline.preprocessing.backends.instances.torchvision_maskrcnn import NAMES  # imports torch

    if not any(allowed_labels(name, palette) for name in NAMES):
        notice(
            f"warning: no countable class of {dataset} is a COCO class, so the masks of a pretrained Mask R-CNN are "
            "dropped: use names such as car and person in the palette, and give them `thing: true`"
        )


def _palette(dataset: str, all_params: Params) -> Palette | None:
    p = all_params.entry(dataset).segmentation
    source = all_params.entry(dataset if p.backend == "given" else p.weights_from).source
    if name := getattr(source, "palette", None):
        with suppress(InputError):  # the stage `clips` reports it
            return class_lists.load(name)
    return None
