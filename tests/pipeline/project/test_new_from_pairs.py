"""`vid2vid new --task pairs`, and what its model does with a video."""

import json
import re
import shutil
from itertools import islice
from pathlib import Path

import cv2
import numpy as np
import OpenEXR
import pytest
from PIL import Image

import vid2vid
from pipeline import paths
from pipeline.__main__ import main
from pipeline.errors import InputError
from pipeline.io import arrays, manifest, tables, video
from pipeline.project import check_data, edit_params
from tests.conftest import PARAMS_TEXT, change_params
from tests.support.new_project import splits as used_splits
from tests.support.pairs import colour, grey, new, run, save, save_splits

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def settings(project):
    paths.PARAMS.write_text(PARAMS_TEXT)


def thermal(seed):
    """Inverted, of half the size, and in a narrow band of 16 bits."""
    return [8000 - cv2.resize(frame, (24, 16)).astype(np.uint16) for frame in grey(seed)]


@pytest.mark.parametrize(
    ("layout", "options"),
    [
        ("train_{}", ""),
        ("{}/s.mp4", "--input A/ --target raw/B"),
        ("{}/s.mp4", "--input raw/../raw/A --target B/*.mp4"),
        ("{}.mp4", "--input A.mp4 --target B.mp4"),
        ("day/{}", "--input A --target B"),
        ("s-{}.mp4", "--input {name}-A.mp4 --target {name}-B.mp4"),
    ],
)
def test_each_frame_gets_its_input(layout, options):
    save(layout.format("A"), grey(0))
    save(layout.format("B"), colour(0))
    assert new(f"--task pairs --quick {options}").train.generator.residual
    run("extra_maps")
    (test,) = manifest.clips(paths.stage("mine", "clips"), "test")
    stored = arrays.reading(paths.stage("mine", "extra_maps") / "input_video" / test["clip"] / "input_video.zip")
    assert abs(stored["input_video"][:][..., 0] - np.array(grey(0)[10:], float)).mean() < 3


def test_grey_targets_and_inverted_inputs_are_recognised(capsys):
    save_splits(thermal, grey)
    save("test_A/alone", thermal(2))
    generator = new().train.generator
    assert (generator.residual, generator.grey, generator.flow_from_maps) == (False, True, True)
    printed = capsys.readouterr()
    assert "1 for testing, published as test: test/s" in printed.out
    assert "have no target, and are not used: test_A/alone" in printed.err


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ("--task pairs", "these targets have no input: train_B/s/0003.png;"),
        ("--task pairs --input a.mp4 --target b.mp4", "the input has 15 frames, but its target b.mp4 has 20"),
        ("--task pairs --input square.mp4 --target b.mp4", "the input is 32x32, but its target is 48x32.*crop="),
        ("--task pairs --input c", "raw has no c: .* it has a.mp4"),
        ("--task edges --input a.mp4", "only works with --task pairs"),
        ("--like paired", "not a label image: use --task pairs"),
    ],
)
def test_wrong_pairs_are_named(options, problem):
    save_splits(grey)
    Path("raw/train_A/s/0003.png").unlink()
    save("a.mp4", grey(0, 15))
    save("square.mp4", [frame[:, :32] for frame in grey(0)])
    save("b.mp4", colour(0))
    with pytest.raises(SystemExit, match=problem):
        new(options)
    assert paths.PARAMS.read_text() == PARAMS_TEXT


def test_a_residual_model_begins_with_the_score_of_its_input():
    save_splits(grey)
    new()
    run("report", earlier_phases=[], steps=1, learning_rate=1e-9, generator={"warping": False})
    scores = json.loads((paths.stage("mine", "evaluate") / "metrics.json").read_text())
    expected = pytest.approx(10 * np.log10(255**2 / np.mean(np.square([20, 0, 20]))), abs=0.01)
    assert scores["vid2vid"]["psnr"] == expected and scores["unchanged_input"]["psnr"] == expected
    assert "unchanged input" in (paths.stage("mine", "report") / "index.html").read_text()


