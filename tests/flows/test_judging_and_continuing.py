"""`compare --on` scores models on datasets that have not trained them, and `run --fine-tune` continues them."""

import json
import re
import shutil
from pathlib import Path
from unittest import mock

import cv2
import numpy as np
import pandas as pd
import pytest

import vid2vid
from flows import environment
from pipeline import paths, sample_world
from pipeline.__main__ import main
from pipeline.engine.workers import worker
from pipeline.evaluation.report.gate import WORSE
from pipeline.io import arrays, video
from pipeline.params.file import load
from pipeline.project import create
from pipeline.vision import visualize
from tests.conftest import IN_PROCESS, change_params
from tests.support.experiments import printed
from tests.support.teams import TINY, sh

pytestmark = pytest.mark.slow

COMMIT = "git add . && git -c user.name=a -c user.email=a@example.org commit -qm results"


def street(seed, width=64, height=32, num_frames=20):
    return [*sample_world.render(city=2, seed=seed, num_frames=num_frames, width=width, height=height)]


def save_video(file, seed, num_frames=20):
    Path(file).parent.mkdir(parents=True, exist_ok=True)
    video.write_mp4(Path(file), [frame.rgb for frame in street(seed, num_frames=num_frames)], "10/1", 10)


@pytest.fixture(scope="module")
def prepared(tmp_path_factory):
    """The model m, and a test-only dataset with one of its training videos and one new video."""
    folder = tmp_path_factory.mktemp("project")
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        patch.setenv(environment.API_URL, "")
        patch.setenv("V2V_STORE", str(folder / ".store"))
        create.create_if_missing()
        save_video("raw/seen.mp4", 1)
        save_video("held/new.mp4", 2)
        shutil.copy("raw/seen.mp4", "held/renamed.mp4")
        main(["new", "raw", "--task", "edges", "--quick", "--resolution", "low", "--name", "m"])
        change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"m": TINY}})
        main(["new", "held", "--like", "m", "--name", "bench", "--test-only"])
        for command in ("run m --stage evaluate", "run bench", "export m copy"):
            main(command.split())
        sh(folder, COMMIT)
    return folder


@pytest.fixture(autouse=True)
def project(prepared, tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(prepared, tmp_path / "project", symlinks=True))
    monkeypatch.setenv(environment.API_URL, "")


def clip_scores(dataset):
    return pd.read_csv(f"reports/{dataset}.compare/clip_scores.csv", index_col="method")


def test_all_forms_of_a_model_get_the_scores_of_its_report_and_are_cached(capsys):
    """HEAD has the same files as m, so they share their video."""
    command = "compare m HEAD folder=copy --on m --fail-if-worse psnr:0"
    with mock.patch.object(worker, "compute", wraps=worker.compute) as compute:
        assert "Passed: m is as good as HEAD" in printed(capsys, command)
        assert [call.args[0].stage.name for call in compute.call_args_list].count("synthesize") == 2
        compute.reset_mock()
        printed(capsys, command)
        assert not compute.called
    (row,) = (
        row
        for row in json.loads(Path("data/m/evaluate/metrics.json").read_text())["clips"]
        if row["method"] == "vid2vid"
    )
    scores = clip_scores("m").drop(columns="group").assign(method="vid2vid").to_dict("index")
    assert scores["m"] == scores["HEAD"] == row
    for key in ("resnet_distance", "psnr"):  # an export rounds the weights to float16
        assert scores["folder"][key] == pytest.approx(row[key], rel=0.002)


def test_clips_that_any_model_has_learned_are_left_out_for_all(capsys):
    shutil.copytree("copy", "anonymous", ignore=shutil.ignore_patterns("made_by.json"))
    text = printed(capsys, "compare anonymous copy --on bench --baselines")
    assert "renamed_000000 (is from a training file of copy)" in text and "anonymous has no complete record" in text
    scores = clip_scores("bench")
    assert set(scores.index) == {"anonymous (footage unknown)", "copy", "copy first frame"}
    assert set(scores["clip"]) == {"new_000000"}
    change_params(paths.PARAMS, {"datasets": {"bench": {"dataset": {"exclude": ["new_000000"]}}}})
    main(["run", "bench", "--stage", "dataset"])
    with pytest.raises(SystemExit, match="copy has trained on all test clips of bench"):
        main(["compare", "anonymous", "copy", "--on", "bench"])


