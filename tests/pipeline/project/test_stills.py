"""Datasets of labelled stills, from `vid2vid new` to the report."""

import json
from collections import Counter
from pathlib import Path

import cv2
import numpy as np
import pytest

from pipeline import paths, sample_world
from pipeline.engine.trial import command as trial
from pipeline.io import arrays, manifest, video
from pipeline.preprocessing.clips.camera_moves import camera_move
from pipeline.preprocessing.clips.sources import find_sequences, open_sequence
from pipeline.preprocessing.clips.sources.cityscapes import DEMO
from pipeline.preprocessing.segmenter.labelled_frames import labelled_frames
from tests.conftest import IN_PROCESS, change_params
from tests.gpu_cases import in_order
from tests.support.new_project import empty_project, new, splits  # noqa: F401
from tests.support.raw_folder import write
from tests.support.tiny_datasets import TINY_TRAINING, run

pytestmark = pytest.mark.slow

RAW = Path("raw")
STILLS = "--task street --quick --stills"
LABEL = np.repeat(np.arange(3, dtype=np.uint8), 40)[:, None].repeat(160, axis=1)


def scene(name, shift=0):
    noise = np.random.default_rng(list(name.encode())).integers(0, 256, (120, 160, 3), np.uint8)
    return np.roll(cv2.GaussianBlur(noise, (0, 0), 1), shift, axis=1)


def write_stills(folder, count):
    for name in (f"{folder}/photo{n * n}.png" for n in range(count)):
        write(RAW, {f"images/{name}": scene(name), f"labels/{name}": LABEL})


def stored(stage, clip, file=None):
    return arrays.reading(paths.stage("x", stage) / clip / f"{file or stage}.zip")


def test_without_a_published_split_a_tenth_is_held_out():
    write_stills(".", 19)
    write(
        RAW, {"images/unlabelled.png": scene("u"), "images/small.jpg": scene("s")[:90], "labels/small.png": LABEL[:90]}
    )
    new(STILLS)
    assert Counter(splits().values()) == {"train": 18, "test": 2}
    run("x", "clips")
    assert [row["num_frames"] for row in manifest.clips(paths.stage("x", "clips"))] == [8] * 20
    assert len(labelled_frames(paths.stage("x", "clips"), "train")) == 18


