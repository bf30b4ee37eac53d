"""Each stage function, also those of the applications, fits the declaration of its stage."""

import inspect
from typing import get_args, get_type_hints

import pytest

from pipeline import applications
from pipeline.context import StageContext, TrainingContext
from pipeline.engine.job_kinds import job_kind
from pipeline.engine.stages import STAGES
from pipeline.runtime import fingerprint

CASES = [(None, name) for name in STAGES]
CASES += [(application, name) for application, hooks in applications.HOOKS.items() for name in hooks if name in STAGES]


@pytest.mark.parametrize(("application", "name"), CASES)
def test_a_function_takes_what_its_stage_declares(application, name):
    stage = STAGES[name].for_application(application)
    function = stage.load()
    declared = [*stage.inputs, *stage.settings, *stage.needs, *job_kind(stage).item, "context"]
    signature, types = inspect.signature(function), get_type_hints(function)
    signature.bind(**dict.fromkeys(declared))
    assert signature.parameters.keys() & STAGES.keys() <= set(stage.inputs)  # none is hidden by a default
    expected = {**stage.settings, "context": TrainingContext if stage.has_checkpoints else StageContext}
    for argument in expected.keys() & types.keys():
        assert issubclass(expected[argument], get_args(types[argument]) or types[argument]), argument
    source = inspect.getsource(function)
    assert stage.uses_device or "context.device" not in source
    assert stage.has_clip_subjobs or "context.for_clips" not in source


def test_the_context_imports_neither_torch_nor_the_engine():
    modules = fingerprint.reached_modules("pipeline.context")
    assert not fingerprint.library_versions(modules) and not any(".engine" in module for module in modules)
