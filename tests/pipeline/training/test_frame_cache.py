"""The frame cache saves decoding, and never changes a window."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from unittest.mock import Mock

import numpy as np
import pytest
import torch

from pipeline.io import arrays
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.transform import Transform
from pipeline.runtime import resources, torchrun
from pipeline.training import frame_cache
from pipeline.training.excerpt import Excerpt
from pipeline.training.frame_cache import CACHE, FrameCache
from pipeline.training.refiner_windows import BaseFrames, CoarseWindows, RefinerWindows, _cropped
from pipeline.training.trainer import Trainer
from tests.support.mapped_clips import TRAINING
from tests.support.tiny_trainings import Folder, section

REFINER = {"coarse_side": 16, "crop": 16, "crops": 2, "focus": 0.5, "steps": 30, "sequence_frames": 3}
AUGMENTATIONS = {
    ("canny",): {"flip": 0.5, "spacing": [1, 2]},
    ("labels", "canny"): {"flip": 0.5, "drop_edges": 0.3, "add_things": 2},
    ("face",): {"flip": 0.5, "scale_range": [1.0, 1.5]},
    ("iuv", "points"): {"drop_parts": 0.02},
}
STEPS = range(1, 13)


@pytest.fixture(autouse=True)
def _empty_cache():
    CACHE.clear()
    yield
    CACHE.clear()


@pytest.fixture(scope="module", params=AUGMENTATIONS, ids="+".join)
def readers(request, tmp_path_factory):
    """Plain, coarse and refiner windows of the same clips. The base frames are noise."""
    folder = Folder(tmp_path_factory.mktemp("cached"), has=request.param)
    changes = {
        "augmentation": TRAINING.augmentation.model_dump() | AUGMENTATIONS[request.param],
        "video_discriminator": {**TRAINING.video_discriminator.model_dump(), "strides": [1]},
        "start_from_nothing": 0.5,
        "steps": len(STEPS),
    }
    p = section(refiner=REFINER, **changes)
    inputs = *(folder.stages[name] for name in ("clips", "optical_flow", "maps")), folder.index
    random = np.random.default_rng(0)
    for clip in folder.index["clip"]:
        arrays.write(folder.root / f"{clip}.zip", {}, rgb=random.integers(256, size=(12, 16, 24, 3), dtype=np.uint8))
    base_frames = BaseFrames(folder.root, Mock(Trainer), folder.stages["maps"], 16, own_clips=[])
    return {
        "plain": folder.windows(section(**changes)),
        "coarse": CoarseWindows(*inputs, p.generator_settings(), past_frames=2),
        "refiner": RefinerWindows(*inputs, p.refiner_settings(), past_frames=1, base_frames=base_frames),
    }


def assert_same(windows, expected):
    for window, other in zip(windows, expected, strict=True):
        assert window.keys() == other.keys()
        assert all(window[name].numpy().tobytes() == other[name].numpy().tobytes() for name in window)


def uncached(windows):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(CACHE, "max_bytes", 0)
        return [windows[step] for step in STEPS]


@pytest.mark.parametrize("max_bytes", [30_000, 10**9])
def test_threads_read_the_same_windows_as_without_the_cache(readers, monkeypatch, max_bytes):
    expected = {name: uncached(windows) for name, windows in readers.items()}
    monkeypatch.setattr(CACHE, "max_bytes", max_bytes)
    with ThreadPoolExecutor(4) as pool:
        for name, windows in readers.items():
            assert_same(pool.map(windows.__getitem__, [*STEPS, *STEPS]), 2 * expected[name])


def test_writing_to_a_window_does_not_change_later_ones(readers):
    for windows in readers.values():
        CACHE.clear()
        expected = uncached(windows)
        for step in [*STEPS, *STEPS]:
            for values in windows[step].values():
                values.fill_(7)
        assert_same([windows[step] for step in STEPS], expected)


def test_cached_windows_open_no_file(readers, monkeypatch):
    for name, windows in readers.items():
        if windows.p.augmentation.drop_parts:  # such poses are drawn each time
            continue
        expected = [windows[step] for step in STEPS]
        with monkeypatch.context() as patch:
            patch.setattr(arrays, "reading", Mock(side_effect=AssertionError(name)))
            assert_same([windows[step] for step in STEPS], expected)


def test_downscaling_before_the_cache_gives_the_same_as_after_it(readers, monkeypatch):
    early = [readers["coarse"][step] for step in STEPS]
    monkeypatch.setattr(Excerpt, "downscaling", None)
    assert_same([readers["coarse"][step] for step in STEPS], early)


def test_the_refiners_crops_equal_crops_of_the_whole_window(readers, monkeypatch):
    windows = readers["refiner"]
    crop = Transform(slice(3, 19), slice(5, 21), (16, 16), flipped=False)
    monkeypatch.setattr(windows, "_random_crops", lambda *_: [crop])
    step = windows.schedule[windows.schedule.steps - 1]
    excerpt = windows._random_excerpt(np.random.default_rng(0), step, from_nothing=True)
    for flipped in (False, True):
        excerpt = replace(excerpt, transform=replace(excerpt.transform, flipped=flipped))
        base = windows.base_frames.read(excerpt.clip, excerpt.frames_of(step), excerpt.transform.size)
        whole = windows._read(excerpt, step) | {"base": torch.from_numpy(excerpt.transform.rgb(base))}
        assert "confidence" in whole
        assert_same(windows._samples(excerpt, step), [_cropped(whole, crop)])


@pytest.fixture
def file(tmp_path):
    arrays.write(tmp_path / "frames.zip", {}, rgb=np.arange(40, dtype=np.uint8).reshape(4, 10))
    return tmp_path / "frames.zip"


def decoder(file):
    return Mock(side_effect=lambda frames: arrays.reading(file)["rgb"].take(frames))


def test_a_full_cache_keeps_its_frames_and_lets_readers_skip_pixels(file):
    cache, decode, decode_part = FrameCache(max_bytes=20), decoder(file), decoder(file)
    for frames in ([0, 0, 1, 2], [3, 1, 2, 0], [0, 1]):
        read = cache.read(file, "rgb", frames, decode, decode_part=decode_part)
        assert [frame[0] for frame in read] == [10 * t for t in frames]
    decode.assert_called_once_with([0, 0, 1, 2])
    decode_part.assert_called_once_with([3, 2])
    assert cache.num_bytes == 20
    with pytest.raises(ValueError, match="read-only"):
        read[0][0] = 1
    cache.clear()
    cache.read(file, "rgb", [0], decode)
    assert (decode.call_count, cache.num_bytes) == (2, 10)


def test_a_rewritten_file_is_decoded_again(file):
    cache = FrameCache(max_bytes=1000)
    cache.read(file, "rgb", [0], decoder(file))
    arrays.write(file, {}, rgb=np.full((1, 10), 99, np.uint8))
    assert cache.read(file, "rgb", [0], decoder(file))[0][0] == 99


def test_extra_maps_with_other_ranges_are_cached_separately():
    assert ExtraMapCondition("depth", high=1).cache_key != ExtraMapCondition("depth", high=2).cache_key


@pytest.mark.parametrize(("memory", "processes", "expected"), [(16, 1, 2), (128, 4, 4), (1024, 1, 16)])
def test_the_processes_of_a_machine_share_the_budget(monkeypatch, memory, processes, expected):
    monkeypatch.setattr(resources, "memory", lambda: memory * 10**9)
    monkeypatch.setattr(torchrun, "this_process", lambda: torchrun.ProcessRank(0, 2 * processes, processes))
    assert frame_cache.budget() == expected * 10**9
