"""Files and options for footage that comes with depth maps."""

from pathlib import Path

import cv2

OPTIONS = "--task depth --for diffusion --size 48x24 --clip-frames 5"


def as_images(folder, frames):
    Path(folder).mkdir(parents=True)
    for t, frame in enumerate(frames):
        cv2.imwrite(f"{folder}/{t}.png", frame)
