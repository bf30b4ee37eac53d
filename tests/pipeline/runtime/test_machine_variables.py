import pytest

from pipeline import params, paths
from pipeline.__main__ import main
from pipeline.params.file import load, parse
from pipeline.project import machine
from tests.support.stored_projects import BASE, as_released, open_copy  # noqa: F401


@pytest.fixture
def override(project, monkeypatch):
    def set_variables(**settings):
        for name, value in settings.items():
            monkeypatch.setenv(f"V2V_MACHINE_{name.upper()}", "null" if value is None else str(value))

    open_copy(BASE)
    return set_variables


def test_every_setting_is_overridden_after_the_file_is_cached(override):
    written = load(paths.PARAMS).machine
    other = params.Machine(
        device="cuda", threads=7, devices=3, workers=9, task_runner="dask", workers_per_gpu=2, stall_seconds=None
    )
    override(**dict(other))
    assert load(paths.PARAMS).machine == other
    override(**dict.fromkeys(dict(other), ""))
    assert load(paths.PARAMS).machine == written


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"thread": 2}, "V2V_MACHINE_THREAD; did you mean V2V_MACHINE_THREADS"),
        ({"threads": 0}, "V2V_MACHINE_THREADS is .*greater than 0"),
        ({"device": "gpu"}, "V2V_MACHINE_DEVICE is .*'cpu' or 'cuda'"),
    ],
)
def test_a_bad_variable_is_named(override, settings, message):
    override(**settings)
    with pytest.raises(SystemExit, match=message):
        main(["run", "base"])


def test_a_warning_names_the_variable(override, capsys):
    override(threads=1000)
    machine.warn_of_too_many_threads(load(paths.PARAMS).machine)
    assert "V2V_MACHINE_THREADS is 1000" in capsys.readouterr().err


@pytest.mark.parametrize("settings", [{"device": "cuda", "devices": 4}, {"workers": 9}])
def test_new_does_not_write_overridden_settings(override, monkeypatch, settings):
    before = load(paths.PARAMS).machine
    monkeypatch.setattr(machine, "count_gpus", lambda: 4)
    override(**settings)
    main(["new", "--like", "base", "--name", "other"])
    after = parse(paths.PARAMS.read_text(), paths.PARAMS).machine
    assert all(getattr(after, name) == getattr(before, name) for name in settings)
