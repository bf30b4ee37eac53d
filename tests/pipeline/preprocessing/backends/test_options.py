"""Checks of the options in params.yaml."""

import pytest

from pipeline import params
from pipeline.errors import InputError
from pipeline.preprocessing import backends

RAFT = {"model": "raft_small", "weights": "raft.pth"}


def section(backend: str, options: dict[str, object]) -> params.OpticalFlow:
    return params.OpticalFlow(backend=backend, options=options, strides=[1], scale=1.0)


@pytest.mark.parametrize(
    ("backend", "options", "sentence"),
    [
        ("dis", {}, r"optical_flow.backend is 'dis': there are given, opencv_dis, ptlflow, torchvision_raft"),
        (
            "opencv_dis",
            {"preset": "slow"},
            r"optical_flow.options.preset is 'slow': input should be 'ultrafast', 'fast' or 'medium'",
        ),
        ("opencv_dis", {"preset": "fast", "speed": 1}, r"optical_flow.options.speed: unknown parameter"),
        ("ptlflow", {"model": "flownet2"}, r"optical_flow.options.weights is missing"),
        (
            "torchvision_raft",
            {**RAFT, "updates": 0},
            r"optical_flow.options.updates is 0: input should be greater than 0",
        ),
        (
            "torchvision_raft",
            {**RAFT, "updates": "3"},
            r"optical_flow.options.updates is '3': input should be a valid integer",
        ),
    ],
)
def test_wrong_options_are_refused(backend, options, sentence):
    with pytest.raises(InputError, match=sentence):
        backends.check_options(section(backend, options))


def test_missing_libraries_are_listed_with_installation_instructions(monkeypatch):
    missing = ("pyopenpose", "ptlflow")
    monkeypatch.setattr(
        "pipeline.runtime.fingerprint._version", lambda name: "not installed" if name in missing else "1"
    )
    p = params.Pose(backend="openpose", options={}, people=1, batch_size=1, carry=0, missing="cut")
    assert backends.missing_libraries(p) == ["pyopenpose: see docs/reference/backends.md"]
    flow = params.OpticalFlow.model_construct(backend="ptlflow")
    assert backends.missing_libraries(flow) == ["ptlflow: see docs/reference/backends.md"]
