import re
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from PIL import Image
from ruamel.yaml import YAML

from pipeline import params, paths
from pipeline.conditions.maps import Maps
from pipeline.io import arrays
from pipeline.report import quality_page
from tests.pipeline.dataset.mapped_clips import HEIGHT, WIDTH, MappedClips
from tests.pipeline.dataset.test_quality import Clip
from tests.pipeline.report.test_report import Page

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
    rows = [{"clip": name, "key": "k", "item_key": "i", "split": "train", "num_frames": 8} for name in clips]
    pd.DataFrame(rows).to_csv(paths.manifest(root / "frames"), index=False)
    (root / "page").mkdir()
    stages = {"optical_flow": root / "optical_flow", "quality": root / "quality"}
    maps = Maps(**{stage: root / stage for stage in ("segmentation", "instances", "edges")})
    p = params.QualityPage.model_validate({"limits": LIMITS, "clips": 2, "picture_width": 30})
    quality_page.run(
        clips=root / "frames", maps=maps, **stages, out=root / "page", p=p, dataset_name="mine", made_by={"key": "feed"}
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
    assert "renamed <b> 28.6 · above the limit · frame 5: object 1 ends, object 9 begins" in text
    assert "123_000 12.5 % · frame 6: missing 6" in text
    picture = np.asarray(Image.open(page / "media" / "flickers.label_flicker.png"))
    before, label, marked = picture[1, 5, :3], picture[1, 34 + 5, :3], picture[:, 68:]
    assert before.tolist() == [0, 90, 90] and label.tolist() == [90, 90, 90]
    assert marked[1, 5, :3].tolist() == list(quality_page.RED) != marked[15, 5, :3].tolist()


def test_the_page_shows_the_maps_of_the_first_and_the_last_clip(page):
    assert {path.name for path in (page / "media").glob("*.maps.png")} == {"flickers.maps.png", "good.maps.png"}
    picture = np.asarray(Image.open(page / "media" / "good.maps.png"))
    sky, road = picture[1, 64 + 5, :3], picture[-1, 64 + 5, :3]
    assert (picture.shape, sky.tolist(), road.tolist()) == ((40, 124, 4), [0, 90, 90], [90, 90, 90])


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
        ({"train": [1, 0, 0], "test": [1]}, ["train0"]),  # never the only test clip
        ({"train": [1, 1, 0], "test": [1, 0]}, ["test0"]),
        ({"train": [1, 1, 1], "test": [1, 1]}, []),
    ],
)
def test_at_most_half_of_the_clips_of_a_split_are_suggested_to_be_left_out(above, excluded):
    rows = [
        {"clip": f"{split}{i}", "split": split, "score": 2.0 * bad}
        for split, clips in above.items()
        for i, bad in enumerate(clips)
    ]
    assert quality_page.to_exclude(pd.DataFrame(rows)) == excluded


@pytest.mark.browser
def test_a_browser_opens_the_page_with_all_pictures(page, chromium):
    tab = chromium.new_page(viewport={"width": 390, "height": 844})
    tab.goto((page / "index.html").as_uri())
    tab.evaluate("() => { for (const image of document.images) image.loading = 'eager'; }")
    tab.wait_for_function("() => [...document.images].every(image => image.complete && image.naturalWidth > 0)")
    assert tab.locator("img").count() == 7
    assert tab.evaluate("document.documentElement.scrollWidth") <= 390
