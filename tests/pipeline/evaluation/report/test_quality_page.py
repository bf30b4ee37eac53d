import re
import shlex
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from PIL import Image
from ruamel.yaml import YAML

from pipeline import params, paths
from pipeline.__main__ import main
from pipeline.context import StageContext
from pipeline.evaluation import lookalikes
from pipeline.evaluation.report import quality_page
from pipeline.io import arrays, video
from pipeline.maps.conditions.maps import Maps
from tests.conftest import change_params
from tests.support.mapped_clips import HEIGHT, WIDTH, MappedClips
from tests.support.quality_clip import Clip
from tests.support.raw_videos import write
from tests.support.reports import Page
from tests.support.video_frames import pan

LIMITS = {"unsure_flow": 0.5, "label_flicker": 0.05, "object_breaks": 10.0, "lost_faces": 0.2, "lost_people": 0.2}


@pytest.fixture(scope="module")
def page(tmp_path_factory) -> Path:
    """Shows a clip with flickering labels, one with an object that gets another id, one with a missing face, and one
    without errors.
    """
    root = tmp_path_factory.mktemp("quality")
    clips = {"flickers": Clip(), "renamed <b>": Clip(), "123_000": Clip(), "good": Clip()}
    clips["flickers"].label[4, :10] = 3
    clips["renamed <b>"].instance[5:] *= 9
    clips["123_000"].lost = {"missing": [6]}
    for name, clip in clips.items():
        clip.measure(root, name)
    row = {"key": "k", "item_key": "i", "split": "train", "sequence": "a", "first_frame": 0, "num_frames": 8}
    rows = [{"clip": name, **row, "width": 60, "height": 40} for name in clips]
    pd.DataFrame(rows).to_csv(paths.manifest(root / "frames"), index=False)
    (root / "page").mkdir()
    stages = {"optical_flow": root / "optical_flow", "quality": root / "quality"}
    maps = Maps(**{stage: root / stage for stage in ("segmentation", "instances", "edges")})
    p = params.QualityPage.model_validate({"limits": LIMITS, "clips": 2, "picture_width": 30, "previews": 3})
    quality_page.run(
        clips=root / "frames",
        all_maps=maps,
        **stages,
        p=p,
        dataset_name="mine",
        context=StageContext(root / "page", made_by={"key": "feed"}),
    )
    return root / "page"


def test_clips_are_ranked_by_the_highest_ratio_of_a_measure_to_its_limit(page):
    table = pd.read_csv(page / "quality.csv", dtype={"clip": str}).set_index("clip")
    scores = {
        "renamed <b>": 2 / 7 * 100 / 10,
        "flickers": 2 / 7 / 4 / 0.05,
        "123_000": 1 / 8 / 0.2,
        "good": 1 / 60 / 0.5,
    }
    assert table["score"].to_dict() == pytest.approx(scores, abs=1e-4) and list(table.index) == list(scores)
    assert table.loc["flickers", ["label_flicker_frame", "label_flicker_worst"]].tolist() == [4, 0.25]


def test_the_page_lists_clips_above_a_limit_and_shows_the_worst_frames(page):
    text = Page((page / "index.html").read_text()).words()
    line = re.search(r"exclude: \[.*?\]", text)
    assert line and YAML(typ="safe").load(line[0]) == {"exclude": ["flickers", "renamed <b>"]}
    assert "flickers 7.1 % · above the limit · frame 4" in text
    assert "renamed <b> 28.6 per 100 frames · above the limit · frame 5: object 1 ends, object 9 begins" in text
    assert "123_000 12.5 % · frame 6: missing 6" in text
    picture = np.asarray(Image.open(page / "media" / "flickers.label_flicker.png"))
    before, label, marked = picture[1, 5, :3], picture[1, 34 + 5, :3], picture[:, 68:]
    assert before.tolist() == [0, 90, 90] and label.tolist() == [90, 90, 90]
    assert marked[1, 5, :3].tolist() == list(quality_page.RED) != marked[15, 5, :3].tolist()


