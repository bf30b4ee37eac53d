"""How well a thing is removed, in made-up shots whose background is known in each frame.

FOLDER has shots of DAVIS 2016, each with video.mp4 and the true masks of one thing in masks.npz. The thing of one shot
crosses another shot, with or without a shadow. The PSNR counts the pixels under the thing, except those of the other
shot's own thing; then those under its shadow; then those of the other thing that it hides; then whole frames. The time
is in CPU seconds for each frame, with the masks.
"""

import argparse
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from time import process_time

import cv2
import numpy as np

from benchmarks.measure import print_table
from pipeline.io.images.pixels import round_to_uint8
from pipeline.io.video import Video
from pipeline.vision.warping import warped
from vid2vid_apps.edit.removal.background import Background, Hole
from vid2vid_apps.shared.shots import Shot
from vid2vid_apps.shared.tracking.mask_track import MaskTrack

FRAMES = 40
SIZE = 0.45
"""The crossing thing is shrunk by this factor."""
ROW = 0.78
"""Where it crosses, as a share of the height."""
MASK_ERROR = 2.0
"""In pixels: the root mean square of the shift of a disturbed mask."""
SHADE = np.array([0.5, 0.53, 0.6], np.float32)
"""What a shadow leaves of red, green and blue."""


@dataclass(frozen=True)
class Sun:
    lean: tuple[float, float]
    """Where the shadow of a point lies, for each pixel of its height."""
    blur: float
    gap: float = 0.0
    """In pixels: how far below the feet the shadow begins."""

    def shadow(self, matte: np.ndarray) -> np.ndarray:
        feet, (x, y) = np.flatnonzero((matte > 0.5).any(axis=1))[-1], self.lean
        cast = cv2.warpAffine(
            matte, np.array([[1, -x, x * feet], [0, -y, feet + y * feet + self.gap]]), matte.shape[::-1]
        )
        return cv2.GaussianBlur(cast, (0, 0), self.blur)


SUNS = {
    "hard, to the right": Sun((0.9, -0.25), 0.8),
    "soft, to the left": Sun((-0.9, 0.25), 5),
    "hard, to the front": Sun((0.2, 0.4), 0.8),
    "soft, apart": Sun((0.4, 0.2), 3, gap=18),
}


@dataclass(frozen=True)
class Case:
    filmed: np.ndarray
    right: np.ndarray
    masks: np.ndarray
    """The true masks, 0 or 255."""
    scored: np.ndarray
    in_shadow: np.ndarray
    hidden_thing: np.ndarray

    @property
    def shot(self) -> Shot:
        return Shot(range(FRAMES), lambda frames: self.filmed[frames.start : frames.stop])


def read_shot(folder: Path) -> tuple[np.ndarray, np.ndarray]:
    return np.stack(list(Video(folder / "video.mp4").read(range(FRAMES)))), np.load(folder / "masks.npz")["masks"][
        :FRAMES
    ] > 0


def crossing(background: Path, thing: Path, sun: Sun | None = None, row: float = ROW) -> Case:
    right, own_masks = read_shot(background)
    height, width = own_masks.shape[1:]
    filmed, covered, shaded = [], [], []
    for t, (rgb, mask) in enumerate(zip(*read_shot(thing), strict=True)):
        centre = np.argwhere(mask).mean(axis=0)[::-1]
        target = np.array([(0.1 + 0.8 * t / FRAMES) * width, row * height])
        placement = np.column_stack([SIZE * np.eye(2), target - SIZE * centre])
        matte = cv2.warpAffine(cv2.GaussianBlur(mask.astype(np.float32), (0, 0), 0.8), placement, (width, height))[
            ..., None
        ]
        shadow = sun.shadow(matte[..., 0])[..., None] if sun else 0 * matte
        shaded.append(shadow[..., 0] > 0.5)
        filmed.append(
            round_to_uint8(
                (1 - matte) * right[t] * (1 - shadow * (1 - SHADE))
                + matte * cv2.warpAffine(rgb, placement, (width, height))
            )
        )
        covered.append(matte[..., 0] > 0.5)
    masks = np.stack(covered)
    return Case(
        np.stack(filmed),
        right,
        masks * np.uint8(255),
        masks & ~own_masks,
        np.stack(shaded) & ~masks & ~own_masks,
        masks & own_masks,
    )


