"""`python -m pipeline study`, on a page in a real browser and on results of Mechanical Turk."""

import re
import subprocess
import sys
from pathlib import Path

import av
import numpy as np
import pandas as pd
import pytest

from pipeline import __main__
from pipeline.commands import study
from pipeline.errors import InputError
from pipeline.io import video

CLIPS = ("drive/1", "drive/2")
ADDRESS = "https://example.org/study"


def run(monkeypatch: pytest.MonkeyPatch, *arguments: str) -> None:
    monkeypatch.setattr(sys, "argv", ["pipeline", "study", *arguments])
    __main__.main()


@pytest.fixture
def pairs(project, monkeypatch) -> pd.DataFrame:
    """A study of two methods: the videos of `good` are white, those of `bad` are black. One clip has no partner."""
    for name, grey in {"good/{}/video.mp4": 255, "bad/{}.mp4": 0}.items():
        for clip in (*CLIPS, "only good") if grey else CLIPS:
            path = Path(name.format(clip))
            path.parent.mkdir(parents=True, exist_ok=True)
            video.write_mp4(path, [np.full((32, 64, 3), grey, np.uint8)] * 10, "10/1", crf=30)
    run(monkeypatch, "make", "good", "bad", "--out", "study", "--mturk", ADDRESS)
    return pd.read_csv("study/pairs.csv")


def test_the_table_knows_which_method_each_video_shows(pairs):
    assert sorted(pairs["clip"]) == sorted(CLIPS)
    assert sorted(pairs["a"]) == sorted(pairs["b"]) == ["bad", "good"]
    for pair in pairs.to_dict("records"):
        for side in ("a", "b"):
            frame = next(iter(video.frames(Path(f"study/page/media/{pair['pair']}.{side}.mp4"))))
            assert (frame.mean() > 127) == (pair[side] == "good")
    assert not re.search("good|bad|drive", Path("study/page/index.html").read_text())


@pytest.mark.browser
def test_the_answers_given_on_a_phone_can_be_read(pairs, chromium, monkeypatch, capsys):
    page = chromium.new_context(viewport={"width": 390, "height": 760}, has_touch=True, is_mobile=True).new_page()
    page.goto(Path("study/page/index.html").absolute().as_uri())
    for pair in pairs.to_dict("records"):
        page.wait_for_function(
            "() => [...document.querySelectorAll('.videos:not([hidden]) video')].every(video => video.currentTime > 0)"
        )
        boxes = [one.bounding_box() for one in page.locator("video:visible").all()]
        assert boxes[0]["y"] + boxes[0]["height"] <= boxes[1]["y"] < boxes[1]["y"] + boxes[1]["height"] <= 760
        page.keyboard.press("ArrowLeft" if pair["a"] == "bad" else "ArrowRight")
        page.get_by_role("button", name="Undo").tap()
        page.locator("figure:visible").nth(int(pair["b"] == "good")).tap()
        closed, page = page, page.context.new_page()
        page.goto(closed.url)
        closed.close()
    with page.expect_download() as download:
        page.get_by_role("link", name="Download").tap()
    download.value.save_as("answers.csv")
    assert Path("answers.csv").read_text() == page.get_by_label("your answers").input_value()
    page.reload()
    assert page.inner_text("output") == "0 of 2 answered"
    capsys.readouterr()
    run(monkeypatch, "read", "study/pairs.csv", "answers.csv")
    assert capsys.readouterr().out.split("\n")[1].split() == ["good", "bad", "1.00", "0.34", "to", "1.00", "2"]


def test_mechanical_turk_finds_all_values_in_the_table_of_tasks(pairs):
    layout, tasks = Path("study/mturk/index.html").read_text(), pd.read_csv("study/mturk/tasks.csv")
    assert set(re.findall(r"\$\{(.*?)\}", layout)) == set(tasks)
    assert f'src="{ADDRESS}/media/${{pair}}.a.mp4"' in layout


