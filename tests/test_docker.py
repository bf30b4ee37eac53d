"""Runs lines of the Dockerfile and checks the Compose files, without Docker and without downloads."""

import os
import re
import shlex
import subprocess
import sys
import tomllib
from http.server import BaseHTTPRequestHandler, HTTPServer
from importlib.metadata import Distribution, distributions
from pathlib import Path
from threading import Thread
from zipfile import ZipFile

import pytest
from packaging.utils import canonicalize_name
from ruamel.yaml import YAML

from pipeline.params import Machine
from pipeline.runtime.hashing import file_sha256
from tests.conftest import REPOSITORY


def command_with(word: str) -> str:
    [line] = [
        line
        for line in (REPOSITORY / "docker/Dockerfile").read_text().splitlines()
        if line.startswith("RUN ") and word in line
    ]
    return line.removeprefix("RUN ")


def empty_wheel(package: Distribution, folder: Path) -> Path:
    """Has the version and the requirements of the installed package, but none of its code."""
    name = f"{canonicalize_name(package.name).replace('-', '_')}-{package.version}"
    file = folder / f"{name}-py3-none-any.whl"
    with ZipFile(file, "w") as wheel:
        wheel.writestr(f"{name}.dist-info/METADATA", package.read_text("METADATA"))
        wheel.writestr(f"{name}.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
    return file


@pytest.mark.slow
def test_pip_accepts_the_requirements(tmp_path):
    """pip downloads each wheel to check its hash, also in a dry run. So it gets empty wheels, and their hashes."""
    requirements = (REPOSITORY / "requirements.txt").read_text()
    for package in distributions():
        if package.read_text("METADATA"):
            line = rf"(?m)^({canonicalize_name(package.name)}==.*)\\$"
            requirements = re.sub(
                line, rf"\1--hash=sha256:{file_sha256(empty_wheel(package, tmp_path))} \\", requirements
            )
    (tmp_path / "requirements.txt").write_text(requirements)
    install = shlex.split(command_with("requirements.txt").partition("&&")[0].replace("/tmp/", ""))
    dry_run = ["--isolated", "--dry-run", "--ignore-installed", "--no-index", "--find-links", "."]
    done = subprocess.run([sys.executable, "-m", *install, *dry_run], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    installed = done.stdout.partition("Would install")[2].replace("_", "-")
    assert " ptlflow-" in installed and " dvc-s3-" in installed


@pytest.mark.parametrize(
    ("wheel", "needs_more"), [("detectron2-0.6-py3-none-any.whl", True), ("other-1.0-py3-none-any.whl", False)]
)
def test_a_wheel_of_detectron2_comes_with_the_packages_that_it_imports(tmp_path, wheel, needs_more):
    (tmp_path / "docker/wheels").mkdir(parents=True)
    (tmp_path / "docker/wheels" / wheel).touch()
    (tmp_path / "docker/detectron2.txt").symlink_to(REPOSITORY / "docker/detectron2.txt")
    (tmp_path / "pip").write_text('#!/bin/sh\nfor last; do :; done; cat "$last"\n')  # prints the list that it is given
    (tmp_path / "pip").chmod(0o755)
    command, path = command_with("detectron2").replace("/tmp/vid2vid", "."), f"{tmp_path}:{os.environ['PATH']}"
    printed = subprocess.check_output(command, shell=True, cwd=tmp_path, env={"PATH": path}, text=True)
    installed = set(re.findall(r"(?m)^\w+", printed))
    assert installed >= {"fvcore", "iopath", "yacs", "pycocotools", "termcolor"} if needs_more else not installed


@pytest.mark.parametrize(("service", "keeps_triton"), [("vid2vid", False), ("gpu", True)])
def test_only_the_image_for_gpus_keeps_triton(service, keeps_triton):
    arguments = YAML(typ="safe").load(REPOSITORY / "docker/compose.yaml")["services"][service]["build"]["args"]
    printed = subprocess.check_output(
        f'pip() {{ echo "$@"; }}; {command_with("triton")}', shell=True, env=arguments, text=True
    )
    assert ("uninstall" not in printed) == keeps_triton


def test_compose_passes_on_credentials_and_all_machine_settings():
    passed = YAML(typ="safe").load(REPOSITORY / "docker/compose.yaml")["services"]["vid2vid"]["environment"]
    machine = [f"V2V_MACHINE_{name.upper()}" for name in Machine.model_fields]
    assert set(passed) >= {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", *machine}
    assert set(passed) >= {"GIT_AUTHOR_NAME", "GIT_AUTHOR_EMAIL", "GIT_COMMITTER_NAME", "GIT_COMMITTER_EMAIL"}


def test_compose_passes_on_the_settings_of_the_server_only_if_they_are_set():
    """`NAME=${NAME}` would pass an empty password, which the server refuses."""
    passed = YAML(typ="safe").load(REPOSITORY / "docker/compose.yaml")["services"]["vid2vid"]["environment"]
    assert set(passed) >= {"PREFECT_SERVER_API_AUTH_STRING", "PREFECT_SERVER_DATABASE_CONNECTION_URL"}
    assert "V2V_REPORTS_URL" in passed


@pytest.mark.parametrize(("status", "exit_code"), [(200, 0), (503, 1)])
def test_the_health_check_asks_prefect(status, exit_code):
    class Prefect(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(status if self.path == "/api/health" else 401)
            self.end_headers()

    service = YAML(typ="safe").load(REPOSITORY / "docker/compose.yaml")["services"]["vid2vid"]
    with HTTPServer(("127.0.0.1", 0), Prefect) as server:
        Thread(target=server.handle_request, daemon=True).start()
        code = service["healthcheck"]["test"][-1].replace("4200", str(server.server_port))
        assert subprocess.run([sys.executable, "-c", code], capture_output=True).returncode == exit_code


def test_postgres_has_no_default_password_and_no_published_port():
    services = YAML(typ="safe").load(REPOSITORY / "docker/compose.postgres.yaml")["services"]
    password = services["postgres"]["environment"]["POSTGRES_PASSWORD"]
    assert password.startswith("${POSTGRES_PASSWORD:?") and "ports" not in services["postgres"]
    assert [services[name]["environment"]["PGPASSWORD"] for name in ("vid2vid", "gpu")] == [password, password]


def test_the_image_has_the_programs_of_a_synced_run():
    assert {"git", "git-lfs", "openssh-client"} <= set(command_with("apt-get").split())


def test_the_build_context_has_only_what_the_installation_needs():
    rules = re.findall(r"(?m)^[^#\n].*", (REPOSITORY / ".dockerignore").read_text())
    build = tomllib.loads((REPOSITORY / "pyproject.toml").read_text())["tool"]["hatch"]["build"]
    needed = {path.removeprefix("/") for path in build["targets"]["sdist"]["include"]}
    needed |= {"LICENSE", "README.md", "pyproject.toml", "requirements.txt", "docker/detectron2.txt", "docker/wheels"}
    assert rules[0] == "*" and {rule[1:] for rule in rules if rule.startswith("!")} == needed


def test_compose_and_the_old_path_lead_to_the_one_dockerfile():
    services = YAML(typ="safe").load(REPOSITORY / "docker/compose.yaml")["services"].values()
    assert {service["build"]["dockerfile"] for service in services} == {"docker/Dockerfile"}
    assert (REPOSITORY / "docker/cpu.Dockerfile").samefile(REPOSITORY / "docker/Dockerfile")