def test_the_most_doubtful_clips_have_a_video_of_their_frames_beside_each_map(page):
    assert {file.stem for file in (page / "media").glob("*.mp4")} == {"renamed <b>", "flickers", "123_000"}
    frames = np.stack(list(video.frames(page / "media" / "123_000.mp4"))).astype(int)
    rgb, labels, edges = np.split(frames, 3, axis=2)
    assert rgb.shape == (8, 40, 60, 3)
    np.testing.assert_allclose(labels[0, [2, -2], 5], [[0, 90, 90], [90, 90, 90]], atol=8)
    np.testing.assert_allclose(edges.mean(axis=-1) > 128, Clip().instance, atol=0)


def test_copies_are_found_although_they_are_changed_and_the_test_clip_stays():
    chance = np.random.default_rng(0)
    shots = chance.integers(40, 200, (40, 8, 24, 24)).astype(np.uint8)
    shots[3] = shots[7, ::-1] * 0.8 + 20 + chance.normal(0, 2, shots[3].shape)
    shots[11], shots[21], shots[30:32] = shots[10], shots[20], 0  # of the same video; of another; black
    clips = [
        {"clip": str(n), "sequence": 10 if n == 11 else n, "split": "test" if n == 7 else "train"} for n in range(40)
    ]
    assert {copy: row["clip"] for copy, row in lookalikes.find_originals(clips, list(shots)).items()} == {
        "3": "7",
        "21": "20",
    }


def test_a_loop_is_found_but_not_the_still_background_of_a_fixed_camera():
    chance = np.random.default_rng(0)
    frames = chance.integers(40, 200, (24, 24)) + chance.normal(0, 4, (4, 8, 24, 24))
    clips = [{"clip": str(n), "sequence": "a", "split": "test" if n == 3 else "train"} for n in range(4)]
    assert lookalikes.find_replays(clips, list(frames.astype(np.uint8))) == {}
    frames[3] = frames[1] + chance.normal(0, 1, frames[1].shape)
    assert lookalikes.find_replays(clips, list(frames.astype(np.uint8))) == {"1": clips[3], "3": clips[1]}


def run(capsys, *arguments):
    """Returns what `vid2vid run x` prints."""
    main(["run", "x", *arguments])
    printed = capsys.readouterr()
    return printed.err + printed.out


