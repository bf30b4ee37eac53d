"""`python -m pipeline synthesize`, with maps from a dataset or from plain files."""

import sys
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from pipeline import __main__, paths
from pipeline.commands.pretrained import synthesize
from pipeline.inference.appearances import Appearances
from pipeline.io import palettes, video
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files
from pipeline.project import new_dataset
from tests.conftest import PARAMS_TEXT, change_params
from tests.support.mapped_clips import CAR
from tests.support.untrained import Street, frames_in, save_untrained, save_untrained_with_looks

pytestmark = pytest.mark.slow

FRAMES = 4
CLIP = ("--model", "mine", "--clip", "drive")
FILES = ("--maps", "plain", "--palette", "camvid", "--frames-per-second", "12.5")


@pytest.fixture
def street(project) -> Street:
    """The dataset `mine`, with a copy of its maps as plain files in `plain`."""
    Path("params.yaml").write_text(PARAMS_TEXT)
    new_dataset.add(
        "mine",
        {
            "source": load(paths.PARAMS).entry("frames").source.model_dump(),
            "clips": {"width": 48, "height": 32},
            "segmentation": {"weights_from": "mine"},
        },
    )
    street = Street(project / "data" / "mine", FRAMES)
    for name, pictures in street.maps.read(range(FRAMES)).items():
        Path("plain", f"{name}s").mkdir(parents=True)
        for t, picture in enumerate(pictures):
            Image.fromarray(picture).save(f"plain/{name}s/{t}.png")
    Path("real").mkdir()
    for t, rgb in enumerate(street.real):
        Image.fromarray(rgb).save(f"real/{t}.png")
    return street


def run(monkeypatch: pytest.MonkeyPatch, *options: str) -> None:
    monkeypatch.setattr(
        sys, "argv", ["pipeline", "synthesize", "--model", "data/mine/train", "--out", "out.mp4", *options]
    )
    __main__.main()


@pytest.mark.parametrize(
    ("options", "first_frame", "rate"),
    [
        (CLIP, "itself", "15/1"),
        (FILES, "itself", "25/2"),
        ((*FILES, "--first-frames", "real"), "given", "25/2"),
        ((*CLIP, "--image-generator", "data/mine/train_image_generator"), "image_generator", "15/1"),
    ],
)
def test_the_frames_are_those_of_the_stage(street, monkeypatch, options, first_frame, rate):
    expected = frames_in(street.synthesize(first_frame=first_frame))
    video.write_mp4(Path("out.mp4"), street.real[:1], "1/1", 30, generated=True)  # an earlier result is replaced
    run(monkeypatch, *options, "--lossless", "frames")
    np.testing.assert_array_equal([np.asarray(Image.open(path)) for path in sorted(Path("frames").iterdir())], expected)
    assert (video.properties(Path("out.mp4")).num_frames, video.properties(Path("out.mp4")).frames_per_second) == (
        FRAMES,
        rate,
    )


def test_a_folder_of_maps_needs_no_project(street, monkeypatch):
    paths.PARAMS.unlink()
    run(monkeypatch, *FILES, "--lossless", "frames")
    frames = [np.asarray(Image.open(path)) for path in sorted(Path("frames").iterdir())]
    np.testing.assert_array_equal(frames, frames_in(street.synthesize()))
    with pytest.raises(SystemExit, match="--clip needs the name of a dataset in params.yaml"):
        run(monkeypatch, *CLIP[2:])


