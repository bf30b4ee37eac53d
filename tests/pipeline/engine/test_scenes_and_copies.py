"""Captions for each scene, and footage that is there twice."""

import json
import shutil
from pathlib import Path

import cv2
import numpy as np
import pytest

from flows.driver import dry_run
from pipeline import params, paths
from pipeline.engine import raw_scan, runner
from pipeline.engine.checks import duplicates, rescaled_copies
from pipeline.engine.targets import Target
from pipeline.io import captions, manifest, video, video_tables
from pipeline.params.file import load
from pipeline.preprocessing.clips.sources import find_sequences
from pipeline.project import check_data, new_from_footage
from pipeline.project.choices import Choices
from pipeline.runtime.progress import notice
from tests.conftest import IN_PROCESS, PARAMS_TEXT, change_params
from tests.support.raw_videos import write_video
from tests.support.video_frames import pan

CLIPS = paths.stage("mine", "clips")
PANDA = {"video": "a.mp4", "timestamp": [["0:00:00.0", "0:00:01.0"], ["0:00:01.0", "0:00:02.0"]], "caption": ["x", "y"]}


def captions_of(folder, table, starts=(0, 10, 20), rate=None):
    """Returns the captions of clips with 10 frames, at 10 frames/s."""
    name = "metadata.csv" if isinstance(table, str) else "metadata.json"
    (folder / name).write_text(table if isinstance(table, str) else json.dumps(table))
    about = {"sequence": "a", "num_frames": 10, "frames_per_second": "10/1"}
    clips = [{"clip": f"a_{first}", "first_frame": first, **about} for first in starts]
    manifest.write(folder, clips)
    captions.write(folder, folder, videos={"a": "a.mp4"}, files=["a.mp4", name], rates={"a": rate})
    captions.warn_of_gaps(folder)
    return [captions.clip_caption(captions.read(folder), clip) for clip in clips]


@pytest.mark.parametrize(
    "table",
    [
        "video,start,end,caption\na.mp4,1,2.0,y\na.mp4,0,1,x",
        "video;start_time;end_time;caption\na.mp4;0;0,9;x\na.mp4;0,9;0:02;y",
        "video,Start Frame,Start Timecode,End Frame,End Timecode,text\n"
        "a.mp4,1,00:00:00.000,10,00:00:01.000,x\na.mp4,11,00:00:01.000,20,00:00:02.000,y",
        f'video,timestamp,caption\na.mp4,"{PANDA["timestamp"]}","{PANDA["caption"]}"',
        [PANDA],
        [{"video": "a.mp4", "timestamps": [[0, 1.0], [1.0, 2]], "caption": ["x", "y"]}],
        [{"video": "a.mp4", "start_time": t, "end_time": t + 1.0, "text": text} for t, text in enumerate("xy")],
    ],
)
def test_times_give_the_caption_of_the_middle_without_the_video(tmp_path, table, capsys):
    notice.cache_clear()
    assert captions_of(tmp_path, table) == ["x", "y", ""]
    assert "no caption for a_20," in capsys.readouterr().err


@pytest.mark.parametrize(("second", "warns"), [("1500,3000", True), ("3.5,4", False)])
def test_a_scene_after_the_end_of_the_video_is_named(tmp_path, capsys, second, warns):
    video.write_mp4(tmp_path / "a.mp4", np.zeros((40, 16, 16, 3), np.uint8), "10/1", crf=18)  # longer than its clips
    notice.cache_clear()
    captions_of(tmp_path, f"video,start_time,end_time,caption\na.mp4,0,3,x\na.mp4,{second},y")
    assert ("after the end of a.mp4: give times in seconds" in capsys.readouterr().err) == warns


def test_half_an_emoji_is_dropped(tmp_path):
    assert captions_of(tmp_path, [{"video": "a.mp4", "caption": "\U0001f436 a dog \ud83d"}], [0]) == [
        "\U0001f436 a dog"
    ]


