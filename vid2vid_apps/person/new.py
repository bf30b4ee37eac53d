"""For `vid2vid new --task person`: finds out whether the person can be cut out, and in which frames they are."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.preprocessing.clips import raw_files, trimming
from pipeline.preprocessing.clips.sources import Footage, find_sequences
from pipeline.project.footage_survey import make_draft
from pipeline.project.new_from_footage import add
from pipeline.project.resolution import frame_size
from pipeline.runtime.progress import notice
from vid2vid_apps.person.clips import read_given_mask
from vid2vid_apps.person.figure import identity, skeleton
from vid2vid_apps.person.figure.boxes import ASPECT
from vid2vid_apps.person.figure.cut_out import camera_only_shakes

BOX_PIXELS = 1.25
"""The box of a cut-out person may have more pixels than a frame, because the generator has no branch for a
background."""
ARRIVED = 0.85
"""Somebody is still walking in, or up to the camera, while less than this share of their usual points is in the
picture."""


def run(name: str, path: Path, *, mask: Path | None = None, **options: Any) -> None:
    draft = make_draft(name, path, "person", **options)
    if source := _person_source(draft.source, [*draft.footage.values()], mask):
        width, height = frame_size(ASPECT, int(min(BOX_PIXELS * draft.budget.pixels, draft.size[1] ** 2 * ASPECT)))
        draft.source = source
        draft.footage = {
            item: trimming.keep_frame_range(footage, source.frame_range) for item, footage in draft.footage.items()
        }
        if maps := draft.sections.pop("extra_maps", None):
            notice(
                f"A cut-out person takes no given maps, so {', '.join(maps)} is not used: --size keeps whole frames."
            )
        draft.tags.add("application")
        draft.sections |= {
            "clips": {"width": width, "height": height},
            # a frame without the person is an empty screen, so it must get no pose
            "pose": {"backend": "given", "carry": 0},
            "train": {"optimizer": "muon"},
        }
        draft.results = "made of real frames, which the model holds; the clips show a box around the person"
    elif mask:
        raise InputError(f"--cut-out {mask}: the person cannot be cut out of this footage, so leave the option out")
    add(draft)


def _person_source(source: params.Source, footage: Sequence[Footage], mask: Path | None) -> params.Videos | None:
    """Returns the source with the settings for a cut-out person.

    If the footage has no single background, says so and returns None.
    """
    reason = "The footage is not one video without cuts"
    if isinstance(source, params.Videos) and len(footage) == 1 and not source.single_pass:
        path = paths.raw(source.path)
        video = raw_files.root(path) / find_sequences(source, raw_files.names(path))[0].files[0]
        marked = read_given_mask(mask, video, footage[0]) if mask else None
        seen = {
            t: skeleton.share_seen(sighting.keypoints) for t, sighting in identity.survey(footage[0], marked).items()
        }
        usual = np.median([*seen.values()] or [1.0])
        present = [t for t, share in seen.items() if share >= ARRIVED * usual or (marked and t == marked.frame)]
        frame_range = _frame_range(footage[0], present)
        trimmed = trimming.keep_frame_range(footage[0], frame_range)
        if not trimmed.shots and camera_only_shakes(trimmed):
            _check_presence(video, frame_range, is_seen=bool(seen), num_present=len(present), usual_share=usual)
            settings = {
                "cut_out": True,
                "real_pixels": True,
                "mask": str(paths.as_setting(mask)) if mask else None,
            }
            # Later runs need not read the whole video to look for cuts.
            frames = {"frame_range": frame_range, "scene_threshold": None}
            return source.model_copy(update=settings | frames)
        if not trimmed.shots:
            reason = "The camera moves, or the background has too little detail to tell"
    notice(
        f"{reason}, so the model will paint the whole image, at a small size. "
        "For the real background, film one shot from one place."
    )
    return None


def _check_presence(
    video: Path, frame_range: list[int] | None, *, is_seen: bool, num_present: int, usual_share: float
) -> None:
    """Raises an error if the person is hardly in the video, and tells the user what of them is left out."""
    if not is_seen:
        raise InputError(f"{video}: no person was found: use footage that shows one, with their head and their hips")
    if frame_range and num_present == 1:
        raise InputError(
            f"{video}: the person was only found near frame {frame_range[0]}: cut the video to the part with them"
        )
    if frame_range:
        notice(
            f"Only frames {frame_range[0]} to {frame_range[1]} are used, which show the person: see source.frame_range."
        )
    if usual_share < 1:
        notice("A part of the person is mostly outside the image. Results show as much of them as the footage does.")


def _frame_range(footage: Footage, present: list[int]) -> list[int] | None:
    """Returns the first and the last frame with the person. None if they are there throughout, or never."""
    if not present or (present[0], present[-1]) == (0, footage.num_frames - 1):
        return None
    numbers = footage.numbers or range(footage.num_frames)
    return [numbers[present[0]], numbers[present[-1]]]