def test_things_look_different_in_each_video_and_the_same_in_all_of_its_frames(street, monkeypatch):
    save_untrained_with_looks(Path("data/mine/train"), street.kind)
    run(monkeypatch, *CLIP, "--looks", "4", "--seed", "7", "--lossless", "frames")
    assert sorted(path.name for path in Path().glob("out*")) == [f"out-{number}.mp4" for number in range(1, 5)]
    videos = [
        np.stack([np.asarray(Image.open(path)) for path in sorted(Path(f"frames-{number}").iterdir())])
        for number in range(1, 5)
    ]
    assert len({video.tobytes() for video in videos}) == 2  # the street has one car, with two possible looks
    run(monkeypatch, *CLIP, "--seed", "9")
    assert Path("out.mp4").read_bytes() == Path("out-3.mp4").read_bytes()
    labels, instances = street.maps.read(range(FRAMES)).values()
    np.testing.assert_array_equal(
        synthesize(paths.networks(Path("data/mine/train")), list(labels), list(instances), seed=9), videos[2]
    )

    looks = Appearances.sample(street.generator().mixtures, zip(labels, instances, strict=True), 9).at_pixels(
        labels, instances
    )
    assert len(np.unique(np.moveaxis(looks, 1, -1)[labels == CAR], axis=0)) == 1


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ((*FILES, "--maps", "real"), "real/0.png: a label image has the id or the colour"),
        (("--maps", "plain"), "--frames-per-second is needed"),
        (("--model", "mine", "--clip", "none"), "--clip must name a clip of mine, such as its test clips: drive"),
        (("--model", "faces", "--clip", "drive"), "--clip needs the name of a dataset"),
        ((*FILES, "--model", "plain"), "plain: no trained generator"),
        ((*FILES, "--model", "faces"), "plain: found no maps in folders named images, edges"),
        ((*FILES, "--model", "deep"), "48x32 is too small; the generator needs more than 64 pixels a side"),
        ((*CLIP, "--out", "no/out.mp4"), "no/out.mp4 must be a file in an existing folder"),
        ((*CLIP, "--out", "out.gif"), "out.gif must end in .mp4"),
        ((*CLIP, "--out", "raw/drive.mp4"), "raw/drive.mp4 would replace raw/drive.mp4"),
        ((*CLIP, "--lossless", "real"), "real exists already"),
        ((*CLIP, "--lossless", "./out.mp4"), "--out and --lossless are both out.mp4"),
        ((*CLIP, "--frames-per-second", "-1"), "--frames-per-second must be more than 0"),
        ((*CLIP, "--looks", "2"), "mine knows only one look"),
        ((*CLIP, "--first-frames", "nowhere"), "nowhere: no such folder or file"),
        ((*CLIP, "--first-frames", "small"), "small must have at least 2 images of 48x32"),
    ],
)
def test_bad_input_raises_an_error_and_leaves_no_files(street, monkeypatch, options, problem):
    save_untrained(Path("faces"), MapKind(FaceCondition()))
    save_untrained(Path("deep"), street.kind, downsamplings=5)
    Path("small").mkdir()
    Image.new("RGB", (9, 9)).save("small/0.png")
    Path("raw").mkdir()
    Path("raw/drive.mp4").write_text("footage of the dataset")
    change_params(paths.PARAMS, {"datasets": {"mine": {"source": {"path": "raw"}}}})
    raw_files.run("mine", Path("raw"))
    before = sorted(Path().rglob("*"))
    with pytest.raises(SystemExit, match=f"error: .*{problem}"):
        run(monkeypatch, *options)
    assert sorted(Path().rglob("*")) == before


@pytest.mark.parametrize("command", [("synthesize", *CLIP, "--out", "out.mp4"), ("export", "mine", "shared")])
def test_after_new_labels_the_message_says_to_train_again(street, monkeypatch, command):
    labeller = paths.stage("mine", "segmentation_model") / "network.safetensors"
    labeller.parent.mkdir()
    labeller.touch()
    monkeypatch.setattr("pipeline.inference.folder.read_palette", lambda _: palettes.load("voc"))
    monkeypatch.setattr(sys, "argv", ["pipeline", *command])
    with pytest.raises(
        SystemExit, match="the labels of mine have changed since it was trained: run `vid2vid run mine`"
    ):
        __main__.main()
