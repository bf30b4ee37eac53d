"""Models of the Hugging Face hub, from a stand-in on this machine."""

import json
import re
from pathlib import Path

import pytest

from pipeline import weights
from pipeline.errors import InputError
from pipeline.weights import hub
from tests.support import local_hub
from tests.support.local_hub import COMMIT, CONVERTED

SEGFORMER = {"architectures": ["SegformerForSemanticSegmentation"]}


def write(folder: Path, config: dict, *files: str) -> Path:
    folder.mkdir()
    (folder / "config.json").write_text(json.dumps(config))
    for name in ("preprocessor_config.json", *files):
        (folder / name).write_text("{}")
    return folder


def test_a_pinned_model_is_downloaded_once_after_its_licence_and_size_are_shown(tmp_path, monkeypatch, capsys):
    folder = write(tmp_path / "model", SEGFORMER, "model.safetensors", "pytorch_model.bin", "run.py")
    (folder / "model.safetensors").write_bytes(bytes(2_000_000))
    with local_hub.serving({"some/model": folder}) as (address, requests):
        local_hub.use(address, tmp_path, monkeypatch)
        name = hub.find("some/model").name
        assert name == f"some/model@{COMMIT}" and not any("/resolve/" in request for request in requests)
        found = weights.path_of(name)
        assert {file.name for file in found.iterdir()} == {
            "config.json",
            "preprocessor_config.json",
            "model.safetensors",
        }
        said = capsys.readouterr().err.splitlines()[0]
        assert said == "downloading https://huggingface.co/some/model (2.0 MB, licence: mit)"
        requests.clear()
        weights.fetch([name])
        assert weights.sha256_of(name) == COMMIT and requests == []
    assert weights.path_of(name) == found  # without a connection


def test_safetensors_of_the_hubs_converter_are_used(tmp_path, monkeypatch):
    old, new = (
        write(tmp_path / "old", SEGFORMER, "pytorch_model.bin"),
        write(tmp_path / "new", SEGFORMER, "model.safetensors"),
    )
    with local_hub.serving({"some/model": old, "other/model": old}, {"some/model": new}) as (address, _):
        local_hub.use(address, tmp_path, monkeypatch)
        found, other = hub.find("some/model"), hub.find("other/model")
        assert (found.name, other.name) == (f"some/model@{CONVERTED}", f"other/model@{COMMIT}")
        assert (weights.path_of(found.name) / "model.safetensors").is_file()
    with pytest.raises(InputError, match=r"^other/model has no weights in the format safetensors"):
        hub.require_usable("other/model", other.files, other.architecture)


def test_unknown_models_and_a_missing_connection_are_said(tmp_path, monkeypatch):
    with local_hub.serving({}) as (address, _):
        local_hub.use(address, tmp_path, monkeypatch)
        with pytest.raises(
            InputError, match=r"^some/model: there is no such folder, and no such model .* on the Hugging Face hub$"
        ):
            hub.find("some/model")
    with pytest.raises(InputError, match=r"^some/model: the Hugging Face hub cannot be asked \("):
        hub.find("some/model")


@pytest.mark.slow
@pytest.mark.parametrize("silent_at", ["/api/models/", "/discussions", "/revision/refs"])
def test_the_earlier_download_is_used_if_the_hub_does_not_answer(tmp_path, monkeypatch, capsys, silent_at):
    old, new = (
        write(tmp_path / "old", SEGFORMER, "pytorch_model.bin"),
        write(tmp_path / "new", SEGFORMER, "model.safetensors"),
    )
    earlier = tmp_path / "weights" / f"some--model@{COMMIT}"
    earlier.mkdir(parents=True)
    monkeypatch.setattr(hub, "TIMEOUT_SECONDS", 0.5)
    with local_hub.serving({"some/model": old}, {"some/model": new}, silent_at=silent_at) as (address, _):
        local_hub.use(address, tmp_path, monkeypatch)
        assert weights.newest_shared("hf:some/model") == earlier
    assert "the Hugging Face hub cannot be asked (timed out)" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("config", "files", "problem"),
    [
        (
            {"architectures": ["SegformerForImageClassification"]},
            ["model.safetensors"],
            " is a SegformerForImageClassification: choose a",
        ),
        ({}, ["model.safetensors"], " is not a model of transformers: choose a"),
        (SEGFORMER, ["pytorch_model.bin"], " has no weights in the format safetensors"),
    ],
)
def test_unusable_folders_are_refused(tmp_path, config, files, problem):
    folder = write(tmp_path / "model", config, *files)
    with pytest.raises(InputError, match=f"^{re.escape(str(folder))}{problem}"):
        hub.read_architecture(folder)


def test_shards_are_downloaded_and_a_model_without_weights_is_refused(tmp_path, monkeypatch):
    shard = "model.safetensors-00001-of-00001.safetensors"
    models = {"some/qwen": write(tmp_path / "a", SEGFORMER, shard), "some/empty": write(tmp_path / "b", SEGFORMER)}
    with local_hub.serving(models) as (address, _):
        local_hub.use(address, tmp_path, monkeypatch)
        assert (weights.path_of(f"some/qwen@{COMMIT}") / shard).is_file()
        with pytest.raises(InputError, match="has no weights"):
            weights.path_of(f"some/empty@{COMMIT}")
