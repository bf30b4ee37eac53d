"""Adds datasets with `vid2vid new`, and runs their stages on tiny raw files."""

import json
import shutil
from collections.abc import Iterator
from pathlib import Path

import cv2
import numpy as np
import pytest
from PIL import Image

import vid2vid
from pipeline import paths
from pipeline.engine import runner
from pipeline.engine.trial import command as trial
from pipeline.io import arrays, manifest, palettes, video
from pipeline.preprocessing.clips.sources.cityscapes import ANNOTATED, DEMO, SNIPPET, TRAIN, VAL
from pipeline.project import new_dataset
from tests.conftest import IN_PROCESS, PARAMS_TEXT, change_params
from tests.support.tiny_datasets import TINY_TRAINING, run, save

pytestmark = pytest.mark.slow

SKY, ROAD = 0, 3  # in CamVid's palette
SIZE = {"width": 64, "height": 32}


@pytest.fixture(autouse=True)
def settings(project: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pipeline.preprocessing.segmenter.gradient_training.STATISTICS_BATCHES", 3)
    paths.PARAMS.write_text(PARAMS_TEXT)


def landscape(num_frames: int, seed: int, width: int = 64, height: int = 32) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """Frames and labels of a noisy sky above a darker road, moving by two pixels a frame."""
    picture = np.random.default_rng(seed).integers(150, 255, (height, width + 2 * num_frames, 3)).astype(np.uint8)
    picture[height // 2 :] //= 3
    label = np.full((height, width), SKY, np.uint8)
    label[height // 2 :] = ROAD
    return ((picture[:, 2 * t : 2 * t + width], label) for t in range(num_frames))


def write_video(name: str, frames_per_second: str) -> None:
    Path("videos").mkdir()
    video.write_mp4(Path("videos", name), [rgb for rgb, _ in landscape(20, 1, 96, 54)], frames_per_second, crf=10)


def read(stage: str, dataset: str, clip: str) -> arrays.ArrayFile:
    return arrays.reading(paths.stage(dataset, stage) / clip / f"{'frames' if stage == 'clips' else stage}.zip")


def test_videos_can_be_labelled_by_the_model_of_another_data_set():
    for n, (rgb, label) in enumerate(landscape(6, seed=0)):
        save(Path(f"labelled/frames/s/{n}.png"), rgb)
        save(Path(f"labelled/labels/s/{n}.png"), label)
    write_video("drive.mp4", "15/1")
    new_dataset.run("labelled", Path("labelled").resolve(), like="frames")
    new_dataset.run("drive", Path("videos").resolve(), like="videos", weights_from="labelled")
    clips = {"clips": {**SIZE, "frames": 6}, "train": TINY_TRAINING}
    labelled = {"source": {"palette": "camvid", "test_frames": 0}, "segmentation_model": {"steps": 4}}
    change_params(
        paths.PARAMS,
        {"datasets": {"labelled": {**clips, **labelled}, "drive": {**clips, "source": {"test_frames": 6}}}},
    )
    run("labelled", "clips", "segmentation_model")
    run("drive", "clips", "segmentation")
    labels = read("segmentation", "drive", "drive_000014")
    assert labels.attributes["palette"]["name"] == "camvid" and labels["label"].shape == (6, 32, 64)


def test_videos_without_labels_are_generated_from_edges():
    write_video("meine fahrt.mp4", "30000/1001")
    new_dataset.run("drive", Path("videos").resolve(), like="edges")
    clips = {"clips": {**SIZE, "frames": 6}, "source": {"test_frames": 6}, "dataset": {"min_frames": 6}}
    change_params(paths.PARAMS, {"datasets": {"drive": {**clips, "train": TINY_TRAINING}}})
    run("drive")
    clip = "meine_fahrt_000014"
    rgb, edge = read("clips", "drive", clip)["rgb"][3], read("edges", "drive", clip)["edge"][3]
    np.testing.assert_array_equal(edge[..., 0], cv2.Canny(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY), 100, 200))
    page = (paths.stage("drive", "report") / "index.html").read_text()
    assert clip in page and "mIoU" not in page
    assert video.properties(paths.stage("drive", "synthesize") / clip / "video.mp4").frames_per_second == "30000/1001"
    assert all(manifest.keys(paths.stage("drive", stage)) == {} for stage in ("segmentation", "instances", "pose"))


def write_snippet(part: str, city: str, first: int) -> None:
    """Writes images as in Cityscapes. One frame has labels: sky, road, two cars, and the ego vehicle at the bottom."""
    ego_vehicle, road, sky, car = 1, 7, 23, 26
    for t, (rgb, label) in enumerate(landscape(SNIPPET, seed=first)):
        name = f"{city}_000000_{first + t:06d}"
        save(Path("raw", part, city, f"{name}_leftImg8bit.png"), rgb)
        if t == ANNOTATED:
            ids = np.where(label > 0, road, sky).astype(np.uint8)
            ids[28:] = ego_vehicle
            ids[18:24, 8:20] = ids[18:24, 30:42] = car
            instances = ids.astype(np.uint16)
            instances[18:24, 8:20], instances[18:24, 30:42] = 26000, 26001
            for kind, image in (("labelIds", ids), ("instanceIds", instances)):
                save(
                    Path("raw", part.replace("leftImg8bit_sequence", "gtFine"), city, f"{name}_gtFine_{kind}.png"),
                    image,
                )


def add_tiny_cityscapes() -> None:
    new_dataset.run("city", Path("raw").resolve(), like="cityscapes")
    change_params(paths.PARAMS, {"datasets": {"city": {"evaluate": {"video_network": None, "pairs": 1}}}})
    model = {
        "architecture": "deeplabv3_mobilenet_v3_large",
        "backbone_weights": None,
        "crop": None,
        "steps": 4,
        "batch_size": 2,
        "precision": "float32",
    }
    training = {**TINY_TRAINING, "weights": {"perceptual": 0.0, "reconstruction": 20.0}, "vgg_weights": None}
    training["generator"] = {**TINY_TRAINING["generator"], "scales": 1}
    training |= {
        "precision": "float32",  # bfloat16 is slow on a CPU
        "image_discriminator": {"width": 4, "scales": 2},
        "video_discriminator": {"width": 4, "scales": 2, "strides": [1]},
    }
    backends = {
        "instances": {"backend": "components", "options": {}},
        "optical_flow": {"backend": "opencv_dis", "options": {"preset": "fast"}},
    }
    change_params(
        paths.PARAMS,
        {"datasets": {"city": {"clips": SIZE, "segmentation_model": model, "train": training, **backends}}},
    )
    first_frames = {"generator": TINY_TRAINING["generator"], "scales": 2, "earlier_phases": [], "steps": 2}
    change_params(paths.PARAMS, {"datasets": {"city": {"train_image_generator": first_frames}}})


def test_cityscapes_has_labels_for_one_frame_of_each_snippet():
    for part, city, first in ((TRAIN, "hamburg", 100), (TRAIN, "hamburg", 131), (VAL, "lindau", 0)):
        write_snippet(part, city, first)
    add_tiny_cityscapes()
    run("city", "clips", "segmentation_model", "segmentation", "segmentation_scores")

    clips = {clip["clip"]: clip["split"] for clip in manifest.clips(paths.stage("city", "clips"))}
    assert clips == {
        "hamburg_000000_000119_000000": "train",
        "hamburg_000000_000150_000000": "train",
        "lindau_000000_000019_000000": "test",
    }
    learned = set(palettes.load("cityscapes").learned)
    assert all(set(np.unique(read("segmentation", "city", clip)["label"][:]).tolist()) <= learned for clip in clips)
    scores = json.loads((paths.stage("city", "segmentation_scores") / "metrics.json").read_text())
    assert set(scores["iou"]) == {"road", "sky", "car"}  # without the ego vehicle


def test_the_usual_download_of_cityscapes_trains_on_its_demo_videos():
    for part, city in ((TRAIN, "hamburg"), (VAL, "lindau")):
        write_snippet(part, city, 0)
        (image,) = Path("raw", part).rglob(f"*_{ANNOTATED:06d}_leftImg8bit.png")
        save(Path(str(image).replace("_sequence", "")), np.asarray(Image.open(image)))
    shutil.rmtree("raw/leftImg8bit_sequence")
    for number, city in enumerate(("stuttgart_00", "stuttgart_01", "stuttgart_02")):
        for t, (rgb, _) in enumerate(landscape(SNIPPET, seed=10 + number)):
            save(Path("raw", DEMO, city, f"{city}_000000_{t:06d}_leftImg8bit.png"), rgb)
    add_tiny_cityscapes()
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    assert not trial.run("city", ["dataset", "segmentation_scores"]).failures
    run("city")

    def sequences(stage: str) -> list[str]:
        return sorted(clip.partition("_000000")[0] for clip in manifest.keys(paths.stage("city", stage)))

    videos = ["stuttgart_00", "stuttgart_01", "stuttgart_02"]
    assert sequences("segmentation") == ["lindau", *videos]
    assert sequences("optical_flow") == sequences("instances") == sequences("quality") == videos
    assert sequences("synthesize") == ["stuttgart_00"]
    assert len(vid2vid.open_dataset("city", split="train", frames=SNIPPET)) == 2
    scores = json.loads((paths.stage("city", "segmentation_scores") / "metrics.json").read_text())
    assert set(scores["iou"]) == {"road", "sky", "car"}

    # Only the labels of `train` train the model again.
    for city, trainings in (("lindau", 0), ("hamburg", 1)):
        (label,) = Path("raw").rglob(f"{city}*_labelIds.png")
        save(label, np.asarray(Image.open(label))[:, ::-1])
        run("city", "clips")
        assert runner.run("segmentation_model", "city").computed == trainings
        run("city", "segmentation")
        assert runner.run("segmentation_scores", "city").computed == 1
