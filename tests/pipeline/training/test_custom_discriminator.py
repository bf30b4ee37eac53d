"""A discriminator that is a file of the project."""

import runpy

import pandas as pd
import pytest
import torch

from pipeline import paths
from pipeline.errors import InputError
from pipeline.training import discriminator_check, phase_tuning
from tests.conftest import REPOSITORY
from tests.support.documents import custom_code
from tests.support.tiny_trainings import section, terms, weights
from tests.support.training_ranks import train_alone, train_in_two
from tests.support.training_runs import call_in_step

EXAMPLE = REPOSITORY / "examples/discriminators/r1_diffaugment.py"
WITH_EXAMPLE = {"custom_discriminator": {"file": str(EXAMPLE), "options": {"width": 4}}}
MANUAL = custom_code("def penalty")


def written(tmp_path, code=MANUAL, **settings):
    (tmp_path / "mine.py").write_text(code)
    return {"custom_discriminator": {"file": str(tmp_path / "mine.py"), **settings}}


def test_the_penalty_of_the_example_is_r1():
    frames = torch.rand(2, 3, 3, 8, 8, requires_grad=True)
    scores = 5 * frames.flatten(0, 1)[:, :1, :1, :1]  # one value of each frame has the gradient 5
    assert runpy.run_path(EXAMPLE)["build"](1).penalty(scores, frames).item() == 5**2 / 2


@pytest.mark.slow
def test_it_trains_beside_the_built_in_ones_and_resumes_exactly(folder, monkeypatch):
    plain, whole = folder.train("without custom"), folder.train("with custom", **WITH_EXAMPLE)
    assert terms(whole) - terms(plain) == {"custom_gan", "custom_real", "custom_fake", "custom_penalty"}
    assert weights(whole).keys() == weights(plain).keys()
    assert not all(torch.equal(weight, weights(plain)[name]) for name, weight in weights(whole).items())
    silent = {"custom_discriminator": WITH_EXAMPLE["custom_discriminator"] | {"weight": 0}}
    torch.testing.assert_close(weights(folder.train("silent custom", **silent)), weights(plain), rtol=0, atol=0)

    with monkeypatch.context() as patch, pytest.raises(ZeroDivisionError):
        call_in_step(4, lambda: 1 / 0, patch)
        folder.train("resumed custom", **WITH_EXAMPLE)
    torch.testing.assert_close(weights(folder.train("resumed custom", **WITH_EXAMPLE)), weights(whole), rtol=0, atol=0)


@pytest.mark.slow
def test_it_replaces_the_built_in_ones_and_is_averaged_over_processes(folder, tmp_path):
    alone = written(tmp_path, alone=True)
    one, two = (train(folder, f"custom {train.__name__}", **alone) for train in (train_alone, train_in_two))
    assert not any(name.startswith(("image_", "video_")) for name in terms(one))
    pd.testing.assert_frame_equal(*(pd.read_csv(paths.losses(out)) for out in (one, two)), rtol=1e-5, atol=1e-8)


@pytest.mark.slow
def test_it_also_judges_the_refiner(folder, tmp_path):
    refiner = {"coarse_side": 16, "crop": 16, "width": 4, "single_frame_steps": 0, "steps": 2, "discriminators": True}
    settings = written(tmp_path) | {"refiner": refiner, "discriminators": False, "steps": 2}
    assert discriminator_check.rehearse(section(**settings), folder.kind, (48, 32), "cpu")[0].endswith("random frames")
    losses = pd.read_csv(paths.losses(folder.train("custom refiner", **settings)))
    assert losses["custom_real"].notna().tolist() == [False, True]


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ("return self.body(", "return 3 or self.body(", "forward must return scores, or a list of them, not a value"),
        ("flatten(0, 1))", "flatten(0, 1)).detach()", "has no gradient"),
        ("frames, maps, flow], dim=2", "frames, maps], dim=2", r"mine.py, line \d+: RuntimeError"),
        (".mean()\n", "\n", "penalty must return a tensor with one number"),
        (
            "        return self.body(",
            "        self.n = getattr(self, 'n', 0) + 1\n        return self.n * self.body(",
            "resuming changes",
        ),
    ],
)
@pytest.mark.slow
def test_the_rehearsal_names_a_fault(folder, tmp_path, old, new, problem):
    assert old in MANUAL
    with pytest.raises(InputError, match=problem):
        discriminator_check.rehearse(
            section(**written(tmp_path, MANUAL.replace(old, new))), folder.kind, (48, 32), "cpu"
        )


def test_only_phases_without_it_are_replayed():
    p = section(**WITH_EXAMPLE, earlier_phases=[{"discriminators": False}])
    assert [phase_tuning.allowed_tuning(p, phase, 1).replayed for phase in range(2)] == [True, False]


def test_an_edit_of_it_changes_the_hashes_of_the_training(tmp_path):
    before = section(**written(tmp_path)).own_hashes()
    assert section(**written(tmp_path, f"{MANUAL}# edited")).own_hashes() != before


def test_an_example_that_the_project_lacks_is_named_where_it_is_installed(project):
    p = section(custom_discriminator={"file": "examples/discriminators/r1_diffaugment.py"})
    with pytest.raises(InputError, match=f"cp -r {REPOSITORY}/examples ."):
        p.own_hashes()


@pytest.mark.slow
def test_a_loss_that_trains_a_network_is_refused(folder, tmp_path):
    (tmp_path / "loss.py").write_text(
        "import torch\n"
        "def build():\n"
        "    optimizer = torch.optim.SGD(torch.nn.Linear(1, 1).parameters())\n"
        "    return lambda fake, *_: optimizer.step() or fake.mean()\n"
    )
    with pytest.raises(InputError, match="make it a train.custom_discriminator"):
        folder.train("training loss", losses={"gan": {"file": str(tmp_path / "loss.py"), "weight": 1}})
