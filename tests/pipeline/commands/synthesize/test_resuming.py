"""Segments show no seams, and an interrupted `synthesize` gives the result of an uninterrupted one."""

import multiprocessing
import os
import shutil
import subprocess
import time
from contextlib import contextmanager
from copy import copy
from itertools import count
from pathlib import Path

import av
import numpy as np
import pytest
from PIL import Image

import vid2vid
from pipeline import paths
from pipeline.__main__ import main
from pipeline.commands.synthesize import command, other_gpus, resuming
from pipeline.commands.synthesize.request import model_key
from pipeline.inference import frame_maker, segments
from pipeline.io import video
from pipeline.maps import instance_tracking
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.instances import InstanceCondition
from pipeline.maps.conditions.labels import LabelCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.pose import PoseCondition
from pipeline.maps.regions import components
from pipeline.params.file import load
from pipeline.preprocessing import backends
from pipeline.preprocessing.backends.pose import Person, Poses
from pipeline.runtime.progress import notice
from tests.support.mapped_clips import CAR, PALETTE, ROAD
from tests.support.poses import standing, write_pose
from tests.support.untrained import (
    add_untrained,
    save_untrained,
    save_untrained_image_generator,
    save_untrained_with_looks,
)
from tests.support.video_frames import pan

pytestmark = pytest.mark.slow

FRAMES = np.concatenate([pan(7), pan(9, seed=1), pan(5, seed=2)])
"""With segments of 4 frames, one cut is a frame before a border, and one is on a border."""

NOISY_LABELS = f"""
import numpy as np
from pipeline.preprocessing.backends.segmentation import Labels
from pipeline.io import palettes

def build():
    def find(rgb):
        limit = 110 + rgb.sum(axis=(1, 2, 3))[:, None, None] % 30
        return np.where(rgb[..., 0] > limit, {CAR}, {ROAD}).astype(np.uint8)

    return Labels(palettes.load("camvid"), find)
"""


@pytest.fixture(autouse=True)
def short_segments(project, monkeypatch):
    monkeypatch.setattr(segments, "SEGMENT_FRAMES", 4)
    video.write_mp4(Path("in.mp4"), FRAMES, "25/1", 5)


def synthesize(options):
    notice.cache_clear()
    main(f"synthesize --model mine {options}".split())


@contextmanager
def steps(fail_at=None, error=KeyboardInterrupt):
    """Yields a counter of the generated frames."""
    counter, step = count(), frame_maker.advance

    def counted(*arguments):
        if next(counter) == fail_at:
            raise error
        return step(*arguments)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(frame_maker, "advance", counted)
        yield counter


def interrupt(options, at):
    with steps(at), pytest.raises(SystemExit, match="130"):
        synthesize(options)


def leftovers():
    return [*Path().rglob(".unfinished*")]


def pairs(monkeypatch=None):
    section = {"backend": "given", "meaning": "picture"}
    add_untrained(MapKind(ExtraMapCondition("input_video", 3, "uint8", 0, 255)), extra_maps={"input_video": section})


def edges_with_first_frames(monkeypatch):
    kind = MapKind(EdgeCondition())
    edges = {"backend": "canny", "options": {"low": 30.0, "high": 60.0}}
    add_untrained(kind, edges=edges)
    save_untrained_image_generator(Path("single"), kind)
    monkeypatch.setattr("pipeline.inference.folder.ModelFolder.first_frames", paths.networks(Path("single")))


def labels_with_votes_and_looks(monkeypatch):
    Path("noisy.py").write_text(NOISY_LABELS)
    kind = MapKind(LabelCondition(PALETTE), InstanceCondition())
    segmentation = {"backend": "noisy.py", "weights_from": "mine", "votes": 5}
    add_untrained(kind, segmentation=segmentation, instances={"min_pixels": 4})
    save_untrained_with_looks(paths.stage("mine", "train"), kind)


