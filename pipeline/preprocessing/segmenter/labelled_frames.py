"""Frames with ground-truth labels, to train and test the segmentation model."""

from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import UInt8

from pipeline.errors import InputError
from pipeline.io import arrays, folders, images, manifest, palettes
from pipeline.io.annotations.label_files import LabelImages
from pipeline.io.palettes import Palette
from pipeline.vision.label_scaling import limit_frame, limited_size


@dataclass(frozen=True)
class LabelledFrame:
    """A frame with a ground-truth label map in the raw data."""

    folder: Path
    """Folder of the clip."""
    t: int
    """Frame number in the clip."""
    number: int
    """Frame number in the source video or folder of images, which can have several clips."""
    max_side: int | None = None
    """Larger frames and labels are downscaled to this shorter side."""

    def rgb(self) -> UInt8[np.ndarray, "h w 3"]:
        return limit_frame(arrays.reading(self.folder / "frames.zip")["rgb"][self.t], self.max_side)

    def label(self) -> UInt8[np.ndarray, "h w"]:
        label = arrays.reading(self.folder / "segmentation.zip")["label"][self.t]
        return cv2.resize(label, limited_size(label.shape, self.max_side), interpolation=cv2.INTER_NEAREST_EXACT)

    def palette(self) -> Palette:
        return Palette(**arrays.reading(self.folder / "segmentation.zip").attributes["palette"])


def labelled_frames(clips: Path, split: str) -> list[LabelledFrame]:
    """Returns the frames of `train` or `test` that have ground truth, with the single images of that split."""
    frames = []
    images = manifest.TRAIN_IMAGE if split == "train" else manifest.TEST_IMAGE
    for row in [*manifest.clips(clips, split), *manifest.clips(clips, images)]:
        folder = clips / row["clip"]
        if (folder / "segmentation.zip").is_file():
            attributes = arrays.reading(folder / "segmentation.zip").attributes
            times = attributes["labelled_frames"]
            if attributes.get("simulated_motion"):  # all frames show the same still
                times = times[:1]
            frames += [LabelledFrame(folder, t, row["first_frame"] + t) for t in times]
    return frames


@dataclass(frozen=True)
class LabelledPicture:
    """A picture that somebody has labelled with `vid2vid label`."""

    image: Path
    label_image: Path
    labels: LabelImages

    def rgb(self) -> UInt8[np.ndarray, "h w 3"]:
        return next(images.read_frames([self.image]))

    def label(self) -> UInt8[np.ndarray, "h w"]:
        return self.labels.read(self.label_image)


def labelled_pictures(folder: Path) -> tuple[list[LabelledPicture], Palette]:
    """Reads data/NAME.labels: `images/`, `labels/` with the same file names, and `palette.yaml`."""
    palette = palettes.load(str(folder / "palette.yaml"))
    files = [folder / "labels" / name for name in folders.list_files(folder / "labels")]
    if missing := [file for file in files if not (folder / "images" / file.name).is_file()]:
        raise InputError(f"{missing[0]}: there is no image of this name in {folder / 'images'}")
    labels = LabelImages(files, palette)
    return [LabelledPicture(folder / "images" / file.name, file, labels) for file in files], palette
