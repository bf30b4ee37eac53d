"""Cuts a person out with the outline that SAM 2 follows, for `source.real_pixels`.
SAM sees only the frames of the clips.

Training clips also get person.zip, from which the model takes its references:
    rgba        the person in their box, at about the size of the footage
    shadow      how much light their shadow takes: see ground.py
    points      their skeleton in that picture; the attribute `heights` has its height
    is_whole    an attribute: whether as much of them is seen as a reference needs
"""

from collections.abc import Iterator
from dataclasses import replace
from functools import cached_property
from importlib import import_module
from itertools import islice
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Float32

from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture, round_to_uint8
from pipeline.runtime.progress import notice, track
from pipeline.vision.boxes import Box
from pipeline.vision.inpainting import textured_fill
from pipeline.vision.masks import Area, Mask, distance_to
from vid2vid_apps.person.figure import boxes, ground, screen, skeleton
from vid2vid_apps.person.figure.background import BoxView, median_background, without_shadows
from vid2vid_apps.person.figure.cut_out import BACKGROUND_FRAMES, LOOSE, InBox, PersonCutter
from vid2vid_apps.person.figure.skeleton import Skeleton
from vid2vid_apps.person.needs import OUTLINE
from vid2vid_apps.shared.camera import shown_area, stabilized
from vid2vid_apps.shared.cut_outs import as_rgba
from vid2vid_apps.shared.tracking.coarse_mask import CoarseMask
from vid2vid_apps.shared.tracking.matte import matte

LARGEST_REFERENCE = 1920
"""The most pixels that a reference is high."""
TRIALS = 6
"""The footage is divided into this many periods.
In each, SAM is asked for a first mask in the frame with the most usual colours. The surest mask counts."""