def poses_with_a_gap(monkeypatch):
    add_untrained(MapKind(PoseCondition(1)), pose={"backend": "mediapipe", "carry": 0})
    write_pose(paths.stage("mine", "pose") / "a", standing(30, feet=28, height=20))

    def people(rgb):
        shot = np.abs(FRAMES[[3, 11, 18]].mean(axis=(1, 2)) - rgb.mean(axis=(0, 1))).sum(axis=1).argmin()
        return [] if shot == 1 else [Person(standing(20 + int(rgb.sum()) % 3, 30, 16)[0, 0], None, 1.0)]

    monkeypatch.setattr(backends, "load", lambda section, **_: Poses(lambda rgb: [*map(people, rgb)], True, False))


@pytest.mark.parametrize(
    ("prepare", "source"),
    [
        *((prepare, "--video in.mp4") for prepare in (pairs, edges_with_first_frames, poses_with_a_gap)),
        (labels_with_votes_and_looks, "--video in.mp4"),
        (labels_with_votes_and_looks, "--maps maps --frames-per-second 25 --palette camvid"),
    ],
)
def test_resumed_segments_give_the_frames_of_one_long_segment(monkeypatch, prepare, source):
    prepare(monkeypatch)
    Path("maps/labels").mkdir(parents=True)
    for t, rgb in enumerate(FRAMES):
        Image.fromarray(np.where(rgb[..., 0] > 125, CAR, ROAD).astype(np.uint8)).save(f"maps/labels/{t}.png")
    options = f"{source} --out out.mp4 --lossless parts"
    interrupt(options, at=9 if prepare != edges_with_first_frames else 6)
    interrupt(options, at=5)
    with steps() as counter:
        synthesize(options)
    assert next(counter) <= len(FRAMES) - 12 and not leftovers()
    monkeypatch.setattr(segments, "SEGMENT_FRAMES", 100)
    synthesize(f"{source} --out whole.mp4 --lossless whole")
    parts, whole = (np.array([*vid2vid.read_video(name)], int) for name in ("parts", "whole"))
    # pix2pixHD rounds differently in a batch of another size
    assert len(parts) == len(FRAMES) and np.abs(parts - whole).max() <= (prepare == edges_with_first_frames)


def packets(file):
    with av.open(file) as container:
        return [bytes(packet) for packet in container.demux(audio=0)]


@pytest.mark.skipif(not shutil.which("ffmpeg") and not os.environ.get("CI"), reason="needs FFmpeg")
@pytest.mark.parametrize("ending", ["mp4", "mov"])
def test_the_joined_video_has_the_timestamps_the_timecode_and_the_audio_of_its_input(ending):
    pairs()
    command = r"ffmpeg -v error -i in.mp4 -f lavfi -i sine=d=0.8 -vf select=mod(n+1\,5) -fps_mode vfr"
    subprocess.run([*command.split(), "-timecode", "01:02:03:04", "varying.mp4"], check=True)
    synthesize(f"--video varying.mp4 --out whole.{ending} --lossless frames")
    interrupt(f"--video varying.mp4 --out out.{ending}", at=6)
    synthesize(f"--video varying.mp4 --out out.{ending}")
    assert Path(f"out.{ending}").read_bytes() == Path(f"whole.{ending}").read_bytes()
    vid2vid.write_video(f"once.{ending}", vid2vid.read_video("frames"), like="varying.mp4")
    joined, once = vid2vid.read_video(f"out.{ending}"), vid2vid.read_video(f"once.{ending}")
    assert joined.seconds == pytest.approx(vid2vid.read_video("varying.mp4").seconds, abs=1e-4)
    assert joined.format == once.format and packets(f"out.{ending}") == packets("varying.mp4")
    assert np.abs(np.array([*joined], int) - [*once]).mean() < 8
    with av.open(f"out.{ending}") as container:
        assert container.streams.video[0].metadata["timecode"] == "01:02:03:04"


