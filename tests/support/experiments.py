"""A base dataset for experiments, and commands that change it."""

from pathlib import Path

import pytest

from flows import environment
from pipeline import paths
from pipeline.__main__ import main
from pipeline.runtime.progress import notice
from tests.conftest import IN_PROCESS, change_params
from tests.support.documents import custom_code
from tests.support.stored_projects import BASE, open_copy

LOSS = {"gradients": {"file": "gradients.py", "weight": 10.0}}


@pytest.fixture(autouse=True)
def base(tmp_path, monkeypatch):
    (tmp_path / "first").mkdir()
    monkeypatch.chdir(tmp_path / "first")
    monkeypatch.setenv(environment.API_URL, "")
    open_copy(BASE)
    Path("gradients.py").write_text(custom_code("def loss(fake"))
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    notice.cache_clear()


def change(name="base", **train):
    change_params(paths.PARAMS, {"datasets": {name: {"train": train}}})


def printed(capsys, command):
    capsys.readouterr()
    main(command.split())
    return " ".join("".join(capsys.readouterr()).split())
