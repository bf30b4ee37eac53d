"""`vid2vid.load`: opens a trained model as the class of its task."""

from pathlib import Path

from pipeline import applications
from pipeline.errors import InputError
from pipeline.params.tasks import Task
from pipeline.progress import notice
from pipeline.runtime import gpu_checks
from pipeline.trained.folder import ModelFolder
from pipeline.trained.model import Model


def load(model: str | Path, device: str = "cpu") -> Model:
    """Opens a trained model.

    `model` is a data set of the project in this folder, the folder of a model, or hf:OWNER/MODEL.
    NAME@latest and NAME@STEP are saved steps of a data set's training, also while it runs.

    `device`: cpu or cuda.
    """
    if device not in ("cpu", "cuda"):
        raise InputError(f"device is {device!r}, but must be cpu or cuda")
    if device == "cuda":
        gpu_checks.require_gpus(1)
    folder = ModelFolder.find(model)
    loaded = _create_model(folder, folder.task(), device)
    _ = loaded.generator  # report damaged weights now, and not at the first frame
    if limits := ". ".join(folder.limits()):
        notice(limits)
    return loaded


def open_networks(networks: Path, task: Task, device: str) -> Model:
    """Opens a model for a stage, which has the folder with the weights and knows the task.

    The weights are read when they are first needed.
    """
    return _create_model(ModelFolder(str(networks), networks, entry=None), task, device)


def _create_model(folder: ModelFolder, task: Task, device: str) -> Model:
    if own := applications.load_hook(folder.application(task), "model"):
        return own(folder, task, device)
    from pipeline.trained.map_model import MapModel  # imports torch, which takes seconds

    return MapModel(folder, task, device)
