import subprocess
import sys
from typing import get_args

import pytest

import vid2vid
from pipeline.errors import InputError
from pipeline.inference.folder import ModelFolder
from pipeline.params.file import load
from pipeline.params.model_types import REFUSALS, ModelType, require_ability
from tests.conftest import REPOSITORY

STORED = REPOSITORY / "tests/releases/0.2.0"


@pytest.mark.parametrize(
    ("dataset", "task"), [("edges", "maps"), ("person", "cut_out"), ("portrait", "portrait"), ("edit", "edit")]
)
def test_settings_and_stored_model_have_the_same_task(monkeypatch, dataset, task):
    monkeypatch.chdir(STORED)
    assert load(STORED / "params.yaml").entry(dataset).model_type == task
    assert ModelFolder.find(dataset).model_type() == task


def test_exported_model_has_its_task():
    assert ModelFolder("mine", STORED / "exported_edit", None).model_type() == "edit"
    assert vid2vid.load(STORED / "exported_edit").task == "edit"


def test_refusal_names_the_model():
    assert REFUSALS.keys() == set(get_args(ModelType))
    require_ability("portrait", "play", "anna")
    with pytest.raises(InputError, match="anna is a portrait, which has no ONNX form"):
        require_ability("portrait", "onnx", "anna")


@pytest.mark.slow
def test_the_stage_synthesize_leaves_torch_to_the_model():
    program = "import sys, pipeline.inference.synthesize; assert 'torch' not in sys.modules"
    subprocess.run([sys.executable, "-c", program], cwd=REPOSITORY, check=True)
