"""Label maps in other palettes than the model's, and `synthesize --stills`."""

from pathlib import Path

import numpy as np
import pytest
from PIL import Image

import vid2vid
from pipeline import sample_world
from pipeline.__main__ import main
from pipeline.errors import InputError
from pipeline.inference.video_maps import mark_cuts
from pipeline.io import palettes
from pipeline.maps.conditions.labels import LabelCondition
from pipeline.maps.conditions.maps import MapKind
from tests.conftest import REPOSITORY
from tests.support import streets
from tests.support.map_folders import store_maps
from tests.support.new_project import empty_project  # noqa: F401
from tests.support.raw_folder import write

MAPS = Path("maps")
STREET = np.uint8([0, 2, 8, 10, 11, 12])[streets.kinds(0)]
"""In the palette of the bundled models."""


def convert(label, model="sample_street", palette=""):
    write(MAPS, {"0.png": label})
    kind = MapKind(LabelCondition(palettes.load(model)))
    maps = store_maps(MAPS, Path(), kind, palette=palette)
    return maps.read([0])["label"][0]


def synthesize(options):
    main(["synthesize", "--model", str(REPOSITORY / "pretrained/street"), *options.split()])


@pytest.mark.parametrize("as_colours", [False, True])
@pytest.mark.parametrize(("palette", "bus", "bicycle"), [("cityscapes", 28, 33), ("carla", 16, 19)])
def test_palettes_are_recognised_and_missing_classes_are_replaced(palette, bus, bicycle, as_colours, capsys):
    label = streets.label(0, palette)
    label[STREET == 12], label[40:44, 40:44], label[2:5, 2:5] = bus, bicycle, 255
    np.testing.assert_array_equal(convert(palettes.load(palette).paint(label) if as_colours else label), STREET)
    assert "replaced: bus -> car, bicycle -> nearest label, void -> nearest label\n" in capsys.readouterr().err


@pytest.mark.parametrize("palette", ["sample_street", "cityscapes_train"])
def test_training_ids_also_fit_the_model_and_need_a_palette(palette):
    label = streets.label(0, "cityscapes_train")
    np.testing.assert_array_equal(convert(label, palette=palette), STREET if palette == "cityscapes_train" else label)
    with pytest.raises(SystemExit, match="add --palette cityscapes_train or --palette sample_street"):
        synthesize("--maps maps --stills --out stills")


def test_rendered_maps_stay_without_a_notice(capsys):
    label = next(sample_world.render(city=2, seed=0, num_frames=1, width=128, height=64)).label
    np.testing.assert_array_equal(convert(label), label)
    assert not capsys.readouterr().err


def test_other_models_match_synonyms_and_keep_void():
    label, expected = streets.label(0), np.uint8([3, 1, 5, 0, 9, 8])[streets.kinds(0)]
    label[0, :2], expected[0, :2] = (0, 255), 255
    np.testing.assert_array_equal(convert(label, "camvid"), expected)


def test_a_class_list_names_the_ids():
    Path("list.txt").write_text("0: Road\n1: HOUSE\n2: Terrain\n3: sky\n4: Pedestrian\n5: SUVPickupTruck\n")
    np.testing.assert_array_equal(convert(streets.kinds(0), palette="list.txt"), STREET)


def test_maps_that_show_no_street_need_a_palette():
    with pytest.raises(InputError, match="show no street in a built-in palette: name their palette"):
        convert(streets.label(0)[::-1])


def test_maps_that_fit_the_model_but_show_no_street_need_a_palette():
    label = streets.kinds(0) + 2
    with pytest.raises(InputError, match=r"show no street in sample_street .* confirm with --palette sample_street"):
        convert(label)
    np.testing.assert_array_equal(convert(label, palette="sample_street"), label)


@pytest.mark.parametrize("sky", [0, 13])
def test_carla_with_and_without_a_class_for_the_sky(sky):
    np.testing.assert_array_equal(convert(np.where(STREET == 10, sky, streets.label(0, "carla_old"))), STREET)


