from collections.abc import Callable

import numpy as np
import pytest

from pipeline import params, paths, sample_world
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.io import arrays, manifest
from pipeline.preprocessing.backends import _source_maps
from pipeline.preprocessing.clips import clip_files, filters
from pipeline.preprocessing.clips.clip_writer import fit_to_clip
from pipeline.preprocessing.clips.clips import run_sequence
from pipeline.preprocessing.clips.fit import fit
from pipeline.preprocessing.clips.planning import plan_clips
from pipeline.preprocessing.clips.sources import Footage, SourceFrame, SourceSequence, find_sequences
from pipeline.runtime import progress
from pipeline.vision.boxes import Box
from tests.support.sample_street import source


def clips(frames: int, **values: object) -> params.Clips:
    return params.Clips(**{"width": 64, "height": 32, "frames": frames, "max_repeated": None, **values})


@pytest.mark.parametrize(
    ("num_frames", "test_frames", "shots", "stride", "train", "test"),
    [
        (25, 8, (), None, [(0, 8), (8, 16)], [(17, 25)]),  # what does not fill a training clip is dropped
        (25, "all", (), None, [], [(0, 25)]),
        (42, 12, (5, 20, 33), None, [(5, 13), (20, 28)], [(33, 42)]),  # no clip crosses a change of scene
        (40, "all", (7, 15, 20), None, [], [(7, 15), (20, 40)]),  # short test shots are dropped
        (24, 8, (16,), None, [(0, 8), (8, 16)], [(16, 24)]),
        (60, 0, (31,), 20, [(0, 8), (20, 28), (31, 39), (51, 59)], []),
        (7, "all", (), None, [], [(0, 7)]),  # a test clip may be short if it is the whole sequence
    ],
)
def test_sequences_are_cut_into_clips(num_frames, test_frames, shots, stride, train, test):
    cuts = plan_clips(Footage(iter(()), num_frames, "15/1", shots=shots), test_frames, clips(8, stride=stride), "a")
    assert cuts == [*(("train", range(*cut)) for cut in train), *(("test", range(*cut)) for cut in test)]


@pytest.mark.parametrize(
    ("num_frames", "test_frames", "shots", "problem"),
    [
        (9, 2, (), "a: has 9 frames, and no room for a training clip of 8 frames and 2 test frames"),
        (14, 0, (7,), r"a: the longest shot for the split train has 7 frames, but clips\.frames is 8"),
        (14, "all", (7,), "a: the longest shot for the split test has 7 frames"),
        (9, 10, (), r"a: has 9 frames, but source\.test_frames is 10: set it to 1 or less"),
    ],
)
def test_too_short_sequence_raises(num_frames, test_frames, shots, problem):
    with pytest.raises(InputError, match=problem):
        plan_clips(Footage(iter(()), num_frames, "15/1", shots=shots), test_frames, clips(8), "a")


@pytest.mark.parametrize(
    ("size", "box"), [((32, 20), Box(0, 0, 96, 66)), ((48, 96), Box(7, 3, 60, 61)), ((130, 100), Box(10, 5, 70, 50))]
)
def test_points_are_cropped_and_scaled_like_images(size, box):
    """Compares each point with the centre of a bright square around it."""
    x, y = 41.0, 29.0
    rgb = np.zeros((66, 96, 3), np.uint8)
    rgb[26:33, 38:45] = 200
    keypoints = np.zeros((1, 137, 3), np.float32)
    keypoints[0, 5] = x, y, 0.5
    landmarks = np.full((68, 2), (x, y), np.float32)
    shown = fit(SourceFrame(rgb, rgb[..., 0], landmarks=landmarks, keypoints=keypoints), box, *size)
    light = shown.rgb[..., 0].astype(float)
    centre = (
        light.sum(axis=0) @ np.arange(size[0]) / light.sum(),
        light.sum(axis=1) @ np.arange(size[1]) / light.sum(),
    )
    np.testing.assert_allclose(shown.landmarks[3], centre, atol=0.05)
    np.testing.assert_allclose(shown.keypoints[0, 5], (*centre, 0.5), atol=0.05)
    assert np.count_nonzero(shown.keypoints) == 3  # points that were not found stay 0
    rows, columns = np.nonzero(shown.label)
    np.testing.assert_allclose((columns.mean(), rows.mean()), centre, atol=0.51)


def test_optical_flow_is_scaled_and_not_visible_outside_the_crop():
    """Enlarges columns 2 to 5 of 8 by a factor of two.

    The flow is two columns to the right. Column 3 is not visible.
    """
    columns = np.broadcast_to(np.arange(8, dtype=np.uint8), (16, 8))
    flow = np.full((16, 8, 2), [2, 0], np.float32)
    frame = SourceFrame(columns[..., None].repeat(3, -1), columns, None, {1: flow}, {1: columns != 3})
    shown = fit(frame, Box(2, 4, 4, 4), 8, 8)
    assert shown.label[0].tolist() == [2, 2, 3, 3, 4, 4, 5, 5]
    assert shown.optical_flow[1][0, 0].tolist() == [4, 0]
    assert shown.visible[1][0].tolist() == [True, True] + [False] * 6


