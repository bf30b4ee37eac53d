"""How well paint sticks, in made-up shots whose right result is known in each frame.

FOLDER has shots of DAVIS 2016, each with video.mp4 and the true masks of one thing in masks.npz.
A word is written on the first frame of one shot.
That picture then moves and waves like cloth under a changing light, and the thing of another shot passes before it.
In further cases, a shadow or a reflection moves over the word.
A frame is wrong if it has less than 15 dB near the word.
A second table follows small logos on real car doors.
There, wrong is 8 pixels from the track of the whole side of the car.
The PSNR leaves out the keyframes. The time is that of taking the keyframes apart, following and drawing,
in CPU seconds for each frame and region.
"""

import argparse
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from itertools import product
from pathlib import Path
from tempfile import TemporaryDirectory
from time import process_time

import cv2
import numpy as np

from benchmarks.measure import print_table
from benchmarks.vid2vid_apps.edits import no_network, trained
from pipeline.io.store import Store
from pipeline.io.video import Video
from pipeline.vision.warping import pixel_grid
from vid2vid_apps.edit.edit import ShotEdit
from vid2vid_apps.edit.keyframes.keyframe import Keyframe
from vid2vid_apps.edit.layers import Drawn, render
from vid2vid_apps.edit.look.layer import Look
from vid2vid_apps.edit.paint.decal import Decal, Region
from vid2vid_apps.edit.paint.tracks import follow_regions
from vid2vid_apps.shared.shots import LOST, Shot

FRAMES = 40
YELLOW = np.array([250, 210, 20], np.float32)
NEAR = 15
"""In pixels: the side of the square around each pixel of the word that counts as near it."""
GRAIN = 1.5
"""The standard deviation of the noise, in levels."""
SKYLIGHT = np.array([0.42, 0.45, 0.52], np.float32)
"""The share of red, green and blue that is left in a shadow."""
WRONG_PSNR, WRONG_DISTANCE = 15.0, 8.0
"""In dB and in pixels."""
DOORS = {
    "car-shadow": (0, range(21), (470, 200, 75, 25), [*product((420, 450, 480, 510), (192, 205))]),
    "drift-straight": (34, range(31, 39), (440, 190, 130, 45), [*product((340, 400, 460, 520), (150, 200))]),
}
"""The keyframe, the frames, the centre and half size of the side of the car, and the centres of the logos."""


@dataclass(frozen=True)
class Case:
    filmed: np.ndarray
    below: np.ndarray
    """The footage with the layers under the paint."""
    right: np.ndarray
    near: np.ndarray
    word: np.ndarray
    """Its opacity, from 0 to 1."""
    keyframes: tuple[int, ...] = (0,)
    shaded: np.ndarray | None = None
    """True where a shadow lies."""


def sway(progress: float) -> float:
    return float(40 * np.sin(3 * progress))


def pan_away_and_back(progress: float) -> float:
    return float(800 * np.sin(np.pi * progress) ** 2)


def levels(values: np.ndarray) -> np.ndarray:
    return np.clip(values + 0.5, 0, 255).astype(np.uint8)


def first_frame(shot: Path) -> np.ndarray:
    return next(iter(Video(shot / "video.mp4"))).astype(np.float32)


def passing_thing(shot: Path) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """Yields the colours and the matte of the shot's thing, at 55 % of its size, on its way from left to right."""
    masks = np.load(shot / "masks.npz")["masks"]
    for t, rgb in enumerate(Video(shot / "video.mp4").read(range(FRAMES))):
        height, width = masks[t].shape
        centre = np.argwhere(masks[t]).mean(axis=0)[::-1]
        target = np.array([(0.1 + 0.8 * t / FRAMES) * width, 0.55 * height])
        placement = np.column_stack([0.55 * np.eye(2), target - 0.55 * centre])
        matte = cv2.GaussianBlur(masks[t].astype(np.float32), (0, 0), 0.8)
        yield (
            cv2.warpAffine(rgb, placement, (width, height)),
            cv2.warpAffine(matte, placement, (width, height))[..., None],
        )


def cloth_coordinates(height: int, width: int, t: int, pan: float) -> np.ndarray:
    """Returns the point of the picture that each pixel of frame t shows."""
    x, y = np.moveaxis(pixel_grid(height, width), -1, 0)
    waved = np.stack([x + pan + 2 * np.sin(y / 50 + t / 5), y + 2 * np.sin(x / 70 + t / 4)], axis=-1)
    return cv2.transform(
        waved, cv2.getRotationMatrix2D((width / 2, height / 2), 14 * t / FRAMES, 0.9 - 0.25 * t / FRAMES)
    )


