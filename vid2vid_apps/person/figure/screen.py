"""A cut-out person stands before a screen of one colour, as in a film studio.
So the three colours of a frame also hold their outline.

Networks learn the screen at once, and all stages and exported models can treat these frames as any others.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Float, Float32, UInt8

from pipeline import params, paths
from pipeline.io import arrays
from pipeline.io.exclusions import included_names
from pipeline.io.images.pixels import Picture, round_to_uint8
from pipeline.preprocessing.clips.fit import with_bars
from pipeline.preprocessing.clips.sources import Bars
from pipeline.vision.boxes import Box
from vid2vid_apps.person.figure import boxes

Colour = UInt8[np.ndarray, "3"]
SCREENS = np.array([(40, 200, 40), (200, 40, 200), (40, 40, 200)], np.uint8)
"""Green, magenta and blue."""
SURE = 0.15, 0.75
"""A pixel is all person below the first share of the screen's colour, and all background above the second."""
FILE = paths.SCENE
PERSON_FILE = "person.zip"
"""With `source.real_pixels`. In a training clip: see tracked.py.
In a synthesized clip: the whole frames, without bars."""
BOX_DECIMALS = 3
"""Boxes are stored with this precision."""


def screen_share(screen: Colour, rgb: np.ndarray) -> np.ndarray:
    """Returns how much of the screen's colour is in each pixel.

    That is 1 for the screen itself, and 0 or less for grey and for other colours.
    """
    high = screen == screen.max()
    return (rgb[..., high].min(axis=-1).astype(np.float32) - rgb[..., ~high].max(axis=-1)) / np.ptp(screen)


def choose_screen(colours: UInt8[np.ndarray, "n 3"]) -> Colour:
    """Returns the screen that is least like these colours of a person."""

    def share_alike(screen: Colour) -> float:
        is_alike = _spill(screen, colours) > SURE[0] * np.ptp(screen)
        return round(float(is_alike.mean()), 2)

    return min(SCREENS, key=share_alike)


def _spill(screen: Colour, rgb: np.ndarray) -> np.ndarray:
    """Returns how much the screen's channels exceed the mean of the others.

    This also finds skin that a green screen tints yellow.
    """
    high = screen == screen.max()
    return np.maximum(rgb[..., high].min(axis=-1) - rgb[..., ~high].mean(axis=-1, dtype=np.float32), 0)


def composite_on_screen(rgb: Picture, cover: Float32[np.ndarray, "h w"], screen: Colour) -> Picture:
    """Returns the picture before the screen. `cover`: how much of each pixel the person covers."""
    return cv2.blendLinear(rgb, np.broadcast_to(screen, rgb.shape).copy(), cover, 1 - cover)


def replace_screen(rgb: Picture, behind: Picture, screen: Colour) -> Picture:
    """Replaces the screen, and takes its colour out of the person's outline."""
    colours, cover = _unmix_screen(rgb, screen)
    return cv2.blendLinear(colours, behind, cover, 1 - cover)


def as_layer(rgb: Picture, box: boxes.PersonBox, window: Box, screen: Colour) -> Float32[np.ndarray, "h w 4"]:
    """Returns a picture of the box in a window of the whole frame, as RGBA with premultiplied colours."""
    back = cv2.invertAffineTransform(boxes.frame_to_box(box, *rgb.shape[1::-1]))
    back[:, 2] -= window.left, window.top
    large = cv2.warpAffine(rgb, back, (window.width, window.height), flags=cv2.INTER_CUBIC, borderValue=screen.tolist())
    colours, cover = _unmix_screen(large, screen)
    return cv2.cvtColor(colours, cv2.COLOR_RGB2RGBA) * cover[..., None]


