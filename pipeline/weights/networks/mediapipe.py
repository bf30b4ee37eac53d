"""Runs the networks of MediaPipe. Only the model files in its package are used; the package is not installed.

Detectors find faces or people in a whole frame.
The other networks find the points of one face, body or hand in a square region.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from math import atan2, cos, hypot, sin
from tempfile import TemporaryFile

import cv2
import numpy as np
from ai_edge_litert.interpreter import Interpreter
from jaxtyping import Float, Float32, UInt8

from pipeline import weights
from pipeline.errors import as_input_error
from pipeline.runtime import log

MIN_OVERLAP = 0.3
"""Detections show the same object if the intersection over union of their boxes is at least this."""


@dataclass(frozen=True)
class Square:
    """A region of a frame: centre and side in pixels, clockwise roll in radians."""

    x: float
    y: float
    side: float
    roll: float = 0.0
    mirrored: bool = False

    @classmethod
    def from_centre_and_edge(
        cls, centre: Float[np.ndarray, "2"], edge: Float[np.ndarray, "2"], enlarge: float = 1.0
    ) -> Square:
        """Returns a square in which `edge` is the middle of the upper side. `enlarge` then makes it larger."""
        (x, y), (right, down) = centre.tolist(), (edge - centre).tolist()
        return cls(x, y, 2 * enlarge * hypot(right, down), atan2(right, -down))

    def to_input(self, size: int) -> Float[np.ndarray, "2 3"]:
        """Returns the affine transform from the frame to an image of `size` x `size` pixels, for cv2.warpAffine."""
        scale = size / self.side
        c, s = scale * cos(self.roll), scale * sin(self.roll)
        middle = (size - 1) / 2  # the centre of the image: OpenCV counts from the centre of the first pixel
        matrix = np.array([[c, s, middle - c * self.x - s * self.y], [-s, c, middle + s * self.x - c * self.y]])
        if self.mirrored:
            matrix[0] = (0, 0, size - 1) - matrix[0]
        return matrix


@contextmanager
def _hide_stderr_lines(beginning: bytes) -> Iterator[None]:
    """Hides lines on standard error that begin like this.

    A library writes them there without Python, and has no setting for it.
    """
    with TemporaryFile() as written:
        stderr = os.dup(2)
        os.dup2(written.fileno(), 2)
        try:
            yield
        finally:
            os.dup2(stderr, 2)
            os.close(stderr)
            written.seek(0)
            for line in written:
                if not line.startswith(beginning):
                    log.STDERR.write(line.decode(errors="replace"))


class Network:
    """`name` is a name in weights.csv, or the path of a file."""

    def __init__(self, name: str) -> None:
        file = weights.path_of(name)
        with (
            _hide_stderr_lines(b"INFO: Created TensorFlow Lite"),
            as_input_error(f"{file} is not a LiteRT model (.tflite)"),
        ):
            self._interpreter = Interpreter(str(file), num_threads=1)
            self._interpreter.allocate_tensors()
        self._input = self._interpreter.get_input_details()[0]["index"]
        self._outputs = [output["index"] for output in self._interpreter.get_output_details()]
        self.size = int(self._interpreter.get_input_details()[0]["shape"][1])
        """Width and height of the input in pixels."""

    def run(self, image: Float32[np.ndarray, "size size 3"]) -> list[np.ndarray]:
        """Returns all outputs: coordinates first, then scores if the network has any."""
        self._interpreter.set_tensor(self._input, image[None])
        self._interpreter.invoke()
        return [self._interpreter.get_tensor(output)[0] for output in self._outputs]

    def points(
        self, rgb: UInt8[np.ndarray, "h w 3"], region: Square, values: int = 3, *, point_outputs: int = 1
    ) -> tuple[Float32[np.ndarray, "n values"], float]:
        """Returns the points in a region, and the network's score, if it has one.

        The first two values of a point are x and y in pixels of the frame. The score is a logit for faces, and a
        probability for bodies and hands. `point_outputs` is the number of outputs that hold points.
        """
        to_input = region.to_input(self.size)
        image = cv2.warpAffine(rgb, to_input, (self.size, self.size), flags=cv2.INTER_LINEAR)
        outputs = self.run(image.astype(np.float32) / 255)
        points = np.concatenate([output.reshape(-1, values) for output in outputs[:point_outputs]])
        scores = outputs[point_outputs:]
        to_frame = cv2.invertAffineTransform(to_input)
        # networks count from the corner of the first pixel
        points[:, :2] = (points[:, :2] - 0.5) @ to_frame[:, :2].T + to_frame[:, 2]
        return points, float(scores[0].item()) if scores else 1.0


@weights.cached_network
def load_network(name: str) -> Network:
    return Network(name)


def network(name: str) -> Network:
    """Returns the network with the weights `mediapipe-NAME`."""
    return load_network(f"mediapipe-{name}")


@dataclass(frozen=True)
class Detector:
    name: str
    layers: tuple[tuple[int, int], ...]
    """For each layer of the network, the width of its grid and the number of detections in a cell."""
    min_score: float

    def detect(self, rgb: UInt8[np.ndarray, "h w 3"]) -> list[Float32[np.ndarray, "n 2"]]:
        """Returns points (x, y) for each object, in pixels.

        The first two are the upper left and the lower right corner of its box. Those of the network follow.
        """
        net = network(self.name)
        height, width = rgb.shape[:2]
        scale = net.size / max(height, width)
        small_size = max(1, round(width * scale)), max(1, round(height * scale))
        small = cv2.resize(rgb, small_size, interpolation=cv2.INTER_AREA)
        image = np.zeros((net.size, net.size, 3), np.uint8)
        top, left = (net.size - small.shape[0]) // 2, (net.size - small.shape[1]) // 2
        image[top : top + small.shape[0], left : left + small.shape[1]] = small
        values, logits = net.run(image.astype(np.float32) / 127.5 - 1)
        scores = 1 / (1 + np.exp(-logits[:, 0].clip(-50, 50)))
        sure = scores >= self.min_score
        points = values[sure].reshape(-1, values.shape[1] // 2, 2)  # the centre of the box, its size, and other points
        points[:, 0], points[:, 1] = points[:, 0] - points[:, 1] / 2, points[:, 0] + points[:, 1] / 2
        points += net.size * self._cells()[sure, None] - (left, top)
        return [(detection / scale - 0.5).astype(np.float32) for detection in _merge_detections(points, scores[sure])]

    def _cells(self) -> Float[np.ndarray, "n 2"]:
        """Returns the centre of the cell of each detection, from 0 to 1."""
        centres = [
            ((np.mgrid[:width, :width][::-1].reshape(2, -1).T + 0.5) / width, number) for width, number in self.layers
        ]
        return np.concatenate([centre.repeat(number, axis=0) for centre, number in centres])


def _merge_detections(
    points: Float32[np.ndarray, "detection n 2"], scores: Float32[np.ndarray, " detection"]
) -> list[Float32[np.ndarray, "n 2"]]:
    """Averages the detections of each object, weighted by their scores.

    The object with the highest score comes first.
    """
    merged = []
    order = np.argsort(-scores, kind="stable")
    while len(order):
        low, high = points[order, 0], points[order, 1]
        shared = (np.minimum(high, high[0]) - np.maximum(low, low[0])).clip(0).prod(axis=1)
        areas = (high - low).prod(axis=1)
        same = shared >= MIN_OVERLAP * (areas + areas[0] - shared)
        merged.append(np.average(points[order[same]], axis=0, weights=scores[order[same]]))
        order = order[~same]
    return merged
