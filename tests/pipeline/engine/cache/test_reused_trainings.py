"""Which training a run reuses with custom losses and `stop_at`, in the project that release 0.8.0 has stored."""

import shutil
from pathlib import Path

import pytest

import vid2vid
from flows import environment
from pipeline import params, paths
from pipeline.__main__ import main
from pipeline.engine.plan import plan
from pipeline.engine.stages import STAGES
from pipeline.engine.workers import worker
from pipeline.io.store import Store
from pipeline.params.file import load
from pipeline.project import create
from pipeline.runtime.progress import notice
from tests.conftest import IN_PROCESS, change_params
from tests.gpu_cases import run
from tests.support.stored_projects import BASE, as_released, open_copy  # noqa: F401

NOISE = {"file": "noise.py", "weight": 10.0}
OUTPUT = Path("data/base/train")
STEP = "pipeline.training.trainer.Trainer.step"


@pytest.fixture(autouse=True)
def base(project, monkeypatch):
    monkeypatch.setenv(environment.API_URL, "")
    open_copy(BASE)
    Path("noise.py").write_text(
        "import torch\ndef build(**options):\n    return lambda fake, *_: (fake * torch.rand_like(fake)).mean()\n"
    )
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    change(earlier_phases=[], steps=4, checkpoints={"every": 1, "keep": 4})
    notice.cache_clear()


@pytest.fixture
def repository(base):
    """Adds git and DVC, which `vid2vid run` needs."""
    paths.PARAMS.rename("stored.yaml")
    create.create_if_missing()
    Path("stored.yaml").replace(paths.PARAMS)


def change(**train):
    change_params(paths.PARAMS, {"datasets": {"base": {"train": train}}})


def weights(folder=OUTPUT / "networks"):
    return Path(folder, "generator.safetensors").read_bytes()


def first_job(stage="train"):
    return plan(STAGES[stage], "base", load(paths.PARAMS), Store(paths.store())).jobs[0]


def dry_run(capsys):
    capsys.readouterr()
    main(["run", "base", "--dry"])
    return " ".join(capsys.readouterr().out.split())


@pytest.mark.parametrize(
    ("settings", "error"),
    [
        ({"recompute": {"trian": 1}}, "recompute: unknown stage trian; did you mean train"),
        ({"train": {"losses": {"SSIM": NOISE}}}, "the name of a loss has only lowercase letters"),
        ({"train": {"losses": {"a": NOISE | {"options": {"since": "DATE"}}}}}, "since has .* write it in quotes"),
    ],
)
def test_a_wrong_setting_gets_a_sentence(settings, error):
    change_params(paths.PARAMS, {"datasets": {"base": settings}})
    paths.PARAMS.write_text(paths.PARAMS.read_text().replace('"DATE"', "DATE").replace("DATE", "2026-01-01"))
    with pytest.raises(SystemExit, match=error):
        main(["run", "base", "--dry"])


def test_empty_mappings_keep_the_key():
    key = first_job().key
    change_params(paths.PARAMS, {"datasets": {"base": {"recompute": None, "train": {"losses": None}}}})
    assert first_job().key == key
    change(losses={"a": NOISE | {"weight": 0.0, "options": None}})
    assert first_job().key == key


@pytest.mark.slow
def test_options_may_have_numbers_as_keys(repository):
    change(steps=1, losses={"a": NOISE | {"options": {"by_class": {"321": 2.0, "other": 1.0}}}})
    key = first_job().key
    paths.PARAMS.write_text(paths.PARAMS.read_text().replace('"321"', "321").replace("'321'", "321"))
    assert first_job().key != key
    main(["run", "base", "--stage", "train"])
    assert first_job().is_stored()


@pytest.mark.slow
def test_a_loss_that_is_edited_after_planning_is_not_used():
    change(losses={"a": NOISE})
    change_params(paths.PARAMS, {"datasets": {"base": {"tables": {"methods": ["vid2vid"], "seeds": [0, 1]}}}})
    run("base", "train")
    job = plan(STAGES["methods"], "base", load(paths.PARAMS), Store(paths.store())).jobs[-1]
    Path("noise.py").write_text(Path("noise.py").read_text().replace("mean", "sum"))
    assert worker.compute(job).problem == "noise.py was edited during the run: run again"
    assert not job.is_stored() and not job.store.unfinished()


