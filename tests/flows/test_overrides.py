"""An experiment fails if an override changes nothing in use."""

import re
from pathlib import Path

import pytest

from flows import overrides
from pipeline import paths
from pipeline.errors import InputError
from pipeline.params import yaml_file
from pipeline.params.file import load
from pipeline.project import create
from tests.conftest import IN_PROCESS, REPOSITORY, change_params
from tests.support.teams import sh

pytestmark = pytest.mark.slow

SMOKE = yaml_file.read(REPOSITORY / paths.PARAMS)["datasets"]["smoke"]
COMMIT = "git config user.name a", "git config user.email a@localhost", "git add -A", "git commit -qm settings"


@pytest.fixture(autouse=True)
def smoke(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    create.create_if_missing()
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"smoke": SMOKE}})
    sh(Path(), *COMMIT)


def override(setting: str, value: object) -> None:
    """Does what `dvc exp run -S` and its stage `scan` do, and takes the override back."""
    change = value
    for name in reversed(setting.split(".")):
        change = {name: change}
    change_params(paths.PARAMS, change)
    try:
        overrides.require_effect("HEAD", ["dvc", "exp", "run", "-S", f"++{setting}={value}"])
    finally:
        sh(Path(), "git checkout -q params.yaml")


def test_an_override_without_effect_names_the_setting_that_counts():
    override("datasets.smoke.train.steps", 5)
    override("train.seed", 1)
    override("train.save_every", yaml_file.read(paths.PARAMS)["train"]["save_every"])
    override("datasets.smoke.train.learning_rate_scale", 1.0)
    override("machine.workers", 3)
    change_params(paths.PARAMS, {"train": {"steps": 7}})  # an uncommitted edit is no override
    override("train.seed", 1)
    with pytest.raises(InputError, match=r"does not use pose, see datasets\.smoke\.pose\.backend"):
        override("pose.carry", 7)

    pairs = {
        "segmentation": {"backend": None},
        "instances": {"backend": None},
        "extra_maps": {"low": {"backend": "low.py"}},
    }
    pairs |= {"train": {"refiner": {"coarse_side": None, "crop": 32}}, "synthesize": {"first_frame": "itself"}}
    change_params(paths.PARAMS, {"datasets": {"smoke": pairs | {"train_image_generator": {"enabled": False}}}})
    assert load(paths.PARAMS).entry("smoke").train.generator_steps == 0
    sh(Path(), *COMMIT)
    override("datasets.smoke.train.refiner.steps", 5)
    with pytest.raises(InputError, match=r"only a refiner, so change datasets\.smoke\.train\.refiner\.steps"):
        override("datasets.smoke.train.steps", 500)


def test_dvc_fails_for_a_default_that_only_another_dataset_uses_and_for_an_anchor():
    text = re.sub(r"(?m)^  smoke:$", "  smoke: &smoke", paths.PARAMS.read_text())
    others = "  other: {<<: *smoke, clips: {}}\n"
    paths.PARAMS.write_text(re.sub(r"(?ms)^datasets:\n.*?^(?=\w)", lambda entries: entries[0] + others, text))
    sh(Path(), *COMMIT)
    printed = sh(Path(), "! dvc exp run --temp -S clips.width=48 clips@smoke")
    assert "the override of clips.width has no effect: datasets.smoke.clips.width overrules it" in printed
    printed = sh(Path(), "! dvc exp run -S datasets.smoke.train.steps=5 train@smoke")
    assert "the override of datasets.smoke.train.steps has no effect. DVC cannot change a section" in printed