@pytest.mark.parametrize("as_colours", [False, True])
def test_carla_with_rocks(as_colours, capsys):
    label = streets.label(0, "carla")
    colours = palettes.load("carla").paint(label)
    label[14:18, 60:64], colours[14:18, 60:64] = 29, (180, 130, 70)
    np.testing.assert_array_equal(convert(colours if as_colours else label), STREET)
    assert "rock -> nearest label" in capsys.readouterr().err


def test_the_names_of_mapillary_match(capsys):
    names = ["Lane Marking - Dashed Line", "Lane Marking (only) - Other", "Traffic Light - General (Upright)"]
    names += ["Person Group", "Utility Pole"]
    Path("list.txt").write_text("".join(f"{id_}: {name}\n" for id_, name in enumerate(names)))
    label = convert(np.uint8([[0, 1, 2, 3, 4]]).repeat(8, axis=0).repeat(8, axis=1), "carla", "list.txt")
    found = [palettes.load("carla").names()[id_] for id_ in label[0, ::8]]
    assert found == ["road line", "road line", "traffic light", "person", "pole"]


@pytest.mark.slow
def test_each_still_is_generated_alone_and_a_bad_one_stops_no_other():
    write(MAPS, {"a.png": STREET[:, ::-1].repeat(2, axis=0), "b 1.png": "damaged", "c.png": STREET})
    with pytest.raises(SystemExit, match="1 of 3 maps have no image"):
        synthesize("--maps maps --stills --out stills")
    assert {file.name: Image.open(file).size for file in Path("stills").iterdir()} == {
        "a.png": (96, 96),
        "c.png": (256, 128),
    }
    write(Path("alone"), {"c.png": STREET})
    synthesize("--maps alone --frames-per-second 5 --out video.mp4 --lossless frames")
    np.testing.assert_array_equal(Image.open("stills/c.png"), Image.open(next(Path("frames").glob("*.png"))))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ("--stills --out maps", "a.png would be lost"),
        ("--stills --out a.mp4", "--out must be a folder"),
        ("--frames-per-second 5 --out a.mp4", "but the first frame is 96x48: for one image per map, add --stills"),
    ],
)
def test_mistakes_name_their_remedy(options, problem):
    write(MAPS, {"a.png": STREET, "b.png": STREET[:, :60]})
    with pytest.raises(SystemExit, match=problem):
        synthesize(f"--maps maps {options}")


def blocks(seed, shift=0):
    label = np.random.default_rng(seed).integers(0, 12, (12, 24), np.uint8)
    return np.roll(label.repeat(4, axis=0).repeat(4, axis=1), shift, axis=1)


@pytest.mark.parametrize("start", [0, 7, 11, 13])
def test_only_unrelated_maps_start_anew_wherever_a_run_resumes(start):
    labels = [*(blocks(0, t) for t in range(6)), *map(blocks, range(1, 6)), *(blocks(6, t) for t in range(6))]
    marked = mark_cuts(lambda t: labels[t:], start, palettes.load("sample_street").paint, may_be_stills=True)
    assert [is_cut for _, is_cut in marked] == [6 <= t <= 11 for t in range(start, 17)]


@pytest.mark.slow
def test_an_unrelated_map_gives_the_frame_that_it_gives_alone():
    write(MAPS, {f"{t}.png": blocks(t) for t in range(4)})
    write(Path("alone"), {"0.png": blocks(3)})
    for name, maps in (("all", "maps"), ("last", "alone")):
        synthesize(f"--maps {maps} --palette sample_street --frames-per-second 5 --out {name}.mp4 --lossless {name}")
    np.testing.assert_array_equal([*vid2vid.read_video("all")][3], next(iter(vid2vid.read_video("last"))))


def test_a_map_without_a_known_class_is_refused():
    with pytest.raises(InputError, match=r"0\.png: has no class that the model knows"):
        convert(np.full_like(STREET, 33), palette="cityscapes")