def test_a_fetched_dataset_scores_and_exports_outside_of_a_project(capsys, tmp_path, monkeypatch):
    change_params(paths.PARAMS, {"datasets": {"bench": {"edges": {"options": {"low": 50}}}}})
    main(["run", "bench"])
    sh(Path.cwd(), "dvc remote add -qd lab ../remote", COMMIT, "dvc push -q --with-deps dataset@bench")
    (tmp_path / "elsewhere").mkdir()
    monkeypatch.chdir(tmp_path / "elsewhere")
    main(["get-dataset", "../project", "bench", "--remote", "../remote"])
    main(["export-dataset", "bench", "files", "--optical-flow"])
    stored = arrays.reading(Path("data/bench/optical_flow/new_000000/optical_flow.zip"))
    content = Path("files/optical_flow/new_000000/000003.flo").read_bytes()  # as Middlebury's README describes it
    height, width = stored["confidence_1"].shape[1:]
    assert content[:4] == b"PIEH" and np.frombuffer(content[4:12], "<i4").tolist() == [width, height]
    assert np.array_equal(np.frombuffer(content[12:], "<f4"), stored["optical_flow_1"][3].ravel())
    confidence = cv2.imread("files/optical_flow_confidence/new_000000/000003.png", cv2.IMREAD_UNCHANGED)
    assert np.array_equal(confidence, stored["confidence_1"][3])

    for file in Path("files/test_B").glob("*/*.png"):
        visualize.save(Path("results", *file.parts[2:]), cv2.imread(str(file))[..., ::-1] ^ 8)
    with pytest.raises(SystemExit) as ended:
        printed(capsys, "compare mine=../project/copy noisy=results --on bench --fail-if-worse")
    text = " ".join(capsys.readouterr().out.split())
    assert "that differ in edges.options" in text and "mine (other maps)" in clip_scores("bench").index
    assert ended.value.code == WORSE and "Failed: mine is worse than noisy by" in text


def test_other_classes_and_sizes_are_converted_as_in_python(capsys):
    frames = street(3, 384, 192)
    for t, frame in enumerate(frames):
        visualize.save(Path(f"labelled/test/images/a/{t}.png"), frame.rgb)
        visualize.save(
            Path(f"labelled/test/labels/a/{t}.png"),
            np.select([frame.label == 0, frame.label == 10], [1, 2]).astype(np.uint8),
        )
    Path("labelled/class_names.txt").write_text("gantry\nstreet\nsky\n")
    printed(capsys, "new labelled --task street --name own --test-only --resolution source --no-edges")
    change_params(
        paths.PARAMS, {"datasets": {"own": {"evaluate": {"metrics": [], "pairs": 1}, "instances": {"backend": None}}}}
    )
    main(["run", "own", "--stage", "dataset"])
    with pytest.raises(SystemExit, match=r"m needs edges, but own has labels .* set its edges.backend"):
        main(["compare", "m", "--on", "own"])
    assert "generates frames of 256x128, as in its training" in printed(capsys, "compare pretrained/street --on own")
    (clip,) = Path("data/own/segmentation").glob("*/")
    labels = arrays.reading(clip / "segmentation.zip")["label"][:]
    expected = np.stack([*vid2vid.load("pretrained/street").generate(labels, palette={0: None, 1: "road", 2: "sky"})])
    real = arrays.reading(Path("data/own/clips", clip.name, "frames.zip"))["rgb"][:]
    psnr = -10 * np.log10(np.mean((real / 255 - expected / 255) ** 2))
    assert clip_scores("own")["psnr"].item() == pytest.approx(psnr, abs=1e-3)


@pytest.mark.parametrize(
    ("command", "problem"),
    [
        ("m copy", "copy is a model without scores: .* --on"),
        ("m bench", "bench has only test clips: name it with --on"),
        ("bench --on m", "bench has only test clips, and no model"),
        ("mm --on bench", "mm is no dataset, revision or folder of a model; did you mean m"),
        ("m --on bench --fail-if-worse", "name two or more"),
        ("m --on bench --segmenter m", "bench has no labels"),
    ],
)
def test_a_wrong_comparison_is_refused(command, problem):
    with pytest.raises(SystemExit, match=problem):
        main(["compare", *command.split()])
    assert not list(paths.REPORTS.glob("*.compare"))


