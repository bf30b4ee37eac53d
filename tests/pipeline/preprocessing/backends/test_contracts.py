"""Every backend returns maps of the right shape, type and range, and the same bytes in a second run."""

from collections.abc import Callable
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from torchvision.models.detection import keypointrcnn_resnet50_fpn

from pipeline import params
from pipeline.context import StageContext
from pipeline.io import arrays
from pipeline.io.palettes import Class, Palette
from pipeline.preprocessing import backends, edges, instances, optical_flow, pose, segmentation
from pipeline.preprocessing.segmenter.network import Segmenter
from tests.support import stand_ins
from tests.support.stand_ins import few_proposals  # noqa: F401

pytestmark = pytest.mark.usefixtures("few_proposals")

PALETTE = Palette("toy", (Class(0, "road", (9, 9, 9), False, False), Class(3, "car", (0, 0, 99), True, True)), ())
LENGTH, SIZE = 3, (33, 47)


def of(modality: str) -> list[Any]:
    """Lists the backends. Those that need detectron2 are skipped if it is not installed."""
    cases = []
    for name in sorted(file.stem for file in (backends.FOLDER / modality).glob("[!_]*.py")):
        needs_it = "detectron2" in name or "densepose" in name
        skipped = pytest.mark.skipif(find_spec("densepose") is None, reason="detectron2 or DensePose is not installed")
        cases.append(pytest.param(name, marks=[pytest.mark.detectron2, skipped] if needs_it else []))
    return cases


@pytest.fixture
def clip(tmp_path) -> Path:
    """A clip with all maps. It shows a car and a person, except in the last frame."""
    folder, road = tmp_path / "clip", np.random.default_rng(0).integers(0, 200, (*SIZE, 3)).astype(np.uint8)
    folder.mkdir()
    cars = np.zeros((LENGTH, *SIZE), bool)
    cars[0, 5:15, 5:15] = cars[1, 5:15, 7:17] = True
    people = np.zeros((LENGTH, 1, 137, 3), np.float32)
    people[:2, 0, :25] = [[(8, 8, 0.5)], [(10, 8, 0.5)]]
    faces = np.random.default_rng(1).uniform(-10, 60, (LENGTH, 68, 2)).astype(np.float32)
    flow = np.stack([-2.0 * cars, 0 * cars], axis=-1).astype(np.float16)
    sure = np.full((LENGTH, *SIZE), 255, np.uint8)
    everywhere = {"labelled_frames": list(range(LENGTH))}
    maps: dict[str, tuple[dict[str, Any], dict[str, np.ndarray]]] = {
        "frames": ({}, {"rgb": np.where(cars[..., None], np.uint8(250), road)}),
        "segmentation": ({"palette": PALETTE.as_attributes(), **everywhere}, {"label": 3 * cars.astype(np.uint8)}),
        "instances": ({"linked": True, **everywhere}, {"instance": cars.astype(np.uint16)}),
        "optical_flow": (
            {"strides": [1, 2]},
            {"optical_flow_1": flow, "optical_flow_2": 2 * flow, "confidence_1": sure, "confidence_2": sure},
        ),
        "pose": (
            {},
            {"keypoints": people, "iuv": np.stack([3 * cars, 100 * cars, 200 * cars], axis=-1).astype(np.uint8)},
        ),
        "edges": ({}, {"landmarks": faces}),
    }
    for modality, (attributes, values) in maps.items():
        arrays.write(folder / f"{modality}.zip", attributes, **values)
    return folder


@pytest.fixture(scope="module")
def weights(tmp_path_factory) -> Path:
    """A folder with untrained weights of the networks that only slow tests use."""
    folder = tmp_path_factory.mktemp("weights")
    torch.manual_seed(0)
    Segmenter.untrained("deeplabv3_mobilenet_v3_large", PALETTE, 1.0, "cpu").save(folder / "network.safetensors")
    torch.save(stand_ins.maskrcnn_of_cars().state_dict(), folder / "masks.pth")
    torch.save(keypointrcnn_resnet50_fpn(weights=None, weights_backbone=None).state_dict(), folder / "keypoints.pth")
    (folder / "openpose").mkdir()
    (folder / "openpose/body.caffemodel").touch()
    return folder


@pytest.fixture(scope="module")
def raft_weights(tmp_path_factory) -> Path:
    import ptlflow

    file = tmp_path_factory.mktemp("weights") / "raft_small.pth"
    torch.manual_seed(0)
    torch.save(ptlflow.get_model("raft_small").state_dict(), file)
    return file


def made_twice(clip: Path, modality: str, run: Callable[[Path], None]) -> arrays.ArrayFile:
    """Runs the stage twice, compares the bytes, and returns the result."""
    files = []
    for name in ("first", "second"):
        (clip.parent / name).mkdir()
        run(clip.parent / name)
        files.append(clip.parent / name / f"{modality}.zip")
    assert files[0].read_bytes() == files[1].read_bytes()
    return arrays.reading(files[0])


@pytest.mark.slow
@pytest.mark.parametrize("backend", of("segmentation"))
def test_segmentation(backend, clip, weights):
    p = params.Segmentation(backend=backend, options={}, weights_from="toy", batch_size=2)
    result = made_twice(clip, "segmentation", lambda out: segmentation.run_clip(clip, weights, p, StageContext(out)))
    assert (result["label"].shape, result["label"].dtype) == ((LENGTH, *SIZE), np.uint8)
    assert set(np.unique(result["label"][:])) <= {0, 3}
    assert result.attributes["palette"]["name"] == "toy"


