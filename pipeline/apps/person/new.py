"""For `vid2vid new --task person`: finds out whether the person can be cut out, and in which frames they are."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params, paths
from pipeline.apps.person.clips import given_mask
from pipeline.apps.person.figure import identity, skeleton
from pipeline.apps.person.figure.boxes import ASPECT
from pipeline.apps.person.figure.cut_out import only_sways
from pipeline.clips import raw_files, trimming
from pipeline.clips.sources import Footage, find_sequences
from pipeline.errors import InputError
from pipeline.progress import notice
from pipeline.project.new_from_footage import add, frame_size, make_draft

BOX_PIXELS = 1.25
"""The box of a cut-out person may have more pixels than a frame, because the generator has no branch for a
background."""
ARRIVED = 0.85
"""Somebody is still walking in, or up to the camera, while less than this share of their usual points is in the
picture."""


def run(name: str, path: Path, *, mask: Path | None = None, **options: Any) -> None:
    draft = make_draft(name, path, "person", **options)
    if source := _cut_out(draft.source, [*draft.footage.values()], mask):
        width, height = frame_size(ASPECT, int(min(BOX_PIXELS * draft.recipe.pixels, draft.size[1] ** 2 * ASPECT)))
        draft.source = source
        draft.footage = {
            item: trimming.keep_frame_range(one, source.frame_range) for item, one in draft.footage.items()
        }
        if maps := draft.sections.pop("extra_maps", None):
            notice(
                f"A cut-out person takes no given maps, so {', '.join(maps)} is not used: --size keeps whole frames."
            )
        del draft.sections["evaluate"]  # MediaPipe alone finds the poses of a cut-out person, and so scores them
        draft.sections |= {
            "clips": {"width": width, "height": height},
            # a frame without the person is an empty screen, so it must get no pose
            "pose": {"backend": "given", "carry": 0},
            "train": {"generator": {"warping": False}, "optimizer": "muon"},
        }
        draft.results = "made of real frames, which the model holds; the clips show a box around the person"
    elif mask:
        raise InputError(f"--cut-out {mask}: the person cannot be cut out of this footage, so leave the option out")
    add(draft)


def _cut_out(source: params.Source, footage: Sequence[Footage], mask: Path | None) -> params.Videos | None:
    """Returns the source with the settings for a cut-out person.

    If the footage has no single background, says so and returns None.
    """
    reason = "The footage is not one video without cuts"
    if isinstance(source, params.Videos) and len(footage) == 1:
        path = paths.raw(source.path)
        video = raw_files.root(path) / find_sequences(source, raw_files.names(path))[0].files[0]
        marked = given_mask(mask, video, footage[0]) if mask else None
        seen = {t: skeleton.share_seen(one.keypoints) for t, one in identity.survey(footage[0], marked).items()}
        usual = np.median([*seen.values()] or [1.0])
        present = [t for t, share in seen.items() if share >= ARRIVED * usual or (marked and t == marked.frame)]
        frame_range = _frame_range(footage[0], present)
        part = trimming.keep_frame_range(footage[0], frame_range)
        if not part.shots and only_sways(part):
            if not seen:
                raise InputError(
                    f"{video}: no person was found: use footage that shows one, with their head and their hips"
                )
            if frame_range and len(present) == 1:
                raise InputError(
                    f"{video}: the person was only found near frame {frame_range[0]}: "
                    "cut the video to the part with them"
                )
            if frame_range:
                notice(
                    f"Only frames {frame_range[0]} to {frame_range[1]} are used, which show the person: "
                    "see source.frame_range."
                )
            if usual < 1:
                notice(
                    "A part of the person is mostly outside the picture. "
                    "Results show as much of them as the footage does."
                )
            settings = {
                "cut_out": True,
                "real_pixels": True,
                "same_person": True,
                "mask": mask and str(paths.as_setting(mask)),
            }
            # Later runs need not read the whole video to look for cuts.
            frames = {"frame_range": frame_range, "scene_threshold": None, "restore_bars": source.cut_bars}
            return source.model_copy(update=settings | frames)
        if not part.shots:
            reason = "The camera moves, or the background has too little detail to tell"
    notice(
        f"{reason}, so the model will paint the whole picture, at a small size. "
        "For the real background, film one shot from one place."
    )
    return None


def _frame_range(footage: Footage, present: list[int]) -> list[int] | None:
    """Returns None if the person is there from the first frame to the last, or never."""
    if not present or (present[0], present[-1]) == (0, footage.num_frames - 1):
        return None
    numbers = footage.numbers or range(footage.num_frames)
    return [numbers[present[0]], numbers[present[-1]]]
