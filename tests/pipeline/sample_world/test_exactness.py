"""Optical flow, visibility and shadows of simple scenes against closed forms, and of a street against OpenCV's
projection.
"""

import cv2
import numpy as np
import pytest

from pipeline.sample_world import labels, street
from pipeline.sample_world.city import build_city
from pipeline.sample_world.light import Light
from pipeline.sample_world.motion import flow_and_visibility
from pipeline.sample_world.raster import RasterFrame
from pipeline.sample_world.rendering import RenderedFrame, render_world
from pipeline.sample_world.scene import CAMERA_METRES, Camera, Panel, Prop, World, facing, intrinsics, lying

WIDTH, HEIGHT = 96, 48
(FOCAL, _, CENTRE), (_, _, HORIZON), _ = intrinsics(WIDTH, HEIGHT)
ROWS, COLUMNS = np.mgrid[:HEIGHT, :WIDTH].astype(float)
DEPTH = FOCAL * CAMERA_METRES / np.where(ROWS > HORIZON + 3, ROWS - HORIZON, np.nan)
"""Of level ground."""


def last_frame(num_frames: int, stride: int, *props: Prop, speed: float = 0.0) -> RenderedFrame:
    """Objects on level ground of one colour, seen by a camera that drives straight ahead."""
    ground = Prop([Panel(lying(-200, 200, -5, 400, 0), "car.0.top", labels.ROAD)])
    sky = Prop([Panel(facing(0, -9000, 5000, 20000, 20000), "sky", labels.SKY)], far_away=True)
    world = World([sky, ground, *props], Camera(0.0, speed, np.zeros((4, 2))), build_city(2).atlas, (0, 0, 0))
    return list(render_world(world, num_frames, WIDTH, HEIGHT, (stride,)))[-1]


def test_optical_flow_of_the_ground_when_the_camera_moves():
    """A point of the ground at depth z was at z + 1.2 m three frames before."""
    frame = last_frame(5, 3, speed=0.4)
    shrink = DEPTH / (DEPTH + 1.2) - 1
    expected = np.stack([(COLUMNS - CENTRE) * shrink, (ROWS - HORIZON) * shrink], axis=-1)
    known = np.isfinite(DEPTH)
    np.testing.assert_allclose(frame.optical_flow[3][known], expected[known], atol=1e-3)
    assert frame.visible[3][known].mean() > 0.99


@pytest.mark.parametrize("stride", [1, 9])
def test_a_moving_board_hid_exactly_its_earlier_rectangle(stride):
    board = Prop([Panel(facing(-1, 0.5, 8, 2, 1.7), "wall", labels.WALL)], velocity=(0.11, 0, 0))
    frame = last_frame(12, stride, board)
    x, y = (COLUMNS - CENTRE) * 8 / FOCAL, CAMERA_METRES - (ROWS - HORIZON) * 8 / FOCAL
    on_board, was_on_board = ((y > 0.5) & (y < 2.2) & (np.abs(x + 1 - 0.11 * time) < 1) for time in (11, 11 - stride))
    np.testing.assert_array_equal(frame.label == labels.WALL, on_board)
    np.testing.assert_array_equal(frame.visible[stride], on_board | ~was_on_board)
    expected = np.where(on_board[..., None], (-0.11 * stride * FOCAL / 8, 0), 0)
    np.testing.assert_allclose(frame.optical_flow[stride], expected, atol=1e-4)


def test_a_wall_throws_its_shadow_where_it_hides_the_sun():
    """A ray through the ground at (x, z) meets the wall at height (x + 2) / 0.5."""
    light = Light(*[(1, 1, 1)] * 4, shadow=(0.5, 0.3))
    shadow = Prop(light.shadow_of_wall(-2, 6, 9, 4))
    left = last_frame(1, 1, shadow).rgb.mean(axis=-1) / last_frame(1, 1).rgb.mean(axis=-1)
    height = ((COLUMNS - CENTRE) * DEPTH / FOCAL + 2) / 0.5
    along, margin = DEPTH - 0.3 * height, DEPTH**2 / FOCAL  # a pixel's length on the ground
    inside = (height > 0.5) & (height < 3.3) & (along > 6 + margin) & (along < 9 - margin)
    outside = (height < -0.5) | (height > 4.5) | (along < 5.6 - 2 * margin) | (along > 9.4 + 2 * margin)
    assert inside.sum() > 20 and left[inside].max() < 0.65
    assert (left[outside] == 1).all()


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "width", "height"), [(0, 96, 48), (3, 53, 37)])
def test_optical_flow_of_a_street_equals_opencvs_projection_of_its_points(seed, width, height, monkeypatch):
    """Each pixel's ray is intersected with its panel.

    The point found is moved as `Prop` says and projected by OpenCV.
    """
    props: list[Prop] = []
    monkeypatch.setattr(street, "World", lambda built, *rest: props.extend(built) or World(built, *rest))
    world = street.build_world(2, seed, 13)
    panels = [(prop, panel) for prop in props for panel in prop.panels]
    now = RasterFrame(world, 12, width, height)
    for then in (11, 9, 3):
        optical_flow, visible = flow_and_visibility(now, RasterFrame(world, then, width, height))
        assert visible.mean() > 0.75
        for number in np.unique(now.owner[1::2, 1::2][visible]):
            rows, columns = np.nonzero((now.owner[1::2, 1::2] == number) & visible)
            pixels = np.stack([columns, rows, np.ones(len(rows))])
            rays = np.linalg.solve(world.camera.matrix(12, width, height), pixels).T
            across, down, corner = placed(*panels[number], 12, world.camera)
            shares = np.stack([np.linalg.solve(np.stack([across, down, -ray], axis=1), -corner)[:2] for ray in rays])
            across, down, corner = placed(*panels[number], then, world.camera)
            points = corner + shares @ np.stack([across, down])
            lens = intrinsics(width, height)
            turned = points @ np.linalg.solve(lens, world.camera.matrix(then, width, height)).T
            projected = cv2.projectPoints(turned, np.zeros(3), np.zeros(3), lens, np.zeros(5))[0][:, 0]
            np.testing.assert_allclose(optical_flow[rows, columns], projected - pixels[:2].T, atol=1e-3)


def placed(prop: Prop, panel: Panel, time: int, camera: Camera) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Edges and corner of a panel, seen from the camera; limbs are turned by Rodrigues' formula."""
    across, down, corner = np.array(panel.place, float)
    wave = np.sin(prop.rate * time + prop.phase)
    turn, _ = cv2.Rodrigues(np.array([-panel.swing * wave, 0, 0], float))
    pivot = np.array([0, panel.pivot, 0])
    moved = (
        np.array(prop.start) + np.array(prop.velocity) * time + np.array(prop.amplitude) * wave - camera.position(time)
    )
    return turn @ across, turn @ down, turn @ (corner - pivot) + pivot + (0 if prop.far_away else moved)
