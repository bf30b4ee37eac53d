import pytest
import torch
from PIL import Image

from models.baselines.map_predictor import MapPredictor
from models.baselines.prednet import PredNet
from pipeline import paths
from pipeline.evaluation.baselines import prediction_scores
from pipeline.evaluation.real_clips import RealClip
from pipeline.inference.generator import save_generator
from tests.support.mapped_clips import MappedClips
from tests.support.untrained import save_untrained


@pytest.mark.slow
def test_maps_that_move_as_the_street_does_are_better_than_copies(tmp_path):
    """Everything in the clips moves one pixel to the left with each frame."""
    clips = MappedClips(tmp_path, {"labels"})
    clips.add("drive", "test", 13)
    kind = clips.maps().for_clip("drive").kind
    arguments = {"map_channels": kind.channels, "past_frames": 3, "width": 4, "downsamplings": 1}
    predictor = MapPredictor(**arguments)
    for layer, bias in (
        (predictor.motion.flow_head[0], [1 / predictor.motion.pixels, 0]),
        (predictor.motion.mask_head[0], [-100.0]),
    ):
        layer.weight.data.zero_()
        layer.bias.data = torch.tensor(bias)
    save_generator(paths.networks(tmp_path / "predicted_maps-1"), predictor, arguments, kind)
    save_generator(paths.networks(tmp_path / "prednet-1"), PredNet(**arguments), arguments, kind)
    save_untrained(tmp_path / "vid2vid-1", kind)

    folders = (clips.folder(stage) / "drive" for stage in ("clips", "optical_flow"))
    clip, names = RealClip("drive", range(13), 0, *folders), ["prednet-1", "predicted_maps-1"]
    scores = prediction_scores.score(tmp_path, names, [clip], clips.maps(), "cpu", tmp_path / "media")
    assert scores["predicted_maps-1"]["miou_1"] == pytest.approx(1)
    assert scores["predicted_maps-1"]["miou_10"] > scores[prediction_scores.COPY]["miou_10"] + 0.1
    # at first, it copies
    assert scores["prednet-1"]["psnr_1"] == pytest.approx(scores[prediction_scores.COPY]["psnr_1"], abs=2)
    assert Image.open(tmp_path / "media" / "predicted_maps.png").size == (3 * 48, 32)
