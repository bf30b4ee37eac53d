"""Starts each installed program that the docs name."""

import json
import re
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path
from urllib.error import HTTPError
from urllib.parse import quote
from urllib.request import ProxyHandler, build_opener

import pytest

from tests.support.documents import DOCUMENTS
from tests.support.mapped_clips import TRAINING
from tests.support.processes import MAX_SECONDS
from tests.support.training_phases import train

BIN = Path(sys.executable).parent


def documented_programs() -> list[str]:
    """Returns the installed programs that begin a command in a shell block or in inline code."""
    text = "\n".join(document.read_text() for document in DOCUMENTS)
    code = re.findall(r"```sh\n(.*?)```", text, re.DOTALL) + re.findall(r"`([^`\n]+)`", text)
    names = re.findall(r"^ *(?:\w+=\S+ )*(?:\.venv/bin/)?([\w-]+) ", "\n".join(code), re.MULTILINE)
    return sorted({name for name in names if (BIN / name).is_file()})


def test_programs_are_found_in_the_docs():
    assert {"dask", "dvc", "hf", "prefect", "tensorboard", "torchrun", "vid2vid"} <= set(documented_programs())


@pytest.mark.slow
@pytest.mark.parametrize("program", documented_programs())
def test_a_documented_program_starts(program, tmp_path, monkeypatch):
    monkeypatch.setenv("HF_HUB_OFFLINE", "1")  # no check for updates
    result = subprocess.run([BIN / program, "--help"], cwd=tmp_path, capture_output=True, text=True)
    assert result.returncode == 0 and "usage" in result.stdout.lower(), result.stderr


@pytest.mark.slow
@pytest.mark.parametrize("load_fast", ["auto", "false"], ids=["default loader", "Python loader"])
@pytest.mark.timeout(MAX_SECONDS)
def test_tensorboard_serves_the_curve_and_settings_of_a_resumed_training(tmp_path, monkeypatch, load_fast):
    train(tmp_path / "runs/mine", 1, 3, loss=0.5)
    with monkeypatch.context() as later:  # event files are read by name, which contains the time in seconds
        later.setattr("time.time", lambda: 4e9)
        train(tmp_path / "runs/mine", 3, 4, loss=0.25)
    command = [BIN / "tensorboard", "--logdir", "runs", "--host", "127.0.0.1", "--port", "0", "--load_fast", load_fast]
    with subprocess.Popen(command, cwd=tmp_path, stderr=subprocess.PIPE, text=True) as server:
        try:
            plugins = f"{served_url(server)}/data/plugin"
            curve = wait_for_step(f"{plugins}/scalars/scalars?run=mine/tensorboard&tag=training/generator_total", 4)
            request = {"allowedStatuses": ["STATUS_UNKNOWN", "STATUS_SUCCESS"], "sliceSize": 1}
            (run,) = read_json(f"{plugins}/hparams/session_groups?request={quote(json.dumps(request))}")[
                "sessionGroups"
            ]
        finally:
            server.terminate()
    assert curve == [(1, 0.5), (2, 0.5), (3, 0.25), (4, 0.25)]
    assert run["hparams"]["steps"] == TRAINING.steps


def served_url(server: subprocess.Popen) -> str:
    output = ""
    for line in server.stderr:
        output += line
        if url := re.search(r"http://127\.0\.0\.1:\d+", line):
            return url[0]
    pytest.fail(output)


def read_json(url: str):
    with build_opener(ProxyHandler({})).open(url, timeout=30) as response:
        return json.load(response)


def wait_for_step(url: str, last: int) -> list[tuple[int, float]]:
    """Returns the curve once the server has loaded it up to this step."""
    for _ in range(300):
        with suppress(HTTPError):
            curve = [(step, value) for _, step, value in read_json(url)]
            if last in dict(curve):
                return curve
        time.sleep(0.1)
    pytest.fail(f"{url} has no step {last}")