def test_frames_are_those_of_the_file(tmp_path):
    video.write_mp4(tmp_path / "a.mp4", np.zeros((120, 16, 16, 3), np.uint8), "30/1", crf=18)
    table = "video,start_frame,end_frame,text\na.mp4,0,45,x\na.mp4,45,60,y\na.mp4,90,105,z\na.mp4,,,rest"
    # the middles are the frames 15, 42, 45, 75 and 105 of the file
    assert captions_of(tmp_path, table, (0, 9, 10, 20, 30), rate=10) == ["x", "x", "y", "rest", "z"]


@pytest.mark.parametrize(("times", "expected"), [("1:00,1:03", ["x", "x", "x"]), ("1,2", ["", "x", ""])])
def test_a_video_may_be_its_only_scene(tmp_path, times, expected):
    assert captions_of(tmp_path, f"video,start_time,end_time,text\na.mp4,{times},x") == expected


def test_an_early_clip_does_not_get_the_caption_of_a_later_scene(tmp_path):
    video.write_mp4(tmp_path / "a.mp4", np.zeros((100, 16, 16, 3), np.uint8), "10/1", crf=18)
    assert captions_of(tmp_path, "video,start_time,end_time,text\na.mp4,5,9,x", starts=[10]) == [""]


@pytest.mark.parametrize(
    ("table", "problem"),
    [
        ("video,start_time,end_time,text\na.mp4,2,1,x", "a.mp4 (start_time '2', end_time '1') is left out"),
        ("video,start_frame,end_frame,text\na.mp4,0:01,,x", "a.mp4 (start_frame '0:01', end_frame '') is left out"),
        ("video;start_frame;end_frame;text\na.mp4;1.000;2.000;x", "(start_frame '1.000', end_frame '2.000') is left"),
        ('video,segments,caption\na.mp4,"[[0, 1], [1, 2]]","[1, 2]"', "is left out"),
        ("video,start,end,text\na.mp4,0,9,x\na.mp4,9,20,y", "or start_frame and end_frame"),
        ("video,timestamp,caption\na.mp4,\"[[0, 1], [1, 2]]\",['x']", "is left out"),
    ],
)
def test_unclear_scenes_are_named(tmp_path, table, problem):
    (tmp_path / "metadata.csv").write_text(table)
    assert problem in video_tables.read(tmp_path, ["a.mp4", "metadata.csv"]).problems[0]


@pytest.fixture
def raw(project):
    paths.PARAMS.write_text(PARAMS_TEXT)
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    Path("raw").mkdir()
    return Path("raw")


def run_clips():
    raw_scan.scan("mine")
    assert not runner.run("clips", "mine").failed
    return {row["sequence"] for row in manifest.read(CLIPS)}


def change(**sections):
    change_params(paths.PARAMS, {"datasets": {"mine": sections}})


@pytest.mark.slow
def test_copies_count_once_and_a_further_one_changes_no_key(raw, capsys):
    write_video(raw / "c.mp4", 30)
    new_from_footage.run("mine", raw, "edges", quick=True)
    change(clips={"max_left_out": 0.0})
    shutil.copy(raw / "c.mp4", raw / "b.mp4")
    (raw / "c.txt").write_text("text")
    assert run_clips() == {"c"}
    keys = manifest.keys(CLIPS)

    shutil.copy(raw / "c.mp4", raw / "a.mp4")
    (raw / "c.txt").rename(raw / "a.txt")
    assert not any(step.missing for step in dry_run([Target("clips", "mine")]))
    assert run_clips() == {"c"} and manifest.keys(CLIPS) == keys
    assert {row["clip"]: row["reason"] for row in manifest.read_left_out(CLIPS)} == dict.fromkeys(
        "ab", "is a copy of c"
    )
    assert check_data.run("mine") == 0
    assert "left out: a = c, b = c" in capsys.readouterr().out

    change(source={"test_videos": ["b.mp4"]})
    assert run_clips() == {"a", "b", "c"}  # or nothing would be left for training
    write_video(raw / "d.mp4", 31, seed=1)
    assert run_clips() == {"b", "d"}


