"""Keypoints of body, face and hands by OpenPose, which has to be built from source."""

from pathlib import Path
from typing import Any

import numpy as np
import pyopenpose
from jaxtyping import Float32, UInt8

from pipeline.errors import as_input_error
from pipeline.io.keypoints import BODY, FACE, LEFT_HAND, POINTS, RIGHT_HAND
from pipeline.preprocessing.backends.pose import Person, Poses
from pipeline.weights import load_once, path_of


def build(folder_weights: str, net_resolution: str = "-1x368", face: bool = True, hands: bool = True) -> Poses:
    """Starts OpenPose, and returns a backend that finds keypoints.

    `folder_weights`: the folder `models` of OpenPose.

    `net_resolution`: input size of the network as WIDTHxHEIGHT, in multiples of 16; -1 = that of the frame's shape,
    up to 16:9.
    `face`, `hands`: whether to find their keypoints, too.
    """
    wrapper = load_once(_start, path_of(folder_weights), net_resolution, face, hands)

    def find(rgb: UInt8[np.ndarray, "b h w 3"]) -> list[list[Person]]:
        return [_people(wrapper, frame) for frame in rgb]

    return Poses(find, keypoints=True, surface=False)


def _people(wrapper: Any, rgb: UInt8[np.ndarray, "h w 3"]) -> list[Person]:
    datum = pyopenpose.Datum()
    bgr = np.ascontiguousarray(rgb[..., ::-1])  # the datum keeps only a pointer, so this variable must outlive the call
    datum.cvInputData = bgr
    if not wrapper.emplaceAndPop(pyopenpose.VectorDatum([datum])):
        wrapper.stop()  # raises the error of OpenPose's own threads, such as a lack of memory
        raise RuntimeError("OpenPose has stopped")
    keypoints = np.zeros((len(_points(datum.poseKeypoints)), POINTS, 3), np.float32)
    left, right = datum.handKeypoints if datum.handKeypoints is not None else (None, None)
    for where, result in (
        (BODY, datum.poseKeypoints),
        (FACE, datum.faceKeypoints),
        (LEFT_HAND, left),
        (RIGHT_HAND, right),
    ):
        if len(points := _points(result)):
            keypoints[:, where] = np.where(points[..., 2:] > 0, points, 0)
    return [Person(person, None, float(person[BODY, 2].mean())) for person in keypoints]


def _points(result: np.ndarray | None) -> Float32[np.ndarray, "person n 3"]:
    """Returns OpenPose's points as an array. Without people, some versions give None, others an empty array."""
    return result if result is not None and np.ndim(result) == 3 else np.zeros((0, 0, 3), np.float32)


def _start(models: Path, net_resolution: str, face: bool, hands: bool) -> Any:
    wrapper = pyopenpose.WrapperPython()
    options = {"model_folder": f"{models}/", "model_pose": "BODY_25", "net_resolution": net_resolution}
    with as_input_error(f"OpenPose does not start with {models} and the net_resolution {net_resolution}"):
        wrapper.configure(options | {"face": face, "hand": hands})
        wrapper.start()
    return wrapper