def cast_shadow(thing: Path, degrees: float, softness: float) -> Iterator[np.ndarray]:
    """Yields the matte of the thing's shadow, which crosses the word in this direction.

    `softness` is its blur in pixels.
    """
    direction = np.array([np.cos(np.radians(degrees)), np.sin(np.radians(degrees))])
    for t, mask in enumerate(np.load(thing / "masks.npz")["masks"][:FRAMES]):
        height, width = mask.shape
        target = np.array([0.5 * width, 0.55 * height]) + 640 * (t / FRAMES - 0.55) * direction
        slant = np.array([[0.9, 0.4], [0, 0.8]])
        placement = np.column_stack([slant, target - slant @ np.argwhere(mask).mean(axis=0)[::-1]])
        yield cv2.GaussianBlur(cv2.warpAffine(mask.astype(np.float32), placement, (width, height)), (0, 0), softness)[
            ..., None
        ]


def word_on_cloth(background: Path, thing: Path | None, pan: Callable[[float], float] = sway) -> Case:
    plain = first_frame(background)
    height, width = plain.shape[:2]
    word = np.zeros((height, width), np.uint8)
    cv2.putText(word, "OPEN", (int(0.4 * width), int(0.6 * height)), cv2.FONT_HERSHEY_DUPLEX, 2, 255, 5, cv2.LINE_AA)
    change = word[..., None] / np.float32(255) * (YELLOW - plain)
    random = np.random.default_rng(0)
    filmed, right, words = (list[np.ndarray]() for _ in range(3))
    for t, (colours, matte) in enumerate(passing_thing(thing) if thing else [(plain, np.zeros(1))] * FRAMES):
        x, y = cv2.split(cloth_coordinates(height, width, t, pan(t / FRAMES)))
        light = 1 - 0.35 * t / FRAMES * pixel_grid(height, width)[..., :1] / width
        grain = random.normal(0, GRAIN, plain.shape)
        cloth = cv2.remap(plain, x, y, cv2.INTER_CUBIC, borderMode=cv2.BORDER_REFLECT)
        for frames, picture in ((filmed, cloth), (right, cloth + cv2.remap(change, x, y, cv2.INTER_CUBIC))):
            frames.append(levels((1 - matte) * light * picture + matte * colours + grain))
        words.append(cv2.remap(word, x, y, cv2.INTER_LINEAR))
    near = [cv2.dilate(one, np.ones((NEAR, NEAR), np.uint8)) > 0 for one in words]
    footage = np.stack(filmed)
    return Case(footage, footage, np.stack(right), np.stack(near), np.stack(words) / np.float32(255))


def on_a_grade(case: Case) -> Case:
    """Warmer, with brighter shadows."""
    lut = levels(255 * np.linspace(0, 1, 256)[:, None, None] ** np.array([0.7, 0.85, 1.1]))
    below, right = (np.stack([cv2.LUT(rgb, lut) for rgb in frames]) for frames in (case.filmed, case.right))
    return replace(case, below=below, right=right)


def lost(case: Case, other: Path) -> Case:
    """The picture dissolves into another one in frames 4 to 9.

    No paint is right from then on, and coverage should be 0.
    """
    picture, shares = first_frame(other), np.clip((np.arange(FRAMES) - 3) / 6, 0, 1)
    filmed, right = (
        np.stack([levels(rgb + share * (picture - rgb)) for rgb, share in zip(frames, shares, strict=True)])
        for frames in (case.filmed, case.right)
    )
    return replace(case, filmed=filmed, below=filmed, right=right)


def under_a_shadow(case: Case, mattes: Iterator[np.ndarray]) -> Case:
    shadow = np.stack(list(mattes))
    filmed, right = (
        np.stack([levels(rgb * (1 + matte * (SKYLIGHT - 1))) for rgb, matte in zip(frames, shadow, strict=True)])
        for frames in (case.filmed, case.right)
    )
    return replace(case, filmed=filmed, below=filmed, right=right, shaded=shadow[..., 0] > 0.1)


def glossy(case: Case, other: Path, share: float) -> Case:
    """This share of the picture is the reflection of another one, which moves by 4 pixels in each frame.

    The word is matt.
    """
    picture = cv2.GaussianBlur(first_frame(other), (0, 0), 1.5)
    filmed = np.stack(
        [levels(rgb + share * (np.roll(picture, 4 * t, axis=1) - rgb)) for t, rgb in enumerate(case.filmed)]
    )
    layers = zip(filmed, case.right, case.word[..., None], strict=True)
    right = np.stack([levels((1 - alpha) * rgb + alpha * painted) for rgb, painted, alpha in layers])
    return replace(case, filmed=filmed, below=filmed, right=right)


def cases(folder: Path) -> Iterator[tuple[str, Case]]:
    yield "car-shadow, dog", word_on_cloth(folder / "car-shadow", folder / "dog")
    yield "blackswan, horsejump-high", word_on_cloth(folder / "blackswan", folder / "horsejump-high")
    case = word_on_cloth(folder / "camel", folder / "blackswan")
    yield "camel, blackswan", case
    yield "... with two keyframes", replace(case, keyframes=(0, FRAMES - 1))
    yield "... on a grade", on_a_grade(case)
    yield "... lost after frame 9", lost(case, folder / "libby")
    yield "... leaves and returns", word_on_cloth(folder / "camel", folder / "blackswan", pan_away_and_back)
    for background, thing, degrees in (
        ("camel", "dog", 0),
        ("car-shadow", "horsejump-high", 90),
        ("blackswan", "camel", 215),
    ):
        case = word_on_cloth(folder / background, None)
        for edge, softness in (("hard", 0.8), ("soft", 6.0)):
            yield (
                f"{background}, {edge} shadow at {degrees}°",
                under_a_shadow(case, cast_shadow(folder / thing, degrees, softness)),
            )
    for background in ("camel", "car-shadow"):
        case = word_on_cloth(folder / background, None)
        for share in (0.3, 0.6):
            yield f"{background}, {share:.0%} reflection", glossy(case, folder / "libby", share)


