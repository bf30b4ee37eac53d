"""`vid2vid new PATH --task TASK`, with tiny footage."""

import shutil
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from pipeline import __main__, paths
from pipeline.errors import InputError
from pipeline.io import video
from pipeline.params.file import load
from pipeline.preprocessing.clips.planning import plan_clips
from pipeline.preprocessing.clips.sources import Footage
from pipeline.project import new_from_footage
from pipeline.project.clip_length import choose_clips_and_test_frames
from pipeline.project.recipes import BUDGETS
from pipeline.project.resolution import frame_size
from tests.conftest import REPOSITORY
from tests.support.raw_videos import CLIPS, write_video

QUICK, GOOD, ON_GPU = BUDGETS.values()


@pytest.fixture
def raw(project):
    shutil.copy(REPOSITORY / "params.yaml", paths.PARAMS)
    (project / "raw").mkdir()
    return project / "raw"


@pytest.mark.parametrize(
    ("ratio", "pixels", "size"), [(16 / 9, 25_000, (208, 120)), (9 / 16, 25_000, (120, 208)), (1.0, 65_000, (256, 256))]
)
def test_frame_size_keeps_the_aspect_ratio(ratio, pixels, size):
    assert frame_size(ratio, pixels) == size


@pytest.mark.slow
def test_a_single_video_can_be_used_without_further_edits(raw, monkeypatch, capsys):
    write_video(raw / "mine.mp4", 100, "50/1")
    write_video(raw / "other.mp4", 3)
    monkeypatch.setattr("sys.argv", ["pipeline", "new", "raw/mine.mp4", "--task", "edges", "--name", "mine", "--quick"])
    __main__.main()
    entry = load(paths.PARAMS).entry("mine")
    assert (entry.edges.backend, entry.segmentation.backend, entry.pose.backend) == ("canny", None, None)
    assert (entry.clips.width, entry.clips.height, entry.source.frames_per_second) == (128, 72, 25.0)
    assert [line.split(",")[0] for line in paths.files_table("mine").read_text().splitlines()] == ["path", "mine.mp4"]
    assert capsys.readouterr().out.endswith("Next: vid2vid run mine\n")


@pytest.mark.parametrize(
    ("lengths", "shots", "recipe"),
    [
        ([587], (), QUICK),
        ([100, 70], (), GOOD),
        ([9000], (), QUICK),
        ([300], (50, 145, 272, 290), QUICK),
        ([20], (), QUICK),
    ],
)
def test_every_video_has_clips_for_training_and_testing(lengths, shots, recipe):
    footage = {str(n): Footage(iter(()), length, "25/1", shots=shots) for n, length in enumerate(lengths)}
    clips, test_frames = choose_clips_and_test_frames(footage, recipe, CLIPS)
    cuts = [plan_clips(one, test_frames, clips, name) for name, one in footage.items()]
    assert all({split for split, _ in of_video} == {"train", "test"} for of_video in cuts)
    training = sum(len(frames) for of_video in cuts for split, frames in of_video if split == "train")
    assert 0.4 * min(sum(lengths), recipe.train_frames) < training <= 1.1 * recipe.train_frames


@pytest.mark.parametrize(
    ("lengths", "shots", "recipe", "chosen"),
    [
        ([158], (), QUICK, (21, None, 31)),
        ([587], (), QUICK, (31, None, 60)),
        ([300], (50, 145, 272, 290), QUICK, (23, None, 60)),
        ([200], tuple(range(15, 200, 15)), QUICK, (15, None, 40)),
        ([9000], (), GOOD, (30, 89, 150)),
        ([400, 150, 2000], (), GOOD, (24, None, 30)),
        ([250] * 40, (), GOOD, (25, 75, 25)),
        ([90_000], (700,), ON_GPU, (25, 113, 300)),
    ],
)
def test_clips_of_ordinary_footage_stay_the_same(lengths, shots, recipe, chosen):
    """Results are stored under keys that depend on these settings, so adding footage again must find them."""
    footage = {str(n): Footage(iter(()), length, "25/1", shots=shots) for n, length in enumerate(lengths)}
    clips, test_frames = choose_clips_and_test_frames(footage, recipe, CLIPS)
    assert (clips.frames, clips.stride, test_frames) == chosen


