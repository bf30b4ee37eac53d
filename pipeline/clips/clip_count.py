"""How many clips a sequence can have, before its cuts are known."""

from contextlib import suppress
from pathlib import Path

from pipeline import params
from pipeline.clips.sources import VIDEOS, Item, open_item
from pipeline.errors import InputError
from pipeline.io import video


def most_clips(item: Item, root: Path, p: params.Clips, *, look: bool = True) -> dict[str, int]:
    """Returns an upper limit of what `plan_cuts` gives for each split, wherever the cuts are.

    Without `look`, and for edits, no file is opened: each split that may have clips gets one.
    """
    test_frames = item.parameters.get("test_frames")
    if not look or test_frames is None:
        return {"train": int(test_frames != "all"), "test": int(test_frames != 0)}
    frames = _num_frames(item, root)
    test = frames if test_frames == "all" else min(test_frames, frames)
    return limits(frames - test, test, p, may_have_cuts=bool(item.files))


def limits(train: int, test: int, p: params.Clips, *, may_have_cuts: bool) -> dict[str, int]:
    """`train` and `test` are numbers of frames."""
    ends = train // (p.frames + 1) if p.keep_rest else 0  # each shot that is longer than a clip can have one more
    shots = max(1, min(test, p.max_test_frames or test) // p.frames) if may_have_cuts else 1
    return {"train": train // p.frames + ends, "test": shots if test else 0}


def _num_frames(item: Item, root: Path) -> int:
    """Returns 0 if the footage cannot be read."""
    with suppress(InputError):
        if not item.files:
            return open_item(item, root).num_frames
        if len(item.files) == 1 and item.files[0].lower().endswith(VIDEOS):
            return video.properties(root / item.files[0], item.parameters["frames_per_second"]).num_frames
        return len(item.files)
    return 0
