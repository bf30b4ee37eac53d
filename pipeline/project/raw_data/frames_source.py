"""Completes the source of folders of images: which sequences are used for what, and how their labels are read."""

from pathlib import Path

from pipeline import params
from pipeline.clips import published_splits
from pipeline.clips.sources.frames import by_sequence
from pipeline.errors import InputError
from pipeline.io.images.files import by_folder
from pipeline.progress import notice
from pipeline.project.choices import Choices
from pipeline.project.raw_data import label_source, sequence_table, shape_source
from pipeline.project.raw_data.known_datasets import Known
from pipeline.project.raw_data.label_source import Labelled
from pipeline.project.raw_data.sequence_table import Row


def completed(
    name: str, source: params.Frames, files: list[str], *, choices: Choices, known: Known | None, uses_labels: bool
) -> params.Frames:
    """The folders of the labels may name the split, also if the labels are not used."""
    root = Path(source.path)
    has_masks = uses_labels and not (known or source.shapes) and label_source.of_masks(source, files) is not None
    divides = sequence_table.lists_divide(root, files, by_folder(files, source.frames))
    source = source.model_copy(update={"masks": has_masks, "divide_by_lists": divides})
    found = label_source.sequences(source, files, needs_labels=uses_labels)
    published = published_splits.of_sequences(
        root, files, {key: [*one.frames, *one.labels] for key, one in found.items()}
    )
    rows = [Row(key, published[key], len(one.frames), bool(one.labels)) for key, one in found.items()]
    if known and known.split and not any(row.published in published_splits.HELD_OUT for row in rows):
        notice(f"warning: {known.name} has its split in {known.split}, but no sequence here is of val or test")
    if any(".rf." in frame for one in found.values() for frame in one.frames[:1]) and len({*published.values()}) > 1:
        notice(
            "warning: Roboflow may split single frames at random. Clips then jump in time: "
            "export each video within one split"
        )
    _leave_out_incomplete(name, rows, found, needs_labels=uses_labels and not choices.keep_unlabelled)
    if not uses_labels:
        source = source.model_copy(update={"labels": None})
        rows += [
            Row(key, "", split="none", reason="with label images")
            for key in by_sequence(source, files)[0]
            if key not in found
        ]
    table = sequence_table.choose(name, rows, root, is_chosen=bool(choices.frames), few=choices.few_sequences)
    source = source.model_copy(update={"sequences": table})
    if not uses_labels:
        return source
    used = [found[row.sequence] for row in rows if row.split != "none"]
    if not any(one.labels for one in used):
        raise InputError(
            f"{root}: only sequences that are left out have labels: name their folders with --frames and --labels"
        )
    if source.shapes:
        return shape_source.with_shapes(name, source, files, [one.frames for one in used], choices.palette)
    if source.masks:
        return label_source.with_masks(name, source, files, used)
    unused = [found[row.sequence] for row in rows if row.split == "none"]
    return label_source.with_images(name, source, files, used=used, unused=unused, known=known)


def _leave_out_incomplete(name: str, rows: list[Row], found: dict[str, Labelled], *, needs_labels: bool) -> None:
    """Leaves out sequences without frames, those without labels if most others are complete, and a poorly labelled test
    split.
    """
    are_complete = 2 * sum(one.is_complete for one in found.values()) > sum(bool(one.labels) for one in found.values())
    best = {
        split: max((found[row.sequence].cover for row in rows if row.published == split), default=0)
        for split in ("val", "test")
    }
    for row in rows:
        if not row.num_frames:
            row.leave_out("without frames")
        elif needs_labels and are_complete and not row.has_labels:
            row.leave_out("without labels")
            notice(f"Sequences without labels are left out. To have a model label them, add --weights-from {name}.")
        elif needs_labels and row.published == "test" and best["test"] < best["val"]:
            row.leave_out("with fewer labels than val")
