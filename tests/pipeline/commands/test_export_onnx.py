"""`vid2vid export --onnx` writes a model that gives the frames of a stream, from the same maps."""

import json
import runpy
import shutil
from contextlib import chdir
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import vid2vid
from pipeline import paths, sample_world
from pipeline.__main__ import main
from pipeline.commands import export_onnx
from pipeline.inference import examples
from pipeline.inference.folder import FIRST_FRAMES
from pipeline.inference.onnx import export, run_model
from pipeline.inference.onnx.step_module import StepByStep
from pipeline.io import palettes
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.labels import LabelCondition
from pipeline.maps.conditions.maps import MapKind
from tests.conftest import REPOSITORY
from tests.support.carla import NEW_TAGS, OLD_TAGS
from tests.support.untrained import Street, add_untrained, save_untrained

STREET = REPOSITORY / "pretrained/street"
WIDTH, HEIGHT = 192, 264
"""Holes in so many rows are filled from a coarser grid."""


def exported_runner(folder: Path):
    """Loads the copy in the folder, which has no import of this project."""
    assert "pipeline" not in (folder / "run_model.py").read_text()
    return runpy.run_path(str(folder / "run_model.py"))["Model"](folder)


def leave_out_steps(patch):
    patch.setattr(export, "write_steps", lambda *_, **__: [])
    patch.setattr(export, "step_files", lambda *_: [])
    patch.setattr(export_onnx, "_compare", lambda *_: "")


@pytest.fixture(scope="module")
def without_steps(tmp_path_factory):
    """An export for CARLA, without its ONNX files."""
    with chdir(tmp_path_factory.mktemp("onnx")), pytest.MonkeyPatch.context() as patch:
        leave_out_steps(patch)
        main(f"export {STREET} out --onnx --no-page --palette carla --size {WIDTH}x{HEIGHT}".split())
        return Path("out").resolve(), vid2vid.load(STREET)


def test_without_a_page_there_is_no_script_for_browsers_and_no_map(without_steps):
    assert sorted(file.name for file in without_steps[0].iterdir()) == ["model.json", "run_model.py"]
    with pytest.raises(SystemExit, match="export it again without --no-page"):
        main(["play", str(without_steps[0]), "--no-browser"])