def cases(folder: Path) -> Iterator[tuple[str, Callable[[], Case]]]:
    for background, thing in (("horsejump-high", "camel"), ("car-shadow", "dog"), ("camel", "horsejump-high")):
        yield f"{background}, {thing}", partial(crossing, folder / background, folder / thing)
    for (name, sun), (background, thing) in zip(
        SUNS.items(), [("horsejump-high", "camel"), ("car-shadow", "dog")] * 2, strict=True
    ):
        yield f"{background}, {thing}, shadow {name}", partial(crossing, folder / background, folder / thing, sun)
    for background, thing in (("car-shadow", "dog"), ("scooter-black", "camel")):
        yield (
            f"{background}, {thing}, before the vehicle",
            partial(crossing, folder / background, folder / thing, row=0.55),
        )


def true_masks(case: Case) -> np.ndarray:
    return case.masks


def disturbed_masks(case: Case) -> np.ndarray:
    """Each part of the outline is shifted by chance, anew in each frame."""
    random = np.random.default_rng(0)
    shifts = random.normal(0, MASK_ERROR / np.sqrt(2), (FRAMES, 12, 20, 2)).astype(np.float32)
    flows = (cv2.resize(shift, case.masks.shape[:0:-1], interpolation=cv2.INTER_CUBIC) for shift in shifts)
    return np.stack([warped(mask, flow, cv2.INTER_NEAREST) for mask, flow in zip(case.masks, flows, strict=True)])


def followed_masks(case: Case) -> np.ndarray:
    """From the mask of the first frame, as the pipeline gets them."""
    outlines = MaskTrack({0: case.masks[0]}, case.shot)
    return np.stack([outlines.mask(t) for t in sorted(outlines.follow())])


MASKS: dict[str, Callable[[Case], np.ndarray]] = {
    "followed": followed_masks,
    "true": true_masks,
    "disturbed": disturbed_masks,
}


def removed(case: Case, masks: np.ndarray, *, shadow: bool = False) -> list[tuple[np.ndarray, float]]:
    hole = Hole(masks.__getitem__, casting=[masks.__getitem__] * shadow)
    return list(map(Background(hole, case.shot).fill, case.shot.frames, case.filmed))


def psnr(result: np.ndarray, case: Case, where: np.ndarray | None = None) -> str:
    """By default, of whole frames."""
    made, right = (result, case.right) if where is None else (result[where], case.right[where])
    return f"{cv2.PSNR(made.reshape(-1, 3), right.reshape(-1, 3)):.1f} dB" if made.size else ""


def scores(case: Case, find_masks: Callable[[Case], np.ndarray]) -> Iterator[list[str]]:
    """Yields a row for the footage, and one for each value of the setting `shadow`."""
    areas, start = (case.scored, case.in_shadow, case.hidden_thing, None), process_time()
    masks = find_masks(case)
    for_masks = process_time() - start
    yield ["unedited", *(psnr(case.filmed, case, area) for area in areas), "", ""]
    for shadow in (False, True):
        start = process_time()
        pictures, invented = zip(*removed(case, masks, shadow=shadow), strict=True)
        seconds, result = (for_masks + process_time() - start) / FRAMES, np.stack(pictures)
        name = "removed with its shadow" if shadow else "removed"
        yield [name, *(psnr(result, case, area) for area in areas), f"{np.mean(invented):.1%}", f"{seconds:.3f}"]


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.vid2vid_apps.removal", description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--masks", nargs="+", choices=MASKS, default=list(MASKS))
    parser.add_argument("--only", default="", metavar="TEXT", help="only the cases with this text in their name")
    arguments = parser.parse_args()
    cv2.setNumThreads(1)
    chosen = ((name, make()) for name, make in cases(arguments.folder) if arguments.only in name)
    rows = [
        [name, kind, *row] for name, case in chosen for kind in arguments.masks for row in scores(case, MASKS[kind])
    ]
    print_table(["case", "masks", "result", "thing", "shadow", "other thing", "frame", "invented", "seconds"], rows)


if __name__ == "__main__":
    main()