@pytest.mark.browser
def test_a_data_set_without_optical_flow_is_reviewed_in_a_browser(chromium, capsys, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for seed, name in enumerate(["a", "b", "c"]):
        write(name, pan(5, seed=seed))
        depth = np.tile(np.linspace(8, 2, 48, dtype=np.float32)[:, None], (5, 1, 96))
        np.save(f"raw/{name}_depth.npy", np.full_like(depth, 3) if name == "c" else depth)
    Path("raw/a.txt").write_text("</script><b>a")
    main(shlex.split("new raw --name x --task depth --for diffusion --size 96x48 --clip-frames 5"))
    assert run(capsys, "--stage", "dataset").endswith("vid2vid run x --stage quality_page\n")
    assert "quality@x: 3 computed" in run(capsys, "--stage", "quality_page")
    tab, address = chromium.new_page(), Path("reports/x.quality/index.html").absolute().as_uri()
    assert address in run(capsys, "--stage", "dataset")

    tab.goto(address)
    tab.locator("#cards").scroll_into_view_if_needed()
    tab.wait_for_function("() => [...document.querySelectorAll('video')].filter(v => v.videoWidth === 192).length == 3")
    flat, uncaptioned, good = tab.locator(".clip").all_inner_texts()
    assert "Nearly one level: depth" in flat and "c.mp4" in flat
    assert "No caption" in uncaptioned and "</script><b>a" in good
    assert "captions: {backend: transformers}" in tab.inner_text("header")
    tab.locator(".clip").nth(1).click()
    assert tab.inner_text("#line") == 'dataset: {exclude: ["b_000000", "c_000000"]}'

    Path("raw/b.txt").write_text("added")
    change_params(paths.PARAMS, {"datasets": {"x": {"dataset": {"exclude": ["a_000000"]}}}})
    main(["export-dataset", "x", "out", "--for", "diffusion"])
    assert list(Path("out").rglob("b_000000*")) and not list(Path("out").rglob("a_000000*"))
    change_params(paths.PARAMS, {"datasets": {"x": {"dataset": {"min_frames": 3}}}})
    assert "quality_page@x: 0 computed" in run(capsys, "--stage", "quality_page")
    tab.reload()
    assert "added" in tab.inner_text("#cards")
    assert tab.inner_text("#line") == 'dataset: {min_frames: 3, exclude: ["a_000000", "c_000000"]}'
    tab.click("#unmark-shown")
    assert tab.inner_text("#line") == 'dataset: {min_frames: 3, exclude: ["a_000000"]}'
    for name, frames in {"d": pan(5, seed=3), "dark": pan(5, seed=4) // 8}.items():
        write(name, frames)
        np.save(f"raw/{name}_depth.npy", depth)
    Path("raw/<i>.mp4").touch()
    change_params(paths.PARAMS, {"datasets": {"x": {"clips": {"filters": {"brightness": {"min": 0.2}}}}}})
    Path("say.py").write_text("def build():\n    return lambda rgb: 'A guess.'")
    change_params(paths.PARAMS, {"datasets": {"x": {"captions": {"backend": "say.py"}}}})
    assert "quality@x: 1 computed, 3 reused" in run(capsys, "--stage", "quality_page")
    tab.reload()
    assert tab.locator(".author").all_text_contents() == ["written by say.py"] * 2
    assert "A guess." in tab.text_content("#cards") and "Models make things up" in tab.inner_text("header")
    tab.click("#statistics summary")
    brightness = tab.locator(".statistic", has_text="brightness: drops 1 of the clips")
    assert brightness.locator(".limit").inner_text() == "min 0.2" and brightness.locator("figure").count() == 4
    assert "dark_000000" in brightness.locator("figure.dropped").inner_text()
    tab.wait_for_function("() => [...document.querySelectorAll('.examples img')].every(img => img.naturalWidth === 96)")
    broken, dropped = tab.locator("#left-out td").all_text_contents()
    assert broken == "<i>.mp4: is empty" and dropped.endswith("below clips.filters.brightness.min")


def test_pictures_of_poses_show_body_surface_and_keypoints(tmp_path):
    clips = MappedClips(tmp_path, {"iuv", "points"})
    clips.add("a", "train", 2)
    files = {
        name: arrays.reading(tmp_path / stage / "a" / f"{name}.zip")
        for stage, name in (("clips", "frames"), ("pose", "pose"))
    }
    (lost_people,) = (flaw for flaw in quality_page.FLAWS if flaw.key == "lost_people")
    pictures = lost_people.draw(files, 1)
    assert list(pictures) == ["the frame", "the body surface", "the keypoints"]
    assert {picture.shape for picture in pictures.values()} == {(HEIGHT, WIDTH, 3)}


@pytest.mark.parametrize(
    ("above", "excluded"),
    [
        ({"train": [1, 0, 0], "test": [1]}, ["train0"]),
        ({"train": [1, 1, 0], "test": [1, 0]}, []),
        ({"train": [1, 1, 1], "test": [1, 1]}, []),
    ],
)
def test_at_most_half_of_the_training_clips_and_no_test_clip_are_suggested_to_be_left_out(above, excluded):
    rows = [
        {"clip": f"{split}{i}", "split": split, "score": 2.0 * bad}
        for split, clips in above.items()
        for i, bad in enumerate(clips)
    ]
    assert quality_page.clips_to_exclude(pd.DataFrame(rows)) == excluded


@pytest.mark.browser
def test_a_browser_opens_the_page_with_all_pictures(page, chromium):
    tab = chromium.new_page(viewport={"width": 390, "height": 844})
    tab.goto((page / "index.html").as_uri())
    tab.evaluate("() => { for (const image of document.images) image.loading = 'eager'; }")
    tab.wait_for_function("() => [...document.images].every(image => image.complete && image.naturalWidth > 0)")
    assert tab.locator("img").count() == 5
    assert tab.evaluate("document.documentElement.scrollWidth") <= 390
