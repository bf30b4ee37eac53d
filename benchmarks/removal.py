"""How well a thing is removed, in made-up shots whose background is known in each frame.

FOLDER has shots of DAVIS 2016, each with video.mp4 and the true masks of one thing in masks.npz. The thing of one shot crosses another
shot. The PSNR counts the pixels under it, except those of the other shot's own thing. The time is in CPU seconds for each frame.
"""

import argparse
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from time import process_time

import cv2
import numpy as np

from benchmarks.measure import print_table
from pipeline.io.images.pixels import as_levels
from pipeline.io.video import Video
from pipeline.vision.removal.background import Background, Hole
from pipeline.vision.shots import Shot
from pipeline.vision.tracking.mask_track import MaskTrack
from pipeline.vision.warping import warped

FRAMES = 40
SIZE = 0.45
"""The crossing thing is shrunk by this factor."""
ROW = 0.78
"""Where it crosses, as a share of the height."""
MASK_ERROR = 2.0
"""In pixels: the root mean square of the shift of a disturbed mask."""


@dataclass(frozen=True)
class Case:
    filmed: np.ndarray
    right: np.ndarray
    masks: np.ndarray
    """The true masks, 0 or 255."""
    scored: np.ndarray

    @property
    def shot(self) -> Shot:
        return Shot(range(FRAMES), lambda frames: self.filmed[frames.start : frames.stop])


def read_shot(folder: Path) -> tuple[np.ndarray, np.ndarray]:
    return np.stack(list(Video(folder / "video.mp4").read(range(FRAMES)))), np.load(folder / "masks.npz")["masks"][:FRAMES] > 0


def crossing(background: Path, thing: Path) -> Case:
    right, own_masks = read_shot(background)
    height, width = own_masks.shape[1:]
    filmed, covered = [], []
    for t, (rgb, mask) in enumerate(zip(*read_shot(thing), strict=True)):
        centre = np.argwhere(mask).mean(axis=0)[::-1]
        target = np.array([(0.1 + 0.8 * t / FRAMES) * width, ROW * height])
        placement = np.column_stack([SIZE * np.eye(2), target - SIZE * centre])
        matte = cv2.warpAffine(cv2.GaussianBlur(mask.astype(np.float32), (0, 0), 0.8), placement, (width, height))[..., None]
        filmed.append(as_levels((1 - matte) * right[t] + matte * cv2.warpAffine(rgb, placement, (width, height))))
        covered.append(matte[..., 0] > 0.5)
    masks = np.stack(covered)
    return Case(np.stack(filmed), right, masks * np.uint8(255), masks & ~own_masks)


def cases(folder: Path) -> Iterator[tuple[str, Case]]:
    for background, thing in (("horsejump-high", "camel"), ("car-shadow", "dog")):
        yield f"{background}, {thing}", crossing(folder / background, folder / thing)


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


MASKS: dict[str, Callable[[Case], np.ndarray]] = {"followed": followed_masks, "true": true_masks, "disturbed": disturbed_masks}


def removed(case: Case, masks: np.ndarray) -> list[tuple[np.ndarray, float]]:
    return list(map(Background(Hole(lambda t: masks[t]), case.shot).fill, case.shot.frames, case.filmed))


def psnr(result: np.ndarray, case: Case) -> str:
    error = np.square(result[case.scored].astype(float) - case.right[case.scored]).mean()
    return f"{10 * np.log10(255**2 / error):.1f} dB"


def scores(case: Case, masks: np.ndarray) -> list[str]:
    start = process_time()
    filled = removed(case, masks)
    seconds = (process_time() - start) / FRAMES
    result = np.stack([rgb for rgb, _ in filled])
    invented = np.mean([share for _, share in filled])
    return [psnr(case.filmed, case), psnr(result, case), f"{invented:.1%}", f"{seconds:.3f}"]


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.removal", description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--masks", nargs="+", choices=MASKS, default=list(MASKS))
    arguments = parser.parse_args()
    cv2.setNumThreads(1)
    rows = [[name, kind, *scores(case, MASKS[kind](case))] for name, case in cases(arguments.folder) for kind in arguments.masks]
    print_table(["case", "masks", "unedited", "removed", "invented", "seconds"], rows)


if __name__ == "__main__":
    main()
