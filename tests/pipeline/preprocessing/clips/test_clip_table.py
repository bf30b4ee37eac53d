import pandas as pd
import pytest

from pipeline import paths
from pipeline.errors import InputError
from pipeline.io import manifest
from pipeline.preprocessing.clips import clip_table

CLIP = {"key": "k", "item_key": "i", "sequence": "a", "first_frame": 0, "labelled": 1, "height": 90, "width": 160}


@pytest.fixture
def mine(project):
    rows = [
        {**CLIP, "clip": "a_0", "split": "train", "num_frames": 30, "frames_per_second": "15/1"},
        {**CLIP, "clip": "a_30", "split": "train", "num_frames": 30, "frames_per_second": "15/1"},
        {**CLIP, "clip": "b_0", "split": "test", "num_frames": 3000, "frames_per_second": "30000/1001", "width": 320},
    ]
    manifest.write(paths.stage("mine", "clips"), rows)
    clip_table.write("mine")
    return project


def test_clip_table(mine):
    header, first, *_, last = paths.clip_list("mine").read_text().splitlines()
    assert header == "clip,split,sequence,first_frame,num_frames,seconds,frames_per_second,width,height,labelled"
    assert (first, last) == ("a_0,train,a,0,30,2.0,15/1,160,90,1", "b_0,test,a,0,3000,100.1,30000/1001,320,90,1")


def test_describe(mine):
    found = clip_table.totals_per_split(manifest.read_table(paths.clip_list("mine")))
    assert found.loc["train"].tolist() == [2, 60, 4.0, "160x90", 2]
    assert found.loc["test"].tolist() == [1, 3000, 100.1, "320x90", 1]
    folder = paths.stage("mine", "dataset")
    folder.mkdir(parents=True)
    for split, shares in {"train": [0.25, 0.75, 0.0], "test": [0.5, 0.5, 0.0]}.items():
        pd.DataFrame({"class": ["NA", "007", "void"], "share": shares}).to_csv(
            folder / f"{split}_classes.csv", index=False
        )
    lines = clip_table.describe("mine").splitlines()
    assert [line.split() for line in lines[-2:]] == [["007", "0.7500", "0.5000"], ["NA", "0.2500", "0.5000"]]


def test_describe_without_clips_raises(project):
    with pytest.raises(
        InputError, match=r"data/mine\.clips\.csv is missing: `vid2vid run mine --stage clips` makes it"
    ):
        clip_table.describe("mine")
