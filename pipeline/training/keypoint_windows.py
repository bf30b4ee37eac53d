"""Training windows of poses or face sketches with a reference, which can be any frame of the same clip.

Preparing a reference takes as long as a training step. So a pool of references serves many windows, and is renewed
gradually. The pool depends only on the seed and the step.
"""

from collections.abc import Callable
from dataclasses import replace
from functools import cached_property, lru_cache

import cv2
import numpy as np
import torch
from jaxtyping import UInt8

from pipeline.inference.references import GUIDANCE
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture, round_to_uint8
from pipeline.io.keypoints import FACE
from pipeline.maps.conditions.reference import NEUTRAL, Guidance
from pipeline.maps.conditions.transform import Transform
from pipeline.maps.keypoints import eyes
from pipeline.preprocessing.keypoint_warp import tracks
from pipeline.preprocessing.keypoint_warp.geometry import Points, as_xy
from pipeline.preprocessing.keypoint_warp.keypoints import ARMS, HANDS, TRUNK
from pipeline.training.augmentation import random_dropped_parts, random_recolouring, random_spacing, random_transform
from pipeline.training.excerpt import Excerpt
from pipeline.training.schedule import TrainingStep
from pipeline.training.windows import Window, Windows
from pipeline.vision import warping
from pipeline.vision.boxes import Box
from pipeline.vision.masks import dilated

POOL_SIZE = 16
WINDOWS_PER_REFERENCE = 24
BRIGHTNESS = 0.4, 1.0
"""Windows are also darkened, so that hands take their tone from the reference, and not from the training."""
FLOW_BLUR, DETAIL_BLUR = 2.0, 3.0
"""Standard deviations, in pixels."""
DRAWN_DETAIL = 0.6
"""The share of the drawn lines in a target."""

BODY_FOCUS = {
    (HANDS[0].start + 9, HANDS[1].start + 9): 0.5,  # the bases of the middle fingers
    (*ARMS[0][1:], *ARMS[1][1:]): 0.2,
    (FACE.start + 30, FACE.start + 57): 0.12,
    (*TRUNK, 10, 11, 13, 14): 0.12,
}
FACE_FOCUS = {(60, 62, 64, 66): 0.45, (37, 44): 0.3, tuple(range(27)): 0.17}
"""The share of the crops that lie around one of these points. The others lie anywhere."""


