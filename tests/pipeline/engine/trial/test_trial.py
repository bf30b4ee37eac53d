"""`vid2vid run --trial`"""

import os
import shutil
import subprocess
import sys
from pathlib import Path
from unittest.mock import Mock

import numpy as np
import pytest
import torch

from models.i3d import i3d
from pipeline import paths, sample_world
from pipeline.engine import raw_scan, runner
from pipeline.engine.checks import disk_space
from pipeline.engine.trial import command
from pipeline.errors import InputError, NoUsableClips
from pipeline.io import video
from pipeline.io.store import Store
from pipeline.params import yaml_file
from pipeline.preprocessing.clips.sources.cityscapes import ANNOTATED, SNIPPET, TRAIN, VAL
from pipeline.project import new_dataset
from pipeline.runtime.progress import notice
from pipeline.training.trainer import Trainer
from tests.conftest import AT_START, IN_PROCESS, PARAMS_TEXT, REPOSITORY, change_params
from tests.support.streets import frame, label, write

TINY = {
    "generator": {"width": 4, "downsamplings": 1, "blocks": 1},
    "image_discriminator": {"width": 4, "scales": 1},
    "video_discriminator": {"width": 4, "scales": 1, "strides": [1]},
    "weights": {"perceptual": 0.0},
    "earlier_phases": [{"steps": 1000, "window_frames": 1, "sequence_frames": 1, "discriminators": False}],
    "steps": 100_000,
    "window_frames": 2,
    "sequence_frames": 4,
}
BROKEN = "def build():\n    def draw(rgb):\n        {}\n    return draw\n"


@pytest.fixture(autouse=True)
def few_timed_steps(monkeypatch):
    monkeypatch.setattr("pipeline.training.rehearsal.SHORTEST_TIMING", 0.0)


def add_video(frames, machine=IN_PROCESS, **sections):
    """Adds the dataset x: one video, whose last 8 frames are for testing."""
    video.write_mp4(Path("raw.mp4"), frames, "15/1", 18)
    source = {"kind": "videos", "path": "raw.mp4", "test_videos": [], "test_frames": 8, "scene_threshold": 3.0}
    paths.PARAMS.write_text(PARAMS_TEXT)
    new_dataset.add(
        "x",
        {
            "source": source | {"frames_per_second": None, "splits": None, "skip_fades": True},
            "clips": {"width": 48, "height": 24, "frames": 8},
            "segmentation": {"backend": None, "weights_from": "x"},
            "instances": {"backend": None},
            "edges": {"backend": "canny"},
            "train": TINY,
        },
    )
    change_params(paths.PARAMS, {"machine": machine, "datasets": {"x": sections}})


def street(num_frames):
    return [frame(t % 60) for t in range(num_frames)]


def contents(folder):
    return {path: path.is_file() and path.read_bytes() for path in folder.rglob("*")}


def results_of(findings):
    return {result.name: result for result in findings.results}


@pytest.mark.slow
def test_a_trial_decodes_only_its_sample_and_leaves_only_its_page(project, monkeypatch):
    add_video(street(400))
    before, decoded, decoded_at = contents(project), [], video.decoded_at

    def counted(path, rate, numbers, **options):
        decoded.extend(numbers)
        return decoded_at(path, rate, numbers, **options)

    monkeypatch.setattr(video, "decoded_at", counted)
    monkeypatch.setattr(video, "frames", lambda *arguments, **options: map(pytest.fail, ["all is decoded"]))
    findings = command.run("x", ["train"])
    assert findings.failures == [] and max(decoded) == 15
    assert list(paths.REPORTS.iterdir()) == [paths.trial_page("x")]
    shutil.rmtree(paths.REPORTS)
    assert contents(project) == before
    first, last, _ = results_of(findings)["train"].parts
    for part, steps in ((first, 1000), (last, 100_000)):  # test losses and previews add to the steps
        assert steps < part.total_seconds / part.cost.seconds < 10 * steps


@pytest.mark.slow
def test_the_disk_space_is_that_of_the_run(project):
    add_video(street(88))
    estimates = {name: result.estimate.disk for name, result in results_of(command.run("x", ["dataset"])).items()}
    raw_scan.scan("x")
    for stage in ("clips", "optical_flow", "edges"):
        runner.run(stage, "x")
        assert estimates[stage] == pytest.approx(disk_space.folder_bytes(paths.stage("x", stage)), rel=0.2)


