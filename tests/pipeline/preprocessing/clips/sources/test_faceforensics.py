import numpy as np
import pytest

from pipeline import params, paths
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.io import arrays, manifest, video
from pipeline.preprocessing.clips.clips import run_sequence
from pipeline.preprocessing.clips.sources import find_sequences
from pipeline.preprocessing.clips.sources.faceforensics import is_for_testing, person
from pipeline.vision.face_tracking import FaceBox
from tests.support.raw_folder import sequences_by_name, write

FOLDER = "original_sequences/youtube/c23/videos"


def source(**changes: object) -> params.FaceForensics:
    values = {
        "kind": "faceforensics",
        "path": ".",
        "frames_per_second": None,
        "scene_threshold": None,
        "folders": [FOLDER],
        "splits": None,
    }
    values |= {
        "test_share": 0.0,
        "test_frames": 0,
        "face_every": 5,
        "face_lost": 0,
        "face_enlarge": 2.5,
        "face_follow": None,
    }
    return params.FaceForensics(**{**values, **changes})


def test_only_videos_in_the_chosen_folders_are_used(tmp_path):
    write(
        tmp_path,
        {
            f"{FOLDER}/000.mp4": "",
            f"{FOLDER.replace('c23', 'c40')}/000.mp4": "",
            "manipulated_sequences/x/000_003.mp4": "",
        },
    )
    assert [sequence.files for sequence in sequences_by_name(source(), tmp_path).values()] == [(f"{FOLDER}/000.mp4",)]
    with pytest.raises(InputError, match=r"source\.folders: manipulated_sequences/x has manipulated videos"):
        sequences_by_name(source(folders=["manipulated_sequences/x"]), tmp_path)
    with pytest.raises(InputError, match=rf"there are no videos in train/original; there are some in .*{FOLDER}"):
        sequences_by_name(source(folders=["train/original"]), tmp_path)


def test_videos_of_the_same_name_in_several_folders(tmp_path):
    write(tmp_path, {"monday/a.mp4": "", "tuesday/a.mp4": "", "tuesday/b.mp4": ""})
    assert list(sequences_by_name(source(folders=["monday", "tuesday"]), tmp_path)) == ["monday-a", "tuesday-a", "b"]


def test_split_does_not_depend_on_other_videos():
    """The sha256 of 010 and 023 begins with 0x13 and 0x16, which is less than 0.1 * 0xff."""
    files = [f"{FOLDER}/{n:03d}.mp4" for n in range(40)]
    found = find_sequences(source(test_share=0.1), files)
    assert [sequence.name for sequence in found if sequence.parameters["test_frames"] == "all"] == ["010", "023"]
    assert 70 <= sum(is_for_testing(f"{n:03d}.mp4", 0.1) for n in range(1000)) <= 130


@pytest.mark.parametrize(
    ("file", "whom"),
    [
        ("train/original/-PMjPTgYiuE_0_JKsfXX792AU_3.avi", "-PMjPTgYiuE"),
        ("original_sequences/actors/c23/videos/01__walking_outside_cafe_disgusted.mp4", "01"),
        ("original_sequences/youtube/c23/videos/003.mp4", "003"),
        ("mine/interview 2.mp4", "interview 2"),
    ],
)
def test_person_in_file_name(file, whom):
    assert person(file) == whom


@pytest.mark.parametrize("follow", [None, 0.5])
def test_clips_are_cropped_to_the_face(tmp_path, monkeypatch, follow):
    """A bright square moves to the right by 3 pixels per frame. It is detected in every fifth frame except the last."""
    frames = [np.zeros((100, 200, 3), np.uint8) for _ in range(30)]
    for t, frame in enumerate(frames):
        frame[40:60, 20 + 3 * t : 40 + 3 * t] = 250
    seen = {t // 5: [FaceBox(20.0 + 3 * t, 40.0, 40.0 + 3 * t, 60.0)] if t < 25 else [] for t in range(0, 30, 5)}
    monkeypatch.setattr("pipeline.vision.face_tracking.detect_faces", lambda frames, every: seen)
    video.write_mp4(tmp_path / "000.mp4", frames, "30/1", crf=10)
    (sequence,) = sequences_by_name(source(folders=["."], face_follow=follow), tmp_path).values()
    run_sequence(
        sequence, tmp_path, params.Clips(width=50, height=50, crop=None, frames=15, stride=None), StageContext(tmp_path)
    )
    (left_out,) = manifest.read_table(paths.clips_left_out(tmp_path))
    assert (left_out["clip"], left_out["reason"]) == (
        "000_000015",
        "a face was found in 2 of 3 searched frames, but source.face_lost is 0",
    )
    shown = arrays.reading(tmp_path / "000_000000" / "frames.zip")["rgb"]
    middles = [np.flatnonzero(frame[25, :, 0] > 128).mean() for frame in shown[2:10]]
    steps = np.diff(middles)
    if follow:
        np.testing.assert_allclose(middles, 24.5, atol=1.1)
    else:
        np.testing.assert_allclose(steps, 3, atol=1.1)