def settings():
    return load(paths.PARAMS).entry("m").train


def test_a_model_is_continued_twice_and_remembers_what_its_ancestors_have_learned(capsys):
    fine_tune = "run m --stage train --fine-tune"
    change_params(paths.PARAMS, {"datasets": {"m": {"clips": {"max_left_out": 0.5}}}})
    before = paths.PARAMS.read_bytes()
    save_video("raw/second.mp4", 3, num_frames=2)
    assert "is up to date" in printed(capsys, fine_tune) and paths.PARAMS.read_bytes() == before
    save_video("raw/second.mp4", 3)
    assert "For 1 new video, train@m starts again from random weights" in printed(capsys, "run m --dry")
    assert "trained from step 1 of 1" in printed(capsys, f"{fine_tune} --dry") and paths.PARAMS.read_bytes() == before
    assert "Its present model is kept in data/m.starts/" in printed(capsys, fine_tune)
    first = settings()
    assert first.step_share == 0.25 and first.for_comparison().step_share == 1
    assert "is up to date" in printed(capsys, fine_tune) and settings() == first

    Path("raw/seen.mp4").unlink()
    save_video("raw/third.mp4", 4)
    printed(capsys, fine_tune)
    second = settings()
    assert second.step_share == 0.25 and "for a full training: 1\n" in paths.PARAMS.read_text()
    assert {file.stem for file in paths.starts("m").glob("[!.]*")} == {Path(second.initial_weights).name}
    main(["export", "m", "continued"])
    card = Path("continued/README.md").read_text()
    assert re.search(f"ancestors . {second.initial_weights} .1 steps on 20 frames., {first.initial_weights}", card)
    text = printed(capsys, "compare continued --on bench")
    assert "renamed_000000 (is from a training file of an ancestor of continued)" in text
    main(["new", "held", "--like", "m", "--name", "other"])
    assert load(paths.PARAMS).entry("other").train == load(paths.PARAMS).entry("bench").train


def test_a_start_that_was_exported_by_hand_needs_dvc_add(capsys):
    change_params(paths.PARAMS, {"datasets": {"m": {"train": {"initial_weights": "copy"}}}})
    assert "a clone cannot train m: run `dvc add copy`" in printed(capsys, "run m --dry")
    sh(Path.cwd(), "dvc add -q copy", "rm -r copy")
    with pytest.raises(SystemExit, match=r"run `dvc pull copy\.dvc`"):
        main(["run", "m", "--dry"])


@pytest.mark.parametrize(
    ("command", "changes", "problem"),
    [
        ("bench", {}, "bench has only test clips"),
        ("m --stage dataset", {}, "train is not part of this run"),
        ("m --no-training", {}, "does not work with --no-training"),
        ("m", {"generator": {"width": 8}}, "does not fit train.generator"),
    ],
)
def test_a_refused_fine_tuning_changes_nothing(command, changes, problem):
    change_params(paths.PARAMS, {"datasets": {"m": {"train": changes}}} if changes else {})
    before = paths.PARAMS.read_bytes()
    with pytest.raises(SystemExit, match=problem):
        main(["run", *command.split(), "--fine-tune"])
    assert paths.PARAMS.read_bytes() == before and not list(paths.DATA.glob("*.starts/*"))


@pytest.mark.parametrize("road_frames", [20, 30])
def test_only_videos_of_equal_length_may_be_maps_of_each_other(road_frames, capsys):
    for seed, name in enumerate(["train/w1_town", "train/w1_road", "test/t_town", "test/t_road"]):
        save_video(f"weeks/{name}.mp4", seed, road_frames if "road" in name else 20)
    text = printed(capsys, "new weeks --task edges --quick --resolution low --name weeks")
    assert ("have the same names" in text) == (road_frames == 20)


def test_a_refused_entry_leaves_no_table():
    for seed, split in enumerate(("train", "test")):
        for t, frame in enumerate(street(seed, 128, 64)):
            visualize.save(Path(f"dense/images/{split}/a/{t}.png"), frame.rgb)
            visualize.save(Path(f"dense/labels/{split}/a/{t}.png"), 1 + np.tri(64, 128, dtype=np.uint8))
    with pytest.raises(SystemExit, match="compare --segmenter"):
        main(["new", "dense", "--task", "street", "--name", "dense", "--weights-from", "m"])
    assert not list(paths.DATA.glob("dense.*"))
