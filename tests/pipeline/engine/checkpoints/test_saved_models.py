"""NAME@STEP and `train.stop_at`, with the fine-tuning that release 0.8.0 has stopped at step 8 of 22."""

import gc
import json
import shutil
import sys
from pathlib import Path

import numpy as np
import pytest
from safetensors.numpy import load_file

import vid2vid
from pipeline import paths
from pipeline.__main__ import main
from pipeline.errors import InputError
from pipeline.params.file import load
from pipeline.runtime.progress import notice
from tests.conftest import IN_PROCESS, change_params
from tests.gpu_cases import run
from tests.support.dry_runs import dry  # noqa: F401
from tests.support.stored_projects import TUNED, as_released, open_unfinished  # noqa: F401
from tests.support.training_runs import call_in_step, files

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def stopped(project):
    open_unfinished(TUNED)
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    notice.cache_clear()


def change(**train):
    change_params(paths.PARAMS, {"datasets": {"tuned": {"train": train}}})


def weights(folder):
    return Path(folder, "generator.safetensors").read_bytes()


def test_describe_lists_states_and_checkpoints(capsys):
    main(["describe", "tuned"])
    assert capsys.readouterr().out.endswith("--model: tuned@2 tuned@6 tuned@8\ntuned@latest is step 8.\n")
    with pytest.raises(InputError, match="tuned@7 is not saved: choose from tuned@latest, tuned@2, tuned@6, tuned@8"):
        vid2vid.load("tuned@7")


def test_the_latest_state_has_the_weights_of_its_checkpoint_and_leaves_no_file():
    before = files(paths.store())
    model = vid2vid.load("tuned@latest")
    (checkpoint,) = paths.store().glob("work/*/networks/checkpoints/0000008")
    assert weights(model.folder.networks) == weights(checkpoint)
    assert np.shape(list(model.translate("footage/film/plain.mp4"))) == (28, 32, 64, 3)
    del model
    gc.collect()
    assert files(paths.store()) == before


def test_an_exported_step_takes_a_video_and_has_no_scores_of_another_model():
    shutil.copytree(paths.stage("base", "evaluate"), paths.stage("tuned", "evaluate"))
    main(["export", "tuned@6", "early"])
    main(["synthesize", "--model", "early", "--video", "footage/film/plain.mp4", "--out", "a.mp4"])
    assert len(vid2vid.read_video("a.mp4")) == 28 and json.loads(Path("early/generator.json").read_text())["step"] == 6
    assert "PSNR" in Path("exported/README.md").read_text() and "PSNR" not in Path("early/README.md").read_text()


@pytest.mark.parametrize(
    ("changes", "work"),
    [
        ({}, "resumes after step 8 of 22"),
        ({"steps": 40}, "resumes after step 8 of 42"),
        ({"checkpoints": {"keep": 5}}, "resumes after step 8 of 22"),
        ({"steps": 8}, "resumes after step 2 of 10"),
        ({"stop_at": 8}, "stop_at takes the saved step 8"),
        ({"stop_at": 6}, "stop_at takes the saved step 6"),
        ({"stop_at": 7}, "resumes after step 2 of 7"),
    ],
    ids=str,
)
def test_a_dry_run_says_where_the_training_goes_on(dry, changes, work):  # noqa: F811
    change(**changes)
    assert dry("tuned", "train")["train"][0] == work


def test_a_dry_run_says_how_many_steps_are_lost(capsys):
    change(steps=8)
    main(["run", "tuned", "--dry"])
    assert "because its steps is 8, and was 20. 6 steps of an earlier training" in capsys.readouterr().out


def test_stop_at_stays_out_of_the_key_of_pix2pix_hd():
    change(stop_at=8, initial_channels="by_name")
    stopped, whole = (load(folder / paths.PARAMS).entry("tuned") for folder in (Path(), TUNED.folder))
    image_keys = [entry.train_image_generator.apply_to(entry.train).key_fields() for entry in (stopped, whole)]
    assert image_keys[0] == image_keys[1]


def test_it_ends_at_a_checkpoint_and_then_goes_on_at_its_step(monkeypatch, capsys):
    (checkpoint,) = paths.store().glob("work/*/networks/checkpoints/0000006")
    change(stop_at=6)
    with monkeypatch.context() as patched:
        patched.setattr("pipeline.training.trainer.Trainer.step", None)
        run("tuned", "train", "train_image_generator", "synthesize", "evaluate", "report")
    assert weights("data/tuned/train/networks") == weights(checkpoint)
    assert "the model of step 6 of 22" in Path("reports/tuned/index.html").read_text()
    assert vid2vid.load("tuned@latest").folder.step == 8

    change(stop_at=None, steps=14)
    call_in_step(8, sys.exit, monkeypatch)
    capsys.readouterr()
    run("tuned", "train")
    printed = capsys.readouterr().err
    assert "continues after step 8 of 16" in printed and "not equal" not in printed

    shutil.rmtree(paths.store())  # as in a clone that has pulled the model
    main(
        [
            "synthesize",
            "--model",
            "data/tuned/train/networks/checkpoints/0000014",
            "--clip",
            "plain_000020",
            "--out",
            "a.mp4",
        ]
    )
    expected = load_file("data/tuned/train/networks/checkpoints/0000014/generator.safetensors")
    monkeypatch.setattr("pipeline.training.trainer.Trainer.step", None)
    change(stop_at=14)
    run("tuned", "train")
    np.testing.assert_equal(load_file("data/tuned/train/networks/generator.safetensors"), expected)


def test_a_training_from_its_own_output_is_refused_and_its_model_stays():
    change_params(paths.PARAMS, {"datasets": {"base": {"train": {"initial_weights": "data/base/train/networks"}}}})
    with pytest.raises(SystemExit, match="export data/base/train/networks base-start`, and set .* to base-start"):
        main(["run", "base", "--dry"])
    main(["export", "data/base/train/networks", "base-start"])
    change_params(paths.PARAMS, {"datasets": {"base": {"train": {"initial_weights": "base-start"}}}})
    main(["run", "base", "--dry"])


@pytest.mark.parametrize("command", ["run tuned --dry", "check tuned"])
def test_initial_weights_that_cannot_fit_are_refused_before_a_run(command):
    change(generator={"width": 8})
    with pytest.raises(SystemExit, match=r"tuned.train.initial_weights: .* does not fit train.generator"):
        main(command.split())
