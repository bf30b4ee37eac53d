import pytest

from pipeline.errors import InputError
from pipeline.evaluation.report.comparison import ComparedMethod
from pipeline.evaluation.report.gate import WORSE, Gate

GROUPS = {"clip": "group"}


def method(label, key, value, frames=8, **fields):
    rows = [{"clip": "clip", "method": "vid2vid", "frames": frames}]
    scores = {"vid2vid": {key: value}, "clips": rows, "test": {"given_frames": 0, "clips": 1}}
    return ComparedMethod(label, lambda clip: None, scores, **fields)


@pytest.mark.parametrize(
    ("option", "values", "status", "verdict"),
    [
        ("resnet_distance", [0.51, 0.5], 0, "worse than m1 by 0.01 in ResNet distance (0.51 against 0.5), within"),
        ("resnet_distance", [0.52, 0.6, 0.5], WORSE, "m0 is worse than m2 by 0.02"),
        ("PSNR:0.5", [20.0, 21.0], WORSE, "worse than m1 by 1 in PSNR"),
        ("psnr:0", [22.0, 21.0], 0, "better than m1 by 1"),
        ("sharpness", [1.5, 0.75], WORSE, "by 0.25"),
        ("psnr:0", [20.0, 20.0], 0, "as good as m1"),
    ],
)
def test_the_first_method_is_compared_with_the_best_other(option, values, status, verdict):
    gate = Gate.parse(option)
    methods = [method(f"m{n}", gate.metric.key, value) for n, value in enumerate(values)]
    baseline = method(
        "baseline", gate.metric.key, {"psnr": 99, "sharpness": 1}.get(gate.metric.key, 0), is_baseline=True
    )
    result, sentence = gate.judge([*methods, baseline], GROUPS)
    assert result == status and verdict in sentence


@pytest.mark.parametrize("option", ["mine", "psnr:", "psnr:-1", "psnr:nan", "psnr:0,1", ""])
def test_a_wrong_option_is_refused(option):
    with pytest.raises(InputError, match=r"--fail-if-worse .*(name a score|the margin must)"):
        Gate.parse(option)


@pytest.mark.parametrize(
    ("other", "problem"),
    [
        (method("b", "psnr", 1.0, frames=7), "same test clips"),
        (method("b", "psnr", 1.0, labels_hash="other"), "same test clips and labels"),
        (method("b", "psnr", 1.0, scored_with={"evaluate.pairs": 2}), "the same scoring"),
        (method("b", "psnr", 1.0, is_cropped=True), "b is not ranked"),
        (method("b", "psnr", None), "b has no PSNR"),
    ],
)
def test_scores_that_cannot_be_compared_pass_no_gate(other, problem):
    with pytest.raises(InputError, match=problem):
        Gate.parse("psnr").judge([method("a", "psnr", 2.0, labels_hash="own"), other], GROUPS)
