import signal

import pytest
import torch

from pipeline import params
from pipeline.context import TrainingContext
from pipeline.errors import InputError
from pipeline.io import outputs
from pipeline.preprocessing import segmentation_model
from pipeline.preprocessing.segmenter import fine_model, gradient_training, hypercolumns
from pipeline.preprocessing.segmenter.iou import confusion, mean_iou
from pipeline.preprocessing.segmenter.labelled_frames import labelled_frames
from pipeline.preprocessing.segmenter.network import Segmenter
from pipeline.weights.networks import imagenet
from tests.support.labelled_bands import PALETTE, bands, write_clips

FROM_HUB = {"backbone_weights": "efficientnet_lite0.ra_in1k"}
PARAMS = params.SegmentationModel(
    architecture="deeplabv3_mobilenet_v3_large",
    backbone_weights=None,
    enlarge=1.0,
    label_every=2,
    crop=None,
    scale_range=[0.8, 1.25],
    balance=0.0,
    steps=30,
    batch_size=4,
    learning_rate=0.02,
    save_every=2,
    precision="float32",
    seed=0,
)


@pytest.fixture
def toy(tmp_path):
    train = [bands(10 + 2 * t, 30 + t) for t in range(6)]
    return write_clips(
        tmp_path / "clips",
        [("a", "train", "s", 0, train, [0, 1, 2, 4]), ("b", "test", "u", 0, [bands(17, 29), bands(12, 36)], [0, 1])],
    )


def trained(clips, name, p):
    out, work = clips.parent / name, clips.parent / f"{name}-work"
    out.mkdir(exist_ok=True)
    work.mkdir(exist_ok=True)
    segmentation_model.run(clips, None, p, "toy", TrainingContext(out, work=work, watch=work))
    return out


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "least"),
    [
        ({}, 0.6),
        ({"architecture": "efficientnet_lite0", "enlarge": 4.0, "steps": 20}, 0.8),
        ({"architecture": "dinov2"}, 0.8),
        ({"architecture": "efficientnet_lite0", "enlarge": 4.0, "steps": 20, **FROM_HUB}, 0.8),
        ({"architecture": "fine", **FROM_HUB}, 0.98),
        ({"architecture": "fine_dinov2", "label_every": 4}, 0.95),
    ],
)
def test_three_colours_are_learned(toy, changes, least):
    segmenter = Segmenter.load(trained(toy, "out", PARAMS.model_copy(update=changes)) / "network.safetensors", "cpu")
    counts = sum(confusion(f.label(), segmenter.predict(f.rgb()[None])[0], 3) for f in labelled_frames(toy, "test"))
    assert mean_iou(counts) > least
    assert segmenter.efficientnet == changes.get("backbone_weights", "efficientnet_lite0-imagenet")
    if segmenter.architecture == "efficientnet_lite0":
        pretrained = imagenet.efficientnet_lite0(weights=segmenter.efficientnet)
        weights = zip(segmenter.network.backbone.parameters(), pretrained.parameters(), strict=True)
        assert all(torch.equal(kept, given) for kept, given in weights)


@pytest.mark.slow
def test_the_default_backbone_has_no_effect_on_deeplab(toy):
    weights = []
    for name, changes in {"null": {}, "default": FROM_HUB}.items():
        p = params.SegmentationModel.model_validate(PARAMS.model_dump() | {"steps": 1} | changes)
        weights.append(Segmenter.load(trained(toy, name, p) / "network.safetensors", "cpu").network.state_dict())
    torch.testing.assert_close(*weights, rtol=0, atol=0)


