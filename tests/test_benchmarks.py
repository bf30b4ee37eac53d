"""Runs each benchmark at a tiny size."""

import re
import sys
from contextlib import chdir, redirect_stdout
from io import StringIO
from pathlib import Path
from types import ModuleType
from unittest import mock

import pytest

import vid2vid
from benchmarks import (
    conversion,
    damaged_videos,
    frame_loop,
    fresh_streets,
    networks,
    onnx_export,
    resolution,
    street_2k,
    synthesis,
    training_step,
)
from pipeline import params, paths
from pipeline.__main__ import main
from pipeline.io import video
from pipeline.params.metrics import REAL
from tests.conftest import IN_PROCESS, REPOSITORY, change_params
from tests.support.quick_bfloat16 import quick_bfloat16
from tests.support.torch_settings import torch_settings  # noqa: F401
from tests.support.untrained import save_untrained
from tests.support.video_frames import pan

NEED_A_GPU = {"gpu_check", "nvidia_step"}


def printed(benchmark: ModuleType, *arguments: object) -> str:
    command = [benchmark.__name__, *map(str, arguments)]
    with chdir(REPOSITORY), mock.patch.object(sys, "argv", command), redirect_stdout(StringIO()) as output:
        benchmark.main()
    return output.getvalue()


def printed_rows(benchmark: ModuleType, *arguments: object) -> list[dict[str, str]]:
    lines = [line for line in printed(benchmark, *arguments).splitlines() if line.startswith("|")]
    header, _rule, *rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in lines]
    return [dict(zip(header, row, strict=True)) for row in rows]


def write_pan(path: Path, num_frames: int, **options: int) -> Path:
    path.parent.mkdir(exist_ok=True)
    video.write_mp4(path, pan(num_frames, **options), "25/1", 18)
    return path


def test_each_benchmark_is_run_in_this_file() -> None:
    files = (REPOSITORY / "benchmarks").rglob("*.py")
    commands = {file.stem for file in files if re.search(r"^(def main\(|if __name__)", file.read_text(), re.MULTILINE)}
    tested = re.findall(r"printed(?:_rows)?\((\w+)", Path(__file__).read_text())
    assert commands.difference(tested) == NEED_A_GPU, "run each new benchmark in a test, or delete it"


@pytest.mark.slow
def test_each_kind_of_training_step_is_timed() -> None:
    with quick_bfloat16():
        assert len(printed_rows(training_step, "--size", "32x32", "--rounds", 1, "--bfloat16")) == 6


@pytest.mark.slow
def test_the_conversion_is_timed_for_streams_and_files() -> None:
    rows = printed_rows(conversion, "--size", "1400x700", "--frames", 2)
    assert len(rows) == 6 and all(float(row["CPU ms a frame"]) > 0 for row in rows)


@pytest.mark.slow
def test_synthesis_is_compared_with_the_duration_of_the_video() -> None:
    (row,) = printed_rows(synthesis, "--frames", 2, "--rounds", 1)
    assert row["duration of the video"] == "0.1 s"


@pytest.mark.slow
def test_the_frame_loop_is_compared_for_each_interface(tmp_path) -> None:
    rows = printed_rows(frame_loop, write_pan(tmp_path / "pan.mp4", 3), "--frames", 3, "--size", "48x32", "--rounds", 1)
    assert [row["interface"] for row in rows] == ["the command", "Python", "the stage"]


@pytest.mark.slow
def test_the_included_model_is_much_better_than_the_mean_colour_of_each_class() -> None:
    model, colours, _ = printed_rows(fresh_streets, "pretrained/street", "--seeds", 1, "--frames", 12)
    assert float(model["distance"]) < 0.6 * float(colours["distance"])


@pytest.mark.slow
def test_the_model_with_a_refiner_is_better_than_the_mean_colour_of_each_class() -> None:
    with mock.patch.multiple(street_2k, WIDTH=256, HEIGHT=128, SEEDS=[1]):
        model, colours = printed_rows(street_2k, "--threads", 1)
    assert float(model["distance"]) < float(colours["distance"])


@pytest.mark.slow
def test_stronger_damage_lowers_the_psnr(tmp_path) -> None:
    rows = printed_rows(damaged_videos, write_pan(tmp_path / "pan.mp4", 2), "--width", 64)
    psnr = {row["video"]: float(row["psnr"]) for row in rows}
    assert [*psnr] == [*damaged_videos.DAMAGES, REAL]
    assert psnr["light noise"] == pytest.approx(30.1, abs=0.2)  # 20 log10(255 / 8)
    assert psnr["strong blur"] < psnr["light blur"]


@pytest.mark.slow
def test_a_correct_backend_passes_the_check_of_networks(tmp_path, monkeypatch) -> None:
    footage = write_pan(tmp_path / "pan.mp4", networks.FIRST_FRAME + 20)
    dis = params.OpticalFlow(backend="opencv_dis", options={"preset": "medium"})
    monkeypatch.setattr(networks.weights, "path_of", {"demo-person": footage}.get)
    with mock.patch.multiple(networks, networks=lambda _: [(str(tmp_path), dis)], HEIGHT=96):
        assert printed(networks, "--strict").startswith("passed")


@pytest.mark.slow
@pytest.mark.parametrize(("row", "method"), [("denoising", "nlmeans"), ("upscaling", "bicubic")])
def test_a_trained_model_is_compared_with_its_baseline(row, method, tmp_path, monkeypatch) -> None:
    run_command = resolution.command

    def with_few_steps(*arguments: str) -> None:
        if arguments[0] == "run":
            tiny = {"train": {"step_share": 0.001}, "evaluate": {"pairs": 1}}
            change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {row: tiny}})
        run_command(*arguments)

    monkeypatch.setenv("V2V_STORE", str(tmp_path / ".store"))
    for seed, shot in enumerate("ab"):
        write_pan(tmp_path / shot / "video.mp4", 12, seed=seed)
    with mock.patch.multiple(resolution, command=with_few_steps, TRAINING_SHOTS=["a"], TEST_SHOTS=["b"]):
        model, baseline = printed_rows(resolution, tmp_path, row, "--threads", 1)
    assert (model["method"], baseline["method"]) == ("vid2vid", method)
    assert float(baseline["PSNR"]) > 25 and float(model["PSNR"]) > 20  # noise of sigma 20 leaves 22.1 dB


@pytest.mark.slow
def test_onnx_export(tmp_path) -> None:
    kind = vid2vid.load(REPOSITORY / "pretrained/street").kind
    save_untrained(tmp_path / "model", kind, each_alone=True, scales=1)
    main(f"export {tmp_path}/model {tmp_path}/onnx --onnx --no-page --size 64x32".split())
    output = printed(onnx_export, tmp_path / "model", tmp_path / "onnx", "--frames", 3)
    assert re.search(r"\| ONNX \| \d+ \|.*differ by up to [01] levels", output, re.DOTALL)
