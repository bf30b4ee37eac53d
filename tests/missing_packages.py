"""Names the packages of pyproject.toml that `make gpu-check` needs, and that this Python lacks."""

import re
import sys
import tomllib
from importlib.metadata import distributions
from pathlib import Path

ORCHESTRATION = {"dvc", "fastapi", "prefect"}
"""The check calls the stages directly."""


def needed() -> set[str]:
    project = tomllib.loads((Path(__file__).parents[1] / "pyproject.toml").read_text())["project"]
    return {re.split("[<>=]", line)[0] for line in [*project["dependencies"], "pytest"]} - ORCHESTRATION


def normalize(package: str) -> str:
    """Ignores spelling, and whether a package is the build without windows."""
    return re.sub("[-_.]+", "-", package.lower()).removesuffix("-headless")


if __name__ == "__main__":
    installed = {normalize(package.name) for package in distributions()}
    if missing := sorted(name for name in needed() if normalize(name) not in installed):
        sys.exit(f"error: packages are missing: {sys.executable} -m pip install {' '.join(missing)}")
