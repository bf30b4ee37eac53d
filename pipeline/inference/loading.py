"""Opens a trained model as the class of its task."""

from pathlib import Path

from pipeline import applications
from pipeline.inference.folder import ModelFolder
from pipeline.inference.model import Model
from pipeline.params.tasks import Task
from pipeline.runtime.progress import notice


def open_folder(folder: ModelFolder, device: str = "cpu") -> Model:
    loaded = _create_model(folder, folder.task(), device)
    _ = loaded.generator  # report damaged weights now, and not at the first frame
    if limits := ". ".join(folder.limits()):
        notice(limits)
    return loaded


def open_networks(networks: Path, task: Task, device: str, generator_file: Path | None = None) -> Model:
    """Opens a model for a stage, which has the folder with the weights and knows the task.

    The weights are read when they are first needed.
    """
    folder = ModelFolder(str(networks), networks, entry=None, generator_file=generator_file)
    return _create_model(folder, task, device)


def _create_model(folder: ModelFolder, task: Task, device: str) -> Model:
    if own := applications.load_hook(folder.application(task), "model"):
        return own(folder, task, device)
    from pipeline.inference.map_model import MapModel  # imports torch, which takes seconds

    return MapModel(folder, task, device)
