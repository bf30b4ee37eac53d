"""Chooses, loads and saves the pictures of `vid2vid label`: a few frames that differ, with their labels."""

from dataclasses import dataclass, replace
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import UInt8
from PIL import Image

from pipeline.io import arrays, manifest, outputs, palettes
from pipeline.io.images.files import IMAGES
from pipeline.io.palettes import VOID, Class, Palette
from pipeline.preprocessing.segmenter.labelled_frames import labelled_pictures
from pipeline.preprocessing.segmenter.network import Segmenter

COUNT = 6
"""The number of pictures that the page begins with."""

CANDIDATES = 200
"""Pictures are chosen from this many frames, evenly spread over the training clips."""

MOST_PIXELS = 256 * 256
"""Larger frames are made smaller, so that the labels follow at once."""


@dataclass(frozen=True)
class Pictures:
    rgb: UInt8[np.ndarray, "n h w 3"]
    label: UInt8[np.ndarray, "n h w"]
    classes: tuple[Class, ...]


def choose_and_label(clips: Path, segmentation_model: Path) -> Pictures:
    """Chooses frames that differ, and labels them."""
    segmenter = Segmenter.load(segmentation_model / "network.safetensors", "cpu")
    rgb = _shrink(choose_different(_candidate_frames(clips)))
    labels = np.concatenate([segmenter.predict(frame[None]) for frame in rgb])
    return Pictures(rgb, labels, segmenter.palette.classes)


def load(folder: Path) -> Pictures:
    pictures, palette = labelled_pictures(folder)
    rgb = np.stack([picture.rgb() for picture in pictures])
    labels = np.stack([picture.label() for picture in pictures])
    return Pictures(rgb, labels, palette.classes)


def save(pictures: Pictures, folder: Path) -> None:
    """Writes images/, labels/ and palette.yaml, which `vid2vid new` reads, too.

    Ids follow one another, because each is a channel of the maps.
    """
    new_ids = np.full(256, VOID, np.uint8)
    classes: list[Class] = []
    for number, c in enumerate(pictures.classes):
        new_ids[c.id] = number
        classes.append(replace(c, id=number))
    palette = Palette("own", tuple(classes), (VOID,))
    colours = palette.paint(np.arange(256, dtype=np.uint8)[None])
    with outputs.writing_folder(folder, _labelled_files) as new:
        for name in ("images", "labels"):
            (new / name).mkdir(parents=True)
        for number, (rgb, label) in enumerate(zip(pictures.rgb, new_ids[pictures.label], strict=True), start=1):
            Image.fromarray(rgb).save(new / "images" / f"{number}.png")
            indexed = Image.fromarray(label)
            indexed.putpalette(colours.tobytes())
            indexed.save(new / "labels" / f"{number}.png")
        palettes.save(palette, new / "palette.yaml")


def _labelled_files(folder: Path) -> list[Path] | None:
    """Returns the images that have labels, and these labels. `save` writes them again, with new numbers."""
    if not (folder / "palette.yaml").is_file():
        return None
    images, labels = (
        [file for file in folder.glob(f"{name}/*") if file.suffix.lower() in IMAGES] for name in ("images", "labels")
    )
    stems = {file.stem for file in images} & {file.stem for file in labels}
    return [file.relative_to(folder) for file in (*images, *labels) if file.stem in stems]


def _candidate_frames(clips: Path) -> UInt8[np.ndarray, "n h w 3"]:
    frames = [(row["clip"], t) for row in manifest.clips(clips, "train") for t in range(row["num_frames"])]
    chosen = [frames[n] for n in np.linspace(0, len(frames) - 1, min(CANDIDATES, len(frames))).round().astype(int)]
    return np.stack([arrays.reading(clips / clip / "frames.zip")["rgb"][t] for clip, t in chosen])


def choose_different(rgb: UInt8[np.ndarray, "n h w 3"]) -> UInt8[np.ndarray, "m h w 3"]:
    """Returns COUNT frames: the one in the middle, and then always the one that differs most from those chosen."""
    thumbnails = [cv2.resize(frame, (16, 16), interpolation=cv2.INTER_AREA).ravel() for frame in rgb]
    small = np.stack(thumbnails).astype(np.float32)
    chosen = [len(rgb) // 2]
    distance = np.full(len(rgb), np.inf, np.float32)
    while len(chosen) < min(COUNT, len(rgb)):
        distance = np.minimum(distance, np.linalg.norm(small - small[chosen[-1]], axis=1))
        chosen.append(int(distance.argmax()))
    return rgb[sorted(chosen)]


def _shrink(rgb: UInt8[np.ndarray, "n h w 3"]) -> UInt8[np.ndarray, "n height width 3"]:
    height, width = rgb.shape[1:3]
    scale = min(1.0, (MOST_PIXELS / (height * width)) ** 0.5)
    size = round(width * scale), round(height * scale)
    return np.stack([cv2.resize(frame, size, interpolation=cv2.INTER_AREA) for frame in rgb])
