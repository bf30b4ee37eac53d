"""Backends that are files of a project."""

import json
from pathlib import Path

import numpy as np
import pytest
import torch

import vid2vid
from flows.driver import dry_run
from pipeline import params, paths
from pipeline.engine import runner
from pipeline.engine.targets import Target
from pipeline.engine.unused_stages import is_unused
from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.params import yaml_file
from pipeline.params.file import load
from pipeline.preprocessing import backends
from pipeline.web.play.model import TrainedModel
from tests.conftest import IN_PROCESS, PARAMS_TEXT, REPOSITORY, change_params
from tests.gpu_cases import in_order, run
from tests.support.documents import custom_code, save_model_of_edges_and_video

IMPORTS = """from __future__ import annotations
import numpy as np
from pipeline.io import palettes
from pipeline.preprocessing.backends.{kind} import *
"""
BUILT = {
    "edges": ("edge", "lambda rgb: np.full((*rgb.shape[:2], 1), n, np.uint8)"),
    "optical_flow": ("optical_flow_1", "lambda a, b: np.full((*a.shape[:3], 2), n, np.float32)"),
    "segmentation": ("label", "Labels(palettes.load('camvid'), lambda rgb: np.full(rgb.shape[:3], n, np.uint8))"),
    "instances": (
        "instance",
        "lambda rgb, ids: [Objects(np.full(x.shape, n, np.uint16), {n: DetectedObject(2, 1.0)}, True) for x in ids]",
    ),
    "pose": (
        "keypoints",
        "Poses(lambda rgb: [[Person(np.full((137, 3), n, np.float32), None, 1.0)] for _ in rgb], True, False)",
    ),
}
"""The array that each kind stores, and a backend that fills it with `n`."""
WRONG = {
    "edges": (", 1)", ", 3)", "uint8 (32, 64, 3)"),
    "optical_flow": ("float32", "float64", "float64 (2, 32, 64, 2)"),
    "segmentation": (" n,", " 99,", "the label id 99"),
    "instances": ("x.shape", "(5, 5)", "uint16 (5, 5)"),
    "pose": ("in rgb", "in rgb[1:]", "3 results for 4 frames"),
}
"""A change that breaks the contract, and what the message says of it."""


@pytest.fixture
def use(project):
    paths.PARAMS.write_text(PARAMS_TEXT)
    smoke = {
        "source": {"train_clips": 1},
        "segmentation_model": {"architecture": None},
        "segmentation": {"backend": "given"},
    }
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"smoke": smoke}})

    def write(kind, built):
        Path(f"{kind}.py").write_text(
            IMPORTS.format(kind=kind) + f"def build(n: int, device, unused=0):\n    return {built}\n"
        )
        change_params(paths.PARAMS, {"datasets": {"smoke": {kind: {"backend": f"{kind}.py", "options": {"n": 3}}}}})

    return write


def outdated():
    return {step.target.stage: step.causes for step in dry_run([Target("edges", "smoke")]) if step.is_outdated}


def stored(kind):
    return np.unique(arrays.reading(next(paths.stage("smoke", kind).glob("*/*.zip")))[BUILT[kind][0]][1]).tolist()


@pytest.mark.parametrize("kind", BUILT)
@pytest.mark.slow
def test_its_maps_are_stored_and_a_wrong_type_names_the_contract(use, kind):
    use(kind, BUILT[kind][1])
    run("smoke", *in_order([kind]))
    assert stored(kind) == [3]
    for wrong, found in (
        (BUILT[kind][1].replace(*WRONG[kind][:2]), WRONG[kind][2]),
        ("None", "NoneType as the result of"),
    ):
        use(kind, wrong)
        failed = runner.run(kind, "smoke").failed[0]
        assert (
            f"{kind}.py returned {found}" in failed.problem
            and f"the contract of {kind} asks" in failed.problem
            and not failed.trace
        )


@pytest.mark.slow
def test_an_edit_is_noticed_and_its_undoing_brings_the_results_back(use):
    use("edges", BUILT["edges"][1])
    run("smoke", "clips", "edges")
    assert outdated() == {}
    use("edges", BUILT["edges"][1].replace(" n,", " 7,"))
    assert outdated() == {"edges": ["edges.py has changed"]}
    assert runner.run("edges", "smoke").computed == 2 and stored("edges") == [7]
    use("edges", BUILT["edges"][1])
    assert runner.run("edges", "smoke").reused == 2 and stored("edges") == [3]
    use("edges", f"open(__file__, 'a').write('#') and ({BUILT['edges'][1]})")
    assert "was edited during the run" in runner.run("edges", "smoke").failed[0].problem


