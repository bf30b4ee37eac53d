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


@pytest.mark.parametrize("name", ["val.txt", "videos.csv", "sets.txt", "splits.json", "run_test_split1.txt"])
def test_a_list_in_another_encoding_is_refused_but_an_absent_one_is_not(tmp_path, name):
    assert splits_of_files(tmp_path, [name, "a.mp4"], ["a.mp4"]) == {"a.mp4": ""}
    (tmp_path / name).write_text("Straße.mp4,test", encoding="cp1252")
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


def test_a_list_of_missing_sequences_names_no_others(tmp_path):
    (tmp_path / "test.txt").write_text("c/rgb/0.png")
    with pytest.raises(InputError, match="test.txt: there is no c/rgb/0.png to hold out"):
        splits_of_files(tmp_path, ["test.txt"], ["a/rgb/0.png"])


VIDEOS = ["0001.mp4", "0002.mp4", "café 3.mp4"]
ROWS = "0001.mp4;train\r\n0002.mp4;train\r\ncafé 3.mp4;test\r\n"


def splits_by(folder, name, text, encoding="utf-8"):
    (folder / name).write_bytes(text.encode(encoding))
    return [*splits_of_files(folder, [name, *VIDEOS], VIDEOS).values()]


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("a.csv", ROWS),
        ("a.csv", f"Official split v2\nvideo;split\n{ROWS}"),
        ("a.csv", f"Our videos;\r\n;\r\nvideo;split\r\n{ROWS}"),
        ("a.csv", f"Exported;2024\nAufnahme;Zweck\n{ROWS}"),
        ("a.csv", f"sep=;\r\nvideo;subset\r\n{ROWS}"),
        ("a.csv", "split,video\ntrain,1\nTrain,2\ntest,Café 3\n"),
        ("splits.txt", f"video;split\n{ROWS}".replace(";", "\t")),
        ("a.tsv", ROWS.replace(";", "\t")),
        ("sets.txt", ROWS.replace(";", " ")),
        (
            "notes.json",
            '[{"video": "1", "set": "train"}, {"video": "2", "set": "train"}, {"video": "café 3", "set": "test"}]',
        ),
        ("splits.json", '{"0001": "train", "0002": "train", "café 3": "test"}'),
    ],
)
def test_a_table_gives_the_same_split_in_any_usual_form(tmp_path, name, text):
    assert splits_by(tmp_path, name, text) == ["train", "train", "test"]


def test_row_numbers_are_not_taken_for_names(tmp_path):
    assert splits_by(tmp_path, "a.csv", "no,video,split\n1,0002,test\n2,0001,train") == ["train", "test", ""]


@pytest.mark.parametrize(
    ("name", "text", "problem"),
    [
        ("a.csv", f"video;split\n{ROWS}".replace("test", "holdout"), "the split of café 3.mp4 is unclear"),
        ("a.csv", ROWS.replace("2.mp4;train", "2.mp4;"), "the split of 0002.mp4 is unclear"),
        ("a.csv", "video,is_test\n0001.mp4,0\n0002.mp4,1", "the split of 0001.mp4 is unclear"),
        ("a.csv", "train,test\n0001.mp4,0002.mp4\ncafé 3.mp4,", "is unclear"),
        ("a.csv", "video,fold\n0001.mp4,0\n0002.mp4,1", "the split of 0001.mp4 is unclear"),
        ("a.csv", "Aufnahme;CV fold 1\n0001;0\n0002;1", "the split of 0001 is unclear"),
        ("a.csv", "Data,Study\nvideo,fold\n0001.mp4,0", "the split of 0001.mp4 is unclear"),
        ("a.csv", "video,test\n0001.mp4,0\n0002.mp4,1", "the split of 0001.mp4 is unclear"),
        ("a.jsonl", '{"video": "0001.mp4", "fold": 0}', "the split of 0001.mp4 is unclear"),
        ("a.csv", "note,video_id,split\nx,v_1,train\ny,v_2,test", "there is no v_2 to hold out"),
        ("a.csv", "v_1.mp4,train\nv_2.mp4,test", "there is no v_2.mp4 to hold out"),
        ("a.csv", "video,fold\nv_1,0\nv_2,1", "there is no v_1 to hold out"),
        ("splits.csv", "0001.mp4,A\n0002.mp4,B", "the split of 0001.mp4 is unclear"),
        ("a.csv", ROWS.replace("é", "Ã©"), "there is no cafÃ© 3.mp4 to hold out"),
        ("test.txt", "# for testing\n0001.mp4\ncafe3.mp4", "there is no cafe3.mp4 to hold out"),
        ("splits.json", '{"train": [', "cannot be read as a split"),
        ("splits.xlsx", "PK\0", "cannot be read as a split: save it as CSV UTF-8"),
    ],
)
def test_a_split_that_is_not_understood_stops_the_run(tmp_path, name, text, problem):
    with pytest.raises(InputError, match=f"{name}: .*{problem}.*--ignore-split {name}"):
        splits_by(tmp_path, name, text)


@pytest.mark.parametrize("encoding", ["cp1252", "utf-16"])
def test_another_encoding_matters_only_in_a_split(tmp_path, encoding):
    with pytest.raises(InputError, match="a.csv: .* save it as UTF-8"):
        splits_by(tmp_path, "a.csv", f"video;subset\r\n{ROWS}", encoding)
    assert splits_by(tmp_path, "flight.csv", "time,yaw(°),mode\r\n1,91,test\r\n2,92,test\r\n", encoding) == [""] * 3


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("losses.csv", "epoch,split,loss\n1,train,0.5\n1,val,0.6"),
        ("losses.csv", "iteration,phase,loss\n1,train,0.5\n2,val,0.6"),
        ("losses.csv", "epoch,train,val\n1,0.5,0.6\n2,0.4,0.5"),
        ("loss_by_split.csv", "step,split,loss,lr\n1,train,0.5,1e-3\n2,val,0.6,1e-3"),
        ("runs.csv", "name,step,split,loss\nbase,1,train,0.5\nbase,1,val,0.6"),
        ("val.csv", "step,loss\n1,0.5\n2,0.4"),
        ("scores.csv", "fold,accuracy\n1,0.5\n2,0.4"),
        ("classes.csv", "video,label\n0001.mp4,train\n0002.mp4,car"),
        ("config.yaml", "train: {steps: 10}\ntest: {steps: 1}"),
    ],
)
def test_a_file_that_names_no_split_blocks_nothing(tmp_path, name, text):
    assert splits_by(tmp_path, name, text) == [""] * 3


def test_a_part_of_a_download_keeps_its_split(tmp_path):
    assert splits_by(tmp_path, "a.csv", f"{ROWS}absent.mp4;test\nother.mp4;?") == ["train", "train", "test"]