@pytest.mark.slow
@pytest.mark.parametrize(("has_time_to_save", "repeated_steps"), [(False, 2), (True, 0)])
def test_a_resumed_training_gives_the_same_bytes(toy, monkeypatch, has_time_to_save, repeated_steps):
    """It stops in step 6. After a signal it saves that step, and otherwise it resumes from the state of step 4."""
    p = PARAMS.model_copy(update={"steps": 7, "crop": [48, 32]})
    monkeypatch.setattr(gradient_training, "STATISTICS_BATCHES", 3)
    whole, cross_entropy, calls = trained(toy, "whole", p), gradient_training.cross_entropy, []

    def stopping(*arguments):
        calls.append(1)
        if len(calls) == 6 and has_time_to_save:
            signal.raise_signal(signal.SIGTERM)
        elif len(calls) == 6:
            raise KeyboardInterrupt
        return cross_entropy(*arguments)

    monkeypatch.setattr(gradient_training, "cross_entropy", stopping)
    with pytest.raises(SystemExit if has_time_to_save else KeyboardInterrupt), outputs.clean_up_on_signals():
        trained(toy, "stopped", p)
    resumed = trained(toy, "stopped", p)
    assert len(calls) == 7 + repeated_steps
    assert (resumed / "network.safetensors").read_bytes() == (whole / "network.safetensors").read_bytes()


def test_a_whole_frame_gets_the_logits_of_its_hypercolumns():
    torch.manual_seed(0)
    levels = [torch.randn(1, 3, 9, 14), torch.randn(1, 5, 4, 6)]
    classifier = hypercolumns.PixelClassifier([3, 5], 4).eval()
    points = torch.nn.functional.affine_grid(torch.eye(2, 3)[None], [1, 1, 9, 14], align_corners=False).view(-1, 2)
    expected = classifier(hypercolumns.at_points(levels, points)).T.reshape(1, 4, 9, 14)
    torch.testing.assert_close(classifier.all_pixels(levels), expected)


@pytest.mark.slow
def test_thousands_of_labelled_frames_give_a_sample_of_the_same_size(toy, monkeypatch):
    sizes = []
    monkeypatch.setattr(fine_model, "MOST_VIEWS", 10)
    monkeypatch.setattr(fine_model, "MOST_PIXELS", 1000)
    monkeypatch.setattr(fine_model, "_fit", lambda classifier, sample, noise: sizes.append(len(sample.columns)))
    for copies in (1, 2000):
        fine_model.from_labels(
            labelled_frames(toy, "train") * copies, PARAMS.model_copy(update={"architecture": "fine"}), "cpu"
        )
    assert sizes == [1000, 1000]


@pytest.mark.slow
def test_the_first_step_of_adamw_is_as_long_as_its_learning_rate(toy):
    segmenter = Segmenter.untrained(PARAMS.architecture, PALETTE, 1.0, "cpu")
    bias = segmenter.network.classifier[-1].bias
    before = bias.detach().clone()
    p = PARAMS.model_copy(update={"optimizer": "adamw", "steps": 1})
    gradient_training.train(segmenter, labelled_frames(toy, "train"), p, None)
    assert (bias - before).abs().tolist() == pytest.approx([p.learning_rate] * 3, rel=0.01)


def test_cross_entropy_equals_torch_and_is_0_without_labels():
    torch.manual_seed(0)
    logits, channel = torch.randn(2, 3, 4, 5), torch.randint(3, (2, 4, 5))
    channel[0, 0] = 255
    for balance, weight in ((0.0, None), (1.0, 1 / torch.bincount(channel[channel != 255]))):
        expected = torch.nn.functional.cross_entropy(logits, channel, weight, ignore_index=255)
        torch.testing.assert_close(gradient_training.cross_entropy(logits, channel, balance), expected)
        assert gradient_training.cross_entropy(logits, torch.full_like(channel, 255), balance) == 0


def test_missing_labels_are_refused(tmp_path):
    # frames 1 and 3 of the sequence
    clips = write_clips(tmp_path / "clips", [("a", "train", "s", 1, [bands(9, 20)] * 3, [0, 2])])
    with pytest.raises(
        InputError, match=r"datasets.toy.segmentation_model.label_every 2 skips all 2 labelled frames: set it to 1"
    ):
        trained(clips, "out", PARAMS)
    clips = write_clips(tmp_path / "others", [("a", "train", "s", 1, [bands(9, 20)] * 3, [])])
    with pytest.raises(InputError, match=r"no training frame has a label: set datasets.toy.segmentation.weights_from"):
        trained(clips, "out", PARAMS)


@pytest.mark.slow
def test_a_diverged_training_is_refused(toy):
    with pytest.raises(InputError, match=r"diverged at step \d: try a lower segmentation_model.learning_rate"):
        trained(toy, "out", PARAMS.model_copy(update={"learning_rate": 1e30, "steps": 9}))