@pytest.mark.slow
def test_a_broken_back_end_and_a_last_phase_that_is_too_large_are_found_at_once(project, monkeypatch):
    Path("mine.py").write_text(BROKEN.format("return 1 / 0"))
    phase = {**TINY["earlier_phases"][0], "batch_size": 1}
    add_video(street(24), edges={"backend": "mine.py"}, train={"earlier_phases": [phase], "batch_size": 3})
    step = Trainer.step

    def with_little_memory(trainer, step_input, *others):
        if len(step_input.batch.real) > 2 and step_input.carried:  # only late in a sequence
            raise torch.OutOfMemoryError("CUDA out of memory")
        return step(trainer, step_input, *others)

    monkeypatch.setattr(Trainer, "step", with_little_memory)
    findings = command.run("x", ["report"])
    edges, train = findings.failures
    assert "edges (mine.py) failed: mine.py, line 3: ZeroDivisionError" in edges and "datasets.x.edges.backend" in edges
    assert train.startswith("train failed: phase 2: out of memory") and train.endswith("datasets.x.train")
    results = results_of(findings)
    assert [part.name for part in results["train"].parts] == ["phase 1"]
    assert results["synthesize"].note == "not tried, because it needs train"
    assert "plan more than" in findings.summary() and findings.show() == 1
    assert "return 1 / 0" in (paths.trial_page("x") / "index.html").read_text()
    assert not paths.RUNS.exists()


@pytest.mark.slow
def test_a_map_that_fails_is_left_out_of_the_training(project):
    Path("mine.py").write_text(BROKEN.format("return 1 / 0"))
    add_video(street(24), edges={"backend": None}, extra_maps={"heat": {"backend": "mine.py", "mirror": True}})
    findings = command.run("x", ["train"])
    (failure,) = findings.failures
    assert "datasets.x.extra_maps.heat.backend" in failure and results_of(findings)["train"].estimate.total_seconds


@pytest.mark.slow
def test_a_video_that_begins_with_black_frames_gets_a_larger_sample(project, capsys):
    add_video([np.zeros_like(frame(0))] * 20 + street(100))
    assert command.run("x", ["dataset"]).failures == []
    assert "trying a larger one" in capsys.readouterr().err


@pytest.mark.slow
def test_a_sample_without_any_clip_does_not_condemn_the_run(project):
    add_video([frame(0)] * 400 + street(40), clips={"max_repeated": 0.2})  # the encoder refines the first frames
    (failure,) = command.run("x", ["clips"]).failures
    assert "every clip is left out" in failure and "the run may succeed" in failure


@pytest.mark.slow
@pytest.mark.parametrize(
    ("error", "is_retried"), [(NoUsableClips("nothing remains"), True), (InputError("clips are left out"), False)]
)
def test_the_type_of_an_error_decides_on_a_larger_sample(project, monkeypatch, capsys, error, is_retried):
    add_video(street(24))
    notice.cache_clear()
    monkeypatch.setattr("pipeline.preprocessing.dataset.dataset._select_frames", Mock(side_effect=error))
    (failure,) = command.run("x", ["dataset"]).failures
    assert ("trying a larger one" in capsys.readouterr().err) == ("the run may succeed" in failure) == is_retried


@pytest.mark.slow
def test_settings_for_the_whole_data_set_do_not_refuse_the_sample(project):
    validation = {"every": 50, "clips": 3, "frames": 4, "take": "best", "measure": "reconstruction"}
    add_video(street(88), dataset={"exclude": ["raw_000040"]}, train={"validation": validation})
    assert command.run("x", ["train"]).failures == []


def test_applications_are_refused(project):
    paths.PARAMS.write_text(PARAMS_TEXT)
    change_params(paths.PARAMS, {"datasets": {"smoke": {"clips": {"full_size": [128, 64]}}}})
    with pytest.raises(InputError, match="not for the application place.*check smoke --backends"):
        command.run("smoke", ["report"])


def trial_in_own_process(*arguments):
    """DVC and Prefect cannot be imported there."""
    code = "import sys; sys.modules.update(dvc=None, prefect=None); from pipeline.__main__ import main; main()"
    command = [sys.executable, "-c", code, "run", *arguments, "--trial"]
    return subprocess.run(
        command, text=True, capture_output=True, env={**os.environ, "PYTHONPATH": f"{REPOSITORY}:{AT_START}"}
    )