@pytest.mark.slow
def test_a_random_loss_resumes_exactly_and_an_unused_one_changes_nothing(capsys):
    change(losses={"a": NOISE}, stop_at=2)
    run("base", "train")
    change(stop_at=None)
    run("base", "train")
    assert "continues after step 2" in capsys.readouterr().err
    resumed = weights()
    shutil.rmtree(paths.store())
    shutil.rmtree(OUTPUT)
    run("base", "train")
    assert weights() == resumed
    change(losses={"b": NOISE | {"weight": 0.0}})
    assert first_job().is_stored()


@pytest.mark.slow
def test_compile_and_tuning_are_not_in_the_key():
    key = first_job().key
    for value in (True, "auto"):
        change(compile=value)
        assert first_job().key == key
    assert first_job().context.tunes
    change_params(paths.PARAMS, {"machine": {"tuning": "off"}})
    assert first_job().key == key and not first_job().context.tunes


@pytest.mark.slow
@pytest.mark.parametrize("later_settings", [{}, {"log_every": 3}], ids=["the result", "the state of its phase"])
def test_a_training_whose_key_counts_compile_is_kept(later_settings, monkeypatch):
    present = params.Train.key_fields
    with monkeypatch.context() as stored:
        stored.setattr(params.Train, "key_fields", lambda p: present(p) | {"compile": True})
        run("base", "train")
    trained = weights()
    change(compile=True, **later_settings)
    monkeypatch.setattr(STEP, None)
    run("base", "train")
    assert weights() == trained


def test_a_result_whose_key_counts_an_unused_loss_is_kept(monkeypatch, capsys):
    change(losses={"a": NOISE, "b": NOISE | {"weight": 0.0}}, stop_at=2)
    present = params.Train.key_fields
    with monkeypatch.context() as older:
        older.setattr(
            params.Train, "key_fields", lambda p: present(p) | p.model_dump(include={"losses"}, exclude_defaults=True)
        )
        run("base", "train")
    assert first_job().is_stored()
    change(stop_at=None)
    assert "after step 2 of 4" in dry_run(capsys)


@pytest.mark.slow
@pytest.mark.parametrize("is_pulled", [False, True])
def test_stop_at_takes_the_checkpoint_of_a_later_stop(is_pulled, monkeypatch, capsys):
    change(stop_at=3)
    run("base", "train")
    expected = weights(paths.checkpoint(OUTPUT, 2))
    if is_pulled:
        shutil.rmtree(paths.store())
        paths.DVC_LOCK.unlink()  # it describes the stored model, not this one
    else:
        main(["store", "prune"])
        shutil.rmtree(Store(paths.store()).phases)
    copy = shutil.copytree(paths.checkpoint(OUTPUT, 1), paths.checkpoints(OUTPUT) / "0000001 copy")
    assert vid2vid.load(copy).folder.step is None
    shutil.rmtree(copy)
    change(stop_at=2)
    assert "stop_at takes the saved step 2" in dry_run(capsys)
    if not is_pulled:
        shutil.rmtree(OUTPUT)  # as DVC does before a stage
    monkeypatch.setattr(STEP, None)
    run("base", "train")
    assert weights() == expected


@pytest.mark.slow
def test_the_last_step_is_not_confused_with_the_best(monkeypatch, capsys):
    losses = iter([1.0, 2.0])
    monkeypatch.setattr("pipeline.training.validation.Validation.run", lambda _: {"reconstruction": next(losses)})
    change(stop_at=4, validation={"every": 2, "clips": 1, "frames": 2, "measure": "reconstruction", "take": "best"})
    run("base", "train")
    assert "the result is the model of step 2" in "".join(capsys.readouterr())
    assert weights() == weights(paths.checkpoint(OUTPUT, 2))
    main(["export", "base@4", "last"])
    assert "set train.validation.take to last" in capsys.readouterr().err
    for take in ("best", "last"):
        change(validation={"take": take})
        model = vid2vid.load("base@4")
        assert weights(model.folder.networks) == weights(paths.checkpoint(OUTPUT, 4)) != weights()


@pytest.mark.slow
def test_a_run_takes_the_checkpoint_of_a_pulled_model(repository, capfd):
    change(stop_at=3)
    main(["run", "base", "--stage", "train"])
    expected = weights(paths.checkpoint(OUTPUT, 2))
    shutil.rmtree(paths.store())
    change(stop_at=2)
    main(["run", "base", "--stage", "train"])
    assert "takes the checkpoint of step 2" in "".join(capfd.readouterr())
    assert weights() == expected