def test_thumbnails_do_not_set_the_size_and_a_bad_label_is_left_out():
    for n, width in enumerate((40, 40, 120, 160, 200, 240)):
        rgb, label = (cv2.resize(x, (width, width * 3 // 4), interpolation=0) for x in (scene(str(n)), LABEL))
        write(RAW, {f"images/{n}.png": rgb, f"labels/{n}.png": label[2:] if n == 3 else label})
    assert new(f"{STILLS} --resolution source").clips.width == 160
    run("x", "clips")
    assert len(manifest.clips(paths.stage("x", "clips"))) == 5
    assert "3.png: is 160x118" in (paths.stage("x", "clips") / "left_out.csv").read_text()


def test_most_labels_are_not_held_out_as_a_video():
    write_stills("other", 3)
    for t in range(9):
        write(RAW, {f"images/fixed/{t}.png": scene("fixed", t), f"labels/fixed/{t}.png": LABEL})
    new(STILLS)
    assert Counter(splits().values()) == {"train": 10, "test": 2}


@pytest.mark.parametrize("shown", ["a/photo1.png", "another scene"])
def test_a_test_video_that_contains_a_still_is_left_out(shown):
    write_stills("a", 3)
    video.write_mp4(RAW / "phone.mp4", [scene(shown, t - 5) for t in range(10)], "15/1", 18)
    new(STILLS)
    assert ("phone" not in splits()) == shown.endswith(".png") and "test" in splits().values()


def test_lists_split_single_images():
    write_stills(".", 4)
    write(RAW, {"train.txt": "photo0\nphoto4\n", "val.txt": "photo1\nphoto9\n"})
    new(STILLS)
    assert splits() == {"train-photo0": "train", "train-photo4": "train", "val-photo1": "test", "val-photo9": "test"}


def test_real_videos_are_the_test_set_and_published_test_stills_are_not_trained_on():
    write_stills("train", 2)
    write_stills("test", 2)
    write(RAW, {f"images/drive/{t}.png": scene("drive", t) for t in range(9)})
    video.write_mp4(RAW / "phone.mp4", [scene("phone", t) for t in range(10)], "15/1", 18)
    assert new(STILLS).evaluate.metrics == []  # DINOv2 labels the videos, so it must not judge them
    assert splits() == {"train-photo0": "train", "train-photo1": "train", "drive": "test", "phone": "test"}
    run("x", "clips")
    assert sorted(row["num_frames"] for row in manifest.clips(paths.stage("x", "clips"), "test")) == [9, 10]


@pytest.mark.parametrize("are_stills", [True, False])
def test_new_reads_only_unrelated_images_as_stills(are_stills):
    for t in range(24):
        write(RAW, {f"images/{t}.png": scene(str(t * are_stills), t), f"labels/{t}.png": LABEL})
    assert bool(new().source.stills) == are_stills


def test_a_frame_rate_says_that_unrelated_images_are_a_video():
    for t in range(24):
        write(RAW, {f"images/{t}.png": scene(str(t)), f"labels/{t}.png": LABEL})
    assert new("--task street --quick --fps 1").source.stills is None


def test_camvid_trains_on_its_stills_and_tests_on_its_video():
    for split in ("train", "val", "test"):
        for t in range(8):
            rgb, name = scene(split, t) if split == "val" else scene(f"{split}{t}"), f"0016E5_{t:05d}.png"
            write(RAW, {f"{split}/{name}": rgb, f"{split}annot/{name}": LABEL})
    new()
    assert splits() == {f"train-0016E5_{t:05d}": "train" for t in range(8)} | {"val": "test"}


@pytest.mark.parametrize(("option", "edges"), [("", None), ("--edges", "canny"), ("--clip-frames 10", "canny")])
def test_videos_with_a_published_test_split_default_to_labels_alone(option, edges):
    for split in ("train", "val"):
        for t in range(12):
            write(RAW, {f"images/{split}/{t}.png": scene(split, t), f"labels/{split}/{t}.png": LABEL})
    entry = new(f"--task street --quick {option}")
    assert (entry.edges.backend, entry.train.augmentation.drop_edges > 0) == (edges, option == "--edges")


@pytest.mark.parametrize("kind", ["yolo", "masks"])
def test_each_still_gets_its_own_outlines_or_masks(kind):
    shares = {"a": 0.2, "b": 0.5, "c": 0.8}
    for name, share in shares.items():
        mask = np.broadcast_to(255 * (np.arange(160) < 160 * share).astype(np.uint8), LABEL.shape)
        masks = {f"labels/car/{name}.png": mask, f"labels/road/{name}.png": ~mask}
        yolo = {f"labels/{name}.txt": f"0 0 0 {share} 0 {share} 1 0 1\n", "data.yaml": "names: [car]\n"}
        write(RAW, {f"images/{name}.png": scene(name), **(yolo if kind == "yolo" else masks)})
    new(STILLS)
    run("x", "clips")
    for name, share in shares.items():
        label = stored("clips", f"images-{name}_000000", "segmentation")["label"][0]
        assert (label == label[0, 0]).mean() == pytest.approx(share, abs=0.1)


@pytest.mark.parametrize(
    ("count", "options", "problem"),
    [
        (0, STILLS, "has no images with labels"),
        (1, STILLS, "nothing is left to train on"),
        (3, "--task edges --stills", "only works with --task street"),
        (3, "--task face --no-edges", "--no-edges only works with --task street"),
        (3, f"{STILLS} --size 64x64", "does not work with --size"),
    ],
)
def test_unusable_stills_are_rejected(count, options, problem):
    write(RAW, {"images/photo0.png": scene("a")})
    write_stills(".", count)
    with pytest.raises(SystemExit, match=problem):
        new(options)


def add_rendered_cityscapes(*, with_demo):
    """Returns the instance ids of the training image, in which every object is a car."""
    for seed, split in enumerate(("val", "train")):
        frame = next(sample_world.render(city=2, seed=seed, num_frames=1, width=128, height=64))
        label = np.where(frame.instance > 0, 26, 7).astype(np.uint8)
        ids = np.where(frame.instance > 0, 26000 + frame.instance, 7).astype(np.uint16)
        name = f"{split}/ulm/ulm_00000{seed}_000019"
        write(RAW, {f"leftImg8bit/{name}_leftImg8bit.png": frame.rgb})
        write(RAW / "gtFine", {f"{name}_gtFine_labelIds.png": label, f"{name}_gtFine_instanceIds.png": ids})
    for t in range(6 * with_demo):
        write(RAW, {f"{DEMO}/stuttgart_00/stuttgart_00_000000_{t:06d}_leftImg8bit.png": scene("demo", t)})
    new("--like cityscapes-fast")
    model = {"architecture": "efficientnet_lite0", "backbone_weights": None, "crop": None, "steps": 1, "batch_size": 2}
    refiner = {"coarse_side": 32, "width": 4, "crop": 32, "single_frame_steps": 1, "steps": 1}
    train = {**TINY_TRAINING, "precision": "float32", "refiner": refiner}
    small = {"clips": {"width": 128, "height": 64}, "segmentation_model": model, "train": train}
    change_params(paths.PARAMS, {"datasets": {"x": small}})
    return frame.instance


def test_stills_keep_their_ground_truth_and_only_videos_and_val_depend_on_the_segmentation_model():
    instance = add_rendered_cityscapes(with_demo=True)
    run("x", "clips", "segmentation_model", "segmentation", "optical_flow", "instances")
    still = "ulm_000001_000019-still_000000"
    flags = cv2.INTER_NEAREST | cv2.WARP_INVERSE_MAP
    views = camera_move("ulm_000001_000019", (128, 64), 6)
    expected = np.stack([cv2.warpAffine(instance, view, (128, 64), flags=flags) for view in views])
    found = stored("instances", still)["instance"][:]
    assert len({*zip(found.flat, expected.flat, strict=True)}) == len(np.unique(found)) == len(np.unique(expected)) > 2
    assert np.array_equal(stored("segmentation", still)["label"][:] == 26, expected > 0)

    before = manifest.read(paths.stage("x", "segmentation"))
    change_params(paths.PARAMS, {"datasets": {"x": {"segmentation_model": {"steps": 2}}}})
    run("x", "segmentation_model", "segmentation")
    after = manifest.read(paths.stage("x", "segmentation"))
    assert len(after) == 3 and [row["clip"] for row in after if row in before] == [still]


def test_without_demo_videos_val_is_scored_and_the_report_says_that_the_motion_is_simulated():
    add_rendered_cityscapes(with_demo=False)
    run("x", *in_order(["segmentation_scores", "report"]))
    assert "The motion is simulated" in (paths.stage("x", "report") / "index.html").read_text()
    scores = json.loads((paths.stage("x", "segmentation_scores") / "metrics.json").read_text())
    image = "ulm_000000_000019_000000"
    true, found = (stored(stage, image, "segmentation")["label"][0] == 26 for stage in ("clips", "segmentation"))
    assert scores["iou"]["car"] == pytest.approx((true & found).sum() / (true | found).sum(), abs=1e-5) != 1


def test_a_trial_checks_the_instance_backend_although_the_stills_keep_their_ground_truth():
    add_rendered_cityscapes(with_demo=False)
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"x": {"instances": {"min_pixels": 10}}}})
    (verdict,) = next(result for result in trial.run("x", ["instances"]).results if result.name == "instances").verdicts
    assert "agrees with the ground truth" in str(verdict)


def test_a_doubled_frame_rate_is_halved():
    RAW.mkdir(exist_ok=True)
    video.write_mp4(RAW / "a.mp4", [scene("a", t // 2) for t in range(60)], "30/1", 10)
    source = new("--task edges --quick").source
    footage = open_sequence(find_sequences(source, ["a.mp4"])[0], RAW)
    assert (footage.num_frames, footage.frames_per_second) == (30, "15/1")