@pytest.mark.browser
def test_a_task_of_mechanical_turk_submits_the_answer(pairs, chromium):
    task = Path("study/mturk/index.html")
    task.write_text(task.read_text().replace("${pair}", pairs["pair"].iloc[0]).replace(ADDRESS, "../page"))
    page = chromium.new_page()
    page.route("https://assets.crowd.aws/**", lambda route: route.abort())
    page.goto(task.absolute().as_uri())
    page.locator("figure:visible").nth(1).click()
    assert page.locator("crowd-form input").input_value() == "b"


@pytest.mark.parametrize(("won", "total", "interval"), [(430, 474, "0.88 to 0.93"), (10, 14, "0.45 to 0.88")])
def test_results_of_mechanical_turk(pairs, won, total, interval):
    """The intervals are those in the documentation of another implementation, github.com/msn0/wilson-score-interval."""
    pair = pairs.iloc[0]
    good, bad = ("a", "b") if pair["a"] == "good" else ("b", "a")
    answers = pd.DataFrame(
        {
            "Input.pair": pair["pair"],
            "Answer.answer": [good] * won + [bad] * (total - won),
            "AssignmentStatus": "Approved",
        }
    )
    rejected = answers.head(1).assign(AssignmentStatus="Rejected")
    pd.concat([answers, rejected]).reset_index(drop=True).rename_axis("WorkerId").to_csv("results.csv")
    (row,) = study.read([Path("results.csv"), Path("study/pairs.csv")]).to_dict("records")
    assert row == {
        "preferred": "good",
        "over": "bad",
        "ratio": f"{won / total:.2f}",
        "95 % interval": interval,
        "answers": total,
    }


def test_tables_that_a_spreadsheet_has_saved_again(tmp_path):
    (tmp_path / "pairs.csv").write_text("pair,clip,a,b\nabcdefgh,NA,null,'=1+1\n")
    (tmp_path / "answers.csv").write_bytes("person;pair;answer\r\nJörg;abcdefgh;b\r\n;;\r\n".encode())
    (row,) = study.read([tmp_path / "pairs.csv", tmp_path / "answers.csv"]).to_dict("records")
    assert (row["preferred"], row["over"], row["answers"]) == ("=1+1", "null", 1)


def test_bad_input(pairs):
    Path("other.csv").write_text("person,pair,answer\nme,abcdefgh,a\n")
    with pytest.raises(InputError, match="do not belong to this pairs.csv"):
        study.read([Path("study/pairs.csv"), Path("other.csv")])
    with pytest.raises(InputError, match="videos of the same names"):
        study.make([Path("good"), Path("study")], Path("new"), seed=0, mturk=None)
    assert not Path("new").exists()
    with pytest.raises(InputError, match="1.mp4 is not a folder"):
        study.make([Path("bad/drive/1.mp4"), Path("bad/drive/2.mp4")], Path("new"), seed=0, mturk=None)
    video.write_mp4(Path("bad/drive/1.mp4"), [np.zeros((32, 64, 3), np.uint8)] * 7, "10/1", crf=30)
    with pytest.raises(InputError, match="has 10 frames .* but bad/drive/1.mp4 has 7"):
        study.make([Path("good"), Path("bad")], Path("new"), seed=0, mturk=None)


def test_videos_are_converted_without_their_tags_and_one_without_a_partner_is_named(pairs, capsys):
    convert = ["ffmpeg", "-v", "error", "-y", "-i", "good/drive/1/video.mp4", "-c:v", "mpeg4", "bad/drive/1.mp4"]
    subprocess.run(convert, check=True)
    subprocess.run([*convert[:6], "-c", "copy", "-metadata", "title=our method", "bad/drive/2.mov"], check=True)
    Path("bad/drive/2.mp4").unlink()
    capsys.readouterr()
    study.make([Path("good"), Path("bad")], Path("new"), seed=0, mturk=None)
    assert "good/only good/video.mp4" in "".join(capsys.readouterr())
    files = [*Path("new/page/media").iterdir()]
    assert len(files) == 4
    for file in files:
        assert b"our method" not in file.read_bytes()
        with av.open(file) as container:
            assert (container.streams.video[0].codec_context.name, container.streams.video[0].frames) == ("h264", 10)
