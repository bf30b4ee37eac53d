"""Finds what a change takes away from a blur or a removal. The page makes such a change only after a confirmation."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np

from pipeline import params
from pipeline.errors import InputError
from pipeline.io.annotations.mask_files import read_masks
from pipeline.runtime.frame_lists import format_frames
from vid2vid_apps.edit.page.files import FileChanges
from vid2vid_apps.edit.page.preview import EditPreview
from vid2vid_apps.edit.things.mask_files import files_by_frame

DONE = {"blur": "blurred", "remove": "removed", "cut_out": "cut away"}


class UnconfirmedError(InputError):
    """Its message is the question to ask."""


def require_confirmation(preview: EditPreview, confirmed: str, step: FileChanges) -> None:
    """Raises UnconfirmedError if the step can reveal something, unless `confirmed` is the question about it."""
    losses: list[str] = []
    for name, old in preview.files.source().things.items():
        if (old.hides_itself or old.do == "blur") and name not in step.renamed:
            values = step.things.get(name, old.as_settings()) or {"do": "mask"}  # a deleted thing hides nothing
            new = params.Thing.model_validate(values)
            subject = f"“{name}”" if old.hides_itself else f"Everything but “{name}”"
            own = [*_setting_losses(old, new, preview.files.recording.numbers)] or _mask_losses(preview, name, step)
            losses += [f"{subject} {loss}." for loss in own]
    question = " ".join([*losses, "The video can then show what is hidden now. Make this change?"])
    if losses and question != confirmed:
        raise UnconfirmedError(question)


def _setting_losses(old: params.Thing, new: params.Thing, numbers: Sequence[int]) -> Iterator[str]:
    if (new.do, new.invert) != (old.do, old.invert) and not (old.hides_itself and new.do == "remove"):
        yield f"will no longer be {DONE[old.do]}"
        return
    if lost := [number for number in numbers if _hides_in(old, number) and not _hides_in(new, number)]:
        yield f"will not be {DONE[old.do]} in frame{'s' * (len(lost) > 1)} {format_frames(lost)}"
    if new.still != old.still:
        yield "will no longer be tracked" if new.still else "will be tracked, so its mask can move away"
    if new.do == "blur" and new.strength < min(old.strength, 1):
        yield "will be blurred too weakly to hide a face"
    if old.do == "remove" and old.shadow and not new.shadow:
        yield "will keep its shadow"


def _hides_in(thing: params.Thing, number: int) -> bool:
    is_absent = thing.hides_itself and any(first <= number <= last for first, last in thing.absent)
    return not is_absent and (thing.frames is None or thing.frames[0] <= number <= thing.frames[1])


def _mask_losses(preview: EditPreview, name: str, step: FileChanges) -> Iterator[str]:
    """Compares the new masks of a thing with the outlines that the page shows."""
    recording, folder = preview.files.recording, preview.files.things_folder / name
    contents = {file: content for file, content in step.files.items() if file.is_relative_to(folder)}
    written = files_by_frame([file for file in contents if contents[file]], recording, may_shift=True)
    deleted = files_by_frame([file for file in contents if not contents[file]], recording, may_shift=True)
    for t in deleted.keys() - written.keys():
        yield f"will lose its mask of frame {recording.numbers[t]}"
    for t, file in written.items():
        followed = next(thing for thing in preview.layers_at(t).things if thing.name == name)
        with TemporaryDirectory(dir=preview.context.folder) as temporary:
            (copy := Path(temporary, file.name)).write_bytes(contents[file] or b"")
            new = read_masks({t: copy}, recording.size)[t] > 127
        old = followed.shown_mask(t) > 127
        if t not in followed.masks and not followed.is_known(t):
            yield f"has not been tracked to frame {recording.numbers[t]} yet, so the new mask may miss a part"
        elif lost := np.count_nonzero(old & ~new if followed.settings.hides_itself else new & ~old):
            yield f"will not be {DONE[followed.settings.do]} in {lost} pixels of frame {recording.numbers[t]}"
