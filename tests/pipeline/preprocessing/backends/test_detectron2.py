"""The backends with detectron2 and DensePose, with fake libraries, and the formats of their weights."""

import pickle
from collections import OrderedDict
from types import SimpleNamespace

import numpy as np
import pytest
import torch

from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.preprocessing.backends import _detectron2
from tests.support import fake_detectron2
from tests.support.fake_detectron2 import DefaultPredictor, Instances, network

RGB = np.random.default_rng(0).integers(0, 256, (1, 8, 12, 3)).astype(np.uint8)


backend = fake_detectron2.backend


def test_masks_are_converted_to_objects(backend, monkeypatch):
    module, weights, settings = backend("instances.detectron2_maskrcnn")
    palette, mask = palettes.load("cityscapes_train"), torch.zeros(1, 8, 12, dtype=torch.bool)
    car, mask[0, 2:5, 3:9] = next(c.id for c in palette.classes if c.name == "car"), True
    found = Instances(pred_masks=mask, pred_classes=torch.tensor([2]), scores=torch.tensor([0.75]))
    monkeypatch.setattr(DefaultPredictor, "found", found, raising=False)
    options = {"config": "a.yaml", "weights": weights, "score": 0.5, "margin": 0, "rest": "none", "shortest_side": 400}
    (result,) = module.build(palette, 1, "cpu", **options)(RGB, np.full((1, 8, 12), car, np.uint8))
    np.testing.assert_array_equal(result.instance, mask[0])
    assert (result.things[1].label, result.things[1].score) == (car, 0.75)
    np.testing.assert_array_equal(DefaultPredictor.images[0], RGB[0, ..., ::-1])
    assert (settings.INPUT.MIN_SIZE_TEST, settings.INPUT.MAX_SIZE_TEST, settings.MODEL.ROI_HEADS.SCORE_THRESH_TEST) == (
        400,
        666,
        0.5,
    )


def test_surfaces_are_placed_in_the_frame(backend, monkeypatch):
    module, weights, _ = backend("pose.densepose")
    result = SimpleNamespace(labels=torch.tensor([[0, 7]]), uv=torch.tensor([[[0.5, 1.2]], [[0.5, 0.2]]]))
    found = Instances(
        pred_densepose=[result], pred_boxes=torch.tensor([[3.7, 2.1, 2.0, 1.0]]), scores=torch.tensor([0.75])
    )
    monkeypatch.setattr(DefaultPredictor, "found", found, raising=False)
    ((person,),) = module.build(weights, "cpu").find(RGB)
    assert person.score == 0.75 and np.argwhere(person.surface[..., 0]).tolist() == [[2, 4]]
    assert person.surface[2, 4].tolist() == [7, 255, 51]


@pytest.mark.parametrize("ending", ["pkl", "pth"])
def test_published_weights_are_read(ending, tmp_path):
    """They have buffers that the configuration sets, and no num_batches_tracked."""
    file, wanted, model = tmp_path / f"model.{ending}", network(2, seed=1).state_dict(), network(2)
    published = {name: weight for name, weight in wanted.items() if "num_batches" not in name} | {
        "pixel_mean": torch.ones(3)
    }
    if ending == "pkl":
        arrays = {name: weight.numpy() for name, weight in published.items()}
        file.write_bytes(pickle.dumps({"model": arrays, "__author__": "Detectron2 Model Zoo"}, protocol=2))
    else:
        torch.save({"model": published}, file)
    _detectron2.load_weights(model, file)
    assert all(torch.equal(weight, wanted[name]) for name, weight in model.state_dict().items())


def test_weights_in_a_pickled_ordered_dict_are_loaded(tmp_path):
    wanted, model = network(1, seed=1).state_dict(), network(1)
    (tmp_path / "model.pkl").write_bytes(
        pickle.dumps({"model": OrderedDict((name, value.numpy()) for name, value in wanted.items())})
    )
    _detectron2.load_weights(model, tmp_path / "model.pkl")
    torch.testing.assert_close(model.state_dict(), wanted)


@pytest.mark.parametrize(("depth", "problem"), [(1, "it has an unknown 1.0.weight"), (3, "it lacks 2.0.weight")])
def test_weights_of_another_network_are_refused(depth, problem, tmp_path):
    torch.save({"model": network(2).state_dict()}, tmp_path / "model.pth")
    with pytest.raises(InputError, match=rf"model.pth does not fit the network: {problem}"):
        _detectron2.load_weights(network(depth), tmp_path / "model.pth")


def test_code_in_a_pickle_is_not_executed(tmp_path, capfd):
    class Malicious:
        def __reduce__(self):
            return print, ("it ran",)

    (tmp_path / "model.pkl").write_bytes(pickle.dumps({"model": Malicious()}))
    with pytest.raises(InputError, match="print is not allowed in a file of weights"):
        _detectron2.load_weights(network(1), tmp_path / "model.pkl")
    assert "it ran" not in capfd.readouterr().out
