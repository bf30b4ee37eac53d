"""Correct backends pass their known-answer checks, and each typical mistake fails with its cause."""

import json
from dataclasses import replace
from functools import cache
from types import SimpleNamespace

import cv2
import numpy as np
import pytest
import torch
from PIL import Image

import vid2vid
from benchmarks import networks
from pipeline import params, sample_world
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.io import arrays, palettes
from pipeline.io.keypoints import COCO_BODY, expand_keypoints
from pipeline.maps.regions import components
from pipeline.preprocessing import backends
from pipeline.preprocessing import instances as instances_stage
from pipeline.preprocessing.backends.optical_flow import opencv_dis, ptlflow, torchvision_raft
from pipeline.preprocessing.backends.pose import Person
from pipeline.preprocessing.instance_masks import combine
from pipeline.preprocessing.known_answers import instances, optical_flow, pose
from pipeline.vision.fitting import fit_picture
from tests.support import fake_detectron2
from tests.support.fake_detectron2 import DefaultPredictor, Instances
from tests.support.stand_ins import pyopenpose
from tests.support.video_frames import pan

(TEXTURE,) = pan(1, width=160, height=96)
backend = fake_detectron2.backend
DIS = opencv_dis.build("medium")
PALETTE = palettes.load("sample_street")


def section(cls, name, **options):
    own = {"prefer_given": False} if cls is params.Instances else {}
    return cls(backend=name, options=options, **own)


def assert_verdict(verdict, cause):
    assert verdict.status == ("failed" if cause else "passed") and cause in verdict.reason, verdict


@pytest.mark.parametrize(
    ("change", "cause"),
    [
        (lambda flow: flow, ""),
        (lambda flow: flow[..., ::-1], "swapped"),
        (lambda flow: -flow, "the sign seems"),
        (lambda flow: flow * np.float32([1, -1]), "sign of dy"),
        (lambda flow: flow / 2, "0.5 and 0.5 times"),
        (lambda flow: flow * np.float32([1, 0.8]), "1 and 0.8 times"),
        (lambda flow: 0 * flow + np.float32(optical_flow.SHIFT), "untrained"),
    ],
)
def test_mistakes_in_optical_flow_are_named(change, cause):
    assert_verdict(optical_flow.check(lambda *frames: change(DIS(*frames)), TEXTURE), cause)


@pytest.mark.parametrize("rgb", [0 * TEXTURE, TEXTURE[:1].repeat(96, axis=0)])
def test_flow_is_not_checked_on_empty_or_striped_frames(rgb):
    assert optical_flow.check(DIS, rgb).status == "not checked"


@pytest.mark.slow
def test_dis_passes_on_real_shots(shared_data):
    shots = [*shared_data.glob("clips/*/*.mp4"), *shared_data.glob("things/*/*.mp4")]
    verdicts = [optical_flow.check(DIS, fit_picture(next(iter(vid2vid.read_video(shot))), 256, 144)) for shot in shots]
    assert {verdict.status for verdict in verdicts} == {"passed"}


@pytest.mark.slow
@pytest.mark.parametrize("library", [torchvision_raft, ptlflow])
def test_raft_passes_with_its_weights_and_fails_with_shuffled_ones(shared_data, tmp_path, library):
    trained = shared_data / "weights/raft-small.pth"
    torch.manual_seed(0)
    saved = torch.load(trained, map_location="cpu")
    torch.save(
        {name: x.flatten()[torch.randperm(x.numel())].view_as(x) for name, x in saved.items()}, tmp_path / "a.pth"
    )
    for weights, cause in ((trained, ""), (tmp_path / "a.pth", "untrained")):
        assert_verdict(optical_flow.check(library.build("raft_small", "cpu", str(weights)), TEXTURE), cause)


@cache
def street():
    return [*sample_world.render(city=2, seed=3, num_frames=2, width=192, height=192)]


def check_instances(folder, p):
    for name in ("clip", "out"):
        (folder / name).mkdir()
    clip, about = folder / "clip", {"labelled_frames": [0, 1], "palette": PALETTE.as_attributes()}
    for file, name in {"frames": "rgb", "segmentation": "label", "instances": "instance"}.items():
        arrays.write(clip / f"{file}.zip", about, **{name: [getattr(frame, name) for frame in street()]})
    arrays.write(clip / "optical_flow.zip", {}, optical_flow_1=np.zeros((2, 192, 192, 2), np.float16))
    instances_stage.run_clip(clip, clip, clip, p, StageContext(folder / "out"))
    return instances.check_clip(clip, clip, folder / "out", p)[0]


MOVED = {"": np.eye(2, 3), "x and y": np.eye(2, 3)[::-1], "half the scale": np.eye(2, 3) / 2}


def warped(image, matrix):
    return cv2.warpAffine(image, np.array(matrix, float), image.shape[1::-1], flags=cv2.INTER_NEAREST)


@pytest.mark.parametrize(("cause", "matrix"), [*MOVED.items(), ("mirrored", [[-1, 0, 191], [0, 1, 0]])])
def test_components_pass_on_a_rendered_street_unless_they_are_moved(tmp_path, monkeypatch, cause, matrix):
    def find(rgb, labels):
        return [components(warped(label, matrix), PALETTE.things, 4) for label in labels]

    if cause:
        monkeypatch.setattr(backends, "load", lambda p, **_: find)
    assert_verdict(check_instances(tmp_path, section(params.Instances, "components")), cause)