def test_synthesize_says_why_a_model_is_out_of_date(capsys):
    save_splits(grey)
    new()
    run("train", earlier_phases=[], steps=1)
    save("in.mp4", grey(0, 3))
    for steps in (1, 2):
        change_params(paths.PARAMS, {"datasets": {"mine": {"train": {"steps": steps}}}})
        main(["synthesize", "--model", "mine", "--video", "raw/in.mp4", "--out", "out.mp4"])
        assert ("mine is out of date, because train.steps" in capsys.readouterr().err) == (steps == 2)


def test_an_export_takes_a_video_of_16_bits_and_begins_anew_at_its_cut(capsys):
    save_splits(thermal, grey)
    new()
    run("synthesize", earlier_phases=[], steps=2)
    (file,) = paths.stage("mine", "synthesize").glob("*/frames.zip")
    expected = arrays.reading(file)["rgb"][:].astype(int)
    assert np.ptp(expected) > 30 and not np.ptp(expected, axis=-1).any()
    main(["export", "mine", "model"])
    assert not np.load("model/example.npz")["input_video"].any() and not Path("model/picture.jpg").exists()
    assert "input frames with 1 channel: uint16 from 7" in Path("model/README.md").read_text()
    shutil.rmtree(paths.DATA)
    save("cut", thermal(0) + thermal(1))
    for frames in ("raw/cut", thermal(0) + thermal(1)):
        assert abs(list(vid2vid.load("model").translate(frames))[20:] - expected).max() <= 2

    with pytest.raises(InputError, match=r"has values from 77\.\d+ to 79\.\d+, but the model was trained on 7\d{3}"):
        list(vid2vid.load("model").translate([frame.astype(np.float32) / 100 for frame in thermal(0)]))
    assert "clipped" not in capsys.readouterr().err
    for option, warming, percent in (("--video", 40, 13), ("--scale-maps --maps", 50, 20)):
        command = f"synthesize --model model {option} raw/warmer --frames-per-second 10 --out out.mp4".split()
        save("warmer", [frame + warming for frame in thermal(0)[:3]])
        main(command)
        warning = f"from {7784 + warming} to {7948 + warming}, but the model was trained on 7784 to 7948, so {percent}%"
        assert warning in capsys.readouterr().err
        save("warmer", [frame + 1000 for frame in thermal(0)[:3]])
        with pytest.raises(SystemExit, match=r"from 8\d+ to \d+, but the model was trained on 7\d+ to 7\d+: convert"):
            main(command)

    with pytest.raises(InputError, match="uint8 of an unknown unit, .* uint16 from 7"):
        list(vid2vid.load("model").translate(grey(0, 3)))


def test_an_export_scales_videos_and_animations():
    save_splits(grey)
    new()
    run("train", earlier_phases=[], steps=1)
    main(["export", "mine", "model"])
    save("large.mp4", [cv2.resize(frame, (96, 64)) for frame in grey(0, 3)])
    for options in ("--video", "--scale-maps --maps", "--maps"):
        main(f"synthesize --model model {options} raw/large.mp4 --out out.mp4".split())
        assert video.properties(Path("out.mp4")) == video.VideoProperties(3, 32, 48, "10/1")

    first, *others = map(Image.fromarray, grey(0, 3))
    first.save("a.gif", save_all=True, append_images=others, duration=100)
    main(["synthesize", "--model", "model", "--video", "a.gif", "--out", "out.mp4"])
    assert video.properties(Path("out.mp4")) == video.VideoProperties(3, 32, 48, "10/1")


def convert_to_layered_exr(pattern):
    for file in [*Path("raw").glob(pattern)]:
        rgb = np.asarray(Image.open(file), np.float32) / 255
        layers = {"Composite.Combined": 0 * rgb, "ViewLayer.Combined": rgb}
        OpenEXR.File({}, layers).write(str(file.with_suffix(".exr")))
        file.unlink()


