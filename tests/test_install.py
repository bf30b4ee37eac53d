"""Runs `make install` with the real uv, but with made-up wheels from a local stand-in for PyPI and PyTorch's index."""

import os
import shutil
import subprocess
import sys
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from importlib.metadata import distributions
from pathlib import Path
from threading import Thread
from zipfile import ZipFile

import pytest

from pipeline.runtime.hashing import file_sha256
from tests.conftest import REPOSITORY

MAKE = shutil.which("make")
UV = Path(sys.prefix, "uv/bin/uv")
pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not UV.exists(), reason="needs the uv of `make install`"),
]

OTHERS = {"numpy": "1.0", "torchmetrics": "1.0", "project": "1.0"}
CPU = OTHERS | {"torch": "2.0+cpu", "torchvision": "0.5+cpu"}
CUDA = OTHERS | {"torch": "2.0", "torchvision": "0.5", "cuda-bindings": "1.0", "nvidia-cublas": "1.0", "triton": "1.0"}
BACKEND = """import shutil
def build_editable(folder, *_, **__):
    shutil.copy("project/project-1.0-py3-none-any.whl", folder)
    return "project-1.0-py3-none-any.whl"
"""


def wheel(index: Path, name: str, version: str) -> Path:
    stem = f"{name.replace('-', '_')}-{version}"
    file = index / name / f"{stem}-py3-none-any.whl"
    file.parent.mkdir(parents=True, exist_ok=True)
    files = {
        f"{stem}.dist-info/METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n",
        f"{stem}.dist-info/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n",
    }
    with ZipFile(file, "w") as archive:
        for path, text in files.items():
            archive.writestr(path, text)
        archive.writestr(f"{stem}.dist-info/RECORD", "".join(f"{path},,\n" for path in files))
    return file


def pin(versions: dict[str, str]) -> None:
    """Publishes the packages, and writes requirements.txt as uv does."""
    lines = [
        f"{name}=={version} \\\n    --hash=sha256:{file_sha256(wheel(Path('pypi'), name, version))}\n    # via x\n"
        for name, version in sorted(versions.items())
        if name != "project"
    ]
    Path("requirements.txt").write_text("".join(lines))


def script(path: str, command: str) -> None:
    Path(path).parent.mkdir(exist_ok=True)
    Path(path).write_text(f"#!/bin/sh\n{command}\n")
    Path(path).chmod(0o755)


def installed() -> dict[str, str]:
    [folder] = Path(".venv/lib").glob("*/site-packages")
    return {package.name: package.version for package in distributions(path=[str(folder.resolve())])}


@pytest.fixture
def make(tmp_path, monkeypatch):
    """Returns a function that runs make in a project with the real Makefile and an empty .venv."""
    monkeypatch.chdir(tmp_path)
    for name in ("Makefile", ".python-version"):
        shutil.copy(REPOSITORY / name, ".")
    Path("pyproject.toml").write_text('[build-system]\nrequires = []\nbuild-backend = "own"\nbackend-path = ["."]\n')
    Path("own.py").write_text(BACKEND)
    wheel(tmp_path, "project", "1.0")
    pin(CUDA)
    for name, version in [*CPU.items(), ("torch", "2.1+cpu")]:
        if version.endswith("+cpu"):
            wheel(Path("cpu"), name, version)
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", ".venv"], check=True)
    Path(".venv/uv/bin").mkdir(parents=True)
    Path(".venv/uv/bin/uv").symlink_to(UV)
    script(".venv/bin/vid2vid", 'echo "ran $*"')
    script("bin/uname", "echo Linux")
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=tmp_path)) as server:
        Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        address = f"http://127.0.0.1:{server.server_port}"
        env = {"UV_DEFAULT_INDEX": f"{address}/pypi", "TORCH_INDEX": f"{address}/cpu"}
        env |= {"PATH": f"{tmp_path}/bin:{os.defpath}", "UV_NO_CONFIG": "1", "UV_NO_CACHE": "1"}

        def run(*arguments: str, fails: bool = False, **exported: str) -> str:
            done = subprocess.run([MAKE, *arguments], env=env | exported, capture_output=True, text=True)
            assert bool(done.returncode) == fails, done.stderr
            return done.stdout + done.stderr

        yield run
        server.shutdown()


def test_cpu_builds_stay_until_cuda_is_asked_for(make):
    make("install", "TORCH=cpu")
    assert installed() == CPU
    assert "installing" not in make("demo") + make("install", "TORCH=cpu")
    pin(CUDA | {"torch": "2.1"})
    make("demo")
    assert installed() == CPU | {"torch": "2.1+cpu"}
    make("install", "TORCH=cuda")
    assert installed() == CUDA | {"torch": "2.1"}
    assert "installing" not in make("demo")


def test_an_environment_of_an_earlier_python_is_replaced_and_keeps_its_cpu_builds(make):
    make("install", "TORCH=cpu")
    python = f"python{Path('.python-version').read_text().strip()}"
    for folder in ("bin", "lib"):
        Path(".venv", folder, python).rename(f".venv/{folder}/python3.11")
    os.utime(".venv/installed", (0, 0))
    make = partial(make, "install", UV_PYTHON_SEARCH_PATH=f"{sys.base_prefix}/bin")
    make("TORCH_INDEX=missing", fails=True)
    assert not Path(".venv/bin", python).exists()
    make()
    assert installed() == CPU and Path(".venv/lib", python).is_dir()


def test_a_failed_download_changes_nothing(make):
    make("install")
    Path("cpu/torchvision/torchvision-0.5+cpu-py3-none-any.whl").write_text("cut off")
    for arguments in [[], ["TORCH_INDEX=missing"]]:
        make("install", "TORCH=cpu", *arguments, fails=True)
        assert installed() == CUDA
        assert "installing" not in make("demo")
    wheel(Path("cpu"), "torchvision", "0.5+cpu")
    make("install", "TORCH=cpu")
    assert installed() == CPU
    shutil.rmtree("pypi/triton")
    make("install", "TORCH=cuda", fails=True)
    assert installed() == CPU


def test_other_packages_must_have_their_hash(make):
    with ZipFile("pypi/numpy/numpy-1.0-py3-none-any.whl", "a") as archive:
        archive.writestr("added.py", "")
    assert "Hash mismatch" in make("install", "TORCH=cpu", fails=True)


def test_macos_takes_the_ordinary_builds(make):
    script("bin/uname", "echo Darwin")
    make("install", "TORCH=cpu")
    assert installed()["torch"] == "2.0"
    assert "installing" not in make("install", "TORCH=cpu")


def test_a_wrong_value_gets_one_sentence(make):
    [line] = make("install", "TORCH=gpu", fails=True).splitlines()
    assert 'TORCH must be cpu or cuda, not "gpu"' in line


def test_a_version_that_is_exported_for_other_packages_is_ignored(make):
    make("install", TORCH="2.1.0")
    assert installed()["torch"] == CUDA["torch"]


def test_a_demo_needs_no_activated_environment_and_takes_a_device(make):
    assert "ran demo --device cuda\n" in make("demo", "DEVICE=cuda")
    assert make("demo", DEVICE="0") == "ran demo\n"


def test_a_python_without_ensurepip_needs_uv(make):
    Path(".venv/uv/bin/uv").unlink()
    if not shutil.which("uv", path=os.defpath):
        assert "install uv, or run: sudo apt install python3-venv" in make("install", "PYTHON=false", fails=True)
    Path("bin/uv").symlink_to(UV)
    make("install", "PYTHON=false")
    assert installed() == CUDA
