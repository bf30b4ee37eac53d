"""How well and how fast a thing is followed from one mask.

FOLDER has shots of DAVIS 2016, each with video.mp4 and the true masks of one thing in masks.npz.
Made-up shots add what these lack: a thing that is hidden, and one that leaves the picture and comes back elsewhere.
J is the IoU with the true mask, and F the F-measure of the boundary (Perazzi et al. 2016).
Both leave out the marked frame. A frame is missed if J is below 0.5 although it counts as sure.
Times are CPU seconds for each frame.
"""

import argparse
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from time import process_time

import cv2
import numpy as np
import torch
from safetensors.torch import load_file

from benchmarks.measure import print_table
from pipeline import weights
from pipeline.io.video import Video
from vid2vid_apps.shared.sam2.model import MEAN, STD
from vid2vid_apps.shared.shots import LOST, Shot
from vid2vid_apps.shared.tracking import memory_bank
from vid2vid_apps.shared.tracking.mask_track import MaskTrack

TOLERANCE = 0.008
"""Boundaries match within this share of the frame's diagonal, as in DAVIS."""
PUBLISHED_FRAMES = 10
MADE_FRAMES = 30
NEAR = 7
"""In pixels: what counts as near the thing."""
TINT = np.array([-0.7, -0.38, 0], np.float32)


@dataclass(frozen=True)
class Case:
    frames: list[np.ndarray]
    masks: list[np.ndarray]
    marked: int = 0

    def first(self, count: int) -> Case:
        return replace(self, frames=self.frames[:count], masks=self.masks[:count])


def filmed(shot: Path) -> Case:
    return Case(list(Video(shot / "video.mp4")), list(np.load(shot / "masks.npz")["masks"] > 0))


def soft(mask: np.ndarray) -> np.ndarray:
    return cv2.GaussianBlur(mask.astype(np.float32), (0, 0), 0.8)[..., None]


def pasted(
    background: Case, thing: Case, path: Callable[[int], tuple[float, float]], *, scale: float, size: tuple[int, int]
) -> Case:
    """Pastes the thing onto the background. `path` gives its centre in each frame, in fractions of the size."""
    frames, masks = [], []
    for t in range(MADE_FRAMES):
        centre = np.argwhere(thing.masks[t]).mean(axis=0)[::-1]
        matrix = np.column_stack([scale * np.eye(2), np.multiply(path(t), size) - scale * centre])
        alpha = cv2.warpAffine(soft(thing.masks[t]), matrix, size)[..., None]
        colours = cv2.warpAffine(cv2.GaussianBlur(thing.frames[t], (0, 0), 0.4 / scale), matrix, size)
        frames.append((alpha * colours + (1 - alpha) * cv2.resize(background.frames[t], size)).round().astype(np.uint8))
        masks.append(alpha[..., 0] > 0.5)
    return Case(frames, masks)


def behind_a_wall(case: Case, wall: np.ndarray) -> Case:
    """The wall hides the middle of each frame."""
    width = wall.shape[1]
    is_wall = np.abs(np.arange(width) / width - 0.5) < 0.24
    return Case(
        [np.where(is_wall[:, None], wall, rgb) for rgb in case.frames], [mask & ~is_wall for mask in case.masks]
    )


def across(t: int) -> tuple[float, float]:
    return 0.12 + 0.76 * t / MADE_FRAMES, 0.6


def out_and_back(t: int) -> tuple[float, float]:
    """Leaves on the left, and comes back on the right."""
    return (0.16 - 0.03 * t, 0.7) if t < 15 else (1.0 + 0.03 * (21 - t), 0.35)


def cases(folder: Path) -> dict[str, Callable[[], Case]]:
    def made(
        background: str, thing: str, path: Callable[[int], tuple[float, float]], scale: float, size: tuple[int, int]
    ) -> Case:
        return pasted(filmed(folder / background), filmed(folder / thing), path, scale=scale, size=size)

    small, large = (854, 480), (1920, 1080)
    shots: dict[str, Callable[[], Case]] = {shot.name: partial(filmed, shot) for shot in sorted(folder.iterdir())}
    return shots | {
        "middle": lambda: replace(filmed(folder / "car-shadow"), marked=20),
        "hidden": lambda: behind_a_wall(
            made("car-shadow", "dog", across, 0.4, small), filmed(folder / "blackswan").frames[0][::-1]
        ),
        "returns": lambda: made("horsejump-high", "camel", out_and_back, 0.45, small),
        "small-returns": lambda: made("car-shadow", "blackswan", out_and_back, 0.16, large),
    }


def overlap(found: np.ndarray, true: np.ndarray) -> float:
    union = np.count_nonzero(found | true)
    return np.count_nonzero(found & true) / union if union else 1.0


def boundary_score(found: np.ndarray, true: np.ndarray) -> float:
    if not (found.any() and true.any()):
        return float(found.any() == true.any())
    edges = [mask & (cv2.erode(mask.astype(np.uint8), np.ones((3, 3))) == 0) for mask in (found, true)]
    near = [
        cv2.distanceTransform((~edge).astype(np.uint8), cv2.DIST_L2, 5) <= np.ceil(TOLERANCE * np.hypot(*true.shape))
        for edge in edges
    ]
    precision, recall = near[1][edges[0]].mean(), near[0][edges[1]].mean()
    return float(2 * precision * recall / max(precision + recall, 1e-9))


