"""`vid2vid play` and `vid2vid export`."""

import logging
import os
import re
import signal
from multiprocessing import get_context, resource_tracker
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Thread

from pipeline import launch, paths
from pipeline.apps.place.model import PlaceModel
from pipeline.apps.portrait.model import PortraitModel
from pipeline.apps.portrait.page import LivePortrait
from pipeline.errors import InputError
from pipeline.io import outputs
from pipeline.report import model_card
from pipeline.synthesis import pretrained
from pipeline.trained.folder import ModelFolder
from pipeline.trained.generator import TrainedGenerator
from pipeline.trained.onnx.run_model import Model
from pipeline.web import local_page
from pipeline.web.play import page
from pipeline.web.play.model import TrainedModel
from pipeline.web.play.server import Player, application


def play(model: str, size: str | None, port: int | None, browser: bool) -> None:
    """Opens the page, and runs the model until Ctrl-C."""
    listener, folder, does = local_page.listen(port), Path(model), f"plays {model}"
    if (folder / "model.json").is_file():
        if size:
            raise InputError(f"--size: {model} is an exported model of one size: export it again with another --size")
        return local_page.serve(application(folder, None), listener, does, browser)
    trained = TrainedModel(model, _size(size))
    if isinstance(trained.model, PortraitModel):
        with TemporaryDirectory() as described:
            live = LivePortrait(trained.name, trained.model.animation, Path(described), trained.folder.training_statistics(trained.kind))
            return local_page.serve(application(Path(described), live.camera, Player(live)), listener, does, browser)
    place = trained.model if isinstance(trained.model, PlaceModel) else None
    if exported := trained.exported():
        player = Player(Model(exported), trained.backdrop())
        return local_page.serve(application(exported, trained.camera(exported), player, place), listener, does, browser)
    with TemporaryDirectory() as described:
        folder = Path(described)
        player = Player(trained.start(folder), trained.backdrop())
        Thread(target=_convert, args=(player, model, _size(size)), daemon=True).start()
        does += ", and faster in a minute or two, when the model is converted to ONNX"
        local_page.serve(application(folder, trained.camera(folder), player, place), listener, does, browser)


def _convert(player: Player, model: str, size: tuple[int, int] | None) -> None:
    """Gives the player the exported model as soon as it is written. Another process writes it, so that the video goes on.

    It starts after the first frame, which would have to wait for it.
    """
    player.has_begun.wait()
    resource_tracker.ensure_running()  # its start would unblock the signal
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])  # the process inherits this, and prints no traceback after Ctrl-C
    writing = get_context("spawn").Process(target=_export, args=(model, size, os.getpid()), daemon=True)
    writing.start()
    writing.join()
    player.model.about["converting"] = False  # also if the process was killed
    if writing.exitcode == 0 and (exported := TrainedModel(model, size).exported()):
        player.model = Model(exported)


@outputs.cleaning_up()
def _export(model: str, size: tuple[int, int] | None, parent: int) -> None:
    launch.terminate_when(lambda: os.getppid() != parent)
    logging.disable(logging.WARNING)  # ONNX Runtime's advice about quantization is not for the user
    TrainedModel(model, size).export()


@outputs.cleaning_up()
def export(model: str, folder: Path, onnx: bool, size: str | None, licence: str | None = None) -> None:
    if not onnx:
        if size:
            raise InputError("--size needs --onnx")
        found = ModelFolder.find(model)
        name = found.name
        pretrained.export(model, folder)
        if found.entry and found.task() == "edit":
            if licence:
                with outputs.replacing(folder / "README.md") as card:
                    card.write_text(model_card.of_edit(name, licence), encoding="utf-8")
            print(f"{folder} is ready. It holds the keyframes and any masks, so whoever gets it can see these original frames.")
        elif found.entry and paths.stage(name, "clips").is_dir():
            model_card.write(name, found.task(), TrainedGenerator(folder, "cpu").kind, folder, licence)
            print(f"{folder} is ready. To share it on the Hugging Face hub: hf upload OWNER/{name} {folder}")
            if not licence:
                print("README.md there names no licence yet: add one with --licence, or others may not use the model")
        return
    if licence:
        raise InputError("--licence is for the model card, which --onnx does not write")
    outputs.require_new_folder("FOLDER", folder)
    trained = TrainedModel(model, _size(size), "onnx")
    print("converting the model to ONNX takes about a minute", flush=True)
    with outputs.replacing(folder) as unfinished:
        trained.write(unfinished)
        page.write(unfinished)
    print(f"{folder} is ready. Try it: python -m http.server --directory {folder}, then open http://localhost:8000")


def _size(text: str | None) -> tuple[int, int] | None:
    if text is None:
        return None
    if not (found := re.fullmatch(r"(\d{2,4})x(\d{2,4})", text)):
        raise InputError(f"--size {text}: write WIDTHxHEIGHT, such as 256x128")
    return int(found[1]), int(found[2])
