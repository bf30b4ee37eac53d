"""Opens a trained model as the class of its type."""

from pathlib import Path

from pipeline import applications
from pipeline.inference.folder import ModelFolder
from pipeline.inference.model import Model
from pipeline.params.model_types import ModelType
from pipeline.runtime.progress import notice


def open_folder(folder: ModelFolder, device: str = "cpu") -> Model:
    loaded = _create_model(folder, folder.model_type(), device)
    _ = loaded.generator  # report damaged weights now, and not at the first frame
    if limits := ". ".join(folder.limits()):
        notice(limits)
    return loaded


def open_networks(networks: Path, model_type: ModelType, device: str, generator_file: Path | None = None) -> Model:
    """Opens a model for a stage, which has the folder with the weights and knows its type.

    The weights are read when they are first needed.
    """
    folder = ModelFolder(str(networks), networks, entry=None, generator_file=generator_file)
    return _create_model(folder, model_type, device)


def _create_model(folder: ModelFolder, model_type: ModelType, device: str) -> Model:
    if own := applications.load_hook(folder.application(model_type), "model"):
        return own(folder, model_type, device)
    from pipeline.inference.generator import animates_photograph  # these import torch, which takes seconds
    from pipeline.inference.map_model import MapModel

    if animates_photograph(folder.networks):
        from pipeline.inference.photograph_model import PhotographModel

        return PhotographModel(folder, model_type, device)
    return MapModel(folder, model_type, device)