@pytest.mark.slow
def test_a_crash_ends_only_its_worker_and_two_devices_train_together(project):
    Path("mine.py").write_text(BROKEN.format("__import__('os').abort()"))
    add_video(street(24), {"devices": 2}, edges={"backend": "mine.py"}, train={"batch_size": 2})
    done = trial_in_own_process("x", "--stage", "train")
    assert done.returncode == 1, done.stderr
    (failure,) = (line for line in done.stdout.splitlines() if "failed: " in line)
    assert failure.startswith("edges (mine.py) failed: its worker process was killed")
    (last_phase,) = (line.split() for line in done.stdout.splitlines() if line.startswith("  phase 2"))
    assert last_phase[-3] == "2"  # the processes, before the memory and its unit
    assert not Store(paths.store()).temporary.exists()


@pytest.mark.slow
def test_narrow_cityscapes_passes_up_to_the_tables(project, monkeypatch):
    for number, part in enumerate((TRAIN, TRAIN, VAL)):
        name = f"city/city_{number:06d}_{{:06d}}"
        rendered = list(sample_world.render(city=2, seed=number, num_frames=SNIPPET, width=96, height=48))
        write(f"raw/{part}/{name}_leftImg8bit.png", lambda t, rendered=rendered: rendered[t].rgb, range(SNIPPET))
        write(f"raw/gtFine/{Path(part).name}/{name}_gtFine_labelIds.png", label, [ANNOTATED])
    paths.PARAMS.write_text(PARAMS_TEXT)
    new_dataset.run("x", project / "raw", "cityscapes")
    torch.save(i3d().state_dict(), "i3d.pth")
    phases = yaml_file.read(paths.PARAMS)["datasets"]["x"]["train"]["earlier_phases"]
    narrow = {
        "clips": {"width": 96, "height": 48},
        "segmentation_model": {
            "architecture": "deeplabv3_mobilenet_v3_large",
            "backbone_weights": None,
            "crop": [48, 48],
        },
        "instances": {"backend": "components", "options": {}, "min_pixels": 4},
        "optical_flow": {"backend": "opencv_dis", "options": {"preset": "fast"}},
        "train": {
            "earlier_phases": [next(phase for phase in phases if phase["scales"] == scales) for scales in (1, 2, 3)],
            "generator": {"width": 4, "blocks": 1, "fine_blocks": 1, "downsamplings": 1},
            "image_discriminator": {"width": 2, "layers": 1},
            "video_discriminator": {"width": 2, "layers": 1},
            "weights": {"perceptual": 0.0},
            "vgg_weights": None,
            "precision": "float32",
            "checkpointing": False,
        },
        "train_image_generator": {"generator": {"width": 4, "blocks": 1, "local_blocks": 1, "downsamplings": 1}},
        "evaluate": {"pairs": 1, "video_network": {"weights": "i3d.pth", "window_stride": 19}},
    }
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"x": narrow}})
    findings = command.run("x", ["segmentation_scores", "tables"])
    assert findings.failures == []
    parts = {name: len(result.parts) for name, result in results_of(findings).items() if result.parts}
    of_methods = {"vid2vid-0": 1, "pix2pix_hd-0": 6, "covst-0": 6}  # 4 phases, the checkpoint and the videos
    assert parts == {"segmentation_model": 1, "train": 5, "train_image_generator": 5, **of_methods}
    assert findings.results[-1].name == "tables" and findings.results[-1].estimate.cost


@pytest.mark.slow
def test_the_estimate_includes_the_periodic_work_and_the_base_frames(project, monkeypatch):
    """Each kind of periodic work seems to take 100 seconds."""
    refiner = {"coarse_side": 16, "width": 4, "crop": 16, "single_frame_steps": 10, "steps": 0, "max_base_clips": 3}
    add_video(street(48), train=TINY | {"refiner": refiner, "preview_every": 50, "checkpoints": {"every": 500}})
    monkeypatch.setattr("pipeline.training.timing.Stopwatch.seconds", lambda _: 100.0)
    parts = {part.name: part for part in results_of(command.run("x", ["train"]))["train"].parts}
    first = parts["phase 1"]
    assert first.total_seconds == pytest.approx(1000 * (first.cost.seconds + 100 / 20 + 100 / 50 + 100 / 500))
    assert parts["base frames"].total_seconds == pytest.approx(3 * parts["base frames"].cost.seconds)
