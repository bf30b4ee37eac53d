"""Tiny SegFormer and Mask2Former models with random weights, which transformers has saved."""

import re

import cv2
import numpy as np
import pytest
import torch
from safetensors.torch import load_file, save_file

from pipeline import params
from pipeline.context import TrainingContext
from pipeline.errors import InputError
from pipeline.io import arrays, manifest, palettes
from pipeline.params.file import load
from pipeline.preprocessing import segmentation_model
from pipeline.preprocessing.segmenter.network import Segmenter
from pipeline.preprocessing.segmenter.pretrained_model import make_palette
from pipeline.preprocessing.segmenter.pretrained_network import PretrainedNetwork
from tests.conftest import REPOSITORY
from tests.support.local_hub import NAMES, save_dpt, save_mask2former, save_segformer

pytestmark = pytest.mark.slow

DEFAULTS = load(REPOSITORY / "params.yaml").default_section(params.SegmentationModel)


def frames(count: int, size: tuple[int, int] = (128, 64)) -> np.ndarray:
    coarse = np.random.default_rng(0).integers(0, 256, (count, 5, 8, 3)).astype(np.uint8)
    return np.stack([cv2.resize(one, size, interpolation=cv2.INTER_CUBIC) for one in coarse])


@pytest.mark.parametrize("save", [save_segformer, save_mask2former])
def test_labels_are_those_of_transformers(tmp_path, save):
    """Also resizes the masks of a Mask2Former to 384x384 pixels."""
    from transformers import AutoImageProcessor, AutoModelForSemanticSegmentation, AutoModelForUniversalSegmentation

    folder, rgb = save(tmp_path / "model"), frames(2, (384, 384))
    auto = AutoModelForSemanticSegmentation if save is save_segformer else AutoModelForUniversalSegmentation
    processor = AutoImageProcessor.from_pretrained(folder)
    with torch.no_grad():
        found = auto.from_pretrained(folder)(**processor(images=list(rgb), return_tensors="pt"))
    expected = np.stack(processor.post_process_semantic_segmentation(found, target_sizes=[(384, 384)] * 2))
    assert len(np.unique(expected)) > 1
    segmenter = Segmenter(PretrainedNetwork(folder), make_palette("tiny", NAMES), "transformers", enlarge=1.0)
    np.testing.assert_array_equal(segmenter.predict(rgb), expected)


def test_only_classes_that_occur_are_kept(tmp_path):
    clip = tmp_path / "clips" / "a"
    clip.mkdir(parents=True)
    arrays.write(clip / "frames.zip", {}, rgb=frames(4))
    manifest.write(
        clip.parent, [{"clip": "a", "key": "k", "split": "train", "sequence": "s", "first_frame": 0, "num_frames": 4}]
    )
    p = DEFAULTS.model_copy(update={"pretrained_weights": str(save_segformer(tmp_path / "segformer"))})
    segmentation_model.run(clip.parent, None, p, "toy", TrainingContext(tmp_path, work=tmp_path, watch=tmp_path))
    (tmp_path / "segformer" / "model.safetensors").unlink()  # everything is in the result

    segmenter = Segmenter.load(tmp_path / "network.safetensors", "cpu")
    found = segmenter.predict(frames(4))
    assert list(segmenter.palette.names().values()) == ["road", "sky", "car"]
    assert set(np.unique(found)) <= {0, 1, 2}


def test_palette_has_the_colours_of_cityscapes_and_others_that_differ():
    road, car = (palettes.load("cityscapes_train").classes[n] for n in (0, 13))
    found = make_palette("tiny", NAMES).classes
    assert [one.name for one in found] == ["road", "tree", "sky", "car"] and [one.id for one in found] == [0, 1, 2, 3]
    assert (found[0].colour, found[3].colour, found[3].thing) == (road.colour, car.colour, True)
    assert len({one.colour for one in found}) == 4


def test_a_model_without_trained_classes_is_refused(tmp_path):
    file = save_segformer(tmp_path / "model") / "model.safetensors"
    save_file(
        {name: value for name, value in load_file(file).items() if "classifier" not in name},
        file,
        metadata={"format": "pt"},
    )
    with pytest.raises(
        InputError, match=r"model has no weights for decode_head.classifier.bias: it has not been trained for segm"
    ):
        PretrainedNetwork(file.parent)


@pytest.mark.parametrize(
    ("save", "unused"),
    [(save_mask2former, r"encoder\.(swin\.)?layernorm\."), (save_dpt, r"fusion_stage\.layers\.0\.residual_layer1\.")],
)
def test_layers_that_do_not_change_the_scores_may_be_missing(tmp_path, save, unused):
    """Files of transformers 4, and the original files of DPT, lack them."""
    file = save(tmp_path / "model") / "model.safetensors"
    expected, tensors = PretrainedNetwork(file.parent)(frames(1)), load_file(file)
    kept = {name: value.clone() for name, value in tensors.items() if not re.search(unused, name)}
    assert len(kept) < len(tensors)
    save_file(kept, file, metadata={"format": "pt"})
    assert torch.equal(PretrainedNetwork(file.parent)(frames(1)), expected)