@settings(max_examples=15, deadline=None, derandomize=True)
@given(st.integers(0, 99), st.sampled_from(["u1", "i4", "i8"]), st.booleans())
def test_holes_and_instances_are_those_of_python(without_steps, seed, dtype, has_instances):
    folder, model = without_steps
    runner, convert = exported_runner(folder), model.map_converter("carla", lambda *size: size)
    convert._labels._name, runner._streets = None, {}  # blocks show no street
    random = np.random.default_rng(seed)
    for tags in (range(29), (0, 1, 14, 255), (0,)):
        label, instance = (
            random.choice(values, (HEIGHT // 8, WIDTH // 8)).repeat(8, axis=0).repeat(8, axis=1)
            for values in (tags, (-1, 0, 7, 70000, 1 << 40))
        )
        maps = {"label": label.astype(dtype)} | ({"instance": instance} if has_instances else {})
        np.testing.assert_equal(runner.convert(maps), convert(maps))


@pytest.mark.parametrize(
    ("maps", "message"),
    [
        (np.full((HEIGHT, WIDTH), 99), "label has 99, for which the palette carla has no class"),
        (np.zeros((HEIGHT, WIDTH), int), "label has no class that the model knows"),
        (np.ones((WIDTH, HEIGHT), int), rf"label has the shape \({WIDTH}, {HEIGHT}\), but .* \({HEIGHT}, {WIDTH}\)"),
        (np.ones((HEIGHT, WIDTH)), "label has float64, but needs integers"),
        ({"labels": np.ones((HEIGHT, WIDTH), int)}, r"but has got \['labels'\]"),
    ],
)
def test_wrong_maps_are_named(without_steps, maps, message):
    with pytest.raises(ValueError, match=message):
        exported_runner(without_steps[0])(maps)


def test_the_tags_of_an_older_carla_are_refused_at_the_start(without_steps):
    (frame,) = sample_world.render(city=2, seed=5, num_frames=1, width=WIDTH, height=HEIGHT)
    runner = exported_runner(without_steps[0])
    with pytest.raises(ValueError, match="export the model with --palette carla_old"):
        runner.convert(OLD_TAGS[frame.label])
    assert (runner.convert(NEW_TAGS[frame.label])["label"][frame.label == 0] == 0).all()


def test_depth_in_another_unit_is_refused_at_the_start(project, monkeypatch):
    save_untrained(Path("depth"), MapKind(ExtraMapCondition("depth", 1, "float32", 2, 30, inverse=True)))
    leave_out_steps(monkeypatch)
    main(["export", "depth", "out", "--onnx", "--no-page", "--size", "48x32"])
    runner, metres = exported_runner(Path("out")), np.linspace(3, 20, 32 * 48).reshape(32, 48)
    with pytest.raises(ValueError, match="depth has values from 3000 to .* trained on 2 to 30"):
        runner.convert(1000 * metres)
    for depth in (metres, metres / 100):  # the camera then faces a wall
        np.testing.assert_allclose(runner.convert(depth)["depth"][..., 0], depth, rtol=1e-6)


def test_masks_and_missing_distances_are_read_as_in_python(project, monkeypatch):
    distance = ExtraMapCondition("far", 1, "float32", 0, 1, reverse=True)
    save_untrained(Path("model"), MapKind(LabelCondition(palettes.load("object")), distance))
    leave_out_steps(monkeypatch)
    main(["export", "model", "out", "--onnx", "--no-page", "--size", "48x32"])
    runner, convert = exported_runner(Path("out")), vid2vid.load("model").map_converter()
    for white in (255, 1, 255):
        maps = {"label": white * np.eye(32, 48, dtype=np.uint8), "far": np.zeros((32, 48), np.float32)}
        np.testing.assert_equal(runner.convert(maps), convert(maps))


def test_an_export_with_visibly_other_frames_fails_and_leaves_nothing(project, monkeypatch):
    street = Street(project, 1)

    def without_past(folder):
        model = StepByStep(street.generator(), json.loads((folder / "model.json").read_text()))
        model.steps[1] = model.steps[0]
        return model

    monkeypatch.setattr(export, "write_steps", lambda *_, **__: [])
    monkeypatch.setattr(run_model, "Model", without_past)
    with pytest.raises(SystemExit, match="give visibly other frames than PyTorch, by up to"):
        main(["export", "train", "out", "--onnx", "--no-page", "--size", "48x32"])
    assert not Path("out").exists()


@pytest.mark.slow
def test_a_model_of_the_paper_begins_each_shot_with_its_image_generator(project, capsys):
    street = Street(project, 1)
    save_untrained(Path("train"), street.kind, norm="paper", blend="paper", skips_empty_past=False)
    shutil.copytree(paths.networks(Path("train_image_generator")), paths.networks(Path("train")) / FIRST_FRAMES)
    main(["export", "train", "out", "--onnx", "--no-page", "--size", "48x32", "--palette", "camvid"])
    assert "In 6 frames with a cut, ONNX differs from PyTorch by up to" in capsys.readouterr().out
    ids = np.uint8([class_.id for class_ in street.kind.palette.classes])
    world = sample_world.render(city=1, seed=1, num_frames=8, width=48, height=32)
    runner, stream = exported_runner(Path("out")), vid2vid.load("train").stream(palette=street.kind.palette.name)
    for t, frame in enumerate(world):
        if t == 5:
            runner.reset(), stream.reset()
        label = ids[frame.label % len(ids)]
        assert abs(runner(label).astype(int) - stream(label)).max() <= 1
    with pytest.raises(ValueError, match="CUDAExecutionProvider cannot run here"), pytest.warns(UserWarning):
        run_model.Model("out", ["CUDAExecutionProvider"])


def test_a_given_map_without_a_meaning_counts_as_footage(project):
    kind = MapKind(
        ExtraMapCondition("depth", 1, "float32", 2, 30, inverse=True), ExtraMapCondition("heat", 1, "uint8", 0, 255)
    )
    add_untrained(kind, extra_maps={name: {"backend": "given", "input": True} for name in ("depth", "heat")})
    assert examples.footage_maps("mine", kind) == {"heat"}
