"""`vid2vid new` on many videos: their groups, their frame rates, and the limit of the frames."""

import shlex
from collections import Counter
from pathlib import Path

import av
import pytest

from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine import raw_scan, runner
from pipeline.engine.checks import split_leaks
from pipeline.errors import InputError
from pipeline.io import manifest
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import find_sequences
from pipeline.project import frame_limit
from tests.conftest import IN_PROCESS, PARAMS_TEXT, change_params
from tests.support.settings import changed
from tests.support.video_frames import pan

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def settings(project, monkeypatch):
    paths.PARAMS.write_text(PARAMS_TEXT)
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    monkeypatch.setattr("pipeline.project.raw_data.footage_sample.WHOLE_PIXELS", 0)  # it is sampled, as hours are
    monkeypatch.setattr("pipeline.engine.checks.preflight.check", lambda *_: None)


def write(*names, num_frames=40, rate=25, codec="libx264", options=None):
    for name in names:
        (path := Path("raw", name)).parent.mkdir(parents=True, exist_ok=True)
        with av.open(str(path), "w") as file:
            stream = file.add_stream(codec, rate, options={"preset": "ultrafast", **(options or {})})
            stream.codec_context.width, stream.codec_context.height = 64, 32
            for rgb in pan(num_frames, seed=[*name.encode()], width=64, height=32):
                file.mux(stream.encode(av.VideoFrame.from_ndarray(rgb)))
            file.mux(stream.encode())


def new(capsys, options=""):
    main(shlex.split(f"new raw --name mine --task edges {options}"))
    return "".join(capsys.readouterr())


def entry():
    return load(paths.PARAMS).entry("mine")


def splits():
    """Returns the test frames of each video that is used."""
    sequences = find_sequences(entry().source, raw_files.names(Path("raw")))
    return {sequence.files[0]: sequence.parameters["test_frames"] for sequence in sequences}


def cut():
    raw_scan.scan("mine")
    assert not runner.run("clips", "mine").failed
    return manifest.read_table(paths.clip_list("mine"))


def test_a_whole_group_is_held_out_and_later_videos_follow_their_group(capsys):
    write(*(f"all/id{group}/{number}.mp4" for group in range(10) for number in range(2)), num_frames=100)
    printed = new(capsys)
    (held_out,) = entry().source.test_groups
    assert entry().source.group_by == "*/{group}" and f"held out for testing: {held_out}" in printed
    assert entry().clips.max_test_frames == 150 // 2
    write(f"more/{held_out}/new.mp4", "all/id99/new.mp4")
    tested = {name for name, test_frames in splits().items() if test_frames}
    assert tested == {f"all/{held_out}/0.mp4", f"all/{held_out}/1.mp4", f"more/{held_out}/new.mp4"}
    assert len(splits()) == 22 and all(splits()[name] == "all" for name in tested)


@pytest.mark.parametrize("speakers", ["abc", "abcd"])
def test_one_of_four_speakers_is_held_out_also_in_a_copy(capsys, speakers):
    write(*(f"{speaker}/1.mp4" for speaker in speakers))
    new(capsys)
    assert len(entry().source.test_groups) == (len(speakers) == 4)
    write(*(f"../other/{speaker}/1.mp4" for speaker in "wxyz"))
    main(shlex.split("new other --like mine --name copy"))
    source = load(paths.PARAMS).entry("copy").source
    assert len(source.test_groups) == 1 and source.test_frames == 0


def test_a_pattern_holds_out_one_of_few_groups_within_the_budget_and_skips_broken_files(capsys):
    write(*(f"{name}_take_{number}.mp4" for name in ("ann", "bob") for number in range(5)))
    Path("raw/aaa_broken.mp4").touch()
    new(capsys, "--group-by '{group}_*'")
    assert entry().source.test_groups in (["ann"], ["bob"])
    by_person = Counter((name[:3], test_frames) for name, test_frames in splits().items() if name[:3] != "aaa")
    assert sorted((count, test_frames) for (_, test_frames), count in by_person.items()) == [(3, "all"), (5, 0)]


def test_a_quick_dataset_gets_no_advice_on_fvd(capsys):
    write("walk.mp4", num_frames=120)
    printed = new(capsys, "--quick")
    assert "for the default metrics" in printed and "FVD" not in printed and "--test-frames" not in printed


