"""Names the packages of pyproject.toml that `make gpu-check` needs, and that this Python lacks."""

import re
import sys
from importlib.metadata import distributions
from pathlib import Path

REPOSITORY = Path(__file__).parents[1]
ORCHESTRATION = {"dvc", "fastapi", "prefect"}
"""The check calls the stages directly."""


def needed() -> set[str]:
    import tomllib  # an old Python lacks it

    project = tomllib.loads((REPOSITORY / "pyproject.toml").read_text())["project"]
    return {re.split("[<>=]", line)[0] for line in [*project["dependencies"], "pytest"]} - ORCHESTRATION


def normalize(package: str) -> str:
    """Ignores spelling, and whether a package is the build without windows."""
    return re.sub("[-_.]+", "-", package.lower()).removesuffix("-headless")


if __name__ == "__main__":
    if not sys.version.startswith((version := (REPOSITORY / ".python-version").read_text().strip()) + "."):
        sys.exit(f"error: {sys.executable} is not Python {version}: run make without PYTHON=")
    installed = {normalize(package.name) for package in distributions()}
    if missing := sorted(name for name in needed() if normalize(name) not in installed):
        sys.exit(f"error: packages are missing: {sys.executable} -m pip install {' '.join(missing)}")
