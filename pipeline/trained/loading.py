"""`vid2vid.load`: opens a trained model as the class that suits its network."""

from pathlib import Path

from models.edit_network import EditNetwork
from models.portrait_network import PortraitNetwork
from pipeline import launch
from pipeline.errors import InputError
from pipeline.trained.edit.model import EditModel
from pipeline.trained.folder import ModelFolder
from pipeline.trained.generator import TrainedGenerator
from pipeline.trained.model import Model
from pipeline.trained.portrait.model import PortraitModel

CLASSES: dict[type, type[Model]] = {EditNetwork: EditModel, PortraitNetwork: PortraitModel}


def load(model: str | Path, device: str = "cpu") -> Model:
    """`model` is a data set of the project in this folder, the folder of a model, or hf:OWNER/MODEL. `device`: cpu or cuda."""
    if device not in ("cpu", "cuda"):
        raise InputError(f"device is {device!r}, but must be cpu or cuda")
    if device == "cuda":
        launch.require_gpus(1)
    folder = ModelFolder.find(model)
    generator = TrainedGenerator(folder.networks, device)
    return CLASSES.get(type(generator.network), Model)(folder, generator, device)
