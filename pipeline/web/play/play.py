"""`vid2vid play`: runs a trained model behind a local web page."""

import logging
import os
import signal
from multiprocessing import get_context, resource_tracker
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Thread

from pipeline import applications
from pipeline.errors import InputError
from pipeline.inference.onnx.run_model import Model
from pipeline.io import outputs
from pipeline.runtime import subprocesses
from pipeline.web import local_page
from pipeline.web.play.model import TrainedModel, parse_size
from pipeline.web.play.server import Player, application


def play(model: str, size: str | None, port: int | None, browser: bool) -> None:
    """Opens the page, and runs the model until Ctrl-C."""
    listener = local_page.listen(port)
    folder = Path(model)
    does = f"plays {model}"
    if (folder / "model.json").is_file():
        if size:
            raise InputError(f"--size: {model} is an exported model of one size: export it again with another --size")
        if not any(file.stem != "looks" for file in folder.glob("*.bin")):
            raise InputError(f"{model} has no example to play: export it again without --no-page")
        return local_page.serve(application(folder, None), listener, does, browser)
    trained = TrainedModel(model, parse_size(size))
    if own_page := applications.load_hook(trained.folder.application(trained.model_type), "page"):
        with TemporaryDirectory() as described:
            return local_page.serve(own_page(trained.model, Path(described)), listener, does, browser)
    place = trained.model if trained.model.full_size else None
    if exported := trained.find_export():
        player = Player(Model(exported), trained.backdrop())
        return local_page.serve(application(exported, trained.camera(exported), player, place), listener, does, browser)
    with TemporaryDirectory() as described:
        folder = Path(described)
        player = Player(trained.start(folder), trained.backdrop())
        Thread(target=_convert, args=(player, model, parse_size(size)), daemon=True).start()
        does += ", and faster in a minute or two, when the model is converted to ONNX"
        local_page.serve(application(folder, trained.camera(folder), player, place), listener, does, browser)


def _convert(player: Player, model: str, size: tuple[int, int] | None) -> None:
    """Gives the player the exported model as soon as it is written.

    Another process writes it, while the video continues. It starts after the first frame, which would have to wait for
    it.
    """
    player.has_begun.wait()
    resource_tracker.ensure_running()  # its start would unblock the signal
    # the process inherits this, and prints no traceback after Ctrl-C
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])
    writing = get_context("spawn").Process(target=_export_in_background, args=(model, size, os.getpid()), daemon=True)
    writing.start()
    writing.join()
    player.model.about["converting"] = False  # also if the process was killed
    if writing.exitcode == 0 and (exported := TrainedModel(model, size).find_export()):
        player.model = Model(exported)


@outputs.clean_up_on_signals()
def _export_in_background(model: str, size: tuple[int, int] | None, parent: int) -> None:
    subprocesses.terminate_when(lambda: os.getppid() != parent)
    logging.disable(logging.WARNING)  # ONNX Runtime's advice about quantization is not for the user
    try:
        TrainedModel(model, size).export()
    except InputError as problem:
        print(f"{model} is not converted to ONNX, and stays slower: {problem}", flush=True)
