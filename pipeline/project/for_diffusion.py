"""`vid2vid new --for diffusion`: a dataset with what `export-dataset --for diffusion` needs, and nothing else."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

from pipeline.errors import InputError, format_names
from pipeline.params.clips import is_turned
from pipeline.project import new_from_footage
from pipeline.project.choices import Choices
from pipeline.project.draft import Draft
from pipeline.project.footage_survey import make_draft

SIZE = 832, 480
FRAMES = 81
FRAMES_PER_SECOND = 16.0
"""The clips of Wan 2.1 at 480p."""
FACE_SIZE = 480, 480
"""The crop around a face is square."""


def run(
    name: str, path: Path, task: str, *, choices: Choices, format_command: Callable[..., str], **options: Any
) -> None:
    """Adds the dataset. `format_command` returns the user's command line, with the arguments that it gets replaced."""
    if choices.size and any(side % 2 for side in choices.size):
        raise InputError("--size: frames that are stored as video need an even width and height, such as 832x480")
    with_defaults = replace(
        choices,
        clip_frames=choices.clip_frames or FRAMES,
        frames_per_second=choices.frames_per_second or FRAMES_PER_SECOND,
    )
    draft = make_draft(name, path, task, choices=with_defaults, **options)
    width, height = choices.size or (FACE_SIZE if draft.task.crops_face else _choose_size(draft))
    turned = [sequence for sequence, size in draft.sizes.items() if is_turned(size, (width, height))]
    # If no video has the orientation of a given size, a crop is what was asked for.
    by_orientation = not draft.task.crops_face and len(turned) < len(draft.sizes)
    if by_orientation:
        for sequence in turned:
            del draft.footage[sequence]
    draft.change(clips={"width": width, "height": height, "same_orientation": by_orientation})
    new_from_footage.add(draft)
    if turned and by_orientation:
        other = "upright" if width > height else "wide"
        print(f"The {other} videos are left out: {format_names(turned)}.")
        if not name.endswith(("-upright", "-wide")):  # otherwise, this is the second dataset
            command = format_command(name=f"{name}-{other}", size=f"{height}x{width}")
            print(f"For a dataset of them:\n  {command}")


def _choose_size(draft: Draft) -> tuple[int, int]:
    """Returns SIZE, turned if most of the usable frames are upright."""
    shortest = draft.choices.clip_frames or FRAMES
    frames = {
        name: footage.num_frames for name, footage in draft.training_footage.items() if footage.num_frames >= shortest
    }
    upright = sum(count for name, count in frames.items() if is_turned(draft.sizes[name], SIZE))
    return SIZE[::-1] if upright > sum(frames.values()) / 2 else SIZE
