"""Chooses, loads and saves the pictures of `vid2vid label`: a few frames that differ, with their labels."""

from dataclasses import dataclass, replace
from itertools import count
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import UInt8
from PIL import Image

from pipeline.io import arrays, folders, manifest, outputs, palettes
from pipeline.io.palettes import VOID, Class, Palette
from pipeline.preprocessing.segmenter.labelled_frames import labelled_pictures
from pipeline.preprocessing.segmenter.network import Segmenter
from pipeline.runtime.hashing import file_sha256, key_of
from pipeline.web.replaced_files import keep_copy

COUNT = 6
"""The number of pictures that the page begins with."""

CANDIDATES = 200
"""Pictures are chosen from this many frames, evenly spread over the training clips."""

MOST_PIXELS = 256 * 256
"""Larger frames are made smaller, so that the labels follow at once."""

STROKES = ".strokes"
"""This folder has a PNG for each picture, with the channels `label`, `initial` and `is_drawn`.
It is hidden, so that it counts in no cache key."""


@dataclass(frozen=True)
class Pictures:
    rgb: UInt8[np.ndarray, "n h w 3"]
    label: UInt8[np.ndarray, "n h w"]
    initial: UInt8[np.ndarray, "n h w"]
    """The labels before anybody has drawn."""
    is_drawn: UInt8[np.ndarray, "n h w"]
    """1 under a stroke, where other strokes do not change the label."""
    classes: tuple[Class, ...]


def choose_and_label(clips: Path, segmentation_model: Path) -> Pictures:
    """Chooses frames that differ, and labels them."""
    segmenter = Segmenter.load(segmentation_model / "network.safetensors", "cpu")
    rgb = _shrink(choose_different(_candidate_frames(clips)))
    labels = np.concatenate([segmenter.predict(frame[None]) for frame in rgb])
    return Pictures(rgb, labels, labels, np.zeros_like(labels), segmenter.palette.classes)


def saved_version(folder: Path) -> str:
    """Returns a hash of the saved labels, or an empty string if there are none."""
    if not (folder / "palette.yaml").is_file():
        return ""
    names = [name for name in folders.list_files(folder) if name.startswith(("images/", "labels/", "palette.yaml"))]
    return key_of({name: file_sha256(folder / name) for name in names})


def load(folder: Path) -> Pictures:
    pictures, palette = labelled_pictures(folder)
    pictures.sort(key=lambda picture: (len(picture.image.name), picture.image.name))  # 10.png after 9.png
    maps = [_with_strokes(picture.label(), folder / STROKES / f"{picture.image.stem}.png") for picture in pictures]
    label, initial, is_drawn = np.stack(maps, axis=1)
    return Pictures(np.stack([picture.rgb() for picture in pictures]), label, initial, is_drawn, palette.classes)


def _with_strokes(label: UInt8[np.ndarray, "h w"], file: Path) -> UInt8[np.ndarray, "3 h w"]:
    """Returns `label`, `initial` and `is_drawn`. Labels that another program has changed are the new initial ones."""
    saved = np.moveaxis(np.asarray(Image.open(file)), -1, 0) if file.is_file() else None
    if saved is None or saved.shape[1:] != label.shape:
        return np.stack([label, label, np.zeros_like(label)])
    return saved if np.array_equal(saved[0], label) else np.stack([label, label, saved[2]])


def save(pictures: Pictures, folder: Path) -> None:
    """Writes images/, labels/ and palette.yaml, which `vid2vid new` reads, too. It deletes no file.

    Ids follow one another, because each is a channel of the maps.
    """
    new_ids = np.full(256, VOID, np.uint8)
    classes: list[Class] = []
    for number, c in enumerate(pictures.classes):
        new_ids[c.id] = number
        classes.append(replace(c, id=number))
    palette = Palette("own", tuple(classes), (VOID,))
    colours = palette.paint(np.arange(256, dtype=np.uint8)[None])
    maps = np.stack([new_ids[pictures.label], new_ids[pictures.initial], pictures.is_drawn], axis=-1)
    replaced: list[Path] = []
    with outputs.writing_folder(folder, lambda _: replaced, in_git=True) as new:
        for name in ("images", "labels", STROKES):
            (new / name).mkdir(parents=True)
        for name, rgb, channels in zip(_file_names(pictures.rgb, folder), pictures.rgb, maps, strict=True):
            if not (folder / "images" / name).exists():
                Image.fromarray(rgb).save(new / "images" / name)
            indexed = Image.fromarray(channels[..., 0])
            indexed.putpalette(colours.tobytes())
            indexed.save(new / "labels" / name)
            Image.fromarray(channels).save((new / STROKES / name).with_suffix(".png"))
        palettes.save(palette, new / "palette.yaml")
        replaced += [file.relative_to(new) for file in new.rglob("*") if (folder / file.relative_to(new)).is_file()]
        for file in replaced:
            if (folder / file).read_bytes() != (new / file).read_bytes():
                keep_copy(folder / file, folder)


def _file_names(rgb: UInt8[np.ndarray, "n h w 3"], folder: Path) -> list[str]:
    """A picture that is in the folder keeps its name. The others get numbers that no file there has."""
    saved: dict[bytes, list[str]] = {}
    for picture in labelled_pictures(folder)[0] if saved_version(folder) else ():
        saved.setdefault(picture.rgb().tobytes(), []).append(picture.image.name)
    free = (f"{n}.png" for n in count(1) if not any(folder.glob(f"[!.]*/{n}.*")))
    return [names.pop(0) if (names := saved.get(picture.tobytes())) else next(free) for picture in rgb]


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
