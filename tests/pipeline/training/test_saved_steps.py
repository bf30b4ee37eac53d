"""A generator of an early step uses only what has been trained."""

import pytest
import torch
import torch.nn.functional as F

from models.maps import halve_size
from pipeline.inference.generator import TrainedGenerator
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.training.saved_steps import mark_unfinished
from tests.support.tiny_trainings import PHASES, section
from tests.support.untrained import save_untrained

SINGLE = {"steps": 5, "window_frames": 1, "sequence_frames": 1}


def test_a_coarse_checkpoint_gives_the_enlarged_frames_of_its_training(tmp_path):
    save_untrained(tmp_path, MapKind(EdgeCondition()), scales=2)
    whole = TrainedGenerator(tmp_path / "networks", "cpu").network
    mark_unfinished(tmp_path / "networks", section(**PHASES), step=3)
    maps = torch.rand(1, 4, 1, 32, 48)
    in_training = whole(halve_size(maps), None, None, scales=1).image[0]
    made = TrainedGenerator(tmp_path / "networks", "cpu").network(maps, None, None).image[0]
    torch.testing.assert_close(made, F.interpolate(in_training, (32, 48), mode="bilinear"), atol=1e-3, rtol=0)


@pytest.mark.parametrize(
    ("step", "changes", "each_alone"),
    [(5, {}, True), (6, {}, False), (5, {"initial_weights": "a"}, False), (5, {"start_from_nothing": 0.0}, False)],
)
def test_a_generator_that_has_seen_no_past_frames_makes_each_frame_alone(tmp_path, step, changes, each_alone):
    save_untrained(tmp_path, MapKind(EdgeCondition()))
    mark_unfinished(tmp_path / "networks", section(earlier_phases=[SINGLE], **changes), step)
    assert TrainedGenerator(tmp_path / "networks", "cpu").network.each_alone == each_alone