@pytest.mark.slow
def test_options_get_their_types_and_new_weights_are_noticed(use):
    use("edges", "None")
    code = (
        "def build(weights: Path, palette: tuple[int, int]):\n    return lambda rgb: "
        "rgb[..., :1] * 0 + int(weights.read_text())\n"
    )
    Path("edges.py").write_text("from pathlib import Path\n" + code)
    Path("net.pt").write_text("5")
    change_params(
        paths.PARAMS, {"datasets": {"smoke": {"edges": {"options": {"weights": "net.pt", "palette": [1, 2]}}}}}
    )
    run("smoke", "clips", "edges")
    assert stored("edges") == [5] and outdated() == {}
    Path("net.pt").write_text("20")
    assert outdated() == {"edges": ["net.pt has changed"]}


@pytest.mark.slow
def test_a_model_takes_video_in_its_project_until_its_back_end_changes(use):
    use("edges", BUILT["edges"][1])
    run("smoke", "clips", "edges")
    save_model_of_edges_and_video("data/smoke/train")
    assert len(list(vid2vid.load("smoke").translate("in.mp4"))) == 4
    use("edges", "None")
    with pytest.raises(InputError, match="has changed since"):
        list(vid2vid.load("smoke").translate("in.mp4"))


def test_own_labels_need_no_segmentation_model(use):
    change_params(paths.PARAMS, {"datasets": {"smoke": {"segmentation_model": {"architecture": "dinov2"}}}})
    use("segmentation", BUILT["segmentation"][1])
    assert is_unused("segmentation_model", "smoke", load(paths.PARAMS))


@pytest.mark.parametrize(
    ("code", "message"),
    [
        (None, "edges.py cannot be read"),
        ("x = 1\ndef build(:", "edges.py, line 2: invalid syntax"),
        ("\nimport not_installed", "edges.py, line 2: ModuleNotFoundError"),
        ("", "has no function `build`"),
        ("\ufeffdef build(n: str):\r\n    pass", "edges.options.n is 3"),
    ],
)
def test_a_wrong_file_gets_one_sentence(use, code, message):
    use("edges", "None")
    Path("edges.py").unlink() if code is None else Path("edges.py").write_text(code)
    with pytest.raises(InputError, match=message):
        backends.check_options(load(paths.PARAMS).entry("smoke").edges)


def test_the_example_of_the_guide_finds_a_step(use):
    code, settings = custom_code("spatialGradient"), custom_code("sobel.py", "yaml")
    change_params(paths.PARAMS, {"datasets": {"smoke": yaml_file.values(settings, Path())["datasets"]["mine"]}})
    section, rgb = load(paths.PARAMS).entry("smoke").edges, np.zeros((8, 8, 3), np.uint8)
    section.own_file.parent.mkdir()
    section.own_file.write_text(code)
    backends.check_options(section)
    rgb[:, 4:] = 20
    assert backends.load(section)(rgb)[3, :, 0].tolist() == [0, 0, 0, 255, 255, 0, 0, 0]


@pytest.mark.filterwarnings("ignore:.*torch.jit")
def test_the_example_of_a_network_labels_the_brightest_channel(use):
    code = (REPOSITORY / "examples/backends/labels.py").read_text()
    settings = code.split('"""')[1].partition("\n\n")[2]
    section = params.Segmentation(**yaml_file.values(settings, Path())["segmentation"], batch_size=1)
    section.own_file.parent.mkdir()
    section.own_file.write_text(code)
    torch.jit.script(torch.nn.Identity()).save(section.options["weights"])
    assert backends.load(section, device="cpu").find(np.eye(3, dtype=np.uint8)[None, None]).tolist() == [[[0, 1, 2]]]


def test_code_that_a_model_names_is_never_run(project):
    save_model_of_edges_and_video("theirs")
    Path("theirs/code.py").write_text("open('has_run', 'w')")
    about = json.loads((file := Path("theirs/networks/finding.json")).read_text())
    about["stages"]["edges"]["backend"] = "theirs/code.py"
    file.write_text(json.dumps(about))
    with pytest.raises(InputError, match="never runs code: give it maps"):
        list(vid2vid.load("theirs").translate("in.mp4"))
    assert next(vid2vid.load("theirs").generate([np.zeros((32, 32), np.uint8)])).shape == (32, 32, 3)
    assert TrainedModel("theirs", None).camera(project) is None and not Path("has_run").exists()
