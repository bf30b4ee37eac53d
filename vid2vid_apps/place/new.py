"""`vid2vid new --task street`. If the footage is much larger than the clips, results get its size."""

from dataclasses import replace
from math import ceil
from pathlib import Path
from typing import Any

from pipeline.io.images.pixels import fitting_size
from pipeline.params.clips import LARGEST_RESULT, MOST_REFERENCES, has_similar_shape
from pipeline.project import clip_settings
from pipeline.project.clip_length import count_training_frames
from pipeline.project.footage_survey import make_draft
from pipeline.project.new_from_footage import add

LEAST_SHRINKING = 1.25
"""Footage that is at least this many times as wide and high as the clips gives results of its own size."""
LARGE_TEST_FRAMES = 300
"""Of each sequence. At 1080p, the real and the generated ones take 3 GB."""


def run(name: str, path: Path, **options: Any) -> None:
    draft = make_draft(name, path, "street", **options)
    clips, test_frames = clip_settings.choose(replace(draft, tags=draft.tags | {"application"}))
    large = tuple(clips.crop or draft.size)[-2:]
    small = draft.sections["clips"]["width"], draft.sections["clips"]["height"]
    can_be_place = draft.tags >= {"labels", "real_edges"} and draft.tags.isdisjoint({"refiner", "stills"})
    if can_be_place and _is_much_larger(large, small) and has_similar_shape(large, small):
        width, height = fitting_size(large, LARGEST_RESULT)
        every = ceil(count_training_frames(draft.training_footage, test_frames, clips) / MOST_REFERENCES)
        draft.sections["clips"] |= {
            "full_size": [width, height],
            "reference_every": every,
            "large_test_frames": LARGE_TEST_FRAMES,
        }
        draft.tags.add("application")
        draft.results = f"{width}x{height}, made of real pixels of the training frames, which the model holds"
    add(draft)


def _is_much_larger(large: tuple[int, ...], small: tuple[int, ...]) -> bool:
    return min(large[0] / small[0], large[1] / small[1]) >= LEAST_SHRINKING