def _unmix_screen(rgb: Picture, screen: Colour) -> tuple[Picture, Float32[np.ndarray, "h w"]]:
    """Returns the colours of the person, and how much of each pixel they cover."""
    share = screen_share(screen, rgb).clip(0, SURE[1])[..., None]
    cover = np.interp(share[..., 0], SURE, (1, 0)).astype(np.float32)
    colours, high = (rgb - share * screen) / (1 - share), screen == screen.max()
    near_outline = 1 - cv2.erode(cover, np.ones((max(3, len(rgb) // 80 | 1),) * 2, np.uint8))
    spill = near_outline * _spill(screen, colours)
    return round_to_uint8(colours - spill[..., None] * high.astype(np.float32)), cover


def paste_into_frame(background: Picture, rgb: Picture, box: boxes.PersonBox, screen: Colour) -> Picture:
    """Puts a picture of the box into the whole frame, without its screen."""
    size, whole = rgb.shape[1::-1], background.copy()
    back = cv2.invertAffineTransform(boxes.frame_to_box(box, *size))
    corners = np.array([(0, 0), size]) @ back[:, :2].T + back[:, 2]
    (left, top), (right, bottom) = corners.astype(int).clip(0, background.shape[1::-1]).tolist()
    if left < right and top < bottom:
        back[:, 2] -= left, top
        large = cv2.warpAffine(
            rgb, back, (right - left, bottom - top), flags=cv2.INTER_CUBIC, borderValue=screen.tolist()
        )
        whole[top:bottom, left:right] = replace_screen(large, whole[top:bottom, left:right], screen)
    return whole


@dataclass(frozen=True)
class Backdrop:
    """What a clip of a cut-out person needs to become whole frames again."""

    background: Picture
    screen: Colour
    boxes: Float[np.ndarray, "t 3"]
    """For each frame of the clip."""
    bars: Bars = ()
    """They are outside of the background."""

    @classmethod
    def read(cls, clip: Path) -> Backdrop | None:
        """Reads the backdrop of a clip. Returns None if the clip is not one of a cut-out person."""
        if not (clip / FILE).is_file():
            return None
        file = arrays.reading(clip / FILE)
        attributes = file.attributes
        return cls(
            file["background"][0],
            np.array(attributes["screen"], np.uint8),
            np.array(attributes["boxes"]),
            attributes.get("bars", ()),
        )

    def write(self, clip: Path, frames: range, real: Iterable[Picture] = ()) -> None:
        attributes = {
            "screen": self.screen.tolist(),
            "boxes": self.boxes[frames.start : frames.stop].round(BOX_DECIMALS).tolist(),
        }
        arrays.write(
            clip / FILE, attributes | ({"bars": self.bars} if self.bars else {}), background=[self.background], rgb=real
        )

    def whole(self, rgb: Picture, t: int) -> Picture:
        """Returns frame t: the picture of its box before the background, with the bars."""
        return with_bars(paste_into_frame(self.background, rgb, self.boxes[t], self.screen), self.bars)

    def open_synthesized(self, synthesized: Path, first: int) -> Callable[[int], Picture]:
        """Opens the whole frames of a synthesized clip. `first` is the frame of this scene with which it begins."""
        if (synthesized / PERSON_FILE).is_file():
            return lambda t: with_bars(arrays.reading(synthesized / PERSON_FILE)["rgb"][t], self.bars)
        return lambda t: self.whole(arrays.reading(synthesized / "frames.zip")["rgb"][t], first + t)

    def on_black(self, rgb: Picture, t: int) -> Picture:
        """Puts a picture of the box into a black whole frame. That is for the drawing of a pose."""
        back = cv2.invertAffineTransform(boxes.frame_to_box(self.boxes[t], *rgb.shape[1::-1]))
        return with_bars(cv2.warpAffine(rgb, back, self.background.shape[1::-1]), self.bars)


def statistics(dataset: str, source: params.Source) -> dict[str, np.ndarray]:
    """Returns what the model of a cut-out person remembers of the scene of its training clips.

    Empty for other clips.
    """
    clips = [paths.stage(dataset, "clips") / name for name in included_names(dataset, "train")]
    backdrop = Backdrop.read(clips[0])
    if not backdrop:
        return {}
    all_boxes = np.concatenate([arrays.reading(clip / FILE).attributes["boxes"] for clip in clips])
    height, width = arrays.reading(clips[0] / "frames.zip")["rgb"].shape[1:3]
    values = {
        "background": backdrop.background,
        "screen": backdrop.screen,
        "boxes": all_boxes,
        "box_size": np.array((width, height)),
    }
    return values | ({"bars": np.array(backdrop.bars)} if backdrop.bars else {})


def real_frames(clip: Path) -> arrays.ArrayView:
    """Returns the frames of a test clip. Those of a cut-out person are whole and stabilized, but have no bars."""
    return arrays.reading(clip / (FILE if (clip / FILE).is_file() else "frames.zip"))["rgb"]


def frames_on_background(clip: Path, times: range, margin: int) -> Iterator[Picture]:
    """Yields the box of each frame with the real background, wider by `margin` pixels on both sides."""
    backdrop, frames = Backdrop.read(clip), arrays.reading(clip / "frames.zip")["rgb"]
    assert backdrop
    height, width = frames.shape[1:3]
    for t in times:
        behind = boxes.crop_to_box(backdrop.background, backdrop.boxes[t], width, height, margin)
        middle = np.s_[:, margin : margin + width]
        behind[middle] = replace_screen(frames[t], behind[middle], backdrop.screen)
        yield behind
