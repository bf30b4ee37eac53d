"""A street with `clips.full_size`, from `vid2vid new` to the report, the commands, an export and `play`."""

import json
import shutil
from contextlib import chdir
from pathlib import Path

import numpy as np
import pytest
from starlette.testclient import TestClient

import vid2vid
from pipeline import paths, sample_world
from pipeline.__main__ import main
from pipeline.io import arrays, manifest, video
from pipeline.maps.conditions.maps import Maps
from pipeline.params.file import load
from pipeline.web.play.model import TrainedModel
from pipeline.web.play.server import Player, application
from tests import gpu_cases
from tests.conftest import IN_PROCESS, PARAMS_TEXT, change_params
from tests.support.play_page import opened
from tests.support.tiny_datasets import TINY_TRAINING, run, save
from vid2vid_apps.place import large_frames

pytestmark = pytest.mark.slow

WIDTH, HEIGHT, FRAMES, TEST_FRAMES = 320, 168, 50, 10
SMALL = {"width": 64, "height": 32}


@pytest.fixture(scope="module")
def trained(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder := tmp_path_factory.mktemp("place"))
        paths.PARAMS.write_text(PARAMS_TEXT)
        for t, frame in enumerate(sample_world.render(city=2, seed=1, num_frames=FRAMES, width=WIDTH, height=HEIGHT)):
            save(Path(f"raw/images/{t:03d}.png"), frame.rgb)
            save(Path(f"raw/labels/{t:03d}.png"), frame.label)
        main(["new", "raw", "--task", "street", "--name", "place", "--quick", "--palette", "sample_street"])
        clips = load(paths.PARAMS).entry("place").clips
        assert (clips.full_size, clips.reference_every) == ([WIDTH, HEIGHT], 1)
        faster = {
            "clips": {**SMALL, "reference_every": 7},
            "train": TINY_TRAINING,
            "segmentation_model": {"architecture": None},
            "evaluate": {"pairs": 1},
        }
        change_params(paths.PARAMS, {"datasets": {"place": faster | {"tables": {"methods": ["vid2vid"]}}}})
        run("place", *gpu_cases.in_order(["train"]))
    return folder


@pytest.fixture(scope="module")
def finished(trained):
    with chdir(trained):
        run("place")
    return trained


@pytest.fixture
def clip(finished, monkeypatch):
    """The name of the test clip."""
    monkeypatch.chdir(finished)
    return manifest.clips(paths.stage("place", "clips"), "test")[0]["clip"]


def raw(t):
    return list(vid2vid.read_video("raw/images"))[t]


def test_clips_store_the_test_frames_and_the_last_training_frame_as_they_were_filmed(clip):
    clips = paths.stage("place", "clips")
    last = manifest.clips(clips, "train")[-1]
    assert np.array_equal(large_frames.read(clips / clip)[0], raw(FRAMES - TEST_FRAMES))
    assert np.array_equal(
        large_frames.read(clips / last["clip"])[-1], raw(last["first_frame"] + last["num_frames"] - 1)
    )
    assert len(vid2vid.load("place").references.pictures) == 6  # every seventh of 40


def test_only_the_first_test_frames_are_stored_large_but_the_film_is_whole(finished, tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(finished, tmp_path / "copy"))
    monkeypatch.setattr(large_frames, "FEWEST_TEST_FRAMES", 1)
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"place": {"clips": {"large_test_frames": 4}}}})
    gpu_cases.run("place", *gpu_cases.in_order(["report"]))
    clip = manifest.clips(paths.stage("place", "clips"), "test")[0]["clip"]
    assert [len(large_frames.read(paths.stage("place", stage) / clip)) for stage in ("clips", "synthesize")] == [4, 4]
    assert json.loads((paths.stage("place", "evaluate") / "metrics.json").read_text())["test"]["frames"] == 4
    assert video.properties(next((paths.stage("place", "synthesize") / clip).glob("*.mp4"))).num_frames == TEST_FRAMES


def test_the_report_has_the_size_of_the_footage_but_the_tables_stay_small(clip):
    made = video.properties(Path(f"reports/place/media/{clip}.made.mp4"))
    compared = video.properties(Path(f"reports/place.tables/media/{clip}.vid2vid-0.mp4"))
    assert (made.width, made.height, compared.width) == (WIDTH, HEIGHT, SMALL["width"])
    scores = json.loads((paths.stage("place", "evaluate") / "metrics.json").read_text())
    assert scores["real"]["frechet_distance"] == 0
    for method in ("vid2vid", "last_training_frame"):
        assert 0 < scores[method]["frechet_distance"] < scores["enlarged"]["frechet_distance"]
    assert "and the motion" in Path("reports/place/index.html").read_text()


