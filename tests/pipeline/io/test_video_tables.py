import json

import pytest

from pipeline.errors import NotUtf8
from pipeline.io import video_tables

CAPTION = 'Un café, "noir"'
ROW = {"file_path": "videos/a.mp4", "text": CAPTION, "control_file_path": "x/a.mp4", "width": 3}


def read(folder, texts, encoding="utf-8"):
    for name, text in texts.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text, encoding=encoding, newline="\r\n")
    return video_tables.read(folder, [*texts, "videos/a.mp4", "x/a.mp4"])


@pytest.mark.parametrize(
    "texts",
    [
        {"metadata.csv": 'File_Name;Caption\n.\\videos\\a.mp4;"Un café,\n""noir"""\n'},
        {"videos/metadata.jsonl": json.dumps({"video": "a.mp4", "prompt": CAPTION}) + "\n\n"},
        {"metadata.json": json.dumps([ROW | {"file_path": "/elsewhere/videos/a.mp4"}], ensure_ascii=False)},
        {"train.jsonl": json.dumps({"video": "videos/a.mp4", "captions": [CAPTION, "another"]})},
        {"videos.txt": "videos/a.mp4\n\n", "prompt.txt": CAPTION},
        {"videos.txt": "x/a.mp4\nvideos/a.mp4", "prompts.txt": f"\n{CAPTION}\n"},
    ],
)
def test_each_kind_of_table_gives_the_caption(tmp_path, texts):
    with pytest.raises(NotUtf8):
        read(tmp_path, texts, "utf-16")
    listed = read(tmp_path, texts, "utf-8-sig")
    assert (listed.captions, listed.tables, listed.problems) == ({"videos/a.mp4": CAPTION}, {*texts}, [])


def test_all_paths_of_a_table_are_relative_to_one_folder(tmp_path):
    assert read(tmp_path, {"x/metadata.csv": "video,text\na.mp4,1\nvideos/a.mp4,2"}).captions == {"x/a.mp4": "1"}


def test_a_column_names_control_videos(tmp_path):
    assert read(tmp_path, {"metadata.json": json.dumps([ROW])}).controls == {"x/a.mp4"}


@pytest.mark.parametrize(
    ("texts", "problem"),
    [
        ({"videos.txt": "videos/a.mp4", "prompt.txt": "two\nlines"}, "has 2 captions, but videos.txt has 1"),
        ({"metadata.json": "[{"}, "is not a table of videos"),
        ({"metadata.csv": "video,prompt\nother/a.mp4,text"}, "not there: other/a.mp4"),
        ({"metadata.csv": "video,prompt\n,lost"}, "has 1 caption without a video, such as 'lost'"),
        ({"metadata.jsonl": '{"clip": "videos/a.mp4", "text": "lost"}'}, "in the column video"),
        ({"metadata.csv": "video,summary\nvideos/a.mp4,A dog runs."}, "its column summary is not read"),
        ({"metadata.csv": "video,prompt\nvideos/a.mp4,"}, "its column prompt has no text"),
        ({"captions.csv": "video,prompt\nvideos/a.mp4,text"}, "no captions are read from captions.csv"),
        ({"train.csv": "video,caption\nvideos/a.mp4,text"}, "no captions are read from train.csv"),
        ({"captions.txt": "text"}, "no captions are read from captions.txt"),
    ],
)
def test_no_caption_is_guessed(tmp_path, texts, problem):
    listed = read(tmp_path, texts)
    assert not listed.captions and problem in listed.problems[0]


def test_a_table_of_other_things_gets_no_warning(tmp_path):
    assert read(tmp_path, {"metadata.csv": "video,split,source\nvideos/a.mp4,train,my old film.mov"}).problems == []


@pytest.mark.parametrize("delimiter", [";", "\t"])
def test_a_caption_is_not_taken_for_the_header(tmp_path, delimiter):
    table = "video;caption\nvideos/a.mp4;A dog runs\nx/a.mp4;forest, path, trees".replace(";", delimiter)
    assert [*read(tmp_path, {"metadata.csv": table}).captions.values()] == ["A dog runs", "forest, path, trees"]


def test_a_table_is_read_again_only_after_an_edit(tmp_path):
    first = read(tmp_path, {"metadata.csv": "video,text\nx/a.mp4,old"})
    assert video_tables.read(tmp_path, ["x/a.mp4", "videos/a.mp4", "x/a.txt", "metadata.csv"]) is first
    assert read(tmp_path, {"metadata.csv": "video,text\nx/a.mp4,newer"}).captions == {"x/a.mp4": "newer"}
