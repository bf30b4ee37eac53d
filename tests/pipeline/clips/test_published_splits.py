import pytest

from pipeline.clips.published_splits import of_files, of_names, of_sequences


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
    assert {name: of_names([name]).get(name) for name in names.split()} == dict.fromkeys(names.split(), split)


def test_other_words_count_beside_their_training_split():
    assert of_names(["day_train", "day_test", "crash_test"]) == {"day_train": "train", "day_test": "test"}


@pytest.mark.parametrize(
    ("name", "text", "encoding"),
    [
        ("val.txt", "Straße 2\r\n", "cp1252"),
        ("Validation.TXT", "D:\\data\\videos\\Straße 2.mp4\t7\n", "utf-16"),
        ("val.json", '[["Stra\\u00dfe 2"]]', "utf-8"),
        ("metadata.csv", "Video;Split\nStraße 2.mp4;Valid\n", "utf-8-sig"),
    ],
)
def test_lists(tmp_path, name, text, encoding):
    (tmp_path / name).write_text(text, encoding=encoding)
    videos = ["videos/Straße.mp4", "videos/Straße 2.mp4"]
    assert [*of_files(tmp_path, [name, *videos], videos).values()] == ["", "val"]


def test_the_number_of_a_sequence_is_not_taken_for_that_of_a_frame(tmp_path):
    (tmp_path / "val.txt").write_text("0001\n")
    sequences = {name: [f"images/{name}/000{t}.png" for t in range(3)] for name in ("0000", "0001")}
    assert of_sequences(tmp_path, ["val.txt"], sequences) == {"0000": "", "0001": "val"}


def test_a_caption_is_no_list(tmp_path):
    (tmp_path / "test.txt").write_text("a car")
    assert of_files(tmp_path, ["a.mp4", "test.mp4", "test.txt"], ["a.mp4"]) == {"a.mp4": ""}
