"""`vid2vid.load`: resolves the name of a model. NAME@STEP needs the cache keys of its training."""

import shutil
import uuid
import weakref
from pathlib import Path

from pipeline import paths
from pipeline.errors import InputError
from pipeline.inference.folder import ModelFolder, project_datasets
from pipeline.inference.loading import open_folder
from pipeline.inference.model import Model
from pipeline.io.store import Store
from pipeline.runtime import gpu_checks


def load(model: str | Path, device: str = "cpu", *, generator: str | Path | None = None) -> Model:
    """Opens a trained model.

    `model` is a dataset of the project in this folder, the folder of a model, or hf:OWNER/MODEL.
    NAME@latest and NAME@STEP are saved steps of a dataset's training, also while it runs.

    `device`: cpu or cuda.
    `generator`: the Python file of a custom generator, which is then run. A dataset takes the one in params.yaml.
    """
    if device not in ("cpu", "cuda"):
        raise InputError(f"device is {device!r}, but must be cpu or cuda")
    if device == "cuda":
        gpu_checks.require_gpus(1)
    return open_folder(find_model(model, Path(generator).expanduser() if generator else None), device)


def find_model(model: str | Path, generator_file: Path | None = None) -> ModelFolder:
    """Finds the files of a model. Copies a saved step, because a running training deletes its older states."""
    dataset, _, step = str(model).partition("@")
    if not step or dataset not in project_datasets(required=False) or Path(model).exists():
        return ModelFolder.find(model).with_generator_file(generator_file)
    from pipeline.engine.checkpoints.saved_models import write_model  # other models need no planning

    folder = Store(paths.store()).temporary / uuid.uuid4().hex
    saved = ModelFolder.of_dataset(dataset, folder, write_model(dataset, step, folder))
    saved = saved.with_generator_file(generator_file)
    weakref.finalize(saved, shutil.rmtree, folder, ignore_errors=True)
    return saved