@pytest.mark.parametrize(
    ("num_frames", "shots", "clip", "test_frames"),
    [(50, (), 40, 10), (99, (), 40, 19), (30, (), 20, 10), (20, (), 10, 10), (50, (25,), 12, 12), (60, (30,), 15, 15)],
)
def test_short_footage_is_mostly_for_training(num_frames, shots, clip, test_frames):
    """At most a fifth is for testing, or the shortest test clip: 10 frames, or as long as the training clips if there
    are cuts.
    """
    chosen = choose_clips_and_test_frames({"": Footage(iter(()), num_frames, "25/1", shots=shots)}, QUICK, CLIPS)
    assert (chosen[0].frames, chosen[1]) == (clip, test_frames)


def test_long_footage_without_a_usable_shot_is_refused_quickly(monkeypatch):
    planned = []
    monkeypatch.setattr(
        "pipeline.project.clip_length.plan_clips",
        lambda *arguments: planned.append(arguments) or plan_clips(*arguments),
    )
    an_hour = Footage(iter(()), 90_000, "25/1", shots=tuple(range(9, 90_000, 9)))
    with pytest.raises(InputError, match="has 90000 frames, and no room for a training clip"):
        choose_clips_and_test_frames({"film": an_hour}, GOOD, CLIPS)
    assert len(planned) <= 31  # once for each length of clips


@pytest.mark.slow
def test_labelled_images_of_a_street(raw):
    for t in range(40):
        for folder, value in (("images", 90), ("labels", t % 12)):
            (raw / folder).mkdir(exist_ok=True)
            Image.new("L", (64, 48), value).save(raw / folder / f"{t}.png")
    write_video(raw / "preview.mp4", 60)
    new_from_footage.run("street", raw, "street", quick=True)
    write_video(raw.parent / "drive.mp4", 60)
    new_from_footage.run("drive", raw.parent / "drive.mp4", "street", quick=True)
    street, drive = (load(paths.PARAMS).entry(name) for name in ("street", "drive"))
    assert (street.source.palette, street.segmentation.backend) == ("data/street.palette.yaml", "given")
    assert (drive.segmentation.backend, drive.segmentation.weights_from) == ("trained", "street")


def write_street(folder: Path, label: Image.Image, blank: int = 1) -> None:
    """The first frames, `blank` in number, have no labels."""
    for t in range(40):
        no_label = Image.new(label.mode, (64, 48), 255)
        for name, image in (("images", Image.new("L", (64, 48), 90)), ("labels", no_label if t < blank else label)):
            (folder / name).mkdir(exist_ok=True)
            image.save(folder / name / f"{t}.png")


@pytest.mark.slow
@pytest.mark.parametrize(("blank", "cover"), [(1, "all"), (30, "some")])
def test_colours_of_labels_show_the_palette(raw, blank, cover):
    road_and_sky = Image.new("P", (64, 48))
    road_and_sky.putpalette([128, 64, 128, 70, 130, 180, *[0] * 762])
    road_and_sky.paste(1, (0, 0, 64, 20))
    write_street(raw, road_and_sky, blank)
    new_from_footage.run("street", raw, "street", quick=True)
    source = load(paths.PARAMS).entry("street").source
    assert (source.palette, source.labels_cover) == ("cityscapes_train", cover)
    entry = load(paths.PARAMS).entry("street")
    assert (entry.segmentation_model.architecture, entry.segmentation.votes) == ("fine_dinov2", 6)
    assert entry.segmentation_model.backbone_weights == "efficientnet_lite0.ra_in1k"
    assert entry.train.mobilenet_weights == "mobilenetv2_100.ra_in1k"


@pytest.mark.slow
def test_the_segmentation_model_of_another_data_set(raw):
    """It labels the frames that have no label images. If all have some, or the model needs no labels, it is refused."""
    road_and_sky = Image.new("L", (64, 48))
    road_and_sky.paste(1, (0, 0, 64, 20))
    for name, blank in (("all", 1), ("some", 30)):
        (raw / name).mkdir()
        write_street(raw / name, road_and_sky, blank)
    new_from_footage.run("first", raw / "some", "street", quick=True)
    new_from_footage.run("second", raw / "some", "street", quick=True, weights_from="first")
    assert load(paths.PARAMS).entry("second").segmentation.weights_from == "first"
    before = paths.PARAMS.read_text()
    for folder, task, other, sentence in (
        ("all", "street", "first", "leave it out, because the frames have label images"),
        ("all", "street", "nothing", "there is no dataset nothing"),
        ("some", "street", "nothing", "there is no dataset nothing"),
    ):
        with pytest.raises(InputError, match=sentence):
            new_from_footage.run("third", raw / folder, task, quick=True, weights_from=other)
    write_video(raw / "mine.mp4", 60)
    with pytest.raises(InputError, match="--weights-from first is for --task street: the task edges needs no labels"):
        new_from_footage.run("third", raw / "mine.mp4", "edges", quick=True, weights_from="first")
    assert paths.PARAMS.read_text() == before


