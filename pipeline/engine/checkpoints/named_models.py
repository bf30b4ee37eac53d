"""`vid2vid.load`: resolves the name of a model. NAME@STEP needs the cache keys of its training."""

import re
import shutil
import uuid
import weakref
from pathlib import Path

from pipeline import paths
from pipeline.errors import InputError
from pipeline.inference import provenance
from pipeline.inference.folder import ModelFolder, project_datasets
from pipeline.inference.generator import is_custom
from pipeline.inference.loading import open_folder
from pipeline.inference.model import Model
from pipeline.io.store import Store
from pipeline.runtime import gpu_checks


def load(model: str | Path, device: str = "cpu", *, generator: str | Path | None = None) -> Model:
    """Opens a trained model.

    `model` is a dataset of the project in this folder, the folder of a model, or hf:OWNER/MODEL.
    NAME@latest and NAME@STEP are saved steps of a dataset's training, also while it runs.

    `device`: cpu, cuda, or cuda:N for the GPU with that index.
    `generator`: the Python file of a custom generator, which is then run. A dataset takes the one in params.yaml.
    """
    if not re.fullmatch(r"cpu|cuda(:(0|[1-9]\d?))?", device := str(device)):
        raise InputError(f"device is {device!r}, but must be cpu, cuda, or cuda:N for the GPU with that index")
    if device != "cpu":
        try:
            gpu_checks.require_gpus(1, device)
        except InputError as error:  # its advice is for a run
            raise InputError(str(error).replace(gpu_checks.use_cpu(), "use the device cpu")) from None
    folder = find_model(model, Path(generator).expanduser() if generator else None)
    if not generator:
        require_trained_code(folder)
    return open_folder(folder, device)


def require_trained_code(folder: ModelFolder) -> None:
    """An edit may be meant for these weights, or for the next training, so the user has to choose the file."""
    if not (folder.entry and folder.generator_file and is_custom(folder.networks)):
        return
    files = filter(Path.is_file, [folder.generator_file, *provenance.tracked_code(folder.networks)])
    if edited := provenance.edited_since_training(folder.networks, files):
        raise InputError(
            f"{edited[0]} was edited after {folder.name} was trained: run `vid2vid run {folder.name}`, undo the edit, "
            f"or confirm it for the old weights with --generator {folder.generator_file} (in Python: generator=)"
        )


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
