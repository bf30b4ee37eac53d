"""Use a dataset or a trained vid2vid model from Python.

    windows = vid2vid.open_dataset("mine", split="train", frames=8)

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
    from pipeline.engine.checkpoints.named_models import load
    from pipeline.errors import InputError
    from pipeline.inference.model import Model
    from pipeline.io.recording import read_video
    from pipeline.io.video.writing import write_video
    from pipeline.preprocessing.dataset.torch_dataset import open_dataset

__all__ = ["InputError", "Model", "load", "open_dataset", "read_video", "write_video"]

_PLACES = {
    "InputError": "pipeline.errors:InputError",
    "Model": "pipeline.inference.model:Model",
    "load": "pipeline.engine.checkpoints.named_models:load",
    "open_dataset": "pipeline.preprocessing.dataset.torch_dataset:open_dataset",
    "read_video": "pipeline.io.recording:read_video",
    "write_video": "pipeline.io.video.writing:write_video",
}


def _require_own(package: str) -> None:
    spec = find_spec(package)
    if spec and spec.origin and Path(spec.origin).resolve().parents[1] != Path(__file__).resolve().parents[1]:
        theirs = Path(spec.origin).parent if spec.submodule_search_locations else Path(spec.origin)
        raise ImportError(f"{theirs} hides the package `{package}` that vid2vid needs: give it another name")


def _prefer_own_models() -> None:
    """Puts our folder `models` before a folder of the user with that name.

    See models/__init__.py: a module of the user may have the name of one that a model needs.
    """
    models = import_module("models")
    models.__path__ = sorted(models.__path__, key=lambda folder: not Path(folder, "__init__.py").is_file())


_require_own("pipeline")

if not TYPE_CHECKING:  # type checkers would accept any name

    def __getattr__(name: str) -> Any:
        if name not in _PLACES:
            raise AttributeError(f"module 'vid2vid' has no attribute {name!r}")
        if name in ("Model", "load"):  # a trainer that only reads a dataset may have its own `models`
            _require_own("models")
            _prefer_own_models()
        module, inside = _PLACES[name].split(":")
        return getattr(import_module(module), inside)


def __dir__() -> list[str]:
    return __all__
