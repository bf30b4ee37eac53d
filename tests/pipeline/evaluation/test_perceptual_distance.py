from itertools import pairwise

import numpy as np
import pytest
import torch
from safetensors.torch import load_file
from skimage import data

from benchmarks import damaged_videos
from pipeline.evaluation.perceptual_distance import FrameFeatures, differences, distance
from pipeline.weights import path_of

CAT = 285
"""The class `Egyptian cat` of ImageNet."""

CLIPS = {
    "camvid": "seg_gt/camvid_0016E5_15hz/images",
    "face": "clips/face/face_talk_512x480.mp4",
    "highway": "clips/street/highway_960x540.mp4",
    "person": "clips/person/person_dog_1280x720.mp4",
}


def test_the_features_of_a_cat_are_those_of_a_cat():
    """The classifier, which is left out, recognises it."""
    weights = load_file(path_of("resnet50.a1_in1k"))
    features = torch.from_numpy(FrameFeatures("cpu").window_features(data.chelsea()[None, ::1, 75:375])).float()
    assert (weights["fc.weight"] @ features + weights["fc.bias"]).argmax() == CAT


@pytest.mark.slow
def test_large_frames_are_compared_at_a_smaller_size():
    network, photo = FrameFeatures("cpu"), data.astronaut()[None, :64]
    twice = np.repeat(np.repeat(photo, 2, axis=1), 2, axis=2)
    assert [layer.shape for layer in network(twice)] == [layer.shape for layer in network(photo)]
    assert distance(differences(network(photo), network(photo))) == 0


@pytest.mark.parametrize(
    "clip", ["camvid", *(pytest.param(name, marks=pytest.mark.slow) for name in ("face", "highway", "person"))]
)
@pytest.mark.slow
def test_scores_put_damaged_videos_in_the_order_in_which_people_mind_them(clip, shared_data):
    scores = damaged_videos.scores(damaged_videos.read(shared_data / CLIPS[clip], num_frames=10, width=256), pairs=1)
    distances, movements, flicker = (scores[name] for name in ("resnet_distance", "flow_distance", "warping_error"))
    groups = (
        ["slightly other colours", "shifted by a pixel"],
        ["light blur"],
        ["wrong colours", "light noise"],
        ["strong blur", "strong noise"],
    )
    for better, worse in pairwise(groups):
        assert distances[better].max() < distances[worse].min()
    assert movements["frozen"] == 1
    assert movements["shuffled"] > 2 * movements[[*groups[0], *groups[1], "wrong colours", "strong blur"]].max()
    assert flicker["flicker"] > 5 * flicker["real"]
