"""`vid2vid new --resolution` and `--gpus`, and the resolution of what the models generate."""

import json
from dataclasses import replace
from itertools import islice
from pathlib import Path

import cv2
import numpy as np
import pytest

import vid2vid
from pipeline import paths, sample_world
from pipeline.__main__ import main
from pipeline.errors import InputError
from pipeline.inference.onnx.run_model import Model
from pipeline.params.file import load
from pipeline.project import add_dataset, machine, resolution
from pipeline.project.recipes import BUDGETS
from pipeline.project.resolution import Resolution
from pipeline.tasks import TASKS
from tests.conftest import PARAMS_TEXT, REPOSITORY, change_params
from tests.support.pairs import colour, grey, new, run, save, save_splits

SHORT = {"single_frame_steps": 1, "steps": 2, "width": 8}
TINY = {"earlier_phases": [], "steps": 1, "window_frames": 2, "generator": {"width": 4, "blocks": 1}}
GENERATOR = f"--quick --generator {REPOSITORY}/examples/generators/recurrent_spade.py"


@pytest.fixture(autouse=True)
def settings(project):
    paths.PARAMS.write_text(PARAMS_TEXT)


def scaled(frames, width, height):
    return [cv2.resize(frame, (width, height), interpolation=cv2.INTER_AREA) for frame in frames]


def size_of_result(model, width, height):
    save("new", scaled(colour(2, 3), width, height))
    main(f"synthesize --model {model} --video raw/new --out out.mp4 --lossless {model}-{width}".split())
    return cv2.imread(str(next(Path(f"{model}-{width}").iterdir()))).shape[1::-1]


@pytest.mark.parametrize(
    ("wanted", "footage", "low", "expected"),
    [
        ("480p", (1280, 720), (208, 120), Resolution((854, 480), 120)),
        ("720p", (1080, 1920), (192, 336), Resolution((720, 1280), 180)),
        ("1080p", (853, 479), (680, 384), Resolution((853, 479), None)),
        ("source", (321, 181), (208, 120), Resolution((321, 181), 90)),
        ("low", (1280, 720), (208, 120), Resolution((208, 120), None)),
    ],
)
def test_the_shorter_side_is_chosen_and_never_upscaled(wanted, footage, low, expected):
    assert resolution.choose(wanted, footage, low) == expected


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ("--task portrait --resolution 720p", "only works with --task street, person, face, edges, depth or pairs"),
        ("--task person --resolution 720p --cut-out params.yaml", "a cut-out reuses real pixels, so choose one"),
        ("--task edges --resolution 1280x720", "write the shorter side in pixels, as in 720p, or source or low"),
        ("--task edges --resolution 720p --size 64x32", "--resolution does not work with --size"),
        ("--task edges --resolution 720p --clip-frames 5", "at least 10 frames"),
        ("--task edges --gpus 0", "it must be 1 to"),
        ("--task portrait --gpus 2", "--gpus only works with"),
    ],
)
def test_wrong_options_are_named(options, problem):
    with pytest.raises(SystemExit, match=problem):
        new(options)
    assert paths.PARAMS.read_text() == PARAMS_TEXT


@pytest.mark.slow
def test_the_test_split_stays_beside_the_options_for_clips(capsys):
    save("a.mp4", scaled(colour(0, 30), 384, 256) * 4)
    entry = new("--task edges --quick --resolution 192p --fps 5 --clip-frames 12")
    assert (entry.clips.width, entry.clips.height, entry.clips.frames) == (288, 192, 12)
    assert entry.source.frames_per_second == 5 and entry.source.test_frames >= 10 and not entry.clips.keep_rest
    printed = capsys.readouterr().out
    assert "a generator learns whole frames at 144x96" in printed and "  disk      about 0.2 GB" in printed


@pytest.mark.slow
@pytest.mark.parametrize(("present", "option"), [(0, "--gpus 8"), (8, "")])
def test_the_recipe_for_gpus_has_a_batch_for_all_in_every_phase(monkeypatch, present, option):
    monkeypatch.setattr(machine, "count_gpus", lambda: present)
    monkeypatch.setattr("pipeline.runtime.gpu_checks.half_precision", lambda: "bfloat16")
    save("a.mp4", scaled(colour(0), 960, 640))
    p = new(f"--task edges {option}").train
    assert (p.generator.width, p.precision, p.refiner.coarse_side) == (64, "bfloat16", 320)
    assert {phase.batch_size for phase in p.phases()} == {8}
    assert load(paths.PARAMS).machine.devices == (present or 1)


