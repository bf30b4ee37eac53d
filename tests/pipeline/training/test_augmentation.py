import cv2
import numpy as np
import pytest
import torch

from models.warp import warp
from pipeline import params
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.transform import Transform
from pipeline.maps.keypoints import face_sketch
from pipeline.maps.keypoints.pose_map import LIMBS
from pipeline.training.augmentation import (
    random_dropped_parts,
    random_edgeless_classes,
    random_spacing,
    random_transform,
    without_edges,
)
from tests.support.face_landmarks import GREY, face

HEIGHT, WIDTH = 60, 90
TRANSFORMS = {
    "flipped": Transform(slice(0, HEIGHT), slice(0, WIDTH), (HEIGHT, WIDTH), True),
    "cropped": Transform(slice(3, 53), slice(7, 77), (50, 70), False),
    "enlarged": Transform(slice(11, 51), slice(20, 80), (HEIGHT, WIDTH), False),
    "all": Transform(slice(5, 45), slice(10, 70), (50, 75), True),
    "sides differ": Transform(slice(10, 30), slice(20, 80), (40, 80), False),
}
transforms = pytest.mark.parametrize("transform", TRANSFORMS.values(), ids=TRANSFORMS)


def settings(**values: object) -> params.Augmentation:
    none = {"flip": 0.0, "scale_range": [1.0, 1.0], "crop": None, "spacing": [1], "drop_parts": 0.0}
    return params.Augmentation.model_validate(none | values)


def texture(x: np.ndarray, y: np.ndarray) -> np.ndarray:
    waves = [np.sin(x / 5 + y / 9), np.cos(x / 4 - y / 6), np.sin(y / 4)]
    return np.rint(128 + 100 * np.stack(waves, axis=-1)).astype(np.uint8)


@transforms
def test_transformed_flow_fits_the_transformed_frames(transform):
    """Warps the previous frame by the flow, a rotation and a shift, and compares it with the next frame."""
    y, x = np.mgrid[:HEIGHT, :WIDTH].astype(np.float64)
    flow = np.stack([5 + 0.05 * (y - 30), -4 + 0.05 * (45 - x)], axis=-1)
    previous, frame = transform.rgb(np.stack([texture(x, y), texture(x + flow[..., 0], y + flow[..., 1])]))
    transformed = transform.optical_flow(flow[None].astype(np.float32))
    confidence = transform.confidence(np.full((1, HEIGHT, WIDTH), 255, np.uint8), transformed)[0]
    # stored confidence covers the frame's border
    inside = np.s_[8:-8, 10:-10] if transform.size == (HEIGHT, WIDTH) else np.s_[:, :]
    warped = warp(
        torch.from_numpy(previous).movedim(-1, 0)[None].float(), torch.from_numpy(transformed).movedim(-1, 1)
    )[0].movedim(0, -1)
    error = np.abs(warped.numpy() - frame).max(axis=-1)
    assert (confidence > 0).mean() > 0.5
    assert error[inside][confidence[inside] > 0].max() < 6


@transforms
def test_maps_and_points_are_transformed_like_the_image(transform):
    """The value of each pixel is its column, which shows where a transformed pixel came from."""
    columns = np.tile(np.arange(WIDTH, dtype=np.uint8), (1, HEIGHT, 1))
    for maps in (columns, columns.astype(np.uint16), columns[..., None]):
        transformed = transform.maps(maps)
        assert (transformed.dtype, transformed.shape) == (maps.dtype, (1, *transform.size, *maps.shape[3:]))
        inner = np.s_[0, 5, 3:-3]
        rgb = transform.rgb(np.repeat(columns[..., None], 3, axis=-1))
        np.testing.assert_allclose(transformed[inner].astype(float).ravel(), rgb[inner][:, 0].astype(float), atol=1.1)
    x = transform.points(np.array([[40.0, 20.0], [0.0, 100.0]]))
    assert transform.maps(columns)[0, 5, int(x[0, 0])] == pytest.approx(40, abs=1)
    assert np.isnan(x[1]).all()


