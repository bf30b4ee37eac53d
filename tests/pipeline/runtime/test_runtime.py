import subprocess
import sys

import pytest

from pipeline import paths
from pipeline.__main__ import main
from pipeline.errors import InputError
from pipeline.params.file import load
from pipeline.runtime import user_code
from pipeline.runtime.gpu_checks import require_gpus
from pipeline.runtime.torchrun import ProcessRank, this_process
from tests.conftest import PARAMS_TEXT
from tests.support.listed_gpu import pretend_gpu


@pytest.mark.parametrize(
    ("variables", "expected"),
    [
        (
            {"RANK": "3", "WORLD_SIZE": "6", "LOCAL_WORLD_SIZE": "2"},
            ProcessRank(rank=3, world_size=6, local_world_size=2),
        ),
        ({"WORLD_SIZE": "6"}, ProcessRank(rank=0, world_size=1, local_world_size=1)),  # not set by torchrun
    ],
)
def test_the_rank_is_read_from_the_variables_of_torchrun(variables, expected, monkeypatch):
    for name in ("RANK", "WORLD_SIZE", "LOCAL_WORLD_SIZE"):
        monkeypatch.delenv(name, raising=False)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    assert this_process() == expected


NO_KERNELS = "CUDA error: no kernel image is available for execution on the device\nCompile with `TORCH_USE_CUDA_DSA`"


@pytest.mark.parametrize(
    ("capability", "error", "advice"),
    [
        ((7, 0), NO_KERNELS, r"no kernels for Tesla \(compute capability 7.0\).*whl/cu126"),
        ((3, 7), NO_KERNELS, "no supported version of torch"),
        ((13, 0), NO_KERNELS, "a newer CUDA"),
        ((8, 0), "CUDA error: out of memory", "out of memory.*nvidia-smi"),
    ],
)
def test_a_gpu_that_cannot_compute_is_refused_with_advice(capability, error, advice, monkeypatch):
    pretend_gpu(monkeypatch, capability, error)
    with pytest.raises(InputError, match=advice):
        require_gpus(1)


@pytest.mark.parametrize(("error", "device"), [(NO_KERNELS, "cpu"), (None, "cuda")])
def test_new_chooses_only_a_gpu_that_can_compute(error, device, project, monkeypatch):
    paths.PARAMS.write_text(PARAMS_TEXT)
    pretend_gpu(monkeypatch, (7, 0), error)
    main(["new", "--like", "smoke", "--name", "mine"])
    assert load(paths.PARAMS).machine.device == device


IMPORTS_TORCH_LATE = """
import sys
from pipeline.runtime import determinism

with determinism.reproducible_torch("cpu", threads=3):
    assert "torch" not in sys.modules
    import torch

    assert torch.get_num_threads() == 3 and torch.are_deterministic_algorithms_enabled()
with determinism.reproducible_torch("cpu", threads=1):
    assert torch.get_num_threads() == 1
"""


@pytest.mark.slow
def test_torch_is_set_up_when_it_is_imported():
    subprocess.run([sys.executable, "-c", IMPORTS_TORCH_LATE], check=True)


def test_own_code_may_have_annotations_that_only_a_type_checker_knows(project):
    (file := project / "loss.py").write_text("def build(power: NotImported = 1):\n    return power\n")
    assert user_code.bind_build(file, options={"power": 2}, where="train.losses")() == 2
