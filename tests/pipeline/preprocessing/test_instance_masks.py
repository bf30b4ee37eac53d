import numpy as np
import pytest

from pipeline.io import palettes
from pipeline.io.palettes import class_lists
from pipeline.io.palettes.class_names import allowed_labels
from pipeline.preprocessing.instance_masks import Mask, combine

PALETTE = palettes.load("cityscapes_train")
ROAD, PERSON, CAR, TRUCK = 0, 11, 13, 14


def box(x: int, y: int, width: int, height: int) -> np.ndarray:
    pixels = np.zeros((20, 40), bool)
    pixels[y : y + height, x : x + width] = True
    return pixels


def check(labels, masks, expected, min_pixels=1, margin=0, rest="none"):
    """labels: (pixels, class), later ones on top. expected: (pixels, class, score)."""
    label = np.full((20, 40), ROAD, np.uint8)
    for pixels, class_ in labels:
        label[pixels] = class_
    found = combine(masks, label, palette=PALETTE, min_pixels=min_pixels, margin=margin, rest=rest)
    assert [(thing.label, thing.score) for thing in found.things.values()] == [
        (class_, score) for _, class_, score in expected
    ]
    for number, (pixels, *_) in zip(found.things, expected, strict=True):
        np.testing.assert_array_equal(found.instance == number, pixels)


def test_the_mask_with_the_higher_score_takes_common_pixels():
    left, right = box(2, 2, 12, 8), box(12, 2, 12, 8)
    masks = [Mask(left, "car", 0.6), Mask(right, "car", 0.9)]
    check([(left | right, CAR)], masks, [(right, CAR, 0.9), (left & ~right, CAR, 0.6)])


def test_a_car_mask_takes_pixels_labelled_truck_but_not_road_or_person():
    car, person = box(5, 5, 10, 5), box(5, 5, 2, 5)
    labels = [(car, TRUCK), (box(7, 5, 2, 5), CAR), (person, PERSON)]
    check(labels, [Mask(box(3, 3, 14, 9), "car", 0.9)], [(car & ~person, TRUCK, 0.9)])


def test_duplicates_and_small_objects_are_dropped():
    car, more, small = box(5, 5, 10, 5), box(3, 5, 14, 5), box(30, 2, 3, 3)
    masks = [Mask(car, "car", 0.9), Mask(more, "truck", 0.5), Mask(small, "car", 0.8)]
    check([(more, CAR), (small, CAR)], masks, [(car, CAR, 0.9)], min_pixels=10)


def test_masks_grow_by_the_margin_within_their_labels():
    car, person = box(0, 5, 20, 5), box(20, 5, 10, 5)
    masks = [Mask(box(0, 5, 6, 5), "car", 0.5), Mask(box(24, 5, 6, 5), "person", 0.9)]
    check([(car, CAR), (person, PERSON)], masks, [(person, PERSON, 0.9), (box(0, 5, 12, 5), CAR, 0.5)], margin=6)


def test_regions_without_a_mask_can_become_objects():
    seen, missed, speck = box(2, 2, 6, 4), box(20, 2, 6, 4), box(35, 15, 2, 2)
    labels, masks = [(seen, CAR), (missed, PERSON), (speck, CAR)], [Mask(seen, "car", 0.7)]
    check(labels, masks, [(seen, CAR, 0.7)], min_pixels=5)
    check(labels, masks, [(seen, CAR, 0.7), (missed, PERSON, 0.0)], min_pixels=5, rest="components")


@pytest.mark.parametrize(
    ("palette", "class_", "names"),
    [
        ("cityscapes", "person", {"person", "rider"}),
        ("camvid", "bicycle", {"bicyclist"}),
        ("apolloscape", "motorcycle", {"motorbicycle", "bicycle", "tricycle"}),
        ("sample_street", "truck", {"car"}),
    ],
)
def test_classes_of_detectors_match_the_classes_of_palettes(palette, class_, names):
    found = palettes.load(palette)
    assert {found.names()[id_] for id_ in allowed_labels(class_, found)} == names


@pytest.mark.parametrize(("name", "detected"), [("Car", "car"), ("Pedestrian", "person"), ("VAN", "truck")])
def test_masks_match_other_spellings(name, detected):
    palette, pixels = class_lists.palette_from_names([name], ""), box(2, 2, 6, 4)
    options = {"min_pixels": 1, "margin": 1, "rest": "none"}
    objects = combine([Mask(pixels, detected, 0.9)], pixels.astype(np.uint8), palette=palette, **options)
    np.testing.assert_array_equal(objects.instance, pixels)
