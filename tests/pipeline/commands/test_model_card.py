"""Models that people share on the Hugging Face hub, with a stand-in on this machine."""

import json
import shutil
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from huggingface_hub import ModelCard
from PIL import Image

from pipeline import paths, weights
from pipeline.__main__ import main
from pipeline.commands import export_model
from pipeline.errors import InputError
from pipeline.inference import examples
from pipeline.inference.folder import find_networks
from pipeline.web.play.model import TrainedModel
from tests.conftest import REPOSITORY, change_params
from tests.support import local_hub
from tests.support.mapped_clips import HEIGHT, WIDTH, MappedClips
from tests.support.untrained import save_untrained

SCORES = {"test": {"frames": 4}, "vid2vid": {"resnet_distance": 0.71234, "psnr": None}}


@pytest.fixture
def shared(project, monkeypatch) -> Path:
    """The exported model of the dataset `smoke`."""
    clips = MappedClips(paths.stage("smoke", "clips").parent, {"labels"})
    clips.add("learned", "train", 30)
    clips.add("drive", "test", 4)
    save_untrained(paths.stage("smoke", "train"), clips.maps().for_clip("drive").kind)
    clips.write("drive", "synthesize", "frames", {}, [{"rgb": np.full((HEIGHT, WIDTH, 3), 200, np.uint8)}] * 4)
    pd.DataFrame([{"clip": "drive", "start": 0, "num_frames": 4}]).to_parquet(clips.folder("dataset") / "test.parquet")
    (clips.folder("evaluate") / "metrics.json").write_text(json.dumps(SCORES))
    shutil.copy(REPOSITORY / "params.yaml", paths.PARAMS)
    monkeypatch.setattr(
        "pipeline.engine.checkpoints.model_status.has_own_results", lambda dataset: True
    )  # no stage has made them
    export_model.export("smoke", Path("shared"), onnx=False, size=None, licence="cc-by-4.0")
    return Path("shared")


def test_the_card_of_a_collapsed_model_says_so(shared):
    assert "collapsed" not in (shared / "README.md").read_text()
    row = {"step": 160, "test_psnr": 9.0, "test_flat_psnr": 12.0, "test_collapsed": 1.0}
    pd.DataFrame([row]).to_csv(paths.losses(paths.stage("smoke", "train")))
    export_model.export("smoke", Path("collapsed"), onnx=False, size=None)
    assert "**This model has collapsed: " in Path("collapsed/README.md").read_text()


def test_the_card_says_what_the_model_saw_and_may_be_used_for(shared):
    header, card = (shared / "README.md").read_text().split("---\n", 2)[1:]
    assert header == "license: cc-by-4.0\ntags: [vid2vid, video-to-video]\n"
    for line in (
        "| trained on | 30 frames: 2 s of video",
        f"| resolution | {WIDTH}x{HEIGHT} |",
        "| ResNet distance | 0.712. How different",
    ):
        assert line in card
    assert "PSNR" not in card and "real person" not in card
    picture = np.asarray(Image.open(shared / "picture.jpg"))
    assert picture.shape == (2 * HEIGHT, 4 * WIDTH, 3)
    assert np.abs(picture[HEIGHT : 2 * HEIGHT].astype(int) - 200).max() < 60  # the generated frames
    assert "still" not in np.load(shared / "example.npz")


def test_an_export_has_nothing_of_excluded_clips(shared):
    change_params(paths.PARAMS, {"datasets": {"smoke": {"dataset": {"exclude": ["drive"]}}}})
    main(["export", "smoke", "shared"])
    assert not (shared / "picture.jpg").exists()


def test_a_web_page_has_no_real_frame_and_is_served_locally(shared, monkeypatch, capsys):
    monkeypatch.setattr("pipeline.inference.onnx.export.write_steps", lambda *_, **__: None)
    monkeypatch.setattr("pipeline.commands.export_onnx._compare", lambda *_: "")
    monkeypatch.setattr("pipeline.web.play.page.write", lambda _: None)
    main(["export", "smoke", "site", "--onnx"])
    assert not Path("site/still.png").exists() and "http.server -b 127.0.0.1 " in capsys.readouterr().out
    assert json.loads(Path("site/model.json").read_text())["inputs"]["label"]["count"] == 30  # the training clip


@pytest.mark.slow
@pytest.mark.parametrize(
    ("licence", "on_hub"), [("Apache-2.0", "apache-2.0"), ("OpenRAIL++", "openrail++"), ("Copyright: me", "other")]
)
def test_the_hub_can_read_the_licence(shared, licence, on_hub):
    export_model.export("smoke", Path("licensed"), onnx=False, size=None, licence=licence)
    card = ModelCard.load("licensed/README.md")
    assert card.data.license == on_hub and f"| licence | {licence} |" in card.text


def test_a_model_is_played_from_the_hub_and_later_without_it(shared, monkeypatch, capsys):
    example = examples.from_dataset("smoke", TrainedModel("smoke", None).kind, "train")
    with local_hub.serving({"somebody/street": shared}) as (address, _):
        local_hub.use(address, Path.cwd(), monkeypatch)
        model = TrainedModel("hf:somebody/street", None)
        with pytest.raises(
            InputError, match=f"write hf:somebody/street@{local_hub.COMMIT}, so that later runs use the same"
        ):
            weights.path_of("hf:somebody/street")
        assert "downloading https://huggingface.co/somebody/street" in capsys.readouterr().err
    assert (model.name, model.size) == ("street", (WIDTH, HEIGHT))
    assert sorted(file.name for file in model.networks.iterdir()) == [
        "example.npz",
        "finding.json",
        "generator.json",
        "generator.safetensors",
        "made_by.json",
    ]
    assert model.shared and model.shared.frames_per_second == 15
    for name, values in example.maps.items():
        np.testing.assert_array_equal(model.shared.maps[name], values)
    assert (
        find_networks("hf:somebody/street")
        == model.networks
        == weights.path_of(f"hf:somebody/street@{local_hub.COMMIT}")
    )
    assert "which was downloaded earlier, is used" in capsys.readouterr().err
