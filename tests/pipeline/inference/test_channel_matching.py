"""A generator that is fine-tuned on other classes must begin with the frames of the initial one."""

import numpy as np
import pytest
import torch

from models.video_generator import VideoGenerator
from pipeline.errors import InputError
from pipeline.inference.generator import save_generator
from pipeline.inference.initial_weights import load_generator_weights
from pipeline.io.palettes import Palette
from pipeline.io.palettes.palette import Class
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.labels import LabelCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.tensors import foreground_from_maps, network_input
from pipeline.runtime.progress import notice
from tests.support.untrained import SMALL, enlarge_weights

FIRST = ["sky", "traffic light", "car"]


def kind_of(names, *others):
    classes = [Class(n, name, (n, n, n), foreground=name.lower() in ("car", "van")) for n, name in enumerate(names)]
    return MapKind(LabelCondition(Palette("mine", tuple(classes), ())), *others)


def arguments(kind, architecture):
    return SMALL | {"map_channels": kind.channels, "foreground": True, "scales": 2, "architecture": architecture}


def frames(generator, kind, ids):
    """Shows the classes of FIRST, which have these ids, and no edges."""
    label = torch.tensor(ids, dtype=torch.uint8)[torch.from_numpy(np.random.default_rng(0).integers(0, 3, (4, 32, 32)))]
    maps = network_input({"label": label, "edge": torch.zeros(4, 32, 32, 1, dtype=torch.uint8)}, kind)[None]
    return generator(maps, foreground_from_maps(maps, kind), None).image


@pytest.fixture(params=["paper", "unet", "slim"])
def fine_tune(request, tmp_path):
    """Returns a function that returns the frames of the initial generator, and of one that is loaded from it."""
    notice.cache_clear()
    first = enlarge_weights(VideoGenerator(**arguments(kind_of(FIRST), request.param)))
    save_generator(tmp_path, first, arguments(kind_of(FIRST), request.param), kind_of(FIRST))

    def both(kind, ids, *, by_name):
        generator = VideoGenerator(**arguments(kind, request.param))
        load_generator_weights(generator, tmp_path, kind=kind, by_name=by_name)
        return frames(first, kind_of(FIRST), [0, 1, 2]), frames(generator, kind, ids)

    return both


def test_classes_and_maps_are_matched_by_name(fine_tune, capsys):
    kind = kind_of(["Car", "bike", "Sky", "Traffic_Light"], EdgeCondition())
    torch.testing.assert_close(*fine_tune(kind, [2, 3, 0], by_name=True), atol=1e-3, rtol=0)
    assert "start with random weights: bike, edge" in capsys.readouterr().err


def test_synonyms_and_more_general_classes_give_their_weights(fine_tune, capsys):
    kind = kind_of(["Car", "van", "Sky", "traffic lights"])
    for car in (0, 1):
        torch.testing.assert_close(*fine_tune(kind, [2, 3, car], by_name=True), atol=1e-3, rtol=0)
    assert not capsys.readouterr().err


@pytest.mark.slow
def test_by_position_another_order_gets_a_warning_and_another_number_an_error(fine_tune, capsys):
    assert torch.equal(*fine_tune(kind_of(FIRST), [0, 1, 2], by_name=False)) and not capsys.readouterr().err
    assert not torch.equal(*fine_tune(kind_of(FIRST[::-1]), [2, 1, 0], by_name=False))
    assert "warning: train.initial_weights: car gets the weights of sky" in capsys.readouterr().err
    with pytest.raises(InputError, match="3 channels, not 4, so set train.initial_channels to by_name"):
        fine_tune(kind_of([*FIRST, "bike"]), [0, 1, 2], by_name=False)


def test_composed_and_decomposed_accents_name_one_class():
    assert kind_of(["Geb\u00e4ude"]).channel_names() == kind_of(["Geba\u0308ude"]).channel_names()