def followed(case: Case) -> tuple[MaskTrack, float]:
    """Tracks the marked object. Returns its masks, and the seconds per frame."""
    shot = Shot(range(len(case.frames)), lambda frames: case.frames[frames.start : frames.stop])
    outlines = MaskTrack({case.marked: case.masks[case.marked] * np.uint8(255)}, shot)
    start = process_time()
    count = len(list(outlines.follow()))
    return outlines, (process_time() - start) / count


def recoloured(case: Case, mattes: list[np.ndarray]) -> list[str]:
    """The thing gets another colour: a linear map, fitted in the marked frame.

    Returns the PSNR near the thing and elsewhere.
    """
    key, inside = case.frames[case.marked], case.masks[case.marked]
    colours = np.linalg.lstsq(key[inside].astype(np.float32), (key * soft(inside) * TINT)[inside])[0].astype(np.float32)
    errors, counts = np.zeros(2), np.zeros(2)
    for t, (rgb, true, alpha) in enumerate(zip(case.frames, case.masks, mattes, strict=True)):
        if t != case.marked:
            error = np.square(rgb @ colours * (alpha[..., None] / np.float32(255)) - rgb * soft(true) * TINT).mean(
                axis=2
            )
            near = cv2.dilate(true.astype(np.uint8), np.ones((2 * NEAR + 1, 2 * NEAR + 1))) > 0
            errors += error[near].sum(), error[~near].sum()
            counts += near.sum(), (~near).sum()
    return [f"{10 * np.log10(255**2 / max(error, 1e-6)):.1f}" for error in errors / counts]


def scores(case: Case, outlines: MaskTrack, seconds: float) -> list[str]:
    start = process_time()
    mattes = [outlines.matte(t, rgb) for t, rgb in enumerate(case.frames)]
    matte_seconds = (process_time() - start) / len(mattes)
    others = [t for t in range(len(mattes)) if t != case.marked]
    overlaps = np.array([overlap(outlines.mask(t) > 0, case.masks[t]) for t in others])
    boundary = np.mean([boundary_score(outlines.mask(t) > 0, case.masks[t]) for t in others])
    of_mattes = np.mean([overlap(mattes[t] > 127, case.masks[t]) for t in others])
    is_sure = np.array([outlines.coverage(t) >= LOST for t in others])
    counts = [str(np.count_nonzero(~is_sure)), str(np.count_nonzero(is_sure & (overlaps < 0.5)))]
    quality = [f"{value:.3f}" for value in (overlaps.mean(), boundary, of_mattes)]
    return [*quality, *counts, *recoloured(case, mattes), f"{seconds:.2f}", f"{matte_seconds:.3f}"]


@torch.inference_mode()
def published(case: Case) -> tuple[list[np.ndarray], float]:
    """SAM 2 as transformers has it: whole frames at 1024x1024, and 7 memories.

    Returns the masks and the seconds for each frame.
    """
    from transformers import Sam2VideoConfig, Sam2VideoInferenceSession, Sam2VideoModel

    state = load_file(weights.path_of("sam2.1-hiera-tiny"))
    model = Sam2VideoModel.from_pretrained(None, config=Sam2VideoConfig(), state_dict=state).eval()
    height, width = case.masks[0].shape
    start = process_time()
    session = Sam2VideoInferenceSession(video_height=height, video_width=width, dtype=torch.float32)
    first = cv2.resize(case.masks[0].astype(np.float32), (1024, 1024)) > 0.5
    session.add_mask_inputs(session.obj_id_to_idx(1), 0, torch.from_numpy(first)[None, None].float())
    session.obj_with_new_inputs = [1]
    masks = []
    for rgb in case.frames:
        frame = torch.from_numpy((cv2.resize(rgb, (1024, 1024)) - MEAN) / STD).movedim(-1, 0)
        masks.append(cv2.resize(model(session, frame=frame).pred_masks[0, 0].numpy(), (width, height)) > 0)
    return masks, (process_time() - start) / len(masks)


def comparison(case: Case) -> Iterator[str]:
    outlines, seconds = followed(case)
    own = [outlines.mask(t) > 0 for t in range(len(case.frames))]
    for masks, time in ((own, seconds), published(case)):
        yield f"{np.mean([*map(overlap, masks[1:], case.masks[1:])]):.3f}"
        yield f"{time:.2f}"


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.vid2vid_apps.things", description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("names", nargs="*", help="the cases to run; by default all")
    parser.add_argument(
        "--published", action="store_true", help="compare the first frames with SAM 2 as published, in minutes"
    )
    arguments = parser.parse_args()
    cv2.setNumThreads(1)
    memory_bank.load()
    makers = cases(arguments.folder)
    chosen = ((name, makers[name]()) for name in arguments.names or makers)
    if arguments.published:
        rows = ([name, *comparison(case.first(PUBLISHED_FRAMES))] for name, case in chosen if case.marked == 0)
        print_table(["case", "J", "seconds", "published, J", "published, seconds"], rows)
    else:
        header = [
            "case",
            "J",
            "F",
            "matte, J",
            "unsure",
            "missed",
            "recoloured, near",
            "elsewhere",
            "seconds",
            "matte, seconds",
        ]
        print_table(header, ([name, *scores(case, *followed(case))] for name, case in chosen))


if __name__ == "__main__":
    main()
