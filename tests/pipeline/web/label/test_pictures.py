import dataclasses

import numpy as np
from PIL import Image

from pipeline.io import palettes
from pipeline.io.palettes import VOID, Class
from pipeline.web.label import pictures
from pipeline.web.label.pictures import Pictures


def test_pictures_that_differ_are_chosen():
    """Of 50 frames of a long scene and one each of five others, all five are shown."""
    frames = np.zeros((55, 12, 20, 3), np.uint8)
    for scene in range(5):
        frames[11 * scene, :, :, scene % 3] = 50 * (scene + 1)
    chosen = pictures.choose_different(frames)
    assert sorted(chosen[:, 0, 0].sum(axis=1)) == [0, 50, 100, 150, 200, 250]


def test_saved_labels_can_be_opened_again(tmp_path):
    rng = np.random.default_rng(0)
    classes = (
        Class(0, "road", (1, 2, 3)),
        Class(7, 'Straße: "A", #1', (200, 100, 0)),
        Class(8, "car", (0, 0, 255), thing=True),
    )
    given = Pictures(
        rng.integers(0, 255, (11, 12, 20, 3), np.uint8),
        *rng.choice(np.array([0, 7, 8, VOID], np.uint8), (2, 11, 12, 20)),
        rng.integers(0, 2, (11, 12, 20), np.uint8),
        classes,
    )
    for _ in range(2):  # the second time, it replaces the first
        pictures.save(given, tmp_path / "drive.labels")
    opened = pictures.load(tmp_path / "drive.labels")
    assert np.array_equal(opened.rgb, given.rgb) and np.array_equal(opened.is_drawn, given.is_drawn)
    for number, (new, old) in enumerate(zip(opened.classes, classes, strict=True)):
        assert new == dataclasses.replace(old, id=number)  # ids follow one another
        assert np.array_equal(opened.label == number, given.label == old.id)
        assert np.array_equal(opened.initial == number, given.initial == old.id)
    assert palettes.load(str(tmp_path / "drive.labels" / "palette.yaml")).things == [2]

    Image.new("L", (20, 12), 1).save(tmp_path / "drive.labels/labels/1.png")  # a correction in another program
    opened = pictures.load(tmp_path / "drive.labels")
    assert (opened.label[0] == 1).all() and (opened.initial[0] == 1).all()