@pytest.mark.parametrize(
    ("transform", "x", "y", "size"),
    [
        (Transform(slice(0, 512), slice(0, 512), (512, 512), True), 311, 230, 100),
        (
            Transform(slice(64, 448), slice(32, 416), (512, 512), False),
            168.5 * 4 / 3 - 0.5,
            166.5 * 4 / 3 - 0.5,
            400 / 3,
        ),
    ],
    ids=["flipped", "enlarged"],
)
def test_a_transformed_sketch_is_the_sketch_of_the_transformed_face(transform, x, y, size):
    transformed = FaceCondition().augment(face_sketch.draw(GREY, face(200, 230, 100))[None], transform)[0]
    expected = face_sketch.draw(GREY, face(x, y, size))
    near = np.ones((5, 5), np.uint8)
    for one, other in ((transformed, expected), (expected, transformed)):
        assert not ((one[..., 0] > 0) & (cv2.dilate(other[..., 0], near) == 0)).any()
    difference = np.abs(transformed[..., 1:].astype(int) - expected[..., 1:])[expected[..., 1:] < 250]
    assert difference.max() <= 3 and difference.mean() < 0.6


def test_random_transforms_cover_the_whole_range():
    p = settings(flip=0.25, scale_range=[1.0, 1.5], crop=[45, 45])
    found = [random_transform(np.random.default_rng(seed), p, HEIGHT, WIDTH) for seed in range(1000)]
    assert np.mean([transform.flipped for transform in found]) == pytest.approx(0.25, abs=0.04)
    lengths = [transform.columns.stop - transform.columns.start for transform in found]
    assert (min(lengths), max(lengths)) == (30, 45)
    assert (
        min(transform.columns.start for transform in found) == 0
        and max(transform.columns.stop for transform in found) == WIDTH
    )
    assert (
        min(transform.rows.start for transform in found) == 0
        and max(transform.rows.stop for transform in found) == HEIGHT
    )


def test_body_parts_are_dropped_with_the_given_probability():
    found = [random_dropped_parts(np.random.default_rng(seed), settings(drop_parts=0.3)) for seed in range(1000)]
    counts = [sum(part in dropped.parts for dropped in found) for part in range(1, 25)]
    counts += [sum(limb in dropped.limbs for dropped in found) for limb in range(len(LIMBS))]
    counts += [sum(hand in dropped.hands for dropped in found) for hand in (0, 1)] + [
        sum(dropped.face for dropped in found)
    ]
    assert np.array(counts) / len(found) == pytest.approx(0.3, abs=0.05)


def test_a_class_without_edges_keeps_its_borders():
    label = np.zeros((1, 5, 6), np.uint8)
    label[0, 2:4, 2:5] = 8
    edges = np.full((1, 5, 6, 1), 77, np.uint8)
    borders = [
        [77, 77, 77, 77, 77, 77],
        [77, 77, 255, 255, 255, 77],
        [77, 255, 0, 0, 255, 77],
        [77, 255, 255, 255, 255, 77],
        [77] * 6,
    ]
    np.testing.assert_array_equal(without_edges(edges, label, [8])[0, ..., 0], borders)


def test_edges_are_dropped_with_the_given_probability():
    classes = [
        random_edgeless_classes(np.random.default_rng(seed), settings(drop_edges=0.3), 10) for seed in range(1000)
    ]
    assert np.bincount([one for chosen in classes for one in chosen]) / 1000 == pytest.approx(0.3, abs=0.05)


@pytest.mark.parametrize(("clip_frames", "possible"), [(10, {1, 2, 3}), (9, {1, 2}), (6, {1}), (3, {1})])
def test_a_random_spacing_fits_into_the_clip(clip_frames, possible):
    assert {
        random_spacing(np.random.default_rng(seed), settings(spacing=[3, 1, 2]), clip_frames, 4) for seed in range(60)
    } == possible