@pytest.mark.parametrize("change", ["option", "input", "model"])
def test_another_run_starts_anew(monkeypatch, capsys, change):
    labels_with_votes_and_looks(monkeypatch)
    interrupt("--video in.mp4 --out out.mp4 --lossless frames", at=5)
    if change == "input":
        video.write_mp4(Path("in.mp4"), FRAMES[::-1], "25/1", 5)
    if change == "model":
        description = paths.networks(paths.stage("mine", "train")) / "generator.json"
        description.write_text(description.read_text().replace("0.9", "0.8"))
    with steps() as counter:
        synthesize(f"--video in.mp4 --out out.mp4 {'' if change == 'option' else '--lossless frames'}")
    assert next(counter) == len(FRAMES) and "starts anew" in capsys.readouterr().err and not leftovers()


def test_a_finished_look_is_not_generated_again(monkeypatch):
    labels_with_votes_and_looks(monkeypatch)
    options = "--video in.mp4 --out out.mp4 --lossless frames --looks 2"
    interrupt(options, at=len(FRAMES) + 17)
    for mistake in ("--first-frames typo", "--video typo.mp4"):
        with pytest.raises(SystemExit, match="typo"):
            synthesize(f"{options} {mistake}")
    with steps() as counter:
        synthesize(options)
    assert next(counter) == 5 and len([*Path().glob("frames-?/*.png")]) == 2 * len(FRAMES)


def test_the_first_frame_needs_only_one_segment_of_an_endless_video(monkeypatch):
    edges_with_first_frames(monkeypatch)
    read = count()
    next(vid2vid.load("mine").translate(FRAMES[t % 7] for t in read))
    assert next(read) < 20


def test_ids_do_not_run_out_in_a_long_video(monkeypatch):
    monkeypatch.setattr(instance_tracking, "MAX_ID", 8)
    tracker = instance_tracking.InstanceTracker()
    for t in range(40):
        label = np.full((3, 80), ROAD, np.uint8)
        label[0, 0] = label[2, 2 * t] = CAR
        tracker.start_segment()
        monkeypatch.setattr(instance_tracking, "MEMORY_FRAMES", 1)
        ids = tracker.update(components(label, [CAR], 1), np.zeros((3, 80, 2), np.float32))
        assert ids[0, 0] == 1 < ids[2, 2 * t]


def test_running_out_of_memory_gives_one_sentence():
    pairs()
    error = RuntimeError("DefaultCPUAllocator: can't allocate memory")
    with steps(1, error), pytest.raises(SystemExit, match="^error: in.mp4: out of memory: use a smaller resolution"):
        synthesize("--video in.mp4 --out out.mp4")
    assert not leftovers()


def test_each_recording_of_a_folder_gets_its_result_once(capsys):
    pairs()
    Path("phone/day 2/frames").mkdir(parents=True)
    for name in ("a.mp4", "a.MOV", "day 2/b.v2.mp4"):
        video.write_mp4(Path("phone", name), FRAMES[:5], "25/1", 18)
    for name in ("cover.jpg", *(f"day 2/frames/{t}.png" for t in range(6))):
        Image.fromarray(FRAMES[0]).save(Path("phone", name))
    Path("phone/broken.mp4").write_text("no video")
    with pytest.raises(SystemExit, match="phone has 4 videos .* beside 7 images: .* give --out a folder"):
        synthesize("--video phone --out out.mp4")
    options = "--video phone --out phone/results"
    interrupt(options, at=9)
    with steps() as counter, pytest.raises(SystemExit, match="no result for 1 video:\n  phone/broken.mp4: is damaged"):
        synthesize(options)
    assert next(counter) == 1 + 5 + 6 and not leftovers()
    results = Path("phone/results")
    lengths = {str(file.relative_to(results)): len(video.Video(file)) for file in results.rglob("*.mp4")}
    assert lengths == {"a.mp4": 5, "a.MOV.mp4": 5, "day 2/b.v2.mp4": 5, "day 2/frames.mp4": 6}

    Path("phone/broken.mp4").unlink()
    (results / "a.mp4").unlink()
    synthesize(options)
    assert "1 generated, 3 up to date" in capsys.readouterr().out
    shutil.copy("in.mp4", "a.mp4")
    with pytest.raises(SystemExit, match="a.mp4 would be lost"):
        synthesize("--video a.mp4 --out phone/results")
    (results / "a.mp4").write_text("my own edit")
    with pytest.raises(SystemExit, match="a.mp4 would be lost"):
        synthesize(f"{options} --seed 1")
    assert (results / "a.mp4").read_text() == "my own edit"