def test_check_finds_an_offset_in_the_chosen_exr_layer(capsys):
    frames = [np.roll(colour(0)[0], t, axis=1) for t in range(33)]
    save("A/s", frames[3:])
    save("B/s", frames[:30])
    convert_to_layered_exr("A/s/*.png")
    new("--task pairs --quick --exr-layer input_video=ViewLayer.Combined")
    change_params(paths.PARAMS, {"datasets": {"mine": {"source": {"offsets": {"s": 0}}}}})
    capsys.readouterr()
    check_data.run("mine")
    assert "set {s: 3} in source.offsets" in capsys.readouterr().out


def test_the_chosen_exr_layer_is_the_input_of_training_and_inference():
    save_splits(colour)
    convert_to_layered_exr("*_A/s/*.png")
    with pytest.raises(SystemExit, match="--exr-layer input_video=LAYER"):
        new()
    new("--task pairs --quick --exr-layer input_video=ViewLayer.Combined")
    run("train", step_share=0.002)
    main(["synthesize", "--model", "mine", "--maps", "raw/test_A/s", "--frames-per-second", "10", "--out", "out.mp4"])
    assert abs(np.array([*video.frames(Path("out.mp4"))], int) - colour(1)).mean() < 10


def splits():
    return {row["sequence"]: row["split"] for row in tables.read(paths.sequences("mine"), ["sequence", "split"])}


def use_converted():
    shutil.rmtree("raw")
    Path("converted").rename("raw")
    paths.PARAMS.write_text(PARAMS_TEXT)


@pytest.mark.parametrize(
    ("inputs", "targets", "options"),
    [
        ("{0}A", "{0}B", ""),
        ("{0}A", "{0}B", "--input trainA --target trainB"),
        ("A/{0}", "B/{0}", ""),
        ("{0}/{0}_sharp_bicubic/X4/000", "{0}/{0}_sharp/000", "--input train_sharp_bicubic/X4 --target train_sharp"),
        ("{0}/{0}_blur/000", "{0}/{0}_sharp/000", "--input raw/train/train_blur --target raw/train/train_sharp"),
    ],
)
def test_folders_keep_their_published_split(inputs, targets, options, capsys):
    for seed, split in enumerate(["train", "val"]):
        save(inputs.format(split), grey(seed))
        save(targets.format(split), colour(seed))
    assert new(f"--task pairs --quick {options}").source.test_frames == 0
    assert {name.partition("/")[0]: split for name, split in splits().items()} == {"train": "train", "val": "test"}
    assert "warning" not in capsys.readouterr().err


def test_the_lists_of_kaist_name_frames_without_their_camera(capsys):
    Path("raw/imageSets").mkdir(parents=True)
    for seed, (name, listing) in enumerate([("set00/V000", "train-all-02"), ("set06/V000", "test-all-20")]):
        save(f"images/{name}/lwir", thermal(seed))
        save(f"images/{name}/visible", colour(seed))
        Path(f"raw/imageSets/{listing}.txt").write_text(f"{name}/0019\n")
    new("--task pairs --quick --input lwir --target visible")
    assert splits() == {"images/set00/V000/visible": "train", "images/set06/V000/visible": "test"}
    assert "warning" not in capsys.readouterr().err


def save_kaist(*sets):
    for number in sets:
        save(f"set{number:02d}/V000/lwir", thermal(number))
        save(f"set{number:02d}/V000/visible", colour(number))


def test_kaist_without_lists_is_split_as_its_readme_says():
    save_kaist(5, 6)
    new("--task pairs --quick --input lwir --target visible")
    save_kaist(11)
    assert [*used_splits("mine").values()] == ["train", "test", "test"]


def test_a_stored_kaist_dataset_keeps_its_split_and_gets_a_warning(capsys):
    save_kaist(0, 6)
    new("--task pairs --quick --input lwir --target visible")
    paths.sequences("mine").write_text("sequence,split,published\nset00/V000/visible,test,\n")
    assert [*used_splits("mine").values()] == ["test", "train"]
    check_data.run("mine")
    assert "of the published split test" in "".join(capsys.readouterr())


