"""Which models the tables train, and how their videos begin."""

from unittest import mock

import numpy as np
import pandas as pd
import pytest

import vid2vid
from flows import driver
from models.image_generator import GlobalImageGenerator
from pipeline import paths
from pipeline.commands import pretrained
from pipeline.engine import raw_scan, runner
from pipeline.engine.targets import Target, with_upstream
from pipeline.errors import InputError
from pipeline.inference.generator import TrainedGenerator
from pipeline.io import arrays
from pipeline.maps.conditions.maps import Maps
from pipeline.params.file import load
from pipeline.project import new_dataset
from pipeline.training import train
from tests.conftest import IN_PROCESS, PARAMS_TEXT, change_params
from tests.support.settings import changed

CLIP = "test-0000_000000"
WITH_FIRST_FRAMES = {
    "segmentation_model": {"architecture": None},
    "segmentation": {"backend": "given"},
    "train": {"start_from_nothing": 0.0, "earlier_phases": [], "steps": 1, "seed": 5},
    "train_image_generator": {"enabled": True, "generator": {"width": 4, "downsamplings": 2}, "steps": 1},
    "synthesize": {"first_frame": "image_generator"},
    "tables": {"methods": ["vid2vid", "pix2pix_hd", "covst", "no_warping"]},
}


def change(settings):
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"mine": settings}})


def trainings_up_to(*stages):
    """Runs the stages, and returns the names of the trainings."""
    raw_scan.scan("mine")
    with mock.patch.object(train, "run", wraps=train.run) as trained:
        for target in with_upstream([Target(stage, "mine") for stage in stages], load(paths.PARAMS)):
            assert not runner.run(*target).failed
    return [call.kwargs["context"].title for call in trained.call_args_list]


def video(stage, method=""):
    return arrays.reading(paths.stage("mine", stage) / method / CLIP / "frames.zip")


@pytest.fixture
def mine(project):
    paths.PARAMS.write_text(PARAMS_TEXT)
    new_dataset.run("mine", None, "smoke", weights_from="mine")
    change(WITH_FIRST_FRAMES)


@pytest.mark.slow
def test_vid2vid_is_trained_once_and_no_method_gets_a_real_frame(mine):
    trained = trainings_up_to("methods", "synthesize")
    assert trained == ["train", "train_image_generator", "pix2pix_hd", "covst", "no_warping"]
    synthesized = video("synthesize")["rgb"][:]
    np.testing.assert_array_equal(video("methods", "vid2vid-5")["rgb"][:], synthesized)
    np.testing.assert_array_equal(video("methods", "no_warping-5")["rgb"][:2], synthesized[:2])
    for method in WITH_FIRST_FRAMES["tables"]["methods"]:
        assert video("methods", f"{method}-5").attributes["given_frames"] == 0
    pix2pix_hd = paths.stage("mine", "methods") / "pix2pix_hd-5"
    assert type(TrainedGenerator(paths.networks(pix2pix_hd), "cpu").network.network) is GlobalImageGenerator
    losses = pd.read_csv(paths.losses(pix2pix_hd)).iloc[0]
    published = losses["image_gan"] + 10 * losses["image_feature_matching"] + 10 * losses["perceptual"]
    assert losses["generator_total"] == pytest.approx(published, rel=1e-4)

    change({"train_image_generator": {"steps": 2}})
    assert list(driver.dry_run([Target("methods", "mine")])[-1].missing) == ["vid2vid-5", "no_warping-5"]
    with pytest.raises(InputError, match="train_image_generator@mine, which is not up to date"):
        runner.run("methods", "mine")


@pytest.mark.slow
def test_the_model_and_its_export_begin_as_the_stage_does(mine, project):
    trainings_up_to("synthesize")
    maps, expected = Maps.of_clip("mine", CLIP).read(range(8)), video("synthesize")["rgb"][:]
    np.testing.assert_array_equal(list(vid2vid.load("mine").generate(maps)), expected)
    pretrained.export("mine", project / "exported")
    in_float16 = np.stack(list(vid2vid.load(project / "exported").generate(maps)))
    assert np.abs(in_float16.astype(int) - expected).max() <= 2


@pytest.mark.parametrize(("seeds", "expected"), [([1], [8]), ([1, 2], [8, 2]), ([7, 8], [8, 7])])
def test_the_first_seed_is_that_of_the_training(seeds, expected):
    settings = {"datasets.smoke.tables": {"seeds": seeds}, "datasets.smoke.train.seed": 8}
    assert changed(settings).entry("smoke").tables.seeds == expected


def test_a_model_that_began_with_other_weights_is_not_compared():
    all_params = changed({})
    assert all_params.entry("smoke").models_for("vid2vid", 0) == ["train"]
    assert all_params.entry("sample-street").models_for("vid2vid", 0) == []