def write_frames(folder, frames=FRAMES[:5]):
    Path(folder).mkdir(parents=True, exist_ok=True)
    for t, rgb in enumerate(frames):
        Image.fromarray(rgb).save(f"{folder}/{t}.png")


def write_videos(*names):
    for name in names:
        video.write_mp4(Path(name), FRAMES[:3], "25/1", 18)


@pytest.mark.parametrize("out", ["take/input_video.mp4", "symbolic.mp4", "hard.mp4"])
@pytest.mark.parametrize("option", ["--video", "--maps"])
def test_a_video_in_an_input_folder_is_not_overwritten(option, out):
    pairs()
    original = Path("take/input_video.mp4")
    video.write_mp4(original, FRAMES[:3], "25/1", 18, generated=True)
    Path("symbolic.mp4").symlink_to(original)
    Path("hard.mp4").hardlink_to(original)
    before = original.read_bytes()
    with pytest.raises(SystemExit, match=f"{out} would replace {original}"):
        synthesize(f"{option} take --out {out}")
    assert original.read_bytes() == before


def test_beside_frames_only_an_earlier_result_is_overwritten():
    pairs()
    write_frames("take")
    for _ in range(2):
        synthesize("--video take --out take/take.mp4")
    write_videos("take/take.mp4")
    with pytest.raises(SystemExit, match="would replace take/take.mp4"):
        synthesize("--video take --out take/take.mp4")


def test_a_result_is_not_overwritten_if_another_input_links_to_it():
    pairs()
    write_videos("videos/a.mp4")
    synthesize("--video videos --out results")
    Path("videos/b.mp4").symlink_to("../results/a.mp4")
    with pytest.raises(SystemExit, match="results/a.mp4 would replace videos/b.mp4"):
        synthesize("--video videos --out results --seed 1")


@pytest.mark.parametrize("damage", ["no image", "another size"])
def test_a_damaged_last_frame_leaves_the_finished_segments_as_a_video(damage):
    pairs()
    write_frames("take", FRAMES)
    Image.fromarray(FRAMES[0, :20]).save("take/21.png")
    if damage == "no image":
        Path("take/21.png").write_text("damaged")
    Path("out.partial-1.mp4").write_text("mine")
    options = "--video take --out out.mp4 --lossless frames"
    for _ in range(2):
        with pytest.raises(SystemExit, match=r"21.png: .* generated frames are in out.partial-2.mp4") as error:
            synthesize(options)
    assert not Path("out.mp4").exists() and Path("out.partial-1.mp4").read_text() == "mine"

    Path("take/21.png").unlink()
    synthesize(options)
    for partial, whole in [("frames.partial-2", "frames"), ("out.partial-2.mp4", "out.mp4")]:
        kept = [*vid2vid.read_video(partial)]
        assert len(kept) >= 8 and np.array_equal(kept, [*vid2vid.read_video(whole)][: len(kept)])
    assert f"the first {len(kept)} " in str(error.value) and not leftovers()


