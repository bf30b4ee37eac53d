import re

import pytest

from pipeline.errors import InputError
from tests.support.settings import changed

POSE = {"pose.backend": "openpose"}
FACE = {"width": 4, "layers": 2, "scales": 1, "side": 0.25}


@pytest.mark.parametrize(
    ("dataset", "changes", "sentence"),
    [
        ("faceforensics", {"clips.crop": [64, 64]}, "clips.crop must be null"),
        ("videos", {"segmentation.backend": "given"}, "videos does not have the labels of every frame"),
        ("cityscapes", {"segmentation.backend": "given"}, "cityscapes does not have the labels of every frame"),
        (
            "camvid",
            {"segmentation_model.pretrained_weights": "model"},
            "pretrained_weights is for footage without label images",
        ),
        ("smoke", {"segmentation.backend": None}, "instances.backend needs label maps"),
        ("frames", {"instances.backend": "given"}, "frames does not have the instances of every frame"),
        ("edges", {"edges.backend": None}, "the model needs at least one of these maps"),
        ("smoke", {"optical_flow.strides": [3]}, "optical_flow.strides must contain 1"),
        (
            "smoke",
            {"optical_flow.backend": "given", "optical_flow.strides": [1, 9]},
            "optical flow for strides [1, 3], not [1, 9]",
        ),
        ("smoke", {"edges.backend": "face_sketch_given"}, "the source has no landmarks"),
        ("smoke", {"pose.backend": "given"}, "the source has no poses"),
        ("smoke", {"evaluate.stride": 9}, "evaluate.stride is 9: it must be one of optical_flow.strides [1, 3]"),
        ("edges", {"train.appearance": {"width": 4, "downsamplings": 1}}, "train.appearance needs instances"),
        ("edges", {"train.appearance": "colours"}, "train.appearance needs label maps"),
        ("smoke", {"train.face_discriminator": FACE}, "face_discriminator needs poses"),
        (
            "smoke",
            {"train.face_discriminator": {**FACE, "side": 0.1}, **POSE},
            "in the smallest frames: it needs 8 or more",
        ),
        ("smoke", {"train.augmentation.flip": 0.5, **POSE}, "flip must be 0 for poses"),
        ("smoke", {"train.augmentation.drop_parts": 0.5}, "drop_parts needs poses"),
        ("smoke", {"train.augmentation.drop_edges": 0.5}, "drop_edges needs labels, and edges by canny or hed"),
        ("smoke", {"train.augmentation.spacing": [1, 2]}, "need optical flow with stride 2"),
        ("smoke", {"train.augmentation.crop": [64, 40]}, "frames scaled by 1.0 are smaller than the 64x40 pixels"),
        ("smoke", {"synthesize.first_frame": "image_generator"}, "train_image_generator.enabled is false"),
        ("smoke", {"train.start_from_nothing": 0.0}, "the model does not learn to begin a video"),
        (
            "smoke",
            {"train.window_frames": 7, "train.sequence_frames": 7},
            "past_frames 2 need clips.frames of 9",
        ),
        (
            "smoke",
            {"train.video_discriminator.strides": [1, 3]},
            "train.sequence_frames and clips.frames allow 4: use strides up to 1",
        ),
        ("smoke", {"train.generator.downsamplings": 5}, "needs frames of more than 32 pixels a side, not 64x32"),
        ("dance", {"dataset.min_frames": 3}, "dataset.min_frames is 3, but training needs clips of"),
    ],
)
def test_settings_that_do_not_fit_together_raise(dataset, changes, sentence):
    group = "datasets" if dataset == "smoke" else "catalog"
    all_params = changed({f"{group}.{dataset}.{name}": value for name, value in changes.items()})
    with pytest.raises(InputError, match=re.escape(sentence)) as refused:
        all_params.entry(dataset)
    assert str(refused.value).startswith(f"params.yaml: {group}.{dataset}: ")
