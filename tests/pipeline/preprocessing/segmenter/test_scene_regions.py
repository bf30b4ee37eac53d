"""Parts are found in made-up features, in which the truth is known."""

import numpy as np
import pytest
import torch

from pipeline.io.palettes import VOID
from pipeline.preprocessing.segmenter import clusters, scene_regions
from pipeline.preprocessing.segmenter.outlines import Outlines, Segment
from pipeline.weights.networks import dinov2

FRAMES, ROWS, COLUMNS = 6, 12, 16
COLOURS = np.array([[90, 140, 220], [110, 110, 110], [40, 120, 40]], np.uint8)  # sky, road, trees


def scene(seed: int = 0) -> tuple[np.ndarray, torch.Tensor]:
    """Three regions. Features say what a patch shows, but also where it is, and have noise."""
    rng = np.random.default_rng(seed)
    what, where = rng.normal(size=(3, dinov2.WIDTH)), rng.normal(size=(2, dinov2.WIDTH))
    truth = np.zeros((FRAMES, ROWS, COLUMNS), int)
    truth[:, 6:] = 1
    for frame in range(FRAMES):
        truth[frame, 3:6, 2 * frame :] = 2
    rows, columns = np.mgrid[: 2.0 : ROWS * 1j, : 2.0 : COLUMNS * 1j] - 1
    features = (
        what[truth]
        + 1.5 * (rows[..., None] * where[0] + columns[..., None] * where[1])
        + 0.3 * rng.normal(size=(*truth.shape, dinov2.WIDTH))
    )
    return truth, torch.from_numpy(features).movedim(-1, 1).float()


def views(features: torch.Tensor) -> list[clusters.AugmentedView]:
    """The mirrored frames show the same content at other places."""
    return [clusters.AugmentedView(t, slice(None), slice(None), features[t] + shift(t)) for t in range(len(features))]


def shift(seed: int) -> torch.Tensor:
    """Changes features along the axes that say where a patch is."""
    rng = np.random.default_rng(0)
    rng.normal(size=(3, dinov2.WIDTH))
    where = torch.from_numpy(rng.normal(size=(2, dinov2.WIDTH))).float()
    amounts = torch.randn(2, ROWS, COLUMNS, generator=torch.Generator().manual_seed(seed))
    return torch.einsum("krc,kw->wrc", amounts, where)


@pytest.fixture(autouse=True)
def few_steps(monkeypatch):
    monkeypatch.setattr("pipeline.preprocessing.segmenter.patches.STEPS", 60)


def in_pixels(of_patches: np.ndarray) -> np.ndarray:
    return of_patches.repeat(6, axis=-2).repeat(6, axis=-1)


def rectangle(rows: slice, columns: slice = slice(None)) -> np.ndarray:
    inside = np.zeros((ROWS, COLUMNS), bool)
    inside[rows, columns] = True
    return inside


def changed(features: torch.Tensor, where: np.ndarray, seed: int) -> torch.Tensor:
    """Gives some patches features of their own."""
    return (
        features + 2 * torch.from_numpy(np.random.default_rng(seed).normal(size=(dinov2.WIDTH, 1, 1)) * where).float()
    )


def label_scene(features: torch.Tensor, things=(), masks=(), count: int = 3) -> scene_regions.SceneLabels:
    """All frames have the same things and masks."""
    return scene_regions.label_scene(
        features, views(features), COLOURS[in_pixels(scene()[0])], [Outlines(things, masks)] * FRAMES, count
    )


def test_regions_are_what_a_patch_shows_not_where_it_is():
    truth, features = scene()
    labels = label_scene(features)
    assert labels.names == ["part 1", "part 2", "part 3"]
    road_sky_trees = np.array([1, 0, 2])  # the largest first
    assert (road_sky_trees[labels.label] == in_pixels(truth)).mean() > 0.98


def test_things_have_their_outlines_and_the_smaller_one_is_in_front():
    car, person, unsure = (
        in_pixels(rectangle(*where)) for where in (np.s_[8:11, 2:8], np.s_[6:10, 4:5], np.s_[8:10, 12:14])
    )
    labels = label_scene(
        scene()[1], [Segment("person", 0.9, person), Segment("car", 0.9, car), Segment("car", 0.6, unsure)]
    )
    assert labels.names[3:] == ["person", "car"]
    assert labels.are_objects == [False] * 3 + [True] * 2
    for number, pixels in ((3, person), (4, car & ~person), (VOID, unsure)):
        assert ((labels.label == number) == pixels).all()


def test_no_region_surrounds_a_large_thing():
    car, around = rectangle(*np.s_[9:, 5:10]), rectangle(*np.s_[8:, 4:11])
    label = label_scene(changed(scene()[1], around, 1), [Segment("car", 0.9, in_pixels(car))], count=4).label
    assert set(label[:, in_pixels(around & ~car)].flat) <= set(label[:, in_pixels(~rectangle(*np.s_[7:, 3:12]))].flat)


def test_a_thing_that_fills_the_frames_is_divided_into_regions():
    assert label_scene(scene()[1], [Segment("person", 0.99, in_pixels(rectangle(np.s_[:])))]).names == [
        "part 1",
        "part 2",
        "part 3",
    ]


@pytest.mark.slow
@pytest.mark.parametrize("kerb", [8, 10])
def test_only_regions_with_an_outline_between_them_stay_apart(kerb):
    """The ground has three stripes with features of their own. The outlines say which two belong together."""
    features = changed(changed(scene()[1], rectangle(np.s_[8:10]), 1), rectangle(np.s_[10:]), 2)
    masks = [in_pixels(rectangle(rows)) for rows in (np.s_[:3], np.s_[6:kerb], np.s_[kerb:])]
    label = label_scene(features, masks=masks, count=4).label
    (pavement,), (road,) = (np.unique(label[:, mask]) for mask in masks[1:])
    assert pavement != road


def test_a_region_gets_the_outline_of_its_mask():
    road = in_pixels(rectangle(np.s_[6:]))
    road[33:36, :40] = True  # half a patch higher than the features say
    assert (label_scene(scene()[1], masks=[road]).label[:, road] == 0).all()