@pytest.fixture
def run(tmp_path, monkeypatch) -> Callable[..., None]:
    """Makes clips from six frames. The value of each pixel is its column."""
    rgb = np.broadcast_to(np.arange(80, dtype=np.uint8)[None, :, None], (40, 80, 3))

    def run_clips(p: params.Clips, crop: Callable[[range], list[Box]] | None = None) -> None:
        footage = Footage(iter([SourceFrame(rgb)] * 6), 6, "15/1", crop=crop)
        monkeypatch.setattr("pipeline.preprocessing.clips.clips.open_sequence", lambda *_: footage)
        run_sequence(SourceSequence("a", "videos", (), {"test_frames": 0}), tmp_path, p, StageContext(tmp_path))

    return run_clips


def test_centre_crop(run, tmp_path):
    run(clips(2, width=32, height=40, crop=[32, 40]))
    stored = arrays.reading(tmp_path / "a_000002" / "frames.zip")["rgb"][0]
    assert stored[0, :, 0].tolist() == list(range(24, 56))


@pytest.mark.parametrize(("width", "notice"), [(160, "are upscaled: a ("), (80, "")])
def test_upscaled_frames_are_noticed(run, capsys, tmp_path, width, notice):
    progress.notice.cache_clear()
    run(clips(2, width=width))
    filters.warn_of_upscaling(manifest.read_table(paths.clips_table(tmp_path)))
    assert notice in (printed := capsys.readouterr().err) and ("upscaled" in printed) == bool(notice)


def test_too_large_crop_raises(run):
    with pytest.raises(InputError, match=r"a: clips\.crop is 96x40, but the frames are only 80x40"):
        run(clips(2, crop=[96, 40]))


def test_clip_that_cannot_be_cropped_is_left_out_and_listed(run, tmp_path):
    def crop(frames: range) -> list[Box]:
        if frames.start == 2:
            raise InputError("frames 2 to 3: nothing to see")
        return [Box(t, 0, 16, 16) for t in frames]

    run(clips(2, width=16, height=16), crop)
    assert [row["clip"] for row in manifest.read_table(paths.clips_table(tmp_path))] == ["a_000000", "a_000004"]
    assert manifest.read_table(paths.clips_left_out(tmp_path)) == [
        {"clip": "a_000002", "split": "train", "num_frames": 2, "reason": "frames 2 to 3: nothing to see"}
    ]
    stored = arrays.reading(tmp_path / "a_000004" / "frames.zip")["rgb"]
    assert stored[:][:, 0, 0, 0].tolist() == [4, 5]


@pytest.mark.slow
def test_clip_files_contain_the_ground_truth(tmp_path):
    (sequence, *_) = find_sequences(source(width=64, height=32, train_frames=4), [])
    run_sequence(sequence, tmp_path, clips(4), StageContext(tmp_path, made_by={"key": "k"}))
    names = ("frames", "segmentation", "instances", "optical_flow")
    frames, labels, instances, flow = (arrays.reading(tmp_path / "train-0000_000000" / f"{name}.zip") for name in names)
    *_, drawn = sample_world.render(**sequence.parameters["render"])
    assert frames.attributes["key"] == "k" and frames.attributes["split"] == "train"
    np.testing.assert_array_equal(frames["rgb"][3], drawn.rgb)
    np.testing.assert_array_equal(labels["label"][3], drawn.label)
    np.testing.assert_array_equal(instances["instance"][3], drawn.instance)
    assert labels.attributes["labelled_frames"] == instances.attributes["labelled_frames"] == [0, 1, 2, 3]
    assert not flow["confidence_1"][0].any()
    np.testing.assert_array_equal(flow["confidence_1"][3] == 255, drawn.visible[1])
    np.testing.assert_allclose(flow["optical_flow_1"][3], drawn.optical_flow[1].astype(np.float16))


def test_blank_label_images_are_given_but_not_learned_from(tmp_path):
    """An image without a label image is neither."""
    labels = [np.full((2, 2), value, np.uint8) for value in (7, 255)]
    footage = Footage(iter(()), 2, "15/1", truth=frozenset({"label"}))
    frames = [SourceFrame(np.zeros((2, 2, 3), np.uint8), label=label) for label in (*labels, None)]
    assert clip_files.write(frames[:2], tmp_path / "whole", footage, {}) == 1
    np.testing.assert_array_equal(_source_maps.read(tmp_path / "whole", "segmentation")["label"][:], labels)
    clip_files.write(frames, tmp_path / "part", footage, {})
    with pytest.raises(InputError, match=r"no segmentation for frame 2 \(1 frames have none\)"):
        _source_maps.read(tmp_path / "part", "segmentation")


def test_crop_takes_a_box():
    rgb = np.random.default_rng(0).integers(0, 255, (60, 100, 3), np.uint8)
    p = params.Clips(width=64, height=32, crop=[30, 0, 64, 32], frames=8, stride=None)
    assert (fit_to_clip(SourceFrame(rgb), p, "a").rgb == rgb[:32, 30:94]).all()
    with pytest.raises(InputError, match=r"a: clips\.crop is 64x32 at \(30, 0\), but the frames are only 90x60"):
        fit_to_clip(SourceFrame(rgb[:, :90]), p, "a")
