"""`vid2vid export`: copies a trained model to share it, or converts it to ONNX with a page that runs it."""

from pathlib import Path

from pipeline import applications
from pipeline.errors import InputError
from pipeline.io import outputs
from pipeline.report import model_card
from pipeline.synthesis import pretrained
from pipeline.trained.folder import ModelFolder
from pipeline.web.play import page
from pipeline.web.play.model import TrainedModel, parse_size


@outputs.clean_up_on_signals()
def export(model: str, folder: Path, onnx: bool, size: str | None, licence: str | None = None) -> None:
    """Copies a trained model to a new folder, with a model card. With `onnx`, converts it and adds a web page."""
    if onnx:
        return _export_onnx(model, folder, size, licence)
    if size:
        raise InputError("--size needs --onnx")
    source = ModelFolder.find(model)
    pretrained.export(source, folder)
    if source.step:  # the scores and the picture are those of the finished model
        model_card.write(source.name, folder, licence, step=source.step)
    elif source.entry:
        write_card = applications.load_hook(source.application(source.task()), "card") or model_card.write
        write_card(source.name, folder, licence)


def _export_onnx(model: str, folder: Path, size: str | None, licence: str | None) -> None:
    if licence:
        raise InputError("--licence is for the model card, which --onnx does not write")
    outputs.require_new_folder("FOLDER", folder)
    trained = TrainedModel(model, parse_size(size), "onnx")
    print("converting the model to ONNX takes about a minute", flush=True)
    with outputs.replacing(folder) as unfinished:
        trained.write(unfinished)
        page.write(unfinished)
    print(f"{folder} is ready. Try it: python -m http.server --directory {folder}, then open http://localhost:8000")
