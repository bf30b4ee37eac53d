"""Use a trained vid2vid model from Python.

    model = vid2vid.load("anna")
    frames = model.translate(vid2vid.read_video("in.mp4"))
    vid2vid.write_video("out.mp4", frames, like="in.mp4")

This package only names what `pipeline` has. Each name is imported when it is first used, because torch takes seconds.
"""

from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from pipeline.errors import InputError
    from pipeline.io.recording import read_video
    from pipeline.io.video.writing import write_video
    from pipeline.trained.loading import load
    from pipeline.trained.model import Model

__all__ = ["InputError", "Model", "load", "read_video", "write_video"]

_PLACES = {
    "InputError": "pipeline.errors:InputError",
    "Model": "pipeline.trained.model:Model",
    "load": "pipeline.trained.loading:load",
    "read_video": "pipeline.io.recording:read_video",
    "write_video": "pipeline.io.video.writing:write_video",
}


def _require_own_packages() -> None:
    for package in ("pipeline", "models"):
        spec = find_spec(package)
        if spec and spec.origin and Path(spec.origin).resolve().parents[1] != Path(__file__).resolve().parents[1]:
            theirs = Path(spec.origin).parent if spec.submodule_search_locations else Path(spec.origin)
            raise ImportError(f"{theirs} hides the package `{package}` that vid2vid needs: give it another name")


_require_own_packages()

if not TYPE_CHECKING:  # type checkers would accept any name

    def __getattr__(name: str) -> Any:
        if name not in _PLACES:
            raise AttributeError(f"module 'vid2vid' has no attribute {name!r}")
        module, inside = _PLACES[name].split(":")
        return getattr(import_module(module), inside)


def __dir__() -> list[str]:
    return __all__