class KeypointWindows(Windows):
    def _random_excerpt(self, random: np.random.Generator, step: TrainingStep, *, from_nothing: bool) -> Excerpt:
        augmentation = self.p.augmentation
        oldest = step.sequence_start * step.phase.batch_size * self.p.accumulate // WINDOWS_PER_REFERENCE
        of_pool = np.random.default_rng([self.p.seed, oldest + int(random.integers(POOL_SIZE))])
        spacing = random_spacing(of_pool, augmentation, self.median_frames, step.sequence_frames)
        clip, _ = self._random_start(of_pool, step.sequence_frames, spacing)
        reference, track = int(of_pool.choice(self._frames[clip["clip"]])), self._track(clip["clip"])
        starts = np.arange(len(track) - (step.sequence_frames - 1) * spacing)
        if random.random() < augmentation.blinks and not tracks.is_body(track):
            is_closed = eyes.is_blinking(as_xy(track))[starts]
            starts = starts[is_closed] if is_closed.any() else starts
        start = int(random.choice(starts))
        size = int(clip["height"]), int(clip["width"])
        transform = _focused(random_transform(random, augmentation, *size), track[start], size, random)
        dropped = random_dropped_parts(random, augmentation)
        excerpt = Excerpt(clip["clip"], int(clip["start"]) + start, spacing, 0, 0, transform, dropped, [], [])
        excerpt = replace(excerpt, regions=[(transform.rows, transform.columns)])
        if random.random() < augmentation.drop_reference:
            return excerpt
        recolour = random_recolouring(random, augmentation)
        if random.random() < augmentation.recolour:
            recolour = replace(recolour, brightness=random.uniform(*BRIGHTNESS))
        return replace(excerpt, reference=reference, recolour=recolour)

    def _warped(self, excerpt: Excerpt, frames: list[int]) -> tuple[UInt8[np.ndarray, "t _ _ 5"], Transform]:
        assert excerpt.reference is not None
        rows, columns = excerpt.transform.rows, excerpt.transform.columns
        box = Box(columns.start, rows.start, columns.stop - columns.start, rows.stop - rows.start)
        warp, track = self._warp(excerpt.clip, excerpt.reference), self._track(excerpt.clip)
        guidance = np.stack([warp(track[t - self._frames[excerpt.clip].start], box) for t in frames])
        return guidance, replace(excerpt.transform, rows=slice(0, box.height), columns=slice(0, box.width))

    def _read(self, excerpt: Excerpt, step: TrainingStep) -> Window:
        window = super()._read(excerpt, step)
        if step.sequence_frames == 1 and excerpt.reference is not None and not self.p.generator.kind.runs_user_code:
            target = aligned_target(window["real"][0].numpy(), window[GUIDANCE][0].numpy())
            window["real"] = torch.from_numpy(target)[None]
        return window

    def _uses_flow(self, excerpt: Excerpt, step: TrainingStep) -> bool:
        return step.sequence_frames > 1

    @cached_property
    def _frames(self) -> dict[str, range]:
        """The usable frames of each clip."""
        rows = zip(self.index["clip"], self.index["start"], self.index["num_frames"], strict=True)
        return {clip: range(start, start + length) for clip, start, length in rows}

    @cached_property
    def _track(self) -> Callable[[str], tracks.Track]:
        return lru_cache(2 * POOL_SIZE)(lambda clip: tracks.read_track(self.maps.for_clip(clip), self._frames[clip]))

    @cached_property
    def _warp(self) -> Callable[[str, int], tracks.Warp]:
        def prepare(clip: str, t: int) -> tracks.Warp:
            rgb = arrays.reading(self.clips / clip / "frames.zip")["rgb"][t]
            return tracks.make_warp(rgb, self._track(clip)[t - self._frames[clip].start], fills_texture=False)

        return lru_cache(POOL_SIZE + 8)(prepare)


def aligned_target(real: Picture, guidance: Guidance) -> Picture:
    """Returns the real frame, aligned to the guidance, and with the fine lines of the drawn fingers and teeth.

    Keypoints are a few pixels off. With the real frame as its target, a network would blur what it cannot place.
    """
    warped = np.ascontiguousarray(guidance[..., :3])
    flow = warping.optical_flow(*(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY) for rgb in (warped, real)))
    target = warping.warped(real, cv2.GaussianBlur(flow, (0, 0), FLOW_BLUR), cv2.INTER_CUBIC).astype(np.float32)
    is_drawn = dilated(guidance[..., 4], 2) / np.float32(255 - NEUTRAL) - NEUTRAL / (255 - NEUTRAL)
    detail = warped - target
    detail -= cv2.GaussianBlur(detail, (0, 0), DETAIL_BLUR)
    return round_to_uint8(target + DRAWN_DETAIL * is_drawn.clip(0, 1)[..., None] * detail)


def _focused(crop: Transform, points: Points, size: tuple[int, int], random: np.random.Generator) -> Transform:
    """Moves a crop so that a point of BODY_FOCUS or FACE_FOCUS lies in its central half. `size`: height and width."""
    focus = BODY_FOCUS if tracks.is_body(points) else FACE_FOCUS
    group = np.searchsorted(np.cumsum([*focus.values()]), random.random())
    candidates = as_xy(points[list([*focus, ()][group])])[:, ::-1]
    candidates = candidates[((candidates >= 0) & (candidates < size)).all(axis=1)]
    if not len(candidates):
        return crop
    sides = np.array([crop.rows.stop - crop.rows.start, crop.columns.stop - crop.columns.start])
    corner = random.choice(candidates) - sides * random.uniform(0.25, 0.75, 2)
    top, left = corner.clip(0, size - sides).astype(int).tolist()
    return replace(crop, rows=slice(top, top + int(sides[0])), columns=slice(left, left + int(sides[1])))