def test_a_trial_finds_folders_of_the_same_images_without_a_scan(raw):
    (raw / "a").mkdir()
    for t, frame in enumerate(np.random.default_rng(0).integers(0, 255, (30, 32, 64, 3), np.uint8)):
        cv2.imwrite(f"raw/a/{t:02}.png", frame)
    new_from_footage.run("mine", raw, "edges", quick=True)
    for name in "bc":
        shutil.copytree(raw / "a", raw / name)
    shutil.copy(raw / "c/00.png", raw / "c/29.png")
    change(source={"frames": "."})
    source = load(paths.PARAMS).entry("mine").source
    sequences = find_sequences(source, sorted(file.relative_to(raw).as_posix() for file in raw.glob("*/*")))
    found = duplicates.find("mine", source, sequences, None)
    assert [sequence.name for sequence in found.used] == ["a", "c"] and found.originals == {"b": "a"}


@pytest.mark.slow
def test_the_sub_stream_of_a_test_video_is_left_out_also_if_it_is_added_later(raw):
    def record(name, *, upwards=False, size=(128, 72), step=1):
        """The camera is fixed, and a square moves."""
        frames = np.repeat(cv2.resize(pan(1, 0)[0], (128, 72))[None], 30, axis=0)
        for t, frame in enumerate(frames):
            x, y = (60, 56 - t) if upwards else (3 * t, 30)
            frame[y : y + 14, x : x + 14] = 255
        scaled = [cv2.resize(frame, size, interpolation=cv2.INTER_AREA) for frame in frames[::step]]
        video.write_mp4(raw / f"{name}.mp4", scaled, f"{20 // step}/1", crf=18)

    record("main_a")
    record("main_b", upwards=True)
    new_from_footage.run("mine", raw, "edges", quick=True, choices=Choices(clip_frames=10))
    change(source={"test_videos": ["main_a.mp4"], "test_frames": 0}, clips={"max_repeated": None})
    assert run_clips() == {"main_a", "main_b"}
    keys = manifest.keys(CLIPS)
    record("sub_a", size=(96, 54), step=2)
    record("sub_b", upwards=True, size=(96, 54))
    assert run_clips() == {"main_a", "main_b", "sub_b"} and keys.items() < manifest.keys(CLIPS).items()
    assert {row["clip"]: row["reason"] for row in manifest.read_left_out(CLIPS)}["sub_a"] == "is a copy of main_a"


def test_a_copy_of_the_same_size_is_left_out_unless_it_has_clips(raw):
    def record(name, *, row=30, crf=18, delay=0):
        """The camera is fixed, each take fades in, and a square moves."""
        frames = np.repeat(cv2.resize(pan(1, 0)[0], (128, 72))[None], 30, axis=0)
        for t, frame in enumerate(frames):
            frame[row : row + 14, 3 * t : 3 * t + 14] = 255
            frame[:] = frame * min(1, t / 5)
        video.write_mp4(raw / f"{name}.mp4", [*frames[[0] * delay], *frames], "30/1", crf=crf)

    record("tested")
    record("copy", crf=30)
    record("delayed", delay=2)
    record("other_take", row=50)
    source = params.Videos(kind="videos", path="raw", test_videos=["tested.mp4"])
    hashes = {file.name: file.name for file in raw.iterdir()}
    sequences = find_sequences(source, sorted(hashes))
    assert duplicates.find("mine", source, sequences, hashes).originals == {"copy": "tested", "delayed": "tested"}
    paths.DATA.mkdir(exist_ok=True)
    paths.clip_list("mine").write_text("clip,split,sequence\ncopy_000000,train,copy\n")
    assert duplicates.find("mine", source, sequences, hashes).originals == {"delayed": "tested"}


def test_takes_of_one_signer_are_no_copies(shared_data):
    videos = {path.stem: path for path in (shared_data / "signers/d").iterdir()}
    assert rescaled_copies._compare(videos, ["yes", "help"]) == {}
