"""The transitions of videos are in no clip, and their parts give the clips of one job."""

import shlex
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import av
import cv2
import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine import raw_scan, runner
from pipeline.engine.workers.dispatch import Observer
from pipeline.io import arrays, manifest, video
from pipeline.preprocessing.clips import clips, parts, trimming
from pipeline.preprocessing.dataset import quality
from pipeline.vision.boxes import Box
from tests.conftest import IN_PROCESS, change_params
from tests.support.shots import joined, scene

CLIPS = paths.stage("film", "clips")
OPEN_GOP = {"bf": "3", "b_strategy": "0", "x264-params": "open-gop=1:scenecut=0:keyint=12:min-keyint=12"}
INTRA_REFRESH = {"x264-params": "intra-refresh=1:keyint=8:bframes=0"}


def write_film(name: str = "film.mp4", options: dict[str, str] = OPEN_GOP, *, rate_varies: bool = False) -> None:
    """It has bars, a dissolve in the frames 40 to 51, and a cut at 92. Parts begin at 48 and 96."""
    Path("raw").mkdir()
    with av.open(f"raw/{name}", "w") as container:
        stream = container.add_stream("libx264", rate=16, width=128, height=96, options={"crf": "12", **options})
        stream.time_base = stream.codec_context.time_base = Fraction(1, 160)
        for t, rgb in enumerate([*joined("dissolve", 12, 1), *scene(6, 60, 2)]):
            frame = av.VideoFrame.from_ndarray(np.pad(rgb // 2 + 60, ((12, 12), (0, 0), (0, 0))), format="rgb24")
            frame.pts, frame.time_base = 10 * t + (10 * (t // 50) if rate_varies else 0), Fraction(1, 160)
            container.mux(stream.encode(frame))
        container.mux(stream.encode())


class Names(Observer):
    def __init__(self) -> None:
        super().__init__()
        self.parts: list[str] = []

    def planned(self, jobs) -> None:
        self.parts += [job.name for job in jobs if "part" in job.name]


def add_film(**machine) -> None:
    main(shlex.split("new raw --name film --task edges --for diffusion --size 64x32 --clip-frames 17"))
    changes = {"source": {"test_frames": 20}, "clips": {"storage": "lossless"}}
    change_params(paths.PARAMS, {"machine": IN_PROCESS | machine, "datasets": {"film": changes}})
    raw_scan.scan("film")


def compute_clips() -> tuple[list[str], dict[str, bytes]]:
    """Returns the parts that were computed, and the files of the stage."""
    names = Names()
    assert not runner.run("clips", "film", names).failed
    return names.parts, {str(file): file.read_bytes() for file in CLIPS.rglob("*") if file.is_file()}


@pytest.fixture
def short_parts(monkeypatch):
    return lambda: monkeypatch.setattr(parts, "PART_FRAMES", 48)


@pytest.mark.slow
def test_a_transition_is_in_no_clip_and_is_listed(project):
    write_film()
    add_film()
    assert "left out" not in runner.run("clips", "film").counts(), "a transition is no clip"
    used = {row["first_frame"] + t for row in manifest.clips(CLIPS) for t in range(row["num_frames"])}
    assert used.isdisjoint(range(40, 52)) and used >= {*range(24), *range(68, 152)}
    assert 92 in {row["first_frame"] for row in manifest.clips(CLIPS)}
    (row,) = manifest.read_left_out(CLIPS)
    assert row["reason"].endswith("a transition between two shots") and int(row["num_frames"]) == 152 - len(used)
    assert arrays.reading(CLIPS / "film_000000/frames.zip").attributes["crop"]["picture"] == [0, 12, 128, 72]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "options", "rate_varies", "num_parts"),
    [
        ("film.mp4", OPEN_GOP, False, 3),
        ("film.mkv", OPEN_GOP, True, 3),
        ("film.mp4", INTRA_REFRESH, False, 0),
        ("film.ts", OPEN_GOP, False, 0),
    ],
)
def test_parts_give_the_files_of_one_job(project, monkeypatch, short_parts, name, options, rate_varies, num_parts):
    write_film(name, options, rate_varies=rate_varies)
    add_film()
    _, of_one_job = compute_clips()
    short_parts()
    monkeypatch.setenv("V2V_STORE", str(project / "other store"))
    computed, files = compute_clips()
    assert sum("finding shots" in name for name in computed) == num_parts
    assert files == of_one_job and not list(project.glob("other store/work/*"))


@pytest.mark.slow
def test_footage_that_is_cropped_to_faces_is_written_in_one_job(project, monkeypatch, short_parts):
    write_film()
    add_film()
    short_parts()
    open_whole, box = clips.open_sequence, Box(0, 0, 64, 32)
    monkeypatch.setattr(clips, "open_sequence", lambda *a: replace(open_whole(*a), crop=lambda ts: [box] * len(ts)))
    assert not any("writing" in name for name in compute_clips()[0])
    assert arrays.reading(CLIPS / "film_000000/frames.zip").attributes["crop"]["boxes"][0] == [*box]


@pytest.mark.slow
def test_only_unfinished_parts_are_repeated(project, monkeypatch, short_parts):
    write_film()
    add_film()
    short_parts()
    write, calls = clips.FootageWriter.write, []

    def killed_in_second_part(*arguments):
        calls.append(None)
        if len(calls) == 2:
            raise KeyboardInterrupt
        return write(*arguments)

    monkeypatch.setattr(clips.FootageWriter, "write", killed_in_second_part)
    with pytest.raises(KeyboardInterrupt):
        compute_clips()
    repeated, _ = compute_clips()
    assert repeated[0].startswith("film (writing clips, part 2 of") and not any("finding" in one for one in repeated)


@pytest.mark.slow
@pytest.mark.parametrize("task_runner", ["local", "dask"])
def test_workers_share_a_long_video_and_a_damaged_one_is_left_out(project, monkeypatch, task_runner):
    monkeypatch.setattr(parts, "PART_FRAMES", 144)
    monkeypatch.setenv("PART_FRAMES", "144")  # for the workers
    Path("raw").mkdir()
    frames = [rgb[:32, :64] for seed in (2, 4) for rgb in scene(seed, 120, 1)]
    video.write_mp4(Path("raw/film.mp4"), frames, "16/1", crf=18)
    damaged = bytearray(Path("raw/film.mp4").read_bytes())
    damaged[-5000:-3000] = bytes(2000)
    Path("raw/damaged.mp4").write_bytes(damaged)
    add_film(workers=2, task_runner=task_runner)
    change_params(paths.PARAMS, {"datasets": {"film": {"clips": {"max_left_out": 0.5}}}})
    computed, _ = compute_clips()
    assert {f"film ({title}, part 2 of 2)" for title in ("finding shots", "writing clips")} <= set(computed)
    assert {120, 220} <= {row["first_frame"] for row in manifest.clips(CLIPS)}
    assert [row["clip"] for row in manifest.read_left_out(CLIPS)] == ["damaged"]
    assert not list(paths.store().glob("work/*"))


@settings(derandomize=True, max_examples=50)
@given(st.integers(1, 100_000))
def test_parts_have_each_frame_once_and_whole_excerpts(count):
    divided = parts.divide(range(count))
    assert [part.start for part in divided] == [0, *(part.stop for part in divided[:-1])] and divided[-1].stop == count
    assert all(part.start % trimming.EXCERPT == 0 and len(part) < 1.6 * parts.PART_FRAMES for part in divided)


def test_rolling_credits_are_left_out():
    page = np.zeros((400, 256, 3), np.uint8)
    for y in range(12, 400, 20):
        cv2.putText(page, "Camera   Anna Example", (20, y), cv2.FONT_HERSHEY_SIMPLEX, 0.55, (255, 255, 255))
    frames = [*(cv2.resize(rgb, (256, 144)) for rgb in scene(2, 40, 1)), *(page[t : t + 144] for t in range(20))]
    assert trimming.find(frames).kept.tolist() == [True] * 40 + [False] * 20


@pytest.mark.slow
def test_the_quality_page_puts_a_clip_with_two_shots_first(project):
    write_film()
    add_film()
    change_params(paths.PARAMS, {"datasets": {"film": {"source": {"scene_threshold": None}}}})
    for stage in ("clips", "segmentation", "optical_flow", "instances", "pose", "edges", "extra_maps", "quality"):
        assert not runner.run(stage, "film").failed
    runner.run("quality_page", "film")
    rows = manifest.read_table(paths.stage("film", "quality_page") / "quality.csv")
    doubts = {row["clip"]: int(row["other_shot_at"]) for row in rows if row["other_shot_at"]}
    assert doubts == {"film_000085": 92, "film_000034": pytest.approx(46, abs=5)}
    assert {row["clip"] for row in rows[:2]} == set(doubts)


@pytest.mark.slow
@pytest.mark.parametrize("shot", ["drift-straight", "libby", "scooter-black"])
def test_fast_motion_is_not_taken_for_two_shots(tmp_path, shared_data, shot):
    frames = video.frames(shared_data / "things" / shot / "video.mp4", 16, size=(208, 120))
    arrays.write(tmp_path / "frames.zip", {}, rgb=list(frames)[:25])
    assert quality._strongest_transition(arrays.reading(tmp_path / "frames.zip"))["strength"] < 2


@pytest.mark.slow
@pytest.mark.parametrize("rate", [30, 24, 12])
def test_a_padded_frame_rate_is_undone(project, rate):
    Path("raw").mkdir()
    pictures = scene(2, 64, 2)
    video.write_mp4(Path(f"raw/{rate}.mp4"), [pictures[t * rate // 30] for t in range(4, 64)], "30/1", 10)
    add_film()
    compute_clips()
    assert {row["frames_per_second"] for row in manifest.read(Path("data/film/clips"))} == {f"{min(rate, 16)}/1"}


@pytest.mark.slow
def test_a_video_may_have_a_carriage_return_in_its_name(project):
    write_film("a\rb.mp4")
    add_film()
    compute_clips()
    assert {row["split"] for row in manifest.clips(CLIPS)} == {"train", "test"}
