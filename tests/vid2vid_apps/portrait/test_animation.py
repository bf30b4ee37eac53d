"""An untrained network already moves the references, so its frames can be compared with true ones."""

from dataclasses import replace

import cv2
import numpy as np
import pytest
import torch

from pipeline.io import arrays
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.conditions.tensors import tensor_to_frames
from pipeline.maps.keypoints import face_shape
from tests.vid2vid_apps.portrait.faces import SIDE, face, filmed, picture, write_clips
from vid2vid_apps.portrait import training_frames
from vid2vid_apps.portrait.animation import Animation
from vid2vid_apps.portrait.network import SIDE as SMALL
from vid2vid_apps.portrait.network import PortraitNetwork
from vid2vid_apps.portrait.references import PortraitReferences
from vid2vid_apps.portrait.whole_frame import in_whole_frame


def clear(root, index) -> training_frames.TrainingFrames:
    return training_frames.TrainingFrames.select_clear(root / "clips", Maps(edges=root / "edges"), index)


@pytest.fixture(scope="module")
def references(tmp_path_factory) -> PortraitReferences:
    root = tmp_path_factory.mktemp("portrait")
    PortraitReferences.from_frames(clear(root, write_clips(root, {"train": filmed()}))).save(root)
    return PortraitReferences.load(root)


def test_a_flow_leads_each_landmark_to_the_other_face():
    own, other = face(), face(x=0.1, roll=0.1)
    flow = face_shape.flows(own, other[None])[0]
    at = face_shape.to_pixels(own, face_shape.GRID).astype(np.float32)[None]
    np.testing.assert_allclose(cv2.remap(flow, at, None, cv2.INTER_LINEAR)[0], other - own, atol=0.003)
    assert np.abs(flow[-1, [0, -1]]).max() < 0.02  # the lower corners stay


@pytest.mark.slow
def test_a_face_that_was_not_filmed_looks_right_and_the_wall_stays(references):
    points = face(x=0.07, roll=-0.05, gap=0.13, eyes=0.6)
    (made,) = Animation(PortraitNetwork(width=4, downsamplings=2, blocks=1), references).frames([points])
    assert cv2.PSNR(made, picture(points)) > 30 > cv2.PSNR(references.still, picture(points)) + 4
    assert np.abs(made[:, :8].astype(int) - picture(points)[:, :8]).max() <= 1


@pytest.mark.slow
def test_frames_are_those_that_the_training_sees(references):
    torch.manual_seed(0)
    network, points = PortraitNetwork(width=4, downsamplings=2, blocks=1), face(x=0.03, gap=0.1)
    torch.nn.init.normal_(network.network.head.weight, std=0.01)
    choice, numbers, shares = np.array([[0, 1, 0.3], [2, 3, 0.5], [4, 5, 1]]), [*range(6)], [0.7, 0.3, 0.5, 0.5, 0, 1]
    animation = Animation(network, references)
    given = {
        "references": references.scaled(SMALL)[[*numbers, -1]],
        "flows": face_shape.flows(points, references.points[numbers]),
        "shares": np.float32(shares),
        "varies": references.varies,
    }
    maps = torch.from_numpy(face_shape.masks(points, SMALL)).movedim(-1, 0)[None, None] / 255
    (trained,) = tensor_to_frames(
        network(maps, **{name: torch.from_numpy(one)[None] for name, one in given.items()}).image[0]
    )
    assert (
        cv2.PSNR(
            animation.compose(*animation.predict_mix(points, choice)),
            cv2.resize(trained, (SIDE, SIDE), interpolation=cv2.INTER_AREA),
        )
        > 36
    )


@pytest.mark.slow
def test_the_whole_frame_has_no_seam(references):
    brighter = cv2.add(references.whole[:, 20 : 20 + SIDE], (40, 40, 40, 0))
    (whole,) = in_whole_frame([brighter], references)
    added = (whole.astype(int) - references.whole)[5].mean(axis=-1)  # along a row above the head
    assert (
        not added[:20].any()
        and not added[20 + SIDE :].any()
        and added[60] == pytest.approx(40, abs=1)
        and np.abs(np.diff(added)).max() < 14
    )


def test_the_whole_frame_gets_its_bars_back(references, tmp_path):
    replace(references, bars=np.array([2, 4, 6, 8])).save(tmp_path)
    (plain,), (whole,) = (
        in_whole_frame([references.still], one) for one in (references, PortraitReferences.load(tmp_path))
    )
    assert np.array_equal(whole, np.pad(plain, ((2, 4), (6, 8), (0, 0))))


@pytest.mark.slow
def test_blurred_frames_and_those_around_a_hand_are_no_references(tmp_path, monkeypatch):
    points = filmed()
    index, frames = write_clips(tmp_path, {"train": points}), [picture(one) for one in points]
    frames[50], frames[20][0, 0] = cv2.blur(frames[50], (9, 9)), 0
    arrays.write(tmp_path / "clips/train/frames.zip", {}, rgb=frames)
    monkeypatch.setattr(training_frames, "_has_hand", lambda rgb, _: not rgb[0, 0].any())
    assert {*range(60)} - {t for _, t in clear(tmp_path, index).frames} == {*range(12, 29), 50}
