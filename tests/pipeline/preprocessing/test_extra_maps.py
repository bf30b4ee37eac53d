"""Further maps, from their backends to datasets and models."""

import shutil
from pathlib import Path

import numpy as np
import pytest
import torch

import vid2vid
from flows import driver
from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine import runner
from pipeline.engine.dry_run import table
from pipeline.engine.targets import Target
from pipeline.errors import InputError
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.tensors import network_input, window_input
from pipeline.params.file import load
from tests.conftest import change_params
from tests.support.new_project import empty_project  # noqa: F401
from tests.support.small_datasets import SMALL, build, person
from tests.support.tiny_datasets import TINY_TRAINING

OWN = "def build(gain=100):\n    return lambda rgb: rgb[..., :2].astype('uint16') * gain\n"
DEPTH = {"depth": {"backend": "given"}}
HEAT = {"heat": {"backend": "heat.py"}}


@pytest.fixture(autouse=True)
def street(empty_project):  # noqa: F811
    main(["new", "--like", "smoke", "--name", "x", "--weights-from", "x"])
    Path("heat.py").write_text(OWN)
    no_labels = {"segmentation": {"backend": None}, "instances": {"backend": None}}
    change(**no_labels, optical_flow={"backend": "given", "options": {}})


def change(**settings):
    change_params(paths.PARAMS, {"datasets": {"x": settings}})


def plan():
    return {step.target.stage: step for step in driver.dry_run([Target("report", "x")])}


def test_the_generator_sees_more_than_8_bits():
    kind = MapKind(ExtraMapCondition("heat", low=1000, high=2000))
    maps = {"heat": torch.tensor([1001, 1002, torch.nan, 3000]).reshape(1, 1, 2, 2, 1)}
    for convert in (network_input, window_input):
        assert convert(maps, kind).flatten().tolist() == pytest.approx([0.001, 0.002, 0, 1])


@pytest.mark.slow
def test_each_map_has_its_own_keys_and_only_inputs_count_for_the_training():
    build("x", {"extra_maps": DEPTH})
    before = plan()
    change(extra_maps={"heat": {"backend": "heat.py", "input": False}})
    assert {job.partition("/")[0] for job in plan()["extra_maps"].missing} == {"heat"}
    build("x", {})
    window = vid2vid.open_dataset("x")[0]
    assert window["heat"].equal(window["rgb"][..., :2].int() * 100)
    Path("heat.py").write_text(OWN.replace("100", "7"))
    after = plan()
    assert table.why(after["extra_maps"]) == "heat.py has changed" and after["report"].rows == before["report"].rows

    Path("heat.py").write_text(OWN)
    change(extra_maps={"depth": {"range": [2, 50]}})
    after = plan()
    assert not after["extra_maps"].missing and after["train"].rows != before["train"].rows


@pytest.mark.slow
def test_the_rendered_road_is_a_plane_and_a_lost_stage_is_an_error():
    build("x", {"extra_maps": DEPTH, "segmentation": {"backend": "given"}})
    windows = vid2vid.open_dataset("x")
    ids = {name: number for number, name in windows.palette.names().items()}
    label, depth = windows[0]["label"][5].numpy(), windows[0]["depth"][5, ..., 0].numpy()
    rows, columns = np.nonzero(label == ids["road"])
    _, (squares,), _, _ = np.linalg.lstsq(np.c_[rows, columns, rows * 0 + 1], 1 / depth[rows, columns])
    assert squares < 1e-4 and depth[label == ids["sky"]].min() > 1000
    shutil.rmtree("data/x/extra_maps")
    with pytest.raises(InputError, match="extra_maps is missing"):
        vid2vid.open_dataset("x")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "problem"), [("normals", "would mirror the map normals"), ("rgb", "is taken"), ("../a", "small letters")]
)
def test_wrong_settings(name, problem):
    change(extra_maps={**DEPTH, name: {"backend": "heat.py"}}, train={"augmentation": {"flip": 0.5}})
    with pytest.raises(InputError, match=problem):
        load(paths.PARAMS).entry("x")


@pytest.mark.slow
def test_a_wrong_result_names_the_file():
    Path("heat.py").write_text(OWN.replace("uint16", "float64"))
    with pytest.raises(AssertionError, match=r"heat.py returned float64 \(4, 32, 64, 2\)"):
        build("x", {"extra_maps": HEAT})


@pytest.mark.slow
def test_an_export_of_images_is_read_back_with_its_values():
    build("x", {"extra_maps": DEPTH | HEAT})
    main(["export-dataset", "x", "out"])
    main(["new", "out", "--like", "paired", "--name", "y"])
    build("y", {})
    first, second = (vid2vid.open_dataset(name, maps=["depth", "heat"])[1] for name in "xy")
    torch.testing.assert_close(second, first, rtol=0, atol=0)


@pytest.mark.slow
def test_a_model_gives_the_same_frames_from_a_clip_a_video_and_files():
    build("x", {"extra_maps": HEAT})
    for stage in ("train", "train_image_generator", "synthesize", "evaluate", "report"):
        assert not runner.run(stage, "x").failed
    main(["export", "x", "shared"])
    main(["synthesize", "--model", "x", "--clip", "test-0000_000000", "--out", "a.mp4", "--lossless", "a"])
    clip = vid2vid.open_dataset("x", "test")[0]
    np.save("heat.npy", clip["heat"].numpy().astype(np.uint16))
    main("synthesize --model shared --maps heat.npy --frames-per-second 15 --out b.mp4 --lossless b".split())  # noqa: SIM905
    translated = vid2vid.load("x").translate(clip["rgb"].numpy())
    for frames in (vid2vid.read_video("b"), translated, vid2vid.load("shared").generate(np.load("heat.npy"))):
        np.testing.assert_allclose(np.array([*frames], int), [*vid2vid.read_video("a")], atol=3)
    highest = max(window["heat"].max() for window in vid2vid.open_dataset("x"))
    assert vid2vid.load("shared").kind.only.high == highest
    with pytest.raises(InputError, match="never runs code"):
        next(vid2vid.load("shared").translate(clip["rgb"].numpy()))


@pytest.mark.slow
@pytest.mark.parametrize("task", ["place", "person"])
def test_other_tasks_learn_with_a_further_input(task):
    maps = {"heat": {"backend": "heat.py", "mirror": True}}
    if task == "place":
        given = {stage: {"backend": "given"} for stage in ("segmentation", "instances")}
        name, train = "x", {"augmentation": {"flip": 0.5, "add_things": 3}}
        settings = {**given, "clips": {"full_size": [128, 64]}}
    else:
        person("train")
        like, _ = person("test")
        main(["new", "raw", "--like", like, "--name", "y"])
        name, train = "y", {**TINY_TRAINING, "generator": {"width": 4, "foreground": True}}
        settings = SMALL
    build(name, {**settings, "extra_maps": maps, "train": train})
    for stage in ("train", "train_image_generator", "synthesize", "evaluate", "report"):
        assert runner.run(stage, name).errors() == ""
    assert vid2vid.load(name).kind.names()[-1] == "heat maps"
