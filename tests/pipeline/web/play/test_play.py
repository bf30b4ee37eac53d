"""`vid2vid play` and `vid2vid export --onnx`, without a browser."""

import shutil
import socket
import zlib
from pathlib import Path

import pytest
import uvicorn
from starlette.testclient import TestClient

from pipeline import paths
from pipeline.commands import export_model
from pipeline.errors import InputError
from pipeline.inference import examples, provenance
from pipeline.inference.onnx import export
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.web import local_page
from pipeline.web.play import page, play
from pipeline.web.play.model import TrainedModel
from tests.conftest import REPOSITORY
from tests.support.onnx_models import Trained
from tests.support.untrained import save_untrained, save_untrained_image_generator


@pytest.fixture
def started(tmp_path, monkeypatch):
    """Returns a function that runs the command, and returns a client in place of waiting for browsers."""
    clients = []

    def run(server: uvicorn.Server, sockets: list[socket.socket]) -> None:
        sockets[0].close()
        clients.append(TestClient(server.config.app, base_url="http://localhost"))

    class AtOnce:
        def __init__(self, target, args, daemon) -> None:
            self.start = lambda: TrainedModel(*args[1:]).export()

    def start(model: str, size: str) -> TestClient:
        play.play(model, size, port=0, browser=False)
        return clients.pop()

    monkeypatch.setattr(uvicorn.Server, "run", run)
    monkeypatch.setattr(play, "Thread", AtOnce)
    monkeypatch.setenv("V2V_WEIGHTS", str(tmp_path / "weights"))
    monkeypatch.chdir(tmp_path)
    return start


@pytest.mark.slow
def test_a_model_is_exported_once_and_again_after_a_training(tmp_path, monkeypatch, started):
    exports = []
    monkeypatch.setattr(export, "write_steps", lambda *_, **__: exports.append("an export takes seconds") or [])
    monkeypatch.setattr(export, "step_files", lambda *_: [])
    Trained(tmp_path, {"face"}, foreground=False)
    for size, number in (("64x32", 1), ("64x32", 1), ("96x48", 2), ("96x48", 2)):
        client = started("train", size)
        assert {"width": int(size[:2]), "camera": True}.items() <= client.get("/model.json").json().items()
        assert len(exports) == number
    with (tmp_path / "train/networks/generator.json").open("a") as file:
        file.write(" ")
    (notes := tmp_path / "weights/played/train/notes.txt").write_text("mine")
    started("train", "96x48")
    assert len(exports) == 3 and notes.read_text() == "mine"
    assert "Brush size" in client.get("/").text
    black = client.post("/picture?video=1&height=100", content=bytes(100 * 100 * 4))
    assert (black.status_code, black.text) == (422, "There is no face in the image.")


def test_a_model_that_cannot_be_quantized_is_exported_all_the_same(tmp_path, monkeypatch, started, capsys):
    monkeypatch.setattr(export, "write_steps", lambda *_, **__: None)  # so there is no file to quantize
    Trained(tmp_path, {"labels"})
    started("train", "64x32")
    assert TrainedModel("train", (64, 32)).find_export()
    assert "the model stays in float32" in capsys.readouterr().err


def test_wrong_arguments_are_explained(started):
    with pytest.raises(InputError, match="nothing is neither a dataset nor the folder of a model"):
        started("nothing", "64x32")
    with pytest.raises(InputError, match="WIDTHxHEIGHT, such as 256x128"):
        export_model.export("nothing", Path("out"), onnx=True, size="256")
    Path("exported").mkdir()
    Path("exported/model.json").touch()
    with pytest.raises(InputError, match="exported is an exported model of one size"):
        started("exported", "64x32")
    with (
        socket.create_server((local_page.HOST, 0)) as used,
        pytest.raises(InputError, match="choose another with --port"),
    ):
        play.play("nothing", None, used.getsockname()[1], browser=False)


