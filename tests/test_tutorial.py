"""Runs the commands of docs/tutorial.md on a smaller street, and compares the output, except for its numbers."""

import re
import signal
import subprocess
from contextlib import ExitStack

import pytest

from flows import environment
from tests.conftest import IN_PROCESS, REPOSITORY, change_params
from tests.support.clone import free_port
from tests.support.processes import wait_for

SIZE = {"width": 64, "height": 32}
SMALLER = {
    "source": {**SIZE, "train_clips": 2, "test_frames": 12, "long_frames": 12},
    "clips": SIZE,
    "segmentation_model": {"architecture": "efficientnet_lite0", "steps": 4, "batch_size": 2},
    "train": {"step_share": 0.1},
    "evaluate": {"pairs": 1},
}


def without_numbers(text):
    return " ".join(re.sub(r"\d[\d.]*\*?", "N", text).split())


@pytest.mark.server
def test_the_commands_print_what_the_tutorial_shows(tmp_path):
    project, port, printed = tmp_path / "tutorial", free_port(), ""
    (tmp_path / "gitconfig").write_text("[user]\nname = a\nemail = a@example.org\n")
    variables = environment.variables(GIT_CONFIG_GLOBAL=f"{tmp_path}/gitconfig", PREFECT_HOME=f"{tmp_path}/prefect")
    variables[environment.API_URL] = ""

    def run(command):
        folder = project if project.exists() else tmp_path
        done = subprocess.run(command, shell=True, cwd=folder, env=variables, text=True, capture_output=True)
        assert done.returncode == 0, done.stdout + done.stderr
        if command.startswith("vid2vid new"):
            change_params(project / "params.yaml", {"machine": IN_PROCESS, "datasets": {"street": SMALLER}})
        return done.stdout + done.stderr

    def start_server(command, stack):
        log = tmp_path / "server.txt"
        output = stack.enter_context(log.open("w"))
        server = subprocess.Popen([*command.split(), f"--port={port}"], cwd=project, env=variables, stdout=output)
        stack.enter_context(server)
        stack.callback(server.send_signal, signal.SIGTERM)
        wait_for(lambda: "Ready" in log.read_text() or server.poll() is not None, message=log.read_text)
        del variables[environment.API_URL]

    with ExitStack() as stack:
        for language, block in re.findall(r"```(\w+)\n(.*?)```", (REPOSITORY / "docs/tutorial.md").read_text(), re.S):
            if language == "diff":
                old, new = (line[1:] for line in block.splitlines())
                (project / "params.yaml").write_text((project / "params.yaml").read_text().replace(old, new))
            elif language == "text":
                for line in block.splitlines():
                    assert without_numbers(line) in without_numbers(printed), printed
            elif block.startswith("vid2vid server"):
                start_server(block, stack)
            else:
                printed = "".join(map(run, block.splitlines()))
    assert "steps: 72" in run("git show HEAD:dvc.lock")
