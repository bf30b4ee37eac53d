"""The refiner with labels, instances, face sketches and poses."""

import numpy as np
import pytest
import torch

from models.refiner import downscale
from pipeline import paths
from pipeline.inference import generate, step
from pipeline.inference.generator import TrainedGenerator
from pipeline.io import arrays
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.tensors import coarse_input, frames_to_tensor, maps_as_tensors, network_input
from pipeline.training import networks, parts, setup
from pipeline.training.devices import Devices
from pipeline.training.frame_cache import CACHE
from pipeline.training.refiner_windows import RefinerWindows, degrade
from pipeline.training.windows import Windows
from tests.support.mapped_clips import CAR, TRAINING
from tests.support.tiny_trainings import TINY, Folder, section
from tests.support.training_runs import short_perceptual_network

REFINER = {"coarse_side": 16, "width": 8, "crop": 16, "single_frame_steps": 2, "steps": 3, "sequence_frames": 3}
KINDS = [("labels",), ("labels", "canny"), ("face",), ("points",), ("iuv", "points")]


@pytest.fixture(scope="module", params=KINDS, ids="+".join)
def folder(request, tmp_path_factory):
    with short_perceptual_network():
        yield Folder(tmp_path_factory.mktemp("maps"), has=request.param)


def settings(folder, **refiner):
    generator = TINY["generator"] | {"foreground": not folder.kind.distance_channels}
    return {"generator": generator, "refiner": REFINER | refiner, "steps": 3}


def build(folder, work, **refiner):
    p = section(**settings(folder, **refiner))
    data = parts.TrainingData.read(**folder.stages, p=p.validation)
    return parts.build(p, data, Devices("cpu"), work, image=None, network=setup.VideoGenerator, reader=Windows)


def video_of(generator, folder, frames=range(12)):
    maps = generate.read_frame_maps(folder.stages["maps"].for_clip("a"), frames, generator)
    return np.array(list(generate.generate(generator.maker, maps)))


@pytest.mark.slow
def test_the_coarse_generator_gets_the_same_maps_in_training_and_at_inference(folder, tmp_path, monkeypatch):
    training = build(folder, tmp_path / "work")
    training.save_model(tmp_path, step=1)
    generator, seen = TrainedGenerator(tmp_path, "cpu"), []
    coarse_step = generator.network.coarse.step
    monkeypatch.setattr(generator.network.coarse, "step", lambda *given: seen.append(given) or coarse_step(*given))
    video = video_of(generator, folder)

    _, batch = next(training.batches([2]))
    assert batch.real.shape[-2:] == batch.maps.shape[-2:] == (16, 24)
    torch.testing.assert_close(batch.optical_flow[0, 0, :, 5, 5], torch.tensor([0.5, 0]), atol=1e-3, rtol=0)
    foreground, *_ = [foreground for maps, foreground, _ in seen if torch.equal(maps, batch.maps[:, :3])]
    if generator.network.foreground:
        assert foreground.any() and torch.equal(foreground, batch.foreground[:, 2])
    base = training.refiner.windows.base_frames.read("a", list(range(12)), (32, 48))
    assert np.abs(base.astype(int) - video).mean() < 1


def test_crops_need_only_the_regions_that_compact_storage_reads(folder, monkeypatch):
    p = section(**settings(folder, crops=2))
    p = p.model_copy(update={"augmentation": p.augmentation.model_copy(update={"flip": 0.5})})
    data = parts.TrainingData.read(**folder.stages, p=p.validation)
    inputs = (folder.stages[name] for name in ("clips", "optical_flow", "maps"))
    windows = RefinerWindows(*inputs, data.training, p.refiner_settings(), past_frames=1)
    steps = range(p.generator_steps, p.total_steps)
    expected = [windows[number]["real"] for number in steps]

    def only_regions(view, frames, regions):
        keep = np.zeros(view.shape[1:], bool)
        for region in regions:
            keep[region] = True
        assert not keep.all()
        return view.take(frames) * keep

    monkeypatch.setattr(arrays.ArrayView, "take_for_regions", only_regions)
    monkeypatch.setattr(CACHE, "max_bytes", 0)
    CACHE.clear()
    assert all(torch.equal(windows[number]["real"], real) for number, real in zip(steps, expected, strict=True))


def test_the_generator_of_predictions_gets_the_same_maps_as_that_of_videos(folder, tmp_path):
    build(folder, tmp_path / "work").save_model(tmp_path, step=1)
    generator, maps = TrainedGenerator(tmp_path, "cpu"), folder.stages["maps"].for_clip("a")
    repeated = generate.read_for_prediction(generator, maps, range(3))
    assert torch.equal(repeated[..., 1::2, ::2], coarse_input(maps_as_tensors(maps.read(range(3))), folder.kind, 2))
    rgb = arrays.reading(folder.stages["clips"] / "a/frames.zip")["rgb"][:2]
    assert generate.predict_frames(generator, rgb, repeated).image.shape == (1, 1, 3, 32, 48)