@pytest.mark.slow
def test_an_upscaling_model_returns_its_input_times_the_ratio_of_its_pairs(capsys):
    save_splits(lambda seed: scaled(colour(seed), 24, 16))
    refiner = new().train.refiner
    assert (refiner.coarse_side, refiner.input_scale) == (None, 2)
    assert "so it is the base frame" in capsys.readouterr().out
    run("report", refiner={**SHORT, "single_frame_steps": 1, "steps": 0, "learning_rate": 1e-9})
    scores = json.loads((paths.stage("mine", "evaluate") / "metrics.json").read_text())
    assert scores["vid2vid"]["psnr"] == pytest.approx(scores["unchanged_input"]["psnr"], abs=0.5)
    report = (paths.stage("mine", "report") / "index.html").read_text()
    assert "train.refiner.steps" in report and "vid2vid play" not in report
    main(["export", "mine", "model"])
    assert "vid2vid play" not in Path("model/README.md").read_text()
    (first, *_) = vid2vid.load("model").translate(small := scaled(colour(1), 37, 21))
    assert abs(first - cv2.resize(small[0], (74, 42), interpolation=cv2.INTER_CUBIC).astype(int)).max() <= 1
    assert size_of_result("mine", 21, 37) == (42, 74)
    main(["export", "mine", "onnx", "--onnx", "--no-page", "--size", "74x42"])
    assert (
        abs(Model("onnx")(cv2.resize(small[0], (74, 42), interpolation=cv2.INTER_CUBIC)) - first.astype(int)).max() <= 1
    )
    with pytest.raises(InputError, match="--resolution low"):
        run("tables")


@pytest.mark.slow
def test_inputs_of_16_bits_are_base_frames_with_their_whole_range():
    save_splits(colour)
    for file in Path("raw").glob("*_A/**/*.png"):
        cv2.imwrite(str(file), cv2.imread(str(file)).astype("uint16") * 257)
    entry = new()
    assert entry.train.refiner.coarse_side is None and entry.extra_maps["input_video"].range == [0, 65535]


@pytest.mark.slow
def test_grey_to_colour_needs_a_coarse_generator_and_keeps_the_size_of_any_input():
    save_splits(lambda seed: scaled(grey(seed), 288, 192), lambda seed: scaled(colour(seed), 288, 192))
    refiner = new().train.refiner
    assert (refiner.coarse_side, refiner.input_scale) == (96, 1)
    run("synthesize", **TINY, refiner=SHORT)
    assert size_of_result("mine", 101, 203) == (101, 203)


@pytest.mark.slow
def test_a_caption_is_beyond_the_residual_of_the_generator():
    def with_caption(seed):
        return [cv2.rectangle(rgb.copy(), (2, 2), (7, 4), (255, 255, 255), -1) for rgb in colour(seed)]

    save_splits(with_caption)
    assert new().train.refiner.coarse_side is None
    paths.PARAMS.write_text(PARAMS_TEXT)
    low = new("--task pairs --quick --resolution low").train
    assert not low.refiner and not low.generator.residual


@pytest.mark.slow
def test_an_edge_model_with_a_refiner_works_with_the_other_commands(capsys):
    save("a.mp4", scaled(colour(0, 30), 96, 64))
    new("--task edges --quick")
    train = {**TINY, "refiner": {**SHORT, "coarse_side": 32, "crop": 32}, "checkpoints": {"every": 1, "keep": 4}}
    tables = {"methods": ["vid2vid", "covst", "predicted_maps"]}
    change_params(paths.PARAMS, {"datasets": {"mine": {"tables": tables, "evaluate": {"pairs": 1}}}})
    run("report", **train)
    assert size_of_result("mine", 192, 160) == (76, 64)
    assert size_of_result("mine@1", 96, 64) == (96, 64)
    assert "Its refiner is not trained yet" in capsys.readouterr().err
    run("tables")
    assert "shorter side of about 32 pixels" in (paths.stage("mine", "tables") / "index.html").read_text()
    main(["export", "mine", "onnx", "--onnx"])
    edges = [cv2.Canny(frame, 100, 200) for frame in scaled(grey(1, 3), 96, 64)]
    for name, exported in {"mine": Model("onnx"), "mine@1": Model("onnx", for_page=True)}.items():
        assert abs(np.array([*map(exported, edges)], int) - [*vid2vid.load(name).generate(edges)]).mean() < 0.1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("videos", "options", "application", "coarse_side"),
    [
        (["a"], "street --quick", "place", None),
        (["a"], "street --quick --resolution 480p", None, 120),
        (["a"], "street --quick --resolution low", None, None),
        (["a"], "street --gpus 1", None, 320),
        (["train/a", "test/b"], "street --quick", None, 120),
        (["a"], "person --quick --resolution 480p", None, 120),
    ],
)
def test_streets_and_people_get_a_refiner_or_an_application(capsys, videos, options, application, coarse_side):
    for seed, name in enumerate(videos):
        save(f"{name}.mp4", scaled(colour(seed), 960, 640))
    entry = new(f"--task {options}")
    refiner = entry.train.refiner
    assert entry.application == application and (refiner and refiner.coarse_side) == coarse_side
    assert ("add --resolution 480p" in capsys.readouterr().out) == bool(application)
    if refiner:
        assert refiner.focus > 0
        assert entry.segmentation.max_side == (coarse_side if "street" in options else None)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "size"),
    [
        *((f"{task} --resolution 256p", (384, 256)) for task in ("street", "person", "edges", "depth")),
        ("face --resolution 256p", (256, 256)),
        ("pairs --input a.mp4 --target b.mp4 --resolution source", (480, 320)),
        ("pairs --input a.mp4 --target b.mp4", (192, 128)),
    ],
)
def test_a_custom_generator_trains_at_the_resolution_without_a_refiner(monkeypatch, capsys, options, size):
    monkeypatch.setattr(resolution, "face_crop_size", lambda *_: (320, 320))
    monkeypatch.setattr("pipeline.project.add_dataset.print_next_steps", lambda *_, **__: None)
    save("a.mp4", scaled(colour(0), 480, 320))
    if "pairs" in options:  # nearly equal frames, for which the built-in recipe trains only a refiner
        save("b.mp4", [rgb | 1 for rgb in scaled(colour(0), 480, 320)])
    entry = new(f"--task {options} {GENERATOR}")
    assert (entry.clips.width, entry.clips.height) == size
    assert entry.train.generator.file and not entry.train.refiner and not entry.application
    assert entry.segmentation.max_side == (128 if "street" in options else None)
    assert ("from your generator, without a refiner" in capsys.readouterr().out) == ("--resolution" in options)