def test_test_frames_sets_the_size_of_the_test_split(capsys):
    write(*(f"{name}/{name}{number}.mp4" for name in ("ann", "bob") for number in range(2)), num_frames=120)
    printed = new(capsys, "--group-by '{group}' --test-frames 196")
    assert [row["num_frames"] for row in cut() if row["split"] == "test"] == [49] * 4
    assert "too small for FVD: 12 windows" in printed and "source.test_groups has 1" in printed
    assert "add groups" not in printed


@pytest.mark.parametrize("options", ["--gpus 1", "--test-frames 400"])
def test_the_summary_says_if_only_more_groups_enlarge_the_test_set(capsys, options):
    write(*(f"{number}.mp4" for number in range(10)), num_frames=49)
    printed = new(capsys, options)
    assert "add groups to source.test_groups" in printed and "asks for more" not in printed


def test_many_videos_of_few_groups_give_only_the_ends_that_are_asked_for(capsys):
    write(*(f"{group}/{number}.mp4" for group in "ab" for number in range(6)), num_frames=100)
    assert "the last 20 frames of 4 of the 12 sequences" in new(capsys, "--test-frames 80")
    tested = [(row["sequence"][0], row["num_frames"]) for row in cut() if row["split"] == "test"]
    assert tested == [("a", 20), ("a", 20), ("b", 20), ("b", 20)] and len(splits()) == 12

    write(*(f"../other/{group}/{number}.mp4" for group in "cd" for number in range(4)), num_frames=60)
    main(shlex.split("new other --like mine --name copy"))
    copies = find_sequences(load(paths.PARAMS).entry("copy").source, raw_files.names(Path("other")))
    assert [copy.name[0] for copy in copies if copy.parameters["test_frames"]] == [*"ccdd"] and len(copies) == 8


def test_a_dataset_for_other_trainers_holds_out_a_small_group(capsys):
    write("a.mp4", "b.mp4", "d.mp4", num_frames=60)
    write("c.mp4", num_frames=100)
    write(*(f"{name}.mp4" for name in "efghij"), num_frames=200)
    new(capsys, "--clip-frames 20 --group-by '{group}'")
    assert entry().source.test_groups == ["c"]


def test_a_published_split_stays(capsys):
    write(*(f"train/{group}/a.mp4" for group in range(10)), "test/0/b.mp4")
    new(capsys)
    assert not entry().source.test_groups and [name for name, test in splits().items() if test] == ["test/0/b.mp4"]


def test_max_frames_takes_videos_from_all_groups_and_the_summary_gives_the_share(capsys, monkeypatch):
    write(*(f"{group}/{number}.mp4" for group in "abc" for number in range(12 if group == "a" else 2)), num_frames=100)
    monkeypatch.setattr("pipeline.project.summary.free_bytes", lambda folder: 10**8)
    printed = new(capsys, "--max-frames 240")
    assert Counter(name[0] for name in splits()) == {"a": 8, "b": 2, "c": 2}
    assert sum(row["num_frames"] for row in cut() if row["split"] == "train") == 240
    assert "240 of about 1,600 frames (15 %)" in printed and "the drive has only 0.1 GB free" in printed


@pytest.mark.parametrize("gpus", [1, 8])
def test_the_gpu_recipe_keeps_as_many_frames_as_its_training_reads(gpus, capsys, monkeypatch):
    write("a.mp4")
    monkeypatch.setattr("pipeline.io.video.probing.round", lambda _: 3_000_000, raising=False)  # 33 hours by its header
    new(capsys, f"--gpus {gpus}")
    read = max(2, gpus) * (15_000 + 5000) + gpus * 4100 * entry().train.window_frames
    assert frame_limit.frames_read(entry().train) == read
    assert 3_000_000 * entry().clips.frames / entry().clips.stride == pytest.approx(read, rel=0.05)


def test_test_share_follows_the_groups_and_warns_without_them():
    files = [f"id{person}/upload/{number:05}.mp4" for person in range(6) for number in range(6)]
    settings = {"folders": ["."], "test_share": 0.4}
    source = changed({}).example("faceforensics").source.model_copy(update=settings | {"single_pass": True})
    (warning,) = split_leaks.divided_people(source, find_sequences(source, files))
    assert "id0, id1" in warning and "set source.group_by to '{group}'" in warning
    sequences = find_sequences(source.model_copy(update={"group_by": "{group}"}), files)
    people = {(sequence.files[0][:3], sequence.parameters["test_frames"]) for sequence in sequences}
    assert len(people) == 6 and {test_frames for _, test_frames in people} == {0, "all"}