@pytest.mark.slow
@pytest.mark.parametrize("backend", of("instances"))
def test_instances(backend, clip, weights):
    masks = {"weights": str(weights / "masks.pth"), "shortest_side": 64, "score": 0.05, "margin": 2, "rest": "none"}
    options = {"torchvision_maskrcnn": {**masks, "architecture": "maskrcnn_resnet50_fpn", "longest_side": 96}}
    if backend == "detectron2_maskrcnn":
        options[backend] = {**masks, **stand_ins.detectron2_options(weights)}
    p = params.Instances(backend=backend, options=options.get(backend, {}), min_pixels=4, batch_size=2)
    result = made_twice(clip, "instances", lambda out: instances.run_clip(clip, clip, clip, p, StageContext(out)))
    assert (result["instance"].shape, result["instance"].dtype) == ((LENGTH, *SIZE), np.uint16)
    assert {str(id_) for id_ in np.unique(result["instance"][:]) if id_} == set(result.attributes["objects"])
    assert {thing["class"] for thing in result.attributes["objects"].values()} == {3}
    assert result["instance"][0].any() and not result["instance"][2].any()


@pytest.mark.parametrize("backend", of("optical_flow"))
@pytest.mark.slow
def test_optical_flow(backend, clip, raft_weights):
    raft = {"model": "raft_small", "weights": str(raft_weights)}
    options = {"opencv_dis": {"preset": "fast"}, "ptlflow": raft, "torchvision_raft": raft}.get(backend, {})
    p = params.OpticalFlow(backend=backend, options=options, strides=[1, 2], scale=1.0)
    result = made_twice(clip, "optical_flow", lambda out: optical_flow.run_clip(clip, p, StageContext(out)))
    assert result.names() == ["confidence_1", "confidence_2", "optical_flow_1", "optical_flow_2"]
    for k in (1, 2):
        flow, trust = result[f"optical_flow_{k}"], result[f"confidence_{k}"]
        assert (flow.shape, flow.dtype, trust.shape, trust.dtype) == (
            (LENGTH, *SIZE, 2),
            np.float16,
            (LENGTH, *SIZE),
            np.uint8,
        )
        assert np.isfinite(flow[:].astype(np.float32)).all()


@pytest.mark.slow
@pytest.mark.parametrize("backend", of("pose"))
def test_pose(backend, clip, weights, monkeypatch):
    """The frames do not show a real person, so MediaPipe finds none."""
    options: dict[str, dict[str, Any]] = {
        "openpose": {"folder_weights": str(weights / "openpose")},
        "torchvision_keypoints": {"weights": str(weights / "keypoints.pth"), "min_score": 0.0, "shortest_side": 16},
    }
    if "densepose" in backend:
        options["densepose"] = {
            "weights": str(stand_ins.densepose_weights(weights)),
            "min_score": 0.504,
            "shortest_side": 64,
        }
        options["densepose_and_openpose"] = options["densepose"] | options["openpose"]
    p = params.Pose(backend=backend, options=options.get(backend, {}), people=2, batch_size=2, carry=0, missing="cut")
    # The skeleton spans the frame, so it is the main person, wherever the untrained DensePose finds surfaces.
    skeleton = [(x, y, 0.5) for x in np.linspace(0, SIZE[1] - 1, 5) for y in np.linspace(0, SIZE[0] - 1, 5)]
    with stand_ins.pyopenpose(clip.parent, monkeypatch) as openpose:
        openpose.PEOPLE = [{"pose_keypoints_2d": np.ravel(skeleton).tolist()}]
        result = made_twice(clip, "pose", lambda out: pose.run_clip(clip, p, StageContext(out)))
    assert set(result.names()) in ({"keypoints"}, {"iuv", "person"}, {"keypoints", "iuv", "person"})
    if "keypoints" in result:
        keypoints = result["keypoints"][:]
        assert (keypoints.shape, keypoints.dtype) == ((LENGTH, 2, 137, 3), np.float32)
        assert keypoints[0, 0].any() == ("mediapipe" not in backend) and not keypoints[keypoints[..., 2] == 0].any()
    if "iuv" in result:
        iuv, person = result["iuv"][:], result["person"][:]
        assert (iuv.shape, iuv.dtype, person.dtype) == ((LENGTH, *SIZE, 3), np.uint8, np.uint8)
        assert person.any() and person.max() <= 2 and iuv[..., 0].max() <= 24
        np.testing.assert_array_equal(person > 0, iuv[..., 0] > 0)


@pytest.mark.slow
@pytest.mark.parametrize("backend", of("edges"))
def test_edges(backend, clip, monkeypatch):
    """The frames do not show a face. Only `face_sketch_given` finds landmarks."""
    monkeypatch.setattr("pipeline.preprocessing.backends.edges.hed.LARGEST", 128)
    options = {}
    if backend == "face_sketch_dlib":
        options[backend] = {"predictor_weights": str(stand_ins.shape_predictor(clip.parent / "points.dat"))}
    p = params.Edges(backend=backend, options=options.get(backend, {}), carry=1, missing="cut", smooth=1.0)
    result = made_twice(clip, "edges", lambda out: edges.run_clip(clip, p, StageContext(out)))
    if backend == "face_landmarks":
        assert result.names() == ["landmarks"] and result.attributes["missing"] == list(range(LENGTH))
        return
    assert (result["edge"].shape, result["edge"].dtype) == (
        (LENGTH, *SIZE, 15 if backend.startswith("face_sketch") else 1),
        np.uint8,
    )
    assert set(np.unique(result["edge"][:][..., 0])) <= {0, 255}
    if backend.startswith("face_sketch"):
        found = backend == "face_sketch_given"
        assert result.attributes["missing"] == ([] if found else list(range(LENGTH)))
        assert np.isfinite(result["landmarks"][:]).all() == result["edge"][:].any() == found
    else:
        assert 0 < np.count_nonzero(result["edge"][0]) < result["edge"][0].size / 2  # the outline of the object
