"""`vid2vid check --backends`"""

import re

import numpy as np
import pytest
from PIL import Image

from pipeline import paths
from pipeline.engine import runner
from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.project import check_data, new_dataset
from tests.conftest import IN_PROCESS, PARAMS_TEXT, change_params
from tests.support.streets import frame, label, write


@pytest.mark.slow
def test_a_missing_back_end_does_not_stop_the_others(project, capsys):
    paths.PARAMS.write_text(PARAMS_TEXT)
    write("raw/train_B/a/{}.png", frame, range(25))
    write("raw/train_A/a/{}.png", label, range(25))
    new_dataset.run("x", project / "raw", "paired")
    flownet2 = {"backend": "ptlflow", "options": {"model": "flownet2", "weights": "<b>.ckpt"}}
    settings = {
        "clips": {"width": 96, "height": 48, "frames": 12},
        "segmentation_model": {"architecture": None},
        "optical_flow": flownet2,
    }
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"x": settings}})
    with pytest.raises(InputError, match="x still needs"):
        check_data.run("x", backends=True)

    printed, page = capsys.readouterr().out, paths.trial_page("x")
    assert (
        "optical_flow (ptlflow flownet2) failed: it still needs optical_flow.options.weights: <b>.ckpt does not exist"
        in printed
    )
    assert re.search(r"instances \(components\) +[\d.]+ s a frame +\d+ s +[\d.]+ kB +1 +[\d.]+ GB", printed)
    assert re.search(r"\nclips +[\d.]+ kB\n.*\nsynthesize", printed, re.DOTALL) and "B free" in printed
    assert "on 4 frames of" in (html := (page / "index.html").read_text()) and "&lt;b&gt;.ckpt" in html
    shown = np.asarray(Image.open(page / "media/segmentation.png"))[:, :96, :3]
    np.testing.assert_array_equal(shown, palettes.load("cityscapes").paint(label(1)))
    assert not paths.stage("x", "clips").exists()


@pytest.mark.slow
def test_a_training_is_timed_by_its_steps(project, capsys):
    paths.PARAMS.write_text(PARAMS_TEXT)
    change_params(paths.PARAMS, {"datasets": {"smoke": {"segmentation_model": {"steps": 1_000_000_000}}}})
    assert check_data.run("smoke", backends=True) == 0
    assert re.search(r"\(efficientnet_lite0\) +\d+ days .*\n  training +[\d.]+ s a step", capsys.readouterr().out)
    assert {file.stem for file in paths.trial_page("smoke").glob("media/*")} == {
        "frames",
        "segmentation",
        "optical_flow",
        "instances",
    }


@pytest.mark.slow
def test_the_trained_model_of_another_data_set_makes_the_labels(project, capsys):
    paths.PARAMS.write_text(PARAMS_TEXT)
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    new_dataset.run("x", None, "smoke", weights_from="smoke")
    assert check_data.run("x", backends=True) == 1 and "run smoke --stage segmentation_model" in capsys.readouterr().out
    for stage in ("clips", "segmentation_model"):
        runner.run(stage, "smoke")
    assert check_data.run("x", backends=True) == 0


SWAPPED_FLOW = """
from pipeline.preprocessing.backends.optical_flow import opencv_dis

def build():
    measure = opencv_dis.build("medium")
    return lambda source, target: measure(source, target)[..., ::-1].copy()
"""


@pytest.mark.slow
def test_a_custom_backend_with_swapped_axes_gets_a_warning(project, capsys):
    paths.PARAMS.write_text(PARAMS_TEXT)
    (project / "swapped.py").write_text(SWAPPED_FLOW)
    size = {"width": 128, "height": 64}
    settings = {
        "source": size,
        "clips": size,
        "segmentation_model": {"architecture": None},
        "segmentation": {"backend": "given"},
        "optical_flow": {"backend": "swapped.py", "options": {}},
    }
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"smoke": settings}})
    assert check_data.run("smoke", backends=True) == 0
    printed, cause = capsys.readouterr().out, "dx and dy seem to be swapped"
    assert f"warning: optical_flow (swapped.py) failed its known-answer check: {cause}" in printed
    assert re.search(r"instances \(components\) +passed +100% of \d+ large objects", printed)
    assert cause in (paths.trial_page("smoke") / "index.html").read_text()
