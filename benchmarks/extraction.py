"""Accuracy of the backends where the truth is known: the tables of docs/results.md.

edges          68 landmarks found by `face_sketch`, compared with those that people marked in COCO-WholeBody
hands          how many raised hands are found in `signers`, without and with tracking them
optical_flow   mean end-point error in pixels, compared with assuming no motion
pose           people whom the pose backends find, in footage that also shows animals and things
segmentation   mean IoU, flicker and time of the segmentation models on CamVid

FOLDER holds photos and videos with their true landmarks, optical flow and labels (`frames`, `flow_gt`, `seg_gt`), and
the weights of small networks (`weights`). For poses, it has shots of DAVIS (`things`) and of people (`clips/person`).
The default is the folder `data` in SHARED_DIR.
"""

import argparse
import json
import os
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Bool, Float32, UInt8

from benchmarks import hands, label_models, poses
from benchmarks.measure import print_table
from pipeline.io.images import read_frames
from pipeline.preprocessing.backends.optical_flow import Measure, opencv_dis, torchvision_raft
from pipeline.preprocessing.optical_flow import scaled_measure
from pipeline.sample_world import render
from pipeline.vision import face_mesh, face_tracking
from pipeline.vision.face_tracking import FaceBox

STRIDES = (1, 3, 9)
FRAMES = 12


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.extraction", description=__doc__)
    parser.add_argument("modality", choices=["edges", "hands", "optical_flow", "pose", "segmentation"])
    shared = os.environ.get("SHARED_DIR")
    parser.add_argument(
        "--data", metavar="FOLDER", type=Path, default=shared and Path(shared, "data"), required=not shared
    )
    parser.add_argument("--models", nargs="+", choices=label_models.MODELS, default=list(label_models.MODELS))
    arguments = parser.parse_args()
    if arguments.modality == "edges":
        print_table(["photo", "distance of the eyes", "mean error / distance of the eyes"], edges(arguments.data))
    elif arguments.modality == "hands":
        print_table(["", *hands.OPTIONS], hands.rows(arguments.data))
    elif arguments.modality == "pose":
        print_table(["", *poses.BACKENDS], poses.rows(arguments.data))
    elif arguments.modality == "segmentation":
        label_models.compare(arguments.data / "seg_gt/camvid_0016E5_15hz", arguments.models)
    else:
        scenes = ["RubberWhale", "FlyingChairs", "street 256x128, stride 1, 3, 9"]
        print_table(["backend", *scenes, "time per street frame"], optical_flow(arguments.data))


def edges(data: Path) -> Iterator[list[str]]:
    folder = data / "frames/coco"
    marked = json.loads((folder / "test_coco_wholebody.json").read_text())
    names = {image["id"]: image["file_name"] for image in marked["images"]}
    for person in marked["annotations"]:
        photo = folder / names[person["image_id"]]
        if person["face_valid"] and photo.is_file():
            rgb = next(read_frames([photo]))
            truth = np.reshape(person["face_kpts"], (68, 3))[:, :2]
            x, y = truth.mean(axis=0)
            (faces,) = face_tracking.detect_faces([rgb], 1).values()
            detected = [face for face in faces if face.left < x < face.right and face.top < y < face.bottom]
            left, top, width, height = person["face_box"]
            points = face_mesh.landmarks(
                rgb, detected[0] if detected else FaceBox(left, top, left + width, top + height)
            )
            eyes = np.linalg.norm(truth[36] - truth[45])  # between the outer corners, in pixels
            error = "no face" if points is None else f"{np.linalg.norm(points - truth, axis=1).mean() / eyes:.3f}"
            yield [photo.name, f"{eyes:.0f} px", error]


@dataclass(frozen=True)
class Pair:
    """Two frames and the true optical flow between them."""

    source: UInt8[np.ndarray, "h w 3"]
    target: UInt8[np.ndarray, "h w 3"]
    truth: Float32[np.ndarray, "h w 2"]
    """(dx, dy) in pixels from `source` to `target`."""
    known: Bool[np.ndarray, "h w"]
    """Where `truth` is known. Other pixels do not count."""


def optical_flow(data: Path) -> Iterator[list[str]]:
    whale, chairs = data / "flow_gt/middlebury_rubberwhale", data / "flow_gt/flyingchairs"
    scenes = [
        [filmed(whale / "frame10.png", whale / "frame11.png", whale / "flow10.flo")],
        [filmed(chairs / "0000001-img0.ppm", chairs / "0000001-img1.ppm", chairs / "0000001-gt.flo")],
        *(street(stride) for stride in STRIDES),
    ]
    raft = torchvision_raft.build("raft_small", "cpu", str(data / "weights/raft-small.pth"))
    backends = {
        "opencv_dis fast": opencv_dis.build("fast"),
        "opencv_dis medium": opencv_dis.build("medium"),
        "raft_small": raft,
    }
    yield ["no motion", *errors(scenes, None, 1.0), ""]
    for name, measure in backends.items():
        for scale in (1.0, 2.0):
            start = time.perf_counter()
            found = errors(scenes, measure, scale)
            seconds = (time.perf_counter() - start) / sum(map(len, scenes))
            yield [name if scale == 1 else f"{name}, scale {scale:g}", *found, f"{1000 * seconds:.0f} ms"]


def errors(scenes: list[list[Pair]], measure: Measure | None, scale: float) -> list[str]:
    """The mean error in each scene, as cells of the table.

    `measure` is a backend; None = no motion. `scale`: upscales the frames.
    """

    def error(pair: Pair) -> float:
        found = scaled_measure(measure, scale)(pair.source[None], pair.target[None])[0] if measure else 0
        return float(np.linalg.norm(found - pair.truth, axis=-1)[pair.known].mean())

    whale, chairs, *streets = (f"{np.mean([error(pair) for pair in pairs]):.3g}" for pairs in scenes)
    return [whale, chairs, ", ".join(streets)]


def filmed(first: Path, second: Path, truth: Path) -> Pair:
    source, target = read_frames([first, second])
    flow = cv2.readOpticalFlow(str(truth))
    # the files mark unknown pixels with larger values
    return Pair(source, target, flow, known=np.abs(flow).max(axis=-1) < 1e9)


def street(stride: int) -> list[Pair]:
    """Pairs of rendered frames that are `stride` apart. Only pixels that are visible in both frames count."""
    pairs = []
    for seed in (0, 1):
        frames = list(render(city=2, seed=seed, num_frames=FRAMES, width=256, height=128, strides=[stride]))
        # Every stride is measured on the same frames: those that have an earlier frame at the largest stride.
        for earlier, frame in zip(frames[max(STRIDES) - stride :], frames[max(STRIDES) :], strict=False):
            pairs.append(Pair(frame.rgb, earlier.rgb, frame.optical_flow[stride], frame.visible[stride]))
    return pairs


if __name__ == "__main__":
    main()
