"""What pip installs with this package."""

from importlib.metadata import PackageNotFoundError, requires, version

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from pipeline.cli.main import build_parser
from pipeline.runtime.graphs import reachable


def needed_by(package: str) -> list[str]:
    """Leaves out extras and other platforms."""
    try:
        needed = map(Requirement, requires(package) or [])
    except PackageNotFoundError:  # uv leaves out a second OpenCV: see pyproject.toml
        return []
    return [canonicalize_name(one.name) for one in needed if not one.marker or one.marker.evaluate({"extra": ""})]


def test_the_command_prints_the_installed_version(capsys):
    with pytest.raises(SystemExit, match="0"):
        build_parser().parse_args(["--version"])
    assert capsys.readouterr().out == f"vid2vid {version('vid2vid-pipeline')}\n"


def test_there_is_only_the_opencv_that_needs_no_screen():
    packages = reachable(["vid2vid-pipeline"], needed_by)
    assert {name for name in packages if name.startswith("opencv")} == {"opencv-python-headless"}
