"""Exported steps make the frames that `generate` makes with PyTorch."""

import copy
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
import torch

from pipeline.inference.appearances import appearance_tables
from pipeline.inference.examples import ExampleMaps
from pipeline.inference.onnx import export
from pipeline.inference.onnx.run_model import Model
from pipeline.inference.onnx.step_module import StepByStep, StepModule
from tests.conftest import REPOSITORY
from tests.support.onnx_models import FRAMES, Trained


@pytest.mark.slow
@pytest.mark.parametrize(
    ("has", "changed"),
    [
        ({"labels"}, {}),
        ({"labels", "canny"}, {"norm": "batch", "skips_empty_past": False, "architecture": "unet"}),
        ({"face"}, {"foreground": False, "mask": "binary"}),
        ({"points"}, {"foreground": True, "blend": "paper"}),
        ({"iuv"}, {"each_alone": True, "foreground": True}),
    ],
    ids=["labels", "labels and edges", "face", "pose", "single frames"],
)
def test_a_step_makes_the_same_frames_as_the_generator(tmp_path, has, changed):
    trained = Trained(tmp_path, has, **changed)
    model = StepByStep(trained.generator, {})
    made = [model.frame(**{name: values[t] for name, values in trained.maps.items()}) for t in range(FRAMES)]
    np.testing.assert_array_equal(np.stack(made), trained.frames())


SLOW = pytest.mark.slow  # an export takes half a minute


MOTIONS = {
    "learned flow": {"norm": "paper", "scales": 2, "flow_from_maps": False},
    "computed motion": {"norm": "instance", "scales": 1, "flow_from_maps": True, "computed_motion": True},
}


@pytest.fixture(scope="module", params=[pytest.param(name, marks=SLOW) for name in MOTIONS])
def exported(tmp_path_factory, request) -> tuple[Path, Trained]:
    root = tmp_path_factory.mktemp("exported")
    trained = Trained(root, {"labels"}, **MOTIONS[request.param])
    export.write(trained.generator, ExampleMaps(trained.maps), root / "onnx", {"name": "street"})
    return root / "onnx", trained


def test_onnx_runtime_makes_the_frames_of_pytorch(exported):
    """Random weights amplify rounding errors: with trained ones, the largest difference is below 1e-5.

    Each step gets the state of PyTorch's last one, because a video amplifies the errors further.
    """
    folder, trained = exported
    generator = copy.copy(trained.generator)
    # In the other order of memory, PyTorch's own sums are less exact.
    generator.network = copy.deepcopy(generator.network).to(memory_format=torch.contiguous_format)
    model, state = Model(folder), {}
    with torch.inference_mode():
        for t in range(FRAMES):
            maps = {name: values[t] for name, values in trained.maps.items()}
            step = StepModule(generator, first=not state)
            inputs = [torch.from_numpy({**maps, **state}[name]) for name in step.inputs()]
            after = [value.numpy() for value in step(*inputs)[1:]]
            model.frame(**maps)
            assert largest_difference([model.state[name] for name in step.state()], after) < 5e-5
            state = model.state = dict(zip(step.state(), after, strict=True))


def largest_difference(some: list[np.ndarray], others: list[np.ndarray]) -> float:
    return max(float(np.abs(one.astype(float) - other).max()) for one, other in zip(some, others, strict=True))


def test_the_script_in_the_folder_makes_the_example(exported, tmp_path):
    folder, trained = exported
    subprocess.run([sys.executable, folder / "run_model.py"], cwd=tmp_path, check=True)
    # bicubic sampling amplifies rounding errors of random weights
    allowed = 2 if trained.generator.network.scales[0].flow_from_maps else 1
    assert np.abs(np.load(tmp_path / "example.npy").astype(int) - trained.frames()).max() <= allowed


def test_no_file_names_a_folder_of_this_machine(exported):
    folders = [str(folder).encode() for folder in (REPOSITORY, exported[0].parent, Path(torch.__file__).parent)]
    assert [file.name for file in exported[0].iterdir() if any(map(file.read_bytes().__contains__, folders))] == []


def test_looks_give_things_their_appearance(tmp_path):
    """Cars have one of two appearances."""
    trained = Trained(tmp_path, {"labels"}, looks=True)
    step = StepModule(trained.generator, first=True)
    given = {name: torch.from_numpy(values[0]) for name, values in trained.maps.items()}
    tables = torch.from_numpy(appearance_tables(trained.generator.mixtures, trained.generator.kind.num_labels, 6))
    with torch.inference_mode():
        made = [step(*({**given, "looks": table}[name] for name in step.inputs()))[0] for table in tables]
    car = trained.maps["instance"][0] > 0
    assert len({frame[car].numpy().tobytes() for frame in made}) == 2
    assert set(trained.generator.mixtures) == {"8"}
