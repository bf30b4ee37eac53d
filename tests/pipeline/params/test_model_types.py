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
from tests.support.stored_projects import BASE, EDIT, PORTRAIT, unpacked


@pytest.mark.parametrize(("stored", "task"), [(BASE, "maps"), (PORTRAIT, "portrait"), (EDIT, "edit")], ids=str)
def test_settings_and_stored_model_have_the_same_task(monkeypatch, stored, task):
    monkeypatch.chdir(stored.folder)
    assert load(stored.folder / "params.yaml").entry(stored.name).model_type == task
    assert ModelFolder.find(stored.name).model_type() == task


@pytest.mark.parametrize(("folder", "task"), [("0.2.0/exported_edit", "edit"), ("0.4.0/exported_person", "cut_out")])
def test_exported_model_has_its_task(folder, task):
    assert ModelFolder("mine", unpacked("exports") / folder, None).model_type() == task
    assert vid2vid.load(unpacked("exports") / folder).task == task


def test_refusal_names_the_model():
    assert REFUSALS.keys() == set(get_args(ModelType))
    require_ability("portrait", "play", "anna")
    with pytest.raises(InputError, match="anna is a portrait, which has no ONNX form"):
        require_ability("portrait", "onnx", "anna")


@pytest.mark.slow
def test_the_stage_synthesize_leaves_torch_to_the_model():
    program = "import sys, pipeline.inference.synthesize; assert 'torch' not in sys.modules"
    subprocess.run([sys.executable, "-c", program], cwd=REPOSITORY, check=True)