def test_added_components_do_not_hide_a_detector_that_finds_nothing(tmp_path, monkeypatch):
    def find(rgb, labels):
        return [combine([], label, palette=PALETTE, min_pixels=4, margin=0, rest="components") for label in labels]

    monkeypatch.setattr(backends, "load", lambda p, **_: find)
    p = section(params.Instances, "torchvision_maskrcnn", rest="components")
    assert_verdict(check_instances(tmp_path, p), "untrained")


@cache
def photo_and_reference(file):
    rgb = np.array(Image.open(file).convert("RGB"))
    return rgb, pose.reference_joints(rgb)


def check_people(hits, people, file):
    rgb, reference = photo_and_reference(file)
    return pose.check(hits, [people], [reference], rgb.shape[1::-1])


@pytest.mark.slow
def test_recorded_openpose_passes_and_its_mistakes_are_named(shared_data, tmp_path, monkeypatch):
    file = shared_data / "frames/openpose_ref/test.png"
    with pyopenpose(tmp_path, monkeypatch) as openpose:
        openpose.PEOPLE = json.loads(file.with_name("test_keypoints.json").read_text())["people"]
        poses = backends.load(section(params.Pose, "openpose", folder_weights=str(tmp_path)))
        (people,) = poses.find(photo_and_reference(file)[0][None])
    changes = {
        "": lambda points: points,
        "x and y": lambda points: points[:, [1, 0, 2]],
        "sign": lambda points: points * np.float32([-1, -1, 1]),
        "half the scale": lambda points: points / 2,
        "left and right": lambda points: points[[0, 1, 5, 6, 7, 2, 3, 4, 8, 12, 13, 14, 9, 10, 11, *range(15, 137)]],
        "untrained": lambda points: np.random.default_rng(0).random(points.shape, np.float32) * 512,
    }
    for cause, change in changes.items():
        changed = [replace(person, keypoints=change(person.keypoints)) for person in people]
        assert_verdict(check_people(pose.keypoint_hits, changed, file), cause)


@pytest.mark.slow
def test_recorded_densepose_passes_and_its_mistakes_are_named(shared_data, backend, monkeypatch):
    file = shared_data / "frames/densepose_ref/demo_im.jpg"
    iuv, index = (cv2.imread(str(file.with_name(f"demo_im_{name}.png"))) for name in ("IUV", "INDS"))
    results, boxes = [], []
    for mask in (index[..., :1] == n for n in np.unique(index)[1:]):
        boxes.append(cv2.boundingRect(mask.astype(np.uint8)))
        left, top, width, height = boxes[-1]
        inside = torch.from_numpy((iuv * mask)[top : top + height, left : left + width]).movedim(-1, 0)
        results.append(SimpleNamespace(labels=inside[0], uv=inside[1:] / 255))
    found = Instances(pred_densepose=results, pred_boxes=torch.tensor(boxes), scores=torch.ones(len(boxes)))
    monkeypatch.setattr(DefaultPredictor, "found", found, raising=False)
    module, weights, _ = backend("pose.densepose")
    (people,) = module.build(weights, "cpu").find(photo_and_reference(file)[0][None])
    other_side = np.uint8([0, 1, 2, *(part + 1 if part % 2 else part - 1 for part in range(3, 255)), 0])
    changes = {cause: lambda iuv, matrix=matrix: warped(iuv, matrix) for cause, matrix in MOVED.items()}
    changes["left and right"] = other_side.take
    changes["untrained"] = lambda iuv: np.random.default_rng(0).integers(0, 25, iuv.shape, np.uint8)
    for cause, change in changes.items():
        changed = [replace(person, surface=change(person.surface)) for person in people]
        assert_verdict(check_people(pose.surface_hits, changed, file), cause)


UNSTABLE = pytest.mark.xfail(reason="on this photograph, noise of one level moves the PCK between 14% and 64%")


@pytest.mark.slow
@pytest.mark.parametrize("image", [785, pytest.param(40083, marks=UNSTABLE)])
def test_the_reference_agrees_with_the_keypoints_of_coco(shared_data, image):
    annotations = json.loads((shared_data / "frames/coco/test_coco.json").read_text())["annotations"]
    points = [np.float32(one["keypoints"]).reshape(17, 3) for one in annotations if one["image_id"] == image]
    people = [Person(expand_keypoints(one, COCO_BODY), None, 1.0) for one in points]
    assert_verdict(check_people(pose.keypoint_hits, people, shared_data / f"frames/coco/{image:012d}.jpg"), "")


def test_poses_are_not_checked_without_people_or_a_reference(tmp_path, monkeypatch):
    def offline(rgb):
        raise InputError("no network")

    assert pose.check(pose.keypoint_hits, [[]], [[]], (64, 64)).status == "not checked"
    monkeypatch.setattr(pose, "reference_joints", offline)
    arrays.write(tmp_path / "frames.zip", {}, rgb=[TEXTURE])
    (verdict,) = pose.check_clip(tmp_path, section(params.Pose, "openpose"), "cpu")
    assert (verdict.status, verdict.reason) == ("not checked", "the reference is not available: no network")


@pytest.mark.slow
def test_check_networks_fails_without_weights_and_names_them(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("V2V_WEIGHTS", str(tmp_path))
    with pytest.raises(SystemExit, match="no network was checked"):
        networks.main([])
    assert "vid2vid weights fetch ptlflow-flownet2-things" in capsys.readouterr().out
    for _, p in networks.networks("models"):
        assert backends.missing_libraries(p) or backends.check_options(p) == p.options