VIMEO = "--task pairs --quick --input vimeo_septuplet_matlabLRx4/sequences --target vimeo_septuplet/sequences"


def save_vimeo(inputs):
    """Writes the folders that BasicSR reads. The third sequence is in no list, and has no input."""
    for seed in (1, 2, 3):
        save(f"vimeo_septuplet/sequences/0000{seed}/0001", colour(seed, 7))
    for seed, split in enumerate(["train", "test"], start=1):
        small = [cv2.resize(frame, (12, 8), interpolation=cv2.INTER_AREA) for frame in inputs(seed, 7)]
        save(f"vimeo_septuplet_matlabLRx4/sequences/0000{seed}/0001", small)
        Path(f"raw/vimeo_septuplet/sep_{split}list.txt").write_text(f"0000{seed}/0001\n")
    for file in [*Path("raw").rglob("*.png")]:
        file.rename(file.with_stem(f"im{int(file.stem) + 1}"))


def test_only_the_listed_sequences_of_vimeo_need_an_input():
    save_vimeo(colour)
    new(VIMEO)
    assert splits() == {"00001/0001": "train", "00002/0001": "test", "00003/0001": "none"}
    assert check_data.run("mine") == 0
    run("extra_maps")
    paths.PARAMS.write_text(PARAMS_TEXT)
    shutil.rmtree("raw/vimeo_septuplet_matlabLRx4/sequences/00001")
    with pytest.raises(SystemExit, match="no input: vimeo_septuplet/sequences/00001/0001;"):
        new(VIMEO)


@pytest.mark.parametrize("inputs", [colour, grey])
def test_the_septuplets_of_vimeo_train(inputs):
    save_vimeo(inputs)
    new(VIMEO)
    run("synthesize", step_share=0.002)
    (file,) = paths.stage("mine", "synthesize").glob("*/frames.zip")
    assert arrays.reading(file)["rgb"].shape == (7, 32, 48, 3)


@pytest.mark.parametrize(("name", "path"), [("s", "raw"), ("it's.mp4", "raw"), ("s.mp4", "raw/s.mp4")])
def test_clean_footage_gets_commands_that_make_inputs(name, path, run_ffmpeg_lines, capsys):
    save(name, colour(0))
    with pytest.raises(SystemExit, match="only clean footage") as error:
        main(["new", path, "--task", "pairs", "--name", "mine"])
    run_ffmpeg_lines(str(error.value))
    use_converted()
    new()
    assert "warning" not in capsys.readouterr().err


@pytest.mark.parametrize("name", ["s", "s.mp4"])
def test_identical_inputs_and_targets_are_refused_unless_others_differ(name, capsys):
    save(f"A/{name}", colour(0))
    shutil.copytree("raw/A", "raw/B")
    with pytest.raises(SystemExit, match="are identical, so there is nothing to learn"):
        new()
    save(f"A/other_{name}", grey(1))
    save(f"B/other_{name}", colour(1))
    new()
    assert "are identical (1 of 2" in capsys.readouterr().err
    check_data.run("mine")
    assert "are identical (1 of 2" in capsys.readouterr().out


def test_side_by_side_images_get_commands_that_split_them(run_ffmpeg_lines):
    for seed, split in enumerate(["train", "test"]):
        save(split, [np.hstack([255 - frame, frame]) for frame in colour(seed)])
    with pytest.raises(SystemExit, match="side by side") as error:
        new()
    run_ffmpeg_lines(str(error.value))
    use_converted()
    new()
    assert splits() == {"train": "train", "test": "test"}
    assert np.array_equal(cv2.imread("raw/B/test/0005.png")[..., ::-1], colour(1)[5])
    assert np.array_equal(cv2.imread("raw/A/test/0005.png")[..., ::-1], 255 - colour(1)[5])