def keyframes_of(case: Case) -> dict[int, Keyframe]:
    return {t: replace(Keyframe.from_saved(case.filmed[t], case.right[t]), carry="auto") for t in case.keyframes}


def shot_of(case: Case, store: Store | None = None) -> Shot:
    return Shot(range(FRAMES), lambda frames: case.filmed[frames.start : frames.stop], store=store)


def painted_result(case: Case) -> list[Drawn]:
    """Takes the keyframes apart, as a run does."""
    with TemporaryDirectory() as folder:
        shot = shot_of(case, Store(Path(folder)))
        return list(ShotEdit.from_keyframes(keyframes_of(case), shot).render(no_network, shot.frames))


def look_alone(case: Case) -> list[str]:
    network = trained(list(case.filmed), {t: case.right[t] for t in case.keyframes})
    shot = shot_of(case)
    result = [frame.rgb for frame in render([Look(network, keyframes_of(case), shot)], shot, shot.frames)]
    return [psnr(result, case, case.near), psnr(result, case, ~case.near)]


def psnr(result: list[np.ndarray], case: Case, where: np.ndarray) -> str:
    frames = [t for t in range(FRAMES) if t not in case.keyframes]
    error = sum(cv2.norm(result[t], case.right[t], cv2.NORM_L2SQR, where[t].astype(np.uint8)) for t in frames) / (
        3 * where[frames].sum()
    )
    return f"{10 * np.log10(255**2 / error):.1f} dB" if error else "exact"


def scores(case: Case) -> list[str]:
    start = process_time()
    drawn = painted_result(case)
    seconds = (process_time() - start) / FRAMES / len(case.keyframes)
    result = [frame.rgb for frame in drawn]
    coverage = np.array([min(frame.coverage.values()) for frame in drawn])
    frames = zip(result, case.right, case.near, strict=True)
    is_wrong = np.array([near.any() and cv2.PSNR(rgb[near], right[near]) < WRONG_PSNR for rgb, right, near in frames])
    errors = [psnr(list(case.below), case, case.near), psnr(result, case, case.near), psnr(result, case, ~case.near)]
    shaded = "" if case.shaded is None else psnr(result, case, case.near & case.shaded)
    return [*errors, shaded, f"{coverage.mean():.2f}", str((is_wrong & (coverage >= LOST)).sum()), f"{seconds:.3f}"]


def door_scores(folder: Path, name: str) -> list[str]:
    key, frames, side, centres = DOORS[name]
    filmed = list(Video(folder / name / "video.mp4"))
    shot = Shot(frames, lambda span: filmed[span.start : span.stop])

    def followed(x: int, y: int, half_width: int = 13, half_height: int = 7) -> Decal:
        mask = np.zeros(filmed[key].shape[:2], np.uint8)
        mask[y - half_height : y + half_height, x - half_width : x + half_width] = 255
        region = Region(name, key, filmed[key], filmed[key], filmed[key], mask)
        return Decal(region, follow_regions([region], shot)[name], frames.start)

    car, wrong, unsure = followed(*side), 0, 0
    for centre in centres:
        logo, point = followed(*centre), np.array([[centre]], np.float32)
        for t in frames:
            if logo.at("coverage", t) < LOST:
                unsure += 1
            elif np.linalg.norm(logo.warp(t).to_frame(point) - car.warp(t).to_frame(point)) > WRONG_DISTANCE:
                wrong += 1
    return [name, str(len(centres) * len(frames)), str(wrong), str(unsure)]


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.vid2vid_apps.paint", description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument(
        "--look", type=int, default=0, metavar="N", help="also train a look for each of the first N cases, in minutes"
    )
    arguments = parser.parse_args()
    cv2.setNumThreads(1)
    rows = [
        [name, *scores(case), *(look_alone(case) if number < arguments.look else ["", ""])]
        for number, (name, case) in enumerate(cases(arguments.folder))
    ]
    titles = [
        "case",
        "unedited, near",
        "near the word",
        "elsewhere",
        "in shadow",
        "coverage",
        "wrong but sure",
        "seconds",
    ]
    print_table([*titles, "look, near", "look, elsewhere"], rows)
    print_table(
        ["logos on", "frames", "wrong but sure", "unsure"], [door_scores(arguments.folder, name) for name in DOORS]
    )


if __name__ == "__main__":
    main()