def test_each_training_of_a_data_set_is_exported(project):
    """Without --onnx, which is only for vid2vid's own generator."""
    kind = MapKind(EdgeCondition())
    shutil.copy(REPOSITORY / "params.yaml", paths.PARAMS)
    with pytest.raises(InputError, match="smoke has no trained model yet: `vid2vid run smoke` trains one"):
        export_model.export("smoke", Path("0"), onnx=False, size=None)
    save_untrained(paths.stage("smoke", "train"), kind)
    save_untrained_image_generator(paths.stage("smoke", "train_image_generator"), kind)
    provenance.write(paths.stage("smoke", "train") / "networks", {"steps": 7})
    names = {
        "smoke": "generator",
        "data/smoke/train": "generator",
        "data/smoke/train_image_generator": "image_generator",
    }
    for number, (model, name) in enumerate(names.items()):
        export_model.export(model, Path(f"{number}"), onnx=False, size=None)
        files = {path.name for path in Path(f"{number}").iterdir()}
        record = {"made_by.json"} if name == "generator" else set()
        assert files == {f"{name}.json", f"{name}.safetensors", *record}
    assert provenance.read(Path("0")) == {"steps": 7, "commit": "unknown"}


def test_models_without_a_data_set_begin_with_maps_of_their_kind(tmp_path):
    for has in ({"labels", "canny"}, {"face"}, {"points"}, {"iuv", "points"}):
        trained = Trained(tmp_path / "-".join(has), has)
        maps = examples.without_dataset(trained.generator.kind, 64, 32).maps
        assert {name: values.shape[3:] for name, values in maps.items()} == {
            name: values.shape[3:] for name, values in trained.maps.items()
        }
        assert all(values.shape[:3] == (1, 32, 64) for values in maps.values())


@pytest.mark.slow
def test_the_included_street_begins_with_a_rendered_one():
    """`pretrained/street/example.npz` has the same maps, so that the page need not wait for them.

    To write it again: `examples.without_dataset(TrainedModel(str(folder), None).kind, *examples.SIZE).save(folder)`
    """
    folder = REPOSITORY / "pretrained/street"
    included, rendered = (
        examples.ExampleMaps.load(folder),
        examples.without_dataset(TrainedModel(str(folder), None).kind, *examples.SIZE),
    )
    for one, other in ((included.maps, rendered.maps), (included.objects, rendered.objects)):
        assert all((one[name] == other[name]).mean() > 0.999 for name in other) and one.keys() == other.keys()


def test_without_npm_the_command_says_what_to_copy(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("V2V_WEIGHTS", str(tmp_path / "weights"))
    monkeypatch.setattr(page.shutil, "which", lambda program: None)
    page.write(tmp_path / "folder")
    assert (
        "npm is not installed" in (said := capsys.readouterr().out)
        and "ort.wasm.min.mjs" in said
        and "folder/ort" in said
    )


def test_no_web_host_refuses_the_files_of_the_runtime(tmp_path, monkeypatch):
    """Many send .mjs files with a wrong type. Some refuse large files such as .wasm, if they are not compressed."""
    for name in page.RUNTIME_FILES:
        (tmp_path / "runtime" / name).parent.mkdir(exist_ok=True)
        (tmp_path / "runtime" / name).write_bytes(name.encode())
    monkeypatch.setattr(page, "_download_runtime", lambda: tmp_path / "runtime")
    page.write(tmp_path / "folder")
    ort = tmp_path / "folder/ort"
    assert {path.name.split(".", 1)[1] for path in ort.iterdir()} == {
        "js",
        "wasm.bin",
        "asyncify.js",
        "asyncify.wasm.bin",
        "wasm.min.js",
        "webgpu.min.js",
    }
    assert zlib.decompress((ort / "ort-wasm-simd-threaded.wasm.bin").read_bytes()) == b"ort-wasm-simd-threaded.wasm"