def test_the_command_gives_the_frames_of_the_stage(clip, tmp_path):
    main(f"synthesize --model place --clip {clip} --out {tmp_path}/a.mp4 --lossless {tmp_path}/a".split())
    of_stage = large_frames.read(paths.stage("place", "synthesize") / clip)[:]
    assert np.abs(np.stack(list(vid2vid.read_video(tmp_path / "a"))).astype(int) - of_stage).mean() < 1


def test_an_export_needs_no_project_and_says_that_it_holds_photographs(clip, tmp_path, monkeypatch):
    maps = Maps.of_clip("place", clip).read(range(3))
    main(["export", "place", str(tmp_path / "shared")])
    shutil.copytree("raw/labels", tmp_path / "maps/labels", ignore=lambda _, names: sorted(names)[3:])
    monkeypatch.chdir(tmp_path)
    card = Path("shared/README.md").read_text()
    assert "photographs of the place" in card and f"{WIDTH}x{HEIGHT}" in card

    model = vid2vid.load("shared")
    assert next(model.generate(maps)).shape == (SMALL["height"], SMALL["width"], 3)
    large = np.stack(list(model.generate(maps, full_size=True)))
    doubled = {name: values.repeat(2, axis=1).repeat(2, axis=2) for name, values in maps.items()}
    assert large.shape == (3, HEIGHT, WIDTH, 3) and np.array_equal(large, list(model.generate(doubled, full_size=True)))
    main(["synthesize", "--model", "shared", "--maps", "maps", "--out", "b.mp4", "--frames-per-second", "10"])
    assert video.properties(Path("b.mp4")).width == WIDTH


def test_a_video_is_squeezed_as_the_clips_were(clip, tmp_path):
    from pipeline.inference.video_maps import ScaledVideo, write_frames

    model = vid2vid.load("place")
    scaled = ScaledVideo(
        [raw(FRAMES - TEST_FRAMES)],
        model.kind,
        model.folder.preprocessing(model.kind),
        tmp_path,
        full_size=model.full_size,
    )
    write_frames(scaled.read(0), tmp_path)
    stored = arrays.reading(paths.stage("place", "clips") / clip / "frames.zip")["rgb"][0]
    assert np.array_equal(arrays.reading(tmp_path / "frames.zip")["rgb"][0], stored)


def test_other_models_say_that_they_have_no_full_size():
    with pytest.raises(vid2vid.InputError, match=r"set clips\.full_size"):
        vid2vid.load("pretrained/street").generate([], full_size=True)


def played(folder):
    place = TrainedModel("place", None)
    return application(folder, None, Player(place.start(folder)), place.model)


def test_play_refuses_a_film_of_broken_maps(clip, tmp_path):
    client = TestClient(played(tmp_path), base_url="http://localhost")
    assert [client.post("/film?look=0", content=body).status_code for body in (b"", b"123")] == [400, 400]


@pytest.mark.browser
def test_the_button_of_play_renders_what_was_drawn(trained, tmp_path, serve, chromium, monkeypatch):
    monkeypatch.chdir(trained)
    page, names = opened(chromium, serve(played(tmp_path))), vid2vid.load("place").kind.palette.names()
    page.get_by_role("radio", name="vegetation").click()
    page.get_by_role("radio", name="Fill").click()
    box = page.locator("#map").bounding_box()
    page.locator("#map").click(position={"x": box["width"] / 2, "y": box["height"] * 0.95})  # on the road
    with page.expect_request("**/film?*") as request:
        page.get_by_role("button", name="Render the film").click()
    with page.expect_download(timeout=120_000) as download:
        page.get_by_text("Save the film").click(timeout=120_000)
    download.value.save_as(tmp_path / "film.mp4")
    assert np.shape(list(video.frames(tmp_path / "film.mp4"))) == (TEST_FRAMES, HEIGHT, WIDTH, 3) and not page.errors

    inputs = json.loads((tmp_path / "model.json").read_text())["inputs"]
    sent = np.frombuffer(
        request.value.post_data_buffer,
        [(name, description["type"], tuple(description["shape"])) for name, description in inputs.items()],
    )
    assert [names[label[-2, SMALL["width"] // 2]] for label in sent["label"]] == ["vegetation"] * TEST_FRAMES