def test_a_wrong_folder_of_maps_does_not_discard_an_interrupted_run(monkeypatch, capsys):
    edges_with_first_frames(monkeypatch)
    write_frames("maps/edges", FRAMES[:7])
    options = "--out out.mp4 --frames-per-second 25"
    interrupt(f"--maps maps {options}", at=3)
    with pytest.raises(SystemExit, match="found no maps"):
        synthesize(f"--maps data {options}")
    synthesize(f"--maps maps {options}")
    assert "resuming after frame 4" in capsys.readouterr().err


def test_originals_beside_earlier_results_are_not_skipped(capsys):
    pairs()
    write_videos("videos/a.mp4", "videos/day/b.mp4", "videos/day/c.mp4")
    synthesize("--video videos --out videos/day")
    assert "day/b.mp4, day/c.mp4" in capsys.readouterr().err
    synthesize("--video videos --out all")
    assert sorted(map(str, Path("all").rglob("*.mp4"))) == ["all/a.mp4", "all/day/b.mp4", "all/day/c.mp4"]


def test_two_commands_share_a_folder_of_results(monkeypatch, capsys):
    pairs()
    write_videos("videos/a.mp4", "videos/b.mp4")
    write = resuming.write

    def write_after_other_command(*arguments, **options):
        monkeypatch.setattr(resuming, "write", write)
        synthesize("--video videos/b.mp4 --out results")
        write(*arguments, **options)

    monkeypatch.setattr(resuming, "write", write_after_other_command)
    synthesize("--video videos/a.mp4 --out results")
    synthesize("--video videos --out results")
    assert "0 generated, 2 up to date" in capsys.readouterr().out


def test_two_commands_share_the_videos_of_a_folder(monkeypatch, capsys):
    """The second starts while the first generates a.mp4, and finishes the others before the first reaches them."""
    pairs()
    write_videos("videos/a.mp4", "videos/b.mp4", "videos/c.mp4")
    write = resuming.write

    def write_beside_other_command(*arguments, **options):
        write(*arguments, **options)
        with monkeypatch.context() as other_process:
            other_process.setattr(resuming, "write", write)
            other_process.setattr(resuming, "_claimed", set())
            synthesize("--video videos --out results")

    monkeypatch.setattr(resuming, "write", write_beside_other_command)
    synthesize("--video videos --out results")
    assert [line for line in capsys.readouterr().out.splitlines() if "generated" in line] == [
        "results: 2 generated, 0 up to date, 0 failed, 1 left to another process",
        "results: 1 generated, 2 up to date, 0 failed",
    ]
    assert len([*Path("results").glob("*.mp4")]) == 3 and not leftovers()


@pytest.mark.parametrize(
    ("device", "visible", "expected"),
    [("cuda", None, ["1", "2"]), ("cuda", "7,4", ["4"]), ("cuda", "7", []), ("cuda:1", None, []), ("cpu", None, [])],
)
def test_other_processes_get_the_other_visible_gpus(monkeypatch, device, visible, expected):
    pairs()
    monkeypatch.setattr("os.environ", {"CUDA_VISIBLE_DEVICES": visible} if visible else {})
    monkeypatch.setattr("torch.cuda.device_count", lambda: len(visible.split(",")) if visible else 8)
    assert other_gpus.choose(load(paths.PARAMS).machine.model_copy(update={"devices": 3}), device) == expected


def test_a_run_resumes_on_another_gpu(monkeypatch, capsys):
    def load_on_cpu(name, device, **options):
        devices.append(device)
        return vid2vid.load(name, **options)

    def key_on_gpu(model, clip):
        on_gpu = copy(model)
        on_gpu.device = devices[-1]
        return model_key(on_gpu, clip)

    pairs()
    devices = []
    monkeypatch.setattr(command, "load", load_on_cpu)
    monkeypatch.setattr(command, "model_key", key_on_gpu)
    interrupt("--video in.mp4 --out out.mp4 --device cuda:1", at=10)
    synthesize("--video in.mp4 --out out.mp4 --device cuda:0")
    assert devices == ["cuda:1", "cuda:0"] and "resuming after frame" in capsys.readouterr().err