def test_the_usual_rate_wins_and_a_much_slower_video_is_left_out(capsys):
    for name, rate in {"a": 30, "b": 60, "c": 30, "film": 24, "slow": 10}.items():
        write(f"{name}.mp4", num_frames=4 * rate, rate=rate)
    assert "slow.mp4: source.frames_per_second is 25, but the video has only 10" in new(capsys)
    rates = {row["sequence"]: row["frames_per_second"] for row in cut()}
    assert rates == {"a": "25/1", "b": "25/1", "c": "25/1", "film": "24/1"}


def test_fps_states_the_rate_of_a_stream_without_one(capsys):
    write("a.hevc", codec="libx265", options={"x265-params": "log-level=none:vui-timing-info=0"})
    with pytest.raises(SystemExit, match="state the rate with --fps"):
        new(capsys)
    assert "no frame rate is stored in raw/a.hevc" in new(capsys, "--fps 20")
    assert [(row["num_frames"], row["frames_per_second"]) for row in cut()] == [(40, "20/1")]


def test_a_table_of_ranges_gets_advice_that_works(capsys):
    write("a.mp4", "b.mp4")
    Path("raw/meta.csv").write_text("video_id,start,end,fold\na,5,30,0\nb,5,30,1\n")
    with pytest.raises(SystemExit, match="meta.csv: the split of a is unclear"):
        new(capsys)
    Path("raw/folds.parquet").touch()
    advice = new(capsys, "--ignore-split meta.csv")
    assert "write a CSV file with the columns sequence (such as a.mp4) and split" in advice
    Path("raw/own.csv").write_text("sequence,split\na.mp4,train\nb.mp4,test\n")
    change_params(paths.PARAMS, {"datasets": {"mine": {"source": {"splits": "own.csv"}}}})
    assert splits() == {"a.mp4": 0, "b.mp4": "all"}


@pytest.mark.parametrize(
    ("form", "cameras", "option"),
    [
        ("15-4{take}-{camera}.mp4", ["front", "back", "left_repeater", "right_repeater"], "{name}-left_repeater.mp4"),
        ("M00{take}/video/{camera}/neutral/001.mp4", ["front", "left_30", "top"], "{name}/left_30/{name}.mp4"),
    ],
)
def test_each_camera_of_a_take_is_offered(capsys, form, cameras, option):
    write(*(form.format(take=take, camera=camera) for take in range(2) for camera in cameras))
    printed = new(capsys)
    assert printed.count("  --footage ") == len(cameras) and f"--footage '{option}'" in printed


def test_folders_whose_frames_take_turns_get_a_warning(capsys):
    for t, rgb in enumerate(pan(150, width=64, height=32)):
        (folder := Path("raw", "sweeps" if t % 3 else "samples", "front")).mkdir(parents=True, exist_ok=True)
        av.VideoFrame.from_ndarray(rgb).to_image().save(folder / f"log__{10**9 + 83 * t}.jpg")
    assert "the frames of samples/front and sweeps/front take turns in time" in new(capsys)


def test_a_copy_for_other_files_keeps_the_pattern_and_chooses_its_own_test_group(capsys):
    write("ann_1.mp4", "bob_1.mp4")
    new(capsys, "--group-by '{group}_*'")
    write(*(f"../other/p{person}_{take}.mp4" for person in range(10) for take in range(2)))
    main(shlex.split("new other --like mine --name copy"))
    source = load(paths.PARAMS).entry("copy").source
    assert (source.group_by, source.test_frames) == ("{group}_*", 0) and source.test_groups[0].startswith("p")


def test_an_unknown_test_group_stops_only_the_cutting_of_clips(capsys):
    write(*(f"id{group}/{number}.mp4" for group in range(5) for number in range(2)))
    new(capsys)
    clips = cut()
    change_params(
        paths.PARAMS, {"datasets": {"mine": {"source": {"test_groups": [*entry().source.test_groups, "id7"]}}}}
    )
    assert cut() == clips
    write("idd7/0.mp4")
    with pytest.raises(InputError, match="there is no group id7 in raw: correct or remove"):
        cut()
