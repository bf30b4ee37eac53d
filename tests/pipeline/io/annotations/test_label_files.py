"""Label images as people and programs save them. All must give the same labels."""

from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.io.annotations.label_files import LabelImages
from pipeline.io.palettes.colours import voc_colour

CITYSCAPES, CAMVID = palettes.load("cityscapes"), palettes.load("camvid")
LABELS = np.random.default_rng(0).choice([0, 7, 11, 23, 26, 255], (3, 12, 16)).astype(np.uint8)
LABELS[1][LABELS[1] == 11] = 7  # frames with other classes


def read(
    folder: Path, images: list[Image.Image], palette: palettes.Palette = CITYSCAPES, ending: str = "png"
) -> list[np.ndarray]:
    paths = [folder / f"{n}.{ending}" for n in range(len(images))]
    for path, image in zip(paths, images, strict=True):
        image.save(path)
    labels = LabelImages(paths, palette)
    return [labels.read(path) for path in paths]


def with_table(label: np.ndarray, colours: dict[int, tuple[int, int, int]], *, renumber: bool) -> Image.Image:
    """Returns an image with a colour table.

    `renumber`: the first colour has index 0, and so on, as many programs save it.
    """
    ids = np.unique(label).tolist()
    image = Image.fromarray(np.searchsorted(ids, label).astype(np.uint8) if renumber else label).convert("P")
    table = [colours[id_] for id_ in ids] if renumber else [colours.get(id_, (9, 9, 9)) for id_ in range(256)]
    image.putpalette([value for colour in table for value in colour])
    return image


GREYS = {id_: (id_, id_, id_) for id_ in range(256)}
COLOURS = {c.id: c.colour for c in CITYSCAPES.classes}


SAVED = {
    "16 bits": lambda label: Image.fromarray(label.astype(np.uint16)),
    "grey RGB": lambda label: Image.fromarray(label).convert("RGB"),
    "opaque RGBA": lambda label: Image.fromarray(label).convert("RGBA"),
    "colours of the classes": lambda label: with_table(label, COLOURS, renumber=False),
    "other colours": lambda label: with_table(label, {n: (n, 255 - n, 99) for n in range(256)}, renumber=False),
    "greys for people": lambda label: with_table(
        label, {n: (min(9 * n, 255),) * 3 for n in range(256)}, renumber=False
    ),
    "white objects": lambda label: with_table(label, {n: (255 * (n > 7),) * 3 for n in range(256)}, renumber=False),
    "colours of most classes": lambda label: with_table(label, {**COLOURS, 23: (0, 255, 0)}, renumber=False),
    "own table of greys": lambda label: with_table(label, GREYS, renumber=True),
}


@pytest.mark.parametrize("save", SAVED.values(), ids=SAVED)
def test_ids(tmp_path, save):
    np.testing.assert_array_equal(read(tmp_path, [save(label) for label in LABELS]), LABELS)


@pytest.mark.parametrize("mode", ["RGB", "RGBA", "P"])
def test_colours_become_the_classes_of_the_palette(tmp_path, mode):
    labels = np.where(LABELS == 0, 255, LABELS)  # both are black
    classes = palettes.Palette("mine", tuple(c for c in CITYSCAPES.classes if c.id >= 7), (255,))
    black = {**COLOURS, 255: (0, 0, 0)}
    images = [with_table(label, black, renumber=True) for label in labels]
    np.testing.assert_array_equal(read(tmp_path, [image.convert(mode) for image in images], classes), labels)


def test_gif_files_with_the_colours_of_voc(tmp_path):
    labels = [*LABELS, 0 * LABELS[0]]
    images = [with_table(label, {n: voc_colour(n) for n in range(256)}, renumber=False) for label in labels]
    np.testing.assert_array_equal(read(tmp_path, images, ending="gif"), labels)


def test_frame_without_labels(tmp_path):
    blank = Image.new("L", (16, 12), 255)
    first, second = read(tmp_path, [blank, Image.new("L", (16, 12), 3)], CAMVID)
    assert (first == 255).all() and (second == 3).all()
    assert (read(tmp_path, [blank.convert("1"), Image.new("L", (16, 12), 3)], CAMVID)[0] == 255).all()


def test_one_bit(tmp_path):
    mask = np.arange(192).reshape(12, 16) % 3 == 0
    np.testing.assert_array_equal(read(tmp_path, [Image.fromarray(mask)], CAMVID), [mask])


SMOOTH = Image.fromarray(np.add.outer(np.arange(20), np.arange(20)).astype(np.uint8))


@pytest.mark.parametrize(
    ("images", "ending", "problem"),
    [
        ([SMOOTH], "jpg", "0.jpg: .* the compression of this file changes these values: save the original as PNG"),
        ([SMOOTH.convert("RGB")], "webp", "0.webp: .* changes these values"),
        (
            [Image.new("RGB", (4, 4), (250, 170, 160))],
            "png",
            r"the colour \(250, 170, 160\) is not in palette camvid: save class ids",
        ),
        (
            [Image.fromarray(np.arange(1200, dtype=np.uint16).reshape(30, 40))],
            "png",
            "ids are 0 to 255, but this image has values from 0 to 1199",
        ),
        (
            [with_table(label, {n: (n, 255 - n, 99) for n in range(256)}, renumber=True) for label in LABELS],
            "png",
            "is not in palette camvid",
        ),
        ([with_table(label, GREYS, renumber=True) for label in LABELS], "png", "label id .* is not in palette camvid"),
        ([Image.new("LA", (4, 4), (3, 100))], "png", "this one has mode LA"),
    ],
)
def test_images_that_do_not_show_the_classes_raise(tmp_path, images, ending, problem):
    with pytest.raises(InputError, match=problem):
        read(tmp_path, images, CAMVID, ending)


def test_other_colours_for_an_index_in_a_later_image_raise(tmp_path):
    """Only some images are compared before."""
    table = {n: (n, 255 - n, 99) for n in range(256)}
    images = [with_table(LABELS[0], table, renumber=False)] * 42
    images[1] = with_table(LABELS[0], table | {7: (1, 2, 3)}, renumber=False)
    with pytest.raises(InputError, match=r"1.png: .* index 7 is \(1, 2, 3\) here, but \(7, 248, 99\) in other files"):
        read(tmp_path, images)


def test_the_coding_depends_on_the_whole_sequence(tmp_path):
    """The only colour of the first frame happens to be that of another class."""
    table = {n: (n, 255 - n, 99) for n in range(256)} | {7: COLOURS[26]}
    labels = [np.full_like(LABELS[0], 7), *LABELS]
    np.testing.assert_array_equal(
        read(tmp_path, [with_table(label, table, renumber=False) for label in labels]), labels
    )
