"""What pip installs with this package."""

from importlib.metadata import PackageNotFoundError, requires

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from pipeline.runtime.graphs import reachable


def needed_by(package: str) -> list[str]:
    """Leaves out extras and other platforms."""
    try:
        needed = map(Requirement, requires(package) or [])
    except PackageNotFoundError:  # uv leaves out a second OpenCV: see pyproject.toml
        return []
    return [canonicalize_name(one.name) for one in needed if not one.marker or one.marker.evaluate({"extra": ""})]


def test_there_is_only_the_opencv_that_needs_no_screen():
    packages = reachable(["vid2vid-pipeline"], needed_by)
    assert {name for name in packages if name.startswith("opencv")} == {"opencv-python-headless"}