@pytest.mark.parametrize("are_late", [False, True], ids=["at new", "added later"])
@pytest.mark.parametrize("ending", [".mp4", ""])
def test_each_pair_is_aligned_in_time(ending, are_late, capsys, monkeypatch):
    monkeypatch.setattr("pipeline.project.pair_checks.SAMPLED", 1)
    offsets = {"a": 8, "b": -2}
    for seed, (name, offset) in enumerate(offsets.items()):
        long = [np.roll(colour(seed)[0], t, axis=1) for t in range(50)]
        save(f"A/{name}{ending}", [255 - frame[..., 0] for frame in long[max(0, offset) :][:40]])
        save(f"B/{name}{ending}", long[max(0, -offset) :][:40])
    assert [*new("--task pairs --quick --resolution source").source.offsets.values()] == [8, -2]
    if are_late:  # the entry knows nothing of them
        with edit_params.editing() as content:
            content["datasets"]["mine"]["source"].update(offsets={}, last_frames={})
    assert check_data.run("mine") == 0
    assert "warning" not in "".join(capsys.readouterr())
    run("extra_maps")
    rows = manifest.clips(paths.stage("mine", "clips"))
    assert {row["sequence"][-1] for row in rows} == {"a", "b"}
    for row in rows:
        stored = arrays.reading(paths.stage("mine", "extra_maps") / "input_video" / row["clip"] / "input_video.zip")
        targets = arrays.reading(paths.stage("mine", "clips") / row["clip"] / "frames.zip")["rgb"][:]
        assert abs(255.0 - stored["input_video"][:][..., 0] - targets[..., 0]).mean() < 4


def blobs():
    texture = cv2.GaussianBlur(np.random.default_rng(0).normal(128, 300, (64, 116)), (0, 0), 2).clip(0, 255)
    return [texture[:, t : t + 96].astype(np.uint8) for t in range(20)]


def noisy(frames, seed):
    return (frames + np.random.default_rng(seed).normal(0, 25, np.shape(frames))).clip(0, 255).astype(np.uint8)


@pytest.mark.parametrize(
    ("inputs", "targets", "warns"),
    [
        (grey(1), colour(0), True),
        ([frame[8:56, 12:84] for frame in blobs()], blobs(), True),
        (noisy(grey(0), 1), colour(0), False),
        (noisy(grey(0)[:1] * 20, 1), noisy(colour(0)[:1] * 20, 2), False),
    ],
    ids=["unrelated", "zoomed", "noisy", "static"],
)
def test_only_pairs_that_do_not_line_up_get_a_warning(inputs, targets, warns, capsys):
    save("A", inputs)
    save("B", targets)
    new()
    printed = capsys.readouterr().err
    assert printed.count("warning") == printed.count("do not line up") == warns


def test_a_zoom_on_a_highway_is_not_an_offset(shared_data, capsys):
    highway = vid2vid.read_video(shared_data / "clips/street/highway_960x540.mp4")
    frames = [cv2.resize(rgb, (160, 90), interpolation=cv2.INTER_AREA) for rgb in islice(highway, 70, 134)]
    save("A", [rgb[9:-9, 16:-16] for rgb in frames])
    save("B", frames)
    new()
    printed = capsys.readouterr().err
    assert "do not line up" in printed and "shifted in time" not in printed


@pytest.mark.parametrize(("name", "inputs", "targets"), [("s.mp4", 22, 20), ("s.mp4", 20, 22), ("s", 20, 22)])
def test_a_few_extra_frames_at_the_end_are_dropped(name, inputs, targets, capsys):
    save(f"A/{name}", grey(0, inputs))
    save(f"B/{name}", colour(0, targets))
    new()
    assert f"2 frames at the end of the {'input' if inputs > targets else 'target'}" in capsys.readouterr().err
    assert check_data.run("mine") == 0
    run("extra_maps")
    (test,) = manifest.clips(paths.stage("mine", "clips"), "test")
    stored = arrays.reading(paths.stage("mine", "extra_maps") / "input_video" / test["clip"] / "input_video.zip")
    assert abs(stored["input_video"][:][..., 0] - np.array(grey(0)[10:], float)).mean() < 3


