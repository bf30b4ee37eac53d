from collections import Counter
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import torch

from models.discriminator import temporal_groups
from pipeline import params
from pipeline.errors import InputError
from pipeline.inference import provenance
from pipeline.io import arrays, palettes
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.keypoints import eyes
from pipeline.training.excerpt import frame_groups
from pipeline.training.windows import Window, Windows
from tests.support.face_landmarks import with_eyes
from tests.support.mapped_clips import TRAINING

PALETTE = palettes.load("camvid")
CLIPS = {"a": 9, "b": 6}
UNCHANGED = {"flip": 0.0, "scale_range": [1.0, 1.0], "crop": None, "spacing": [1], "drop_parts": 0.0}


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Frames, labels and flow have the value t in frame t of clip `a`, and 100 + t in `b`.

    Flow of stride 2 has 50 more.
    """
    root = tmp_path_factory.mktemp("clips")
    for clip, num_frames in CLIPS.items():
        (root / clip).mkdir()
        with (
            arrays.writing(root / clip / "frames.zip", {}) as rgb,
            arrays.writing(root / clip / "segmentation.zip", {"palette": PALETTE.as_attributes()}) as labels,
            arrays.writing(root / clip / "optical_flow.zip", {"strides": [1, 2]}) as flow,
        ):
            for t in range(num_frames):
                value = t if clip == "a" else 100 + t
                frame = np.full((4, 4, 3), value, np.uint8)
                frame[:, 1:, 1] = [1, 2, 3]  # columns differ
                rgb.append("rgb", frame)
                labels.append("label", np.full((4, 4), value, np.uint8))
                for stride in (1, 2):
                    flow.append(f"optical_flow_{stride}", np.full((4, 4, 2), value + 50 * (stride - 1), np.float16))
                    flow.append(f"confidence_{stride}", np.full((4, 4), 255 * (t >= stride), np.uint8))
    return root


def windows(
    folder: Path,
    *,
    index: dict | None = None,
    strides: tuple[int, ...] = (),
    rank: int = 0,
    world_size: int = 1,
    **changes,
) -> Windows:
    rows = pd.DataFrame(
        {**(index or {"clip": list(CLIPS), "start": 0, "num_frames": list(CLIPS.values())}), "height": 4, "width": 4}
    )
    values = {
        "window_frames": 3,
        "sequence_frames": 3,
        "batch_size": 2,
        "start_from_nothing": 0.5,
        "steps": 100,
        **changes,
    }
    video = {**TRAINING.video_discriminator.model_dump(), "strides": list(strides)}
    p = params.Train.model_validate({**TRAINING.model_dump(), "video_discriminator": video, **values})
    return Windows(folder, folder, Maps(segmentation=folder), rows, p, past_frames=2, rank=rank, world_size=world_size)


def colours(frames: torch.Tensor) -> list[int]:
    return frames[:, 0, 0, 0].tolist()


def labels(window: Window, n: int = 0) -> list[int]:
    return window["label"][n, :, 0, 0].tolist()


def test_a_window_has_frames_maps_and_flow_of_the_same_times(folder):
    window = windows(folder, start_from_nothing=0.0)[1]
    for n in range(2):
        seen = colours(window["before"][n]) + colours(window["real"][n])
        assert seen == list(range(seen[0], seen[0] + 5)) == labels(window, n)
        assert window["optical_flow"][n, :, 0, 0, 0].tolist() == seen[2:]
    assert window["confidence"].min() == 255


def test_new_clips_are_sampled_more_often_than_those_of_the_initial_weights(folder, tmp_path, monkeypatch):
    spans = iter([{"old file": (0, 1)}, {"new file": (0, 1)}])  # of a and b
    monkeypatch.setattr(provenance, "clip_spans", lambda attributes: next(spans))
    provenance.write(tmp_path, {"initial_files": {"old file": (0, 1)}})
    sampler, random = windows(folder, initial_weights=str(tmp_path), new_clip_weight=3), np.random.default_rng(0)
    chosen = Counter(
        (clip["clip"], start) for clip, start in (sampler._random_start(random, 3, 1) for _ in range(5500))
    )
    expected = {("a", start): 500 for start in range(2, 7)} | {("b", start): 1500 for start in (2, 3)}
    assert chosen == pytest.approx(expected, rel=0.15)


def test_without_past_frames_the_first_maps_are_repeated(folder):
    window = windows(folder, start_from_nothing=1.0)[1]
    assert window["before"].shape[1] == 0
    for n in range(2):
        seen = colours(window["real"][n])
        assert labels(window, n) == [seen[0]] * 2 + seen
    assert window["confidence"][:, 0].max() == 0 and window["confidence"][:, 1:].min() == 255


@pytest.mark.parametrize("start_from_nothing", [0.0, 1.0])
def test_the_steps_of_a_sequence_show_successive_frames(folder, start_from_nothing):
    data = windows(folder, start_from_nothing=start_from_nothing, window_frames=1, sequence_frames=4, batch_size=1)
    steps = [data[number] for number in range(5, 9)]
    shown = [colours(window["real"][0])[0] for window in steps]
    assert shown == list(range(shown[0], shown[0] + 4))
    for n, window in enumerate(steps):
        before = min(n, 2) if start_from_nothing else 2
        assert colours(window["before"][0]) == list(range(shown[n] - before, shown[n]))


@pytest.mark.parametrize("stride", [1, 2])
def test_video_discriminators_see_all_groups_of_a_sequence(folder, stride):
    """Some groups start in an earlier step."""
    data = windows(folder, window_frames=3, sequence_frames=6, batch_size=1, start_from_nothing=1.0, strides=(stride,))
    found = []
    for number in (1, 2):
        step, window = data.schedule[number], data[number]
        groups = frame_groups(step, stride)
        found += [tuple(step.first_frame + 3 + n for n in group) for group in groups]
        assert (f"group_flow/{stride}" in window) == bool(groups)
        for group, flow in zip(groups, window[f"group_flow/{stride}"][0] if groups else [], strict=True):
            last = colours(window["real"][0])[-1]
            assert flow[:, 0, 0, 0].tolist() == [last + 1 + n + 50 * (stride - 1) for n in group[1:]]
    assert sorted(found) == sorted(temporal_groups(6, stride))


def test_a_window_depends_only_on_the_seed_and_the_step(folder):
    first, again = windows(folder), windows(folder)
    again[7]
    assert all(torch.equal(first[3][name], again[3][name]) for name in first[3])
    assert len({colours(windows(folder, seed=seed)[1]["real"][0])[0] for seed in range(5)}) > 1


def test_processes_share_a_batch(folder):
    parts = [windows(folder, batch_size=4, rank=rank, world_size=2)[5]["real"] for rank in (0, 1)]
    assert torch.equal(torch.cat(parts), windows(folder, batch_size=4)[5]["real"])


@pytest.mark.parametrize(
    ("index", "expected"),
    [(None, {2, 3, 4, 5, 6, 102, 103}), ({"clip": ["a", "b"], "start": [3, 0], "num_frames": [6, 5]}, {5, 6, 102})],
)
def test_sequences_can_start_at_every_usable_frame(folder, index, expected):
    data = windows(folder, start_from_nothing=0.0, index=index)
    assert {colours(real)[0] for step in range(1, 41) for real in data[step]["real"]} == expected


def test_windows_longer_than_the_clips_raise_an_error(folder):
    with pytest.raises(
        InputError,
        match="window_frames 5 and generator.past_frames 2 do not fit into the 2 training clips: .* 6 frames",
    ):
        windows(folder, window_frames=5, sequence_frames=5)


def test_all_steps_of_a_sequence_have_the_same_augmentation(folder):
    settings = {"window_frames": 2, "sequence_frames": 4, "strides": (1,), "batch_size": 1}
    for number in (1, 2):
        plain, flipped = (
            windows(folder, augmentation={**UNCHANGED, "flip": flip}, **settings)[number] for flip in (0.0, 1.0)
        )
        assert torch.equal(flipped["real"], plain["real"].flip(-2)) and torch.equal(
            flipped["before"], plain["before"].flip(-2)
        )
        for name in ("optical_flow", "group_flow/1"):
            if name in plain:
                assert torch.equal(flipped[name], plain[name].flip(-2) * torch.tensor([-1, 1], dtype=torch.float16))


def test_the_flow_of_a_window_fits_its_spacing(folder):
    spaced = {"augmentation": {**UNCHANGED, "spacing": [2]}, "window_frames": 1, "sequence_frames": 1}
    window = windows(folder, start_from_nothing=0.0, **spaced)[1]
    seen = colours(window["before"][0]) + colours(window["real"][0])
    assert seen == [seen[0], seen[0] + 2, seen[0] + 4] == labels(window)
    assert window["optical_flow"][0, 0, 0, 0].tolist() == [seen[-1] + 50] * 2


@pytest.mark.parametrize("blink", [2, 5, 8])
def test_sequences_are_placed_on_blinks(folder, tmp_path, blink):
    for clip, length in CLIPS.items():
        (tmp_path / clip).mkdir()
        points = with_eyes([(clip, t) != ("a", blink) for t in range(length)])
        sketches = np.zeros((length, 4, 4, 15), np.uint8)
        arrays.write(tmp_path / clip / "edges.zip", {}, edge=sketches, **eyes.as_arrays(points))
    plain = windows(folder, augmentation=UNCHANGED | {"blinks": 1.0})
    faces = Windows(folder, folder, Maps(edges=tmp_path), plain.index, plain.p, past_frames=2)
    assert all(blink in frames for step in range(10) for frames in faces[step]["real"][..., 0, 0, 0].tolist())
