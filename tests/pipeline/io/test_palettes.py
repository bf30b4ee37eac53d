import json

import numpy as np
import pytest

from pipeline.errors import InputError
from pipeline.io import palettes


@pytest.mark.parametrize(
    ("name", "labels"),
    {"apolloscape": 27, "camvid": 11, "cityscapes": 35, "cityscapes_train": 19, "sample_street": 21}.items(),
)
def test_built_in_palettes_can_be_saved_as_json(name, labels):
    palette = palettes.load(name)
    assert palette.num_labels == labels
    assert palettes.Palette(**json.loads(json.dumps(palette.as_attributes()))) == palette


def test_sample_street_has_the_colours_of_cityscapes():
    street, cityscapes = (
        [(c.name, c.colour) for c in palettes.load(name).classes] for name in ("sample_street", "cityscapes_train")
    )
    assert street[:13] == [class_ for class_ in cityscapes if class_ in street]


def test_void_and_unlearned_classes():
    classes = tuple(palettes.Class(id_, "a", (id_, 0, 0), learned=id_ != 2) for id_ in (0, 2, 5))
    palette = palettes.Palette("mine", classes, (9,))
    stored = palette.store_labels(np.array([[0, 2, 5, 9]], np.uint8), "x.png")
    assert stored.tolist() == [[0, 2, 5, 255]]
    assert palette.learned_labels(stored).tolist() == [[0, 255, 5, 255]]
    assert palette.paint(stored)[0, :, 0].tolist() == [0, 2, 5, 0]
    with pytest.raises(InputError, match=r"x\.png: label id 3 at x=1 y=0 is not in palette mine"):
        palette.store_labels(np.array([[0, 3]], np.uint8), "x.png")


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("classes: [", "is not valid YAML"),
        ("- 1", "a palette has the keys classes and void"),
        ("classes: []\nvoid: []", "classes: Tuple should have at least 1 item"),
        (
            "classes: [{id: 300, name: a, colour: [0, 0, 0]}]\nvoid: []",
            r"classes\.0\.id: Input should be less than 255",
        ),
        (
            "classes: [{id: 3, name: a, colour: [0, 0, 256]}]\nvoid: []",
            r"classes\.0\.colour\.2: Input should be less than or equal to 255",
        ),
        ("classes: [{id: 3, name: a, colour: [0, 0, 0]}]\nvoid: [3]", "id 3 is there twice"),
        (
            "classes: [{id: 3, name: a, colour: [0, 0, 0], learned: false}]\nvoid: []",
            "learned is false for all classes",
        ),
    ],
)
def test_invalid_palette_file_raises(tmp_path, text, problem):
    (tmp_path / "mine.yaml").write_text(text)
    with pytest.raises(InputError, match=problem):
        palettes.load(str(tmp_path / "mine.yaml"))


def test_unknown_palette_raises_with_the_built_in_names():
    names = (
        "apolloscape, bdd100k_tracking, camvid, carla, carla_old, carla_ue5, cityscapes, cityscapes_train, mots, "
        "object, sample_street, synthia, voc"
    )
    with pytest.raises(InputError, match=f"built in are {names}"):
        palettes.load("citys")


def test_the_ending_may_have_capital_letters(tmp_path):
    palettes.save(palettes.load("camvid"), tmp_path / "palette.YAML")
    assert palettes.load(str(tmp_path / "palette.YAML")).classes == palettes.load("camvid").classes