def test_the_refiner_gets_the_same_maps_in_training_and_at_inference(folder):
    window = maps_as_tensors(folder.stages["maps"].for_clip("a").read([3, 4]))
    if "label" in window:
        window["label"][:, 0] = 255
    for kind in (folder.kind, MapKind(folder.kind.conditions[0])):
        refiner = networks.initial_refiner(section(**settings(folder)), kind)
        in_training = refiner.encode(network_input(window, kind)[None])
        torch.testing.assert_close(step._refiner_input(refiner, kind, window), in_training)


def test_classes_are_subsampled_and_edges_averaged(tmp_path):
    kind = Folder(tmp_path, has=("labels", "canny")).kind
    maps = {name: blank[None] for name, blank in kind.blank(3, 6).items()}
    maps["label"][0, 1, 1], maps["edge"][0, 0, 3:] = CAR, 255
    (small,) = coarse_input(maps_as_tensors(maps), kind, 3)
    assert small[CAR].tolist() == [[1, 0]] and small[: kind.num_labels].sum() == 2
    assert small[-1, 0].tolist() == pytest.approx([0, 1 / 3])


@pytest.mark.parametrize("factor", [1, 2, 3, 4, 5])
def test_averaged_maps_are_exactly_those_of_average_pooling(factor):
    kind = MapKind(EdgeCondition())
    maps = {"edge": torch.randint(256, (2, 12, 24, 1), dtype=torch.uint8)}
    assert torch.equal(coarse_input(maps, kind, factor), downscale(network_input(maps, kind), factor))


@pytest.mark.parametrize("has", ["labels", "face", "iuv"])
def test_focused_crops_show_the_subject_and_stay_in_place_during_a_sequence(tmp_path, has):
    folder = Folder(tmp_path, has=[has])
    condition, shares = folder.kind.conditions[0], []
    for focus in (0.0, 1.0):
        flipping = TRAINING.augmentation.model_dump() | {"flip": 0.5 * (has != "iuv")}
        p = section(**settings(folder, focus=focus, crops=8, batch_size=8), augmentation=flipping).refiner_settings()
        stages = [folder.stages[name] for name in ("clips", "optical_flow", "maps")]
        windows = RefinerWindows(*stages, folder.index, p, past_frames=1)
        first, second = windows[6], windows[7]
        assert torch.equal(first["real"], second["before"])
        centres = second[condition.name][:, 1, 2:-2, 2:-2].numpy()
        shares.append(np.mean([condition.salient_pixels(crop).any() for crop in centres]))
    assert shares[0] < shares[1] and shares[1] > 0.95


def test_the_refiner_sees_no_augmentation_that_its_base_frames_lack():
    changes = {"flip": 0.5, "add_things": 3, "drop_edges": 0.5, "drop_parts": 0.5}
    p = section(refiner=REFINER, augmentation=TRAINING.augmentation.model_dump() | changes)
    assert [getattr(p.refiner_settings().augmentation, name) for name in changes] == [0.5, 0, 0, 0]


@pytest.mark.slow
def test_training_brings_the_frames_closer_to_the_real_ones(folder):
    out = folder.train("refined", **settings(folder, single_frame_steps=20, focus=0.5, weights={"perceptual": 0.0}))
    generator = TrainedGenerator(paths.networks(out), "cpu")
    real = frames_to_tensor(arrays.reading(folder.stages["clips"] / "a/frames.zip")["rgb"][:])
    refined = frames_to_tensor(video_of(generator, folder))
    generator.network.refiner = None
    assert (refined - real).abs().mean() < (frames_to_tensor(video_of(generator, folder)) - real).abs().mean()


def test_degraded_frames_keep_their_colours_but_lose_fine_detail_and_straight_outlines():
    frames = np.full((1, 61, 90, 3), 50, np.uint8)
    frames[:, :, 45:] = 200
    frames[:, ::3] += 45
    (base,) = degrade(frames, 3, np.random.default_rng(0))[..., 0]
    assert base.shape == (61, 90) and base[:51, :30].mean() == pytest.approx(65, abs=2)
    assert 0.5 < base[:51, :30].std() < 3
    assert 0.5 < (base < 140).sum(axis=1).std() < 4


@pytest.mark.slow
def test_degraded_base_frames_show_the_real_crops_and_need_no_generator(tmp_path, monkeypatch):
    monkeypatch.setattr("pipeline.training.refiner_windows.degrade", lambda frames, factor, random: 255 - frames)
    training = build(Folder(tmp_path, has=["labels"]), tmp_path / "work", base_frames="degraded")
    _, batch = next(training.batches([6]))
    assert training.refiner.windows.base_frames is None
    torch.testing.assert_close(batch.extra["base"], -batch.real)


def test_base_frames_are_generated_for_a_bounded_number_of_clips(tmp_path):
    folder = Folder(tmp_path, has=["labels"])
    training = build(folder, tmp_path / "work", max_base_clips=1)
    windows = training.refiner.windows
    windows[1]
    assert len(training.generator.windows.index) > 1
    assert [file.stem for file in windows.base_frames.folder.glob("*.zip")] == [*windows.index["clip"]] == ["a"]