@pytest.mark.slow
def test_large_frames_of_a_custom_generator_keep_to_the_limits_of_pixels(monkeypatch):
    budget = replace(BUDGETS["quick"], train_pixels=40 * 384 * 256, test_pixels=12 * 384 * 256)
    monkeypatch.setitem(BUDGETS, "quick", budget)
    save("a.mp4", scaled(colour(0, 30) + colour(0, 30)[::-1], 384, 256) * 5)
    clips = new(f"--task edges --resolution source {GENERATOR}").clips
    assert clips.max_test_frames == clips.frames < clips.stride  # a test clip is never shorter than a training clip


@pytest.mark.slow
@pytest.mark.parametrize(("size", "sides"), [((1024, 960), [480]), ((256, 240), range(220, 300))])
def test_a_face_gets_480p_but_at_most_the_size_of_its_crop(shared_data, size, sides):
    """The video is a face's crop. A border makes the frames larger than that."""
    frames = scaled(islice(vid2vid.read_video(shared_data / "clips/face/face_talk_512x480.mp4"), 20), *size)
    save("a.mp4", [cv2.copyMakeBorder(rgb, 80, 80, 80, 80, cv2.BORDER_REPLICATE) for rgb in frames])
    entry = new("--task face --quick")
    assert entry.clips.width == entry.clips.height and entry.clips.width in sides and entry.train.refiner


@pytest.mark.slow
def test_a_labelled_street_is_generated_and_exported_at_its_resolution():
    frames = list(sample_world.render(city=2, seed=1, num_frames=20, width=322, height=161))
    save("images/a", [frame.rgb for frame in frames])
    save("labels/a", [frame.label for frame in frames])
    new("--task street --quick --resolution source --palette sample_street")
    labeller = {"architecture": "efficientnet_lite0", "steps": 2}
    change_params(paths.PARAMS, {"datasets": {"mine": {"segmentation_model": labeller, "evaluate": {"pairs": 1}}}})
    run("report", **TINY, refiner=SHORT)
    report = (paths.stage("mine", "report") / "index.html").read_text()
    assert "also sees the edges of the real frames" in report and "DINO Fréchet" in report
    main(["export", "mine", "shared"])
    assert not Path("shared/references.npz").exists() and "still" not in np.load("shared/example.npz")
    assert size_of_result("shared", 644, 322) == (322, 161)


@pytest.mark.slow
@pytest.mark.parametrize(("size", "is_advised"), [((96, 64), False), ((960, 640), True)])
def test_480p_is_advised_only_if_the_footage_is_larger_than_the_clips(capsys, size, is_advised):
    save("a.mp4", scaled(colour(0), *size))
    new("--task edges --quick --resolution low")
    capsys.readouterr()
    add_dataset._print_other_resolution("mine", Path("raw"), TASKS["street"])
    assert ("add --resolution 480p" in capsys.readouterr().out) == is_advised
