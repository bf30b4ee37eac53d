import pytest

from pipeline.errors import InputError
from pipeline.preprocessing.clips.published_splits import splits_of_files, splits_of_sequences
from pipeline.preprocessing.clips.published_splits.names import splits_of_names


@pytest.mark.parametrize(
    ("split", "names"),
    [
        ("train", "train Training train2017 TRAIN_SET trainannot"),
        ("val", "val valid Validation eval videos_val ValSet"),
        ("test", "test testing test-dev testlist"),
        (None, "trainval train_val contest test_drive train_station valley latest test1"),
    ],
)
def test_spellings(split, names):
    assert {name: splits_of_names([name]).get(name) for name in names.split()} == dict.fromkeys(names.split(), split)


def test_other_words_count_beside_their_training_split():
    assert splits_of_names(["day_train", "day_test", "crash_test"]) == {"day_train": "train", "day_test": "test"}


@pytest.mark.parametrize(
    ("name", "text", "encoding"),
    [
        ("val.txt", "Straße 2\r\n", "utf-8"),
        ("Validation.TXT", "D:\\data\\videos\\Straße 2.mp4\t7\n", "utf-8-sig"),
        ("val.json", '[["Stra\\u00dfe 2"]]', "utf-8"),
        ("val.csv", ",class_name,videos\n0,videos,Straße 2.mp4\n", "utf-8"),
        ("splits.json", '{"train": [], "val": [{"video": "Straße 2"}]}', "utf-8"),
        ("metadata.csv", "Video;Split\nStraße 2.mp4;Valid\n", "utf-8-sig"),
    ],
)
def test_lists(tmp_path, name, text, encoding):
    (tmp_path / name).write_text(text, encoding=encoding)
    videos = ["videos/Straße.mp4", "videos/Straße 2.mp4"]
    assert [*splits_of_files(tmp_path, [name, *videos], videos).values()] == ["", "val"]


@pytest.mark.parametrize("name", ["val.txt", "videos.csv", "splits.json", "run_test_split1.txt"])
def test_a_list_in_another_encoding_is_refused_but_an_absent_one_is_not(tmp_path, name):
    assert splits_of_files(tmp_path, [name, "a.mp4"], ["a.mp4"]) == {"a.mp4": ""}
    (tmp_path / name).write_text("Straße.mp4", encoding="cp1252")
    with pytest.raises(InputError, match=f"{name}: .* save it as UTF-8"):
        splits_of_files(tmp_path, [name, "a.mp4"], ["a.mp4"])


def test_the_number_of_a_sequence_is_not_taken_for_that_of_a_frame(tmp_path):
    (tmp_path / "val.txt").write_text("0001\n")
    sequences = {name: [f"images/{name}/000{t}.png" for t in range(3)] for name in ("0000", "0001")}
    assert splits_of_sequences(tmp_path, ["val.txt"], sequences) == {"0000": "", "0001": "val"}


def test_a_caption_is_no_list(tmp_path):
    (tmp_path / "test.txt").write_text("a car")
    assert splits_of_files(tmp_path, ["a.mp4", "test.mp4", "test.txt"], ["a.mp4"]) == {"a.mp4": ""}


def test_folders_beside_train(tmp_path):
    expected = {"test/train/a.mp4": "train", "test/dev/train/a.mp4": "val", "test/test_hard/a.mp4": "test"}
    assert splits_of_files(tmp_path, [*expected], [*expected]) == expected


def test_the_first_fold_counts(tmp_path):
    lists = {
        "testlist01.txt": "a.avi",
        "testlist02.txt": "b.avi",
        "trainlist01.txt": "b.avi 1",
        "trainlist02.txt": "a.avi 1",
    }
    for name, text in lists.items():
        (tmp_path / name).write_text(text)
    assert splits_of_files(tmp_path, [*lists], ["a.avi", "b.avi"]) == {"a.avi": "test", "b.avi": "train"}


def test_a_list_of_missing_sequences_names_no_others(tmp_path, capsys):
    (tmp_path / "test.txt").write_text("c/rgb/0.png")
    assert splits_of_files(tmp_path, ["test.txt"], ["a/rgb/0.png"]) == {"a/rgb/0.png": ""}
    assert "test.txt names none of the footage" in capsys.readouterr().err