def write_images(folder: Path, count: int) -> None:
    folder.mkdir(parents=True)
    for t in range(count):
        Image.new("RGB", (64, 48), (4 * t, 90, 90)).save(folder / f"{t}.png")


@pytest.mark.slow
@pytest.mark.parametrize("images", [None, ".", "frames"])
def test_a_street_without_labels_finds_its_own(raw, images):
    if images:
        write_images(raw / "drive" / images, 40)
    else:
        write_video(raw / "drive.mp4", 60)
    new_from_footage.run("drive", raw / ("drive" if images else "drive.mp4"), "street", quick=True)
    drive = load(paths.PARAMS).entry("drive")
    assert (drive.segmentation_model.architecture, drive.segmentation.backend, drive.segmentation.weights_from) == (
        "dinov2",
        "trained",
        "drive",
    )
    new_from_footage.run("same", Path(drive.source.path), "street", quick=True, weights_from="drive")
    assert drive.segmentation.options == load(paths.PARAMS).entry("same").segmentation.options == {"light_lines": True}


@pytest.mark.slow
def test_labels_are_not_looked_for_in_many_scenes(raw, capsys):
    scenes = np.random.default_rng(0).integers(0, 255, (7, 72, 128, 3)).astype(np.uint8)
    video.write_mp4(raw / "film.mp4", scenes.repeat(20, axis=0), "25/1", crf=18)
    new_from_footage.run("film", raw / "film.mp4", "street", quick=True)
    assert load(paths.PARAMS).entry("film").segmentation.backend is None
    assert "The footage shows 7 shots" in capsys.readouterr().err
    new_from_footage.run("parts", raw / "film.mp4", "street", quick=True, weights_from="parts")
    assert load(paths.PARAMS).entry("parts").segmentation.backend == "trained"


def test_masks_do_not_show_the_palette(raw):
    write_street(raw, Image.new("L", (64, 48)))
    with pytest.raises(InputError, match="too few classes to choose a palette: the label images have 1"):
        new_from_footage.run("street", raw, "street", quick=True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("path", "task", "sentence"),
    [
        ("nowhere", "edges", "nowhere: no such folder or file"),
        ("text", "edges", "there are no videos"),
        ("short.mp4", "edges", "short: has 12 frames, and no room for a training clip and a test clip of 10 frames"),
        ("cuts/many_cuts.mp4", "edges", "many_cuts: has 64 frames, and no room"),
        ("text", "face", r"there are no videos .*others\)$"),
        ("text", "street", "there are no videos .*, and no images in this folder, in images/ or in frames/"),
        ("my street", "street", "too few classes to choose a palette.*name one with --palette"),
    ],
)
def test_footage_that_cannot_be_used_does_not_change_the_file(raw, path, task, sentence):
    write_video(raw / "short.mp4", 12)
    write_video(raw / "long.mp4", 60)
    (raw / "text").mkdir()
    (raw / "cuts").mkdir()
    write_video(raw / "cuts" / "a.mp4", 60)
    noise = np.random.default_rng(0).integers(0, 255, (8, 72, 128, 3)).astype(np.uint8)
    video.write_mp4(raw / "cuts" / "many_cuts.mp4", noise.repeat(8, axis=0), "25/1", crf=18)
    for folder, value in (("images", 90), ("labels", 2)):
        (raw / "my street" / folder).mkdir(parents=True)
        Image.new("L", (64, 48), value).save(raw / "my street" / folder / "0.png")
    before = paths.PARAMS.read_text()
    with pytest.raises(InputError, match=sentence):
        new_from_footage.run("mine", raw / path, task, quick=True)
    assert paths.PARAMS.read_text() == before