def test_a_longer_target_that_is_added_later_names_the_setting(capsys):
    for seed, num_frames in enumerate([20, 22]):
        save(f"A/{seed}.mp4", grey(seed))
        save(f"B/{seed}.mp4", colour(seed, num_frames))
        if seed == 0:
            new()
    assert check_data.run("mine") == 1
    assert "source.last_frames, with the value 19" in capsys.readouterr().out


def test_stuck_pixels_do_not_widen_the_range():
    def with_stuck_pixel(seed):
        frames = 7000 + np.array(grey(seed), np.uint16)
        frames[:, 5, 7] = 16383
        return frames

    save_splits(with_stuck_pixel)
    new()
    run("extra_maps")
    stored = json.loads((paths.stage("mine", "extra_maps") / "input_video/map.json").read_text())
    assert (stored["low"] - 7000, stored["high"] - 7000) == (np.min(grey(0)), np.max(grey(0)))


def test_narrow_16_bit_targets_get_commands_that_stretch_them(run_ffmpeg_lines):
    save_splits(colour, thermal)
    for side in "AB":  # a dropped frame must not shift the names
        Path(f"raw/test_{side}/s/0002.png").unlink()
    with pytest.raises(SystemExit, match=r"only the values 77\d\d to 79\d\d") as error:
        new()
    run_ffmpeg_lines(str(error.value))
    low, high = map(int, re.search(r"(\d+) to (\d+)", str(error.value)).groups())
    expected = np.interp(thermal(1)[4], [low, high], [0, 255])
    assert abs(cv2.imread("converted/test_B/s/0004.png", cv2.IMREAD_UNCHANGED) - expected).max() <= 2


def test_pulldown_is_undone_in_footage_that_is_added_later(run_ffmpeg_lines):
    texture = cv2.resize(np.random.default_rng(0).integers(40, 215, (8, 40), np.uint8), (320, 64))
    film = np.array([texture[:, 2 * t : 2 * t + 96] for t in range(80)])
    save("film", film)
    Path("raw/film").rename("film")
    run_ffmpeg_lines("  ffmpeg -r 24 -i film/%04d.png -vf format=yuv420p,negate,vflip raw/first.mkv")
    new("--task edges --quick")
    run_ffmpeg_lines("  ffmpeg -r 24 -i film/%04d.png -vf format=yuv420p,telecine -crf 10 raw/later.mkv")
    run("clips")
    folder = Path("data/mine/clips")
    rows = [row for row in manifest.read(folder) if row["sequence"] == "later"]
    assert rows and {row["frames_per_second"] for row in rows} == {"24/1"}
    for row in rows:
        stored = arrays.reading(folder / row["clip"] / "frames.zip")["rgb"][:][..., 1].astype(int)
        assert abs(stored - film[row["first_frame"] :][: len(stored)]).mean(axis=(1, 2)).max() < 2


def test_inference_crops_footage_of_the_size_of_the_training():
    save_splits(grey)
    new()
    clips = {"crop": [0, 0, 32, 32], "width": 32, "height": 32}
    change_params(paths.PARAMS, {"datasets": {"mine": {"clips": clips}}})
    run("train", earlier_phases=[], steps=2)
    main(["export", "mine", "model"])
    model, frames = vid2vid.load("model"), grey(1, 3)
    expected = list(model.translate([frame[:, :32] for frame in frames]))
    np.testing.assert_array_equal(list(model.translate(frames)), expected)


def test_an_incomplete_published_split_is_refused():
    save("train_blur/000", grey(0))
    save("train_sharp/000", colour(0))
    save("val_sharp/000", colour(1))
    with pytest.raises(SystemExit, match=r"the published split with val_sharp.* is incomplete"):
        new("--task pairs --quick --input train_blur --target train_sharp")
