"""`vid2vid new --weights-from` with a model of the Hugging Face hub or a folder."""

import json
import shutil
from pathlib import Path

import numpy as np
import pytest

from pipeline import paths
from pipeline.engine import needed_weights
from pipeline.errors import InputError
from pipeline.io import video
from pipeline.params.file import load
from pipeline.project import new_dataset, new_from_footage
from tests.conftest import REPOSITORY
from tests.support import local_hub


@pytest.fixture
def model(project) -> Path:
    """A folder with the files of a SegFormer, beside a video."""
    shutil.copy(REPOSITORY / "params.yaml", paths.PARAMS)
    scenes = np.random.default_rng(0).integers(0, 255, (7, 72, 128, 3)).astype(np.uint8)
    video.write_mp4(project / "drive.mp4", scenes.repeat(20, axis=0), "25/1", crf=18)
    (project / "model").mkdir()
    for name in ("config.json", "preprocessor_config.json", "model.safetensors"):
        (project / "model" / name).write_text(json.dumps({"architectures": ["SegformerForSemanticSegmentation"]}))
    return project / "model"


@pytest.mark.slow
def test_a_model_of_the_hub_is_pinned(model, monkeypatch, capsys):
    with local_hub.serving({"some/segformer": model}) as (address, requests):
        local_hub.use(address, model.parent, monkeypatch)
        new_from_footage.run("drive", Path("drive.mp4"), "street", quick=True, weights_from="some/segformer")
        new_dataset.run("other", Path("drive.mp4"), "videos", weights_from="some/segformer")
        assert not any("/resolve/" in request for request in requests)  # nothing is downloaded
    for name in ("drive", "other"):
        entry, pinned = load(paths.PARAMS).entry(name), f"some/segformer@{local_hub.COMMIT}"
        assert (entry.segmentation_model.pretrained_weights, entry.segmentation.weights_from) == (pinned, name)
        used = needed_weights.names_of_weights(name, load(paths.PARAMS))
        assert pinned in used and "efficientnet_lite0-imagenet" not in used
    assert "labels    the classes of some/segformer that occur\n" in capsys.readouterr().out


@pytest.mark.slow
def test_a_folder_is_named_by_its_whole_path(model):
    new_from_footage.run("drive", Path("drive.mp4"), "street", quick=True, weights_from="model")
    assert load(paths.PARAMS).entry("drive").segmentation_model.pretrained_weights == str(model)
    assert load(paths.PARAMS).entry("drive").segmentation.options == {}


def test_models_that_cannot_be_used_are_refused(model):
    with pytest.raises(
        InputError, match=r"^--weights-from some/segformer is for --task street: the task edges needs no labels$"
    ):
        new_from_footage.run("drive", Path("drive.mp4"), "edges", quick=True, weights_from="some/segformer")
    (model / "model.safetensors").unlink()
    with pytest.raises(InputError, match=r"/model has no weights in the format safetensors"):
        new_from_footage.run("drive", Path("drive.mp4"), "street", quick=True, weights_from="./model")