def add_second_process(monkeypatch, until, then=lambda: None):
    """The command waits in its first video until the second process, which also uses the CPU, has made this file."""
    write = resuming.write

    def write_later(*arguments, **options):
        deadline = time.monotonic() + 120
        while not Path(until).exists():
            assert time.monotonic() < deadline
            time.sleep(0.01)
        then()
        write(*arguments, **options)

    monkeypatch.setattr(other_gpus, "choose", lambda *_: ["1"])
    monkeypatch.setattr(resuming, "write", write_later)


def test_two_processes_give_the_frames_of_one_and_one_summary(monkeypatch, capsys):
    pairs()
    write_videos("videos/a.mp4", "videos/c.mp4")
    synthesize("--video videos --out one --lossless frames_one")
    Path("videos/b.mp4").write_text("damaged")
    add_second_process(monkeypatch, until="two/c.mp4")
    with pytest.raises(SystemExit, match="no result for 1 video:\n.*b.mp4"):
        synthesize("--video videos --out two --lossless frames_two")
    assert "two: 2 generated, 0 up to date, 1 failed" in capsys.readouterr().out
    assert np.array_equal([*vid2vid.read_video("frames_one/c")], [*vid2vid.read_video("frames_two/c")])
    assert not multiprocessing.active_children() and not leftovers()


@pytest.mark.spawn
@pytest.mark.parametrize("is_killed", [False, True])
def test_a_folder_resumes_after_ctrl_c_or_a_killed_process(monkeypatch, capsys, is_killed):
    def stop():
        if not is_killed:
            raise KeyboardInterrupt
        for process in multiprocessing.active_children():
            process.kill()

    pairs()
    write_videos("videos/a.mp4")
    video.write_mp4(Path("videos/b.mp4"), np.tile(FRAMES, (18, 1, 1, 1)), "25/1", 5)
    monkeypatch.setattr(segments, "SEGMENT_FRAMES", 120)  # as in the other process
    with monkeypatch.context() as patch, pytest.raises(SystemExit, match="GPU 1 was killed" if is_killed else "130"):
        add_second_process(patch, until="results/.unfinished-b.mp4/seed-0.pt", then=stop)
        synthesize("--video videos --out results")
    assert not multiprocessing.active_children() and not Path("results/b.mp4").exists()
    synthesize("--video videos --out results")
    assert "b.mp4: resuming after frame" in capsys.readouterr().err
    assert len(vid2vid.read_video("results/b.mp4")) == 18 * len(FRAMES) and not leftovers()


def test_a_retrained_model_replaces_its_lossless_frames_unless_they_were_edited():
    pairs()
    write_videos("videos/a.mp4")
    options, frame = "--video videos --out results --lossless frames", Path("frames/a/000000.png")
    synthesize(options)
    before = frame.read_bytes()
    save_untrained(paths.stage("mine", "train"), vid2vid.load("mine").kind, width=6)
    interrupt(options, at=1)
    assert frame.read_bytes() == before
    synthesize(options)
    assert frame.read_bytes() != before and not leftovers()
    frame.write_text("my edit")
    with pytest.raises(SystemExit, match="frames/a exists already"):
        synthesize(f"{options} --seed 1")
    assert frame.read_text() == "my edit"


def test_subfolders_play_in_the_order_of_their_numbers():
    pairs()
    write_frames("flat", FRAMES[:3])
    for t, folder in enumerate(["part1/rgb", "part2/rgb", "part10/rgb"]):
        write_frames(f"parts/{folder}", FRAMES[t : t + 1])
    for name in ("flat", "parts"):
        synthesize(f"--video {name} --out {name}.mp4")
    assert Path("parts.mp4").read_bytes() == Path("flat.mp4").read_bytes()