class TrackedPersonCutter:
    """Stands in for a `PersonCutter`. It uses its poses and boxes, but finds outline and background anew."""

    def __init__(self, cutter: PersonCutter, device: str) -> None:
        self._cutter, self._device = cutter, device
        self._unwritten = cutter.read(cutter.used)

    def in_boxes(self) -> Iterator[InBox]:
        yield from self._cutter.in_all_frames(self._before_screen, sorted(self._outlines), self._backdrop.screen)

    def _before_screen(self, t: int, rgb: Picture) -> InBox:
        picture = self._in_box(self._cutter.stabilize(t, rgb), t)
        cover = matte(picture, self._outlines[t]) / np.float32(255)
        keypoints = boxes.keypoints_in_box(
            self._cutter.seen[t].keypoints, self._cutter.boxes[t], *self._cutter.box_size
        )
        return screen.composite_on_screen(picture, cover, self._backdrop.screen), keypoints[None]

    def write(self, clip: Path, frames: range, is_test: bool) -> None:
        """Writes a clip's backdrop, and for a training clip also person.zip.

        Clips must come in their order, because the video is read only once for all of them.
        """
        filmed, background = islice(self._unwritten, len(frames)), self._backdrop.background
        if is_test:
            return self._backdrop.write(
                clip, frames, (stabilized(rgb, self._cutter.seen[t].homography, background) for t, rgb in filmed)
            )
        real = ((t, self._cutter.stabilize(t, rgb)) for t, rgb in filmed)
        self._backdrop.write(clip, frames)
        size = self._cutter.usual_size(LARGEST_REFERENCE)
        in_boxes = [self._skeleton_in_box(t, size) for t in frames]
        attributes = {
            "heights": [body.height for body in in_boxes],
            "is_whole": [t in self._outlines and self._is_whole(t) for t in frames],
        }
        with arrays.writing(clip / screen.PERSON_FILE, attributes) as writer:
            for (t, rgb), in_box in zip(track(real, f"storing {clip.name}", len(frames)), in_boxes, strict=True):
                picture = boxes.crop_to_box(rgb, self._cutter.boxes[t], *size)
                alpha = matte(picture, replace(self._outlines.get(t, CoarseMask.absent(0.0)), window=Box(0, 0, *size)))
                writer.append("rgba", as_rgba(picture, alpha))
                writer.append("points", np.stack([in_box.points.real, in_box.points.imag], axis=-1))
                shadow = ground.extract_shadow(
                    rgb, self._backdrop.background, self._in_frame(alpha > 0, t), self._skeletons[t]
                )
                writer.append("shadow", shadow)

    def _is_whole(self, t: int) -> bool:
        return skeleton.share_seen(self._cutter.seen[t].keypoints) >= self._cutter.least_seen

    @cached_property
    def _skeletons(self) -> list[Skeleton]:
        return skeleton.smooth_skeletons(np.stack([seen.keypoints for seen in self._cutter.seen]))

    @cached_property
    def _samples(self) -> dict[int, Picture]:
        """Stabilized frames from all over the training clips. They give the background."""
        usable = [
            t for t in self._cutter.used if t < self._cutter.train_frames and self._cutter.seen[t].keypoints.any()
        ]
        if not usable:
            raise InputError(
                f"{self._cutter.name}: nobody is in the training clips: "
                "set source.frame_range to the part with the person"
            )
        spread = {usable[n] for n in np.linspace(0, len(usable) - 1, BACKGROUND_FRAMES).astype(int)}
        return dict(self._read(spread, "reading the video"))

    @cached_property
    def _rough_background(self) -> tuple[Picture, Mask]:
        """The background as found from the poses alone, and where it is known."""
        rgb, is_known = median_background(
            (rgb, self._distance(self._body(t, LOOSE), t)) for t, rgb in self._samples.items()
        )
        return rgb, is_known * np.uint8(255)

    def _view(self, rgb: Picture, t: int) -> BoxView:
        picture, background, is_known = (self._in_box(image, t) for image in (rgb, *self._rough_background))
        return BoxView(picture, self._skeleton_in_box(t), background, is_known > 254)

    def _first_mask(self) -> tuple[Picture, Area]:
        """Returns a picture of the box, and the person in it."""
        if self._cutter.marked:
            t, given = self._cutter.marked
            ((_, rgb),) = self._read({t}, "")
            mask = self._in_box(self._cutter.stabilize(t, given), t) > 127
            if not self._skeleton_in_box(t).fits(mask):
                raise InputError(
                    f"source.mask does not show the person of {self._cutter.name}: check the frame's number in its name"
                )
            return self._in_box(rgb, t), mask
        whole = [t for t in self._samples if self._is_whole(t)] or list(self._samples)
        colours = np.stack([self._skeleton_in_box(t).colours(self._in_box(self._samples[t], t)) for t in whole])
        unusual = skeleton.unusualness(colours) @ skeleton.RADIUS**2
        periods = np.array_split(range(len(whole)), min(TRIALS, len(whole)))
        most_usual = [period[unusual[period].argmin()] for period in periods]
        trials = [whole[n] for n in most_usual]
        outline = import_module(OUTLINE)
        masks = {
            t: outline.first_mask(self._in_box(self._samples[t], t), self._skeleton_in_box(t), self._device)
            for t in trials
        }
        t = max(masks, key=lambda t: masks[t][0])
        view = self._view(self._samples[t], t)
        return view.rgb, outline.correct_by_motion(masks[t][1], view)

    @cached_property
    def _outlines(self) -> dict[int, CoarseMask]:
        """The outlines by frame, in the pictures of the box.

        Frames without the person are left out, and so are training frames with a wrong outline.
        """
        first = self._first_mask()
        frames = [t for t in self._cutter.used if self._cutter.seen[t].keypoints.any()]
        pictures = ((t, self._view(rgb, t)) for t, rgb in self._read(set(frames), "tracking the outline"))
        outlines = import_module(OUTLINE).follow_outline(*first, pictures, self._device)
        by_frame = dict(zip(frames, outlines, strict=True))
        wrong = [t for t, outline in by_frame.items() if not outline.coverage and t < self._cutter.train_frames]
        if self._samples.keys() <= {*wrong}:
            raise InputError(
                f"{self._cutter.name}: the outline of the person was not found: give a mask of them in source.mask"
            )
        if wrong:
            numbers = self._cutter.format_numbers(wrong)
            notice(
                f"{self._cutter.name}: frames {numbers} are left out, because the outline does not fit the pose; "
                "source.mask can help"
            )
        return {t: by_frame[t] for t in by_frame.keys() - {*wrong}}

    @cached_property
    def _backdrop(self) -> screen.Backdrop:
        shape = self._cutter.box_size[::-1]
        masks = {t: self._outlines[t].pixels(shape) for t in self._samples if t in self._outlines}
        colours = np.concatenate([self._in_box(self._samples[t], t)[mask][::80] for t, mask in masks.items()])
        frames = [
            (self._samples[t], self._distance(self._in_frame(mask, t) | self._body(t, 0.0), t))
            for t, mask in masks.items()
        ]
        background, is_known = median_background(without_shadows(frames, [self._skeletons[t] for t in masks]))
        if not is_known.all():
            background = round_to_uint8(textured_fill(background.astype(np.float32), ~is_known, is_known))
        return screen.Backdrop(background, screen.choose_screen(colours), self._cutter.boxes, self._cutter.footage.bars)

    def _read(self, chosen: set[int], title: str) -> Iterator[tuple[int, Picture]]:
        return ((t, self._cutter.stabilize(t, rgb)) for t, rgb in self._cutter.read(sorted(chosen), title))

    def _in_box(self, image: np.ndarray, t: int) -> np.ndarray:
        return boxes.crop_to_box(image, self._cutter.boxes[t], *self._cutter.box_size)

    def _in_frame(self, in_box: Area, t: int) -> Area:
        matrix = boxes.frame_to_box(self._cutter.boxes[t], *in_box.shape[::-1])
        flags = cv2.INTER_NEAREST | cv2.WARP_INVERSE_MAP
        return cv2.warpAffine(in_box.astype(np.uint8), matrix, self._cutter.size, flags=flags) > 0

    def _skeleton_in_box(self, t: int, size: tuple[int, int] | None = None) -> Skeleton:
        matrix = boxes.frame_to_box(self._cutter.boxes[t], *(size or self._cutter.box_size))
        return self._skeletons[t].moved(matrix[0, 0], complex(*matrix[:, 2]))

    def _body(self, t: int, margin: float) -> Area:
        """Returns where the bones are in the frame. The outline has holes there if something is before the person."""
        return self._in_frame(self._skeleton_in_box(t).bone_distance(self._cutter.box_size[::-1]) < margin, t)

    def _distance(self, person: Area, t: int) -> Float32[np.ndarray, "h w"]:
        """Returns each pixel's distance from the person, relative to the box's height; 0 where the frame is empty."""
        return (
            distance_to(person)
            / np.float32(self._cutter.boxes[t, 2])
            * shown_area(self._cutter.seen[t].homography, self._cutter.size)
        )
