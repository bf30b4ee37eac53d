"""Small copies of the frames of a video. Cuts are found in them once the bars are known, without decoding again."""

from collections.abc import Iterable, Iterator
from typing import IO

import cv2
import numpy as np

from pipeline.io.images.pixels import Picture
from pipeline.preprocessing.clips.scene_cuts import DETECTOR_WIDTH
from pipeline.vision.boxes import Box

JPEG = (cv2.IMWRITE_JPEG_QUALITY, 90)


class Previews:
    """The small copies of all frames. They are kept in a temporary file, because an hour takes about 0.7 GB."""

    def __init__(self, file: IO[bytes], width: int, height: int) -> None:
        self._file = file
        self._offsets = [0]
        self._scale = min(1.0, DETECTOR_WIDTH / max(width, height))
        self._size = max(1, round(width * self._scale)), max(1, round(height * self._scale))

    def add(self, rgb: Picture) -> Picture:
        """Takes the next frame, and returns its preview."""
        width, height = self._size
        double = cv2.resize(rgb, (2 * width, 2 * height))  # INTER_AREA is only fast for whole factors
        small = cv2.resize(double, self._size, interpolation=cv2.INTER_AREA)
        self._file.write(cv2.imencode(".jpg", small, JPEG)[1].tobytes())
        self._offsets.append(self._file.tell())
        return small

    def read(self, frames: Iterable[int], box: Box) -> Iterator[Picture]:
        """Yields the previews of these frames, cropped to `box`, which is in pixels of the whole frames."""
        crop = Box.around(box.centre * self._scale, box.size * self._scale, self._size[::-1])
        for t in frames:
            self._file.seek(self._offsets[t])
            jpeg = self._file.read(self._offsets[t + 1] - self._offsets[t])
            yield np.asarray(cv2.imdecode(np.frombuffer(jpeg, np.uint8), cv2.IMREAD_COLOR))[crop.slices]
