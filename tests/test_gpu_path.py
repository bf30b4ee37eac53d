"""Checks on any machine that the code for GPUs can run there: see gpu_path.py.

Without `fake_gpu`, only a GPU would show these mistakes.
"""

import ast
import json
import os
import subprocess
import sys
from functools import cache
from importlib.metadata import packages_distributions
from typing import Any
from unittest import mock

import pytest

from pipeline.engine.stages import STAGES
from pipeline.params.file import load
from pipeline.preprocessing import backends
from pipeline.runtime import fingerprint, source_code
from pipeline.training.devices import Devices
from pipeline.training.memory_probe import MemoryProbe
from tests import missing_packages
from tests.conftest import REPOSITORY
from tests.gpu_cases import CASES, NOT_COVERED

COMPUTING_SECONDS = 5400 if os.nice(0) else 1500  # at a low priority, these tests wait for all others
pytestmark = pytest.mark.timeout(COMPUTING_SECONDS)

LARGEST = 24
"""Gigabytes, as in docs/speed-and-cost.md. CUDA and cuDNN need 10 to 20 % more."""
PERIODIC_WORK = ("test loss", "AUCs", "preview", "validation", "save")
WITH_VALUES = ("stages", "resumed", "custom", "readers", "mistakes")
TUNED = ("replayed", "checked", "spoiled", "rows", "frames", "recompiled", "compiled")
LARGE = {
    "large cityscapes segmentation_model segmentation optical_flow synthesize evaluate": 10,
    "large cityscapes train:-1 train_image_generator:-1": 20,
    "large dance train:1 pose synthesize": 7.2,
}
"""The most gigabytes that each needs, as on that page. All parts would take six minutes."""
EDGES, PHOTOGRAPHS = "recipe edges train:1 train:3 synthesize evaluate probe:1", "recipe person --reference"
AUTO = "large cityscapes probe:2 probe:7 probe:12"
REFINED = (
    "recipe street train:1 train:3 synthesize",
    "recipe edges --reference train:1 train:3 synthesize",
    "recipe face train:1 train:3 synthesize",
    "recipe person train:1 train:3 pose synthesize",
    "large cityscapes-fast segmentation_model segmentation train:2 train:4 synthesize",
)
PROCESSES = (WITH_VALUES, TUNED, ("limits", "small", EDGES, PHOTOGRAPHS, *REFINED), (*LARGE, AUTO))
"""Checks share a process, because its imports take ten seconds. See also GROUPS in parts.py."""


@cache
def run_checks(checks: tuple[str, ...]) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "tests.gpu_path", *" + ".join(checks).split()]
    return subprocess.run(command, cwd=REPOSITORY, text=True, capture_output=True, timeout=COMPUTING_SECONDS)


def results(check: str) -> list[dict[str, Any]]:
    checks = next(checks for checks in PROCESSES if check in checks)
    done = run_checks(checks)
    assert done.returncode == 0, done.stderr  # an operation got tensors of two devices
    return [json.loads(line) for line in done.stdout.split("\n\n")[checks.index(check)].splitlines()]


def test_each_stage_and_backend_that_takes_a_device_has_a_case_or_a_reason():
    needed = {name for name, stage in STAGES.items() if stage.uses_device}
    for file in backends.FOLDER.glob("*/[!_]*.py"):
        if any(isinstance(node, ast.arg) and node.arg == "device" for node in ast.walk(ast.parse(file.read_text()))):
            needed.add(file.stem)
    covered = {
        name
        for case in CASES.values()
        for stage in case.stages
        for name in (stage, case.settings.get(stage, {}).get("backend"))
    }
    covered |= {one["backend"] for case in CASES.values() for one in case.settings.get("extra_maps", {}).values()}
    assert needed - covered == set(NOT_COVERED), "add an entry to CASES or NOT_COVERED in tests/gpu_cases.py"


def test_gpu_check_asks_for_the_packages_that_the_stages_import():
    imported = set()
    roots = ["pipeline.engine.trial.command", "pipeline.project.create", *(stage.module for stage in STAGES.values())]
    for module in fingerprint.reached_modules(*roots):
        for node in source_code.syntax_tree(module).body:
            if isinstance(node, ast.Import | ast.ImportFrom):
                imported.add(getattr(node, "module", node.names[0].name).partition(".")[0])
    asked, packages_of = set(map(missing_packages.normalize, missing_packages.needed())), packages_distributions()
    for name in imported - {*sys.stdlib_module_names, "pipeline", "models", "dask", "distributed"}:  # Dask is optional
        assert asked & set(map(missing_packages.normalize, packages_of.get(name, [name]))), name
    without_packages = subprocess.run([sys.executable, "-S", missing_packages.__file__], capture_output=True, text=True)
    assert without_packages.returncode == 1
    assert {"psutil", "transformers"} <= set(without_packages.stderr.split())


@pytest.mark.slow
def test_custom_generators_are_checked_on_the_gpu():
    checked = results("custom")
    assert len(checked) == 2
    assert [line for one in checked for line in one["lines"] if "warning" in line] == []
    assert all(one["operations"] and "loads on random maps of 208x120" in "".join(one["lines"]) for one in checked)


@pytest.mark.slow
def test_stages_and_commands_compute_on_the_gpu():
    found = results("stages")
    assert len(found) == sum(len(case.stages) + len(case.commands) for case in CASES.values())
    assert [one["what"] for one in found if not one["operations"]] == []


@pytest.mark.slow
def test_a_training_that_has_begun_on_a_cpu_goes_on():
    (found,) = results("resumed")
    assert found["operations"] and "continues after step 8 of 22" in found["printed"]
    assert "not equal, bit for bit" in found["printed"]


@pytest.mark.slow
def test_stop_at_takes_a_checkpoint_without_training():
    (found,) = results("resumed")
    checkpoint, result = found["weights"]
    assert found["steps"] == [5, 0] and result == checkpoint


@pytest.mark.slow
def test_only_a_slow_reader_gives_a_warning():
    slow, fast = results("readers")
    assert (slow["warnings"], fast["warnings"]) == (1, 0)
    assert slow["data_wait_share"] > 0.2 > fast["data_wait_share"] and fast["seconds_per_step"] > 0


@pytest.mark.slow
def test_tuned_trainings_of_each_recipe_equal_plain_ones_also_across_a_resume():
    found = results("replayed")
    assert {"edges", "street", "face", "person", "cityscapes-fast", "pix2pixHD"} <= {one["what"] for one in found}
    assert {one["what"]: one["differences"] for one in found if one["differences"]} == {}


@pytest.mark.slow
def test_tuned_steps_are_replayed_from_the_second_of_their_kind_with_few_other_operations():
    """A phase that is tuned has 500 steps or more. So with these few kinds, over 98 % of its steps are replayed."""
    for one in results("replayed"):
        for phase in one["phases"]:
            assert sum(not step.get("replays") for step in phase) <= 7, one["what"]
            assert all(step.get("replays") for step in phase[10:]), one["what"]
        ordinary = [step for phase in one["phases"] for step in phase if step.get("replays") and step["is_ordinary"]]
        assert max(step["operations"] for step in ordinary) <= 100, one["what"]


@pytest.mark.slow
def test_tuned_steps_with_a_fault_fail_their_check_in_bfloat16():
    generator, refiner = results("checked")
    del refiner["faults"]["stale carried frames"]  # its sequences have one window
    for remark in (*generator["faults"].values(), *refiner["faults"].values()):
        assert remark.startswith("the results differ with CUDA graphs"), (generator, refiner)


@pytest.mark.slow
def test_tuned_steps_with_noisy_gradients_pass_their_check_for_ten_seeds():
    for one in results("checked"):
        assert [remark.endswith("times as fast with CUDA graphs") for remark in one["correct"]] == [True] * 10, one


@pytest.mark.slow
def test_tuned_steps_that_fail_are_applied_once():
    repeated, *resumed, frozen = results("spoiled")
    assert any(name.startswith("/parts/generator/") for name in frozen["differences"])
    assert [one["differences"] for one in (repeated, *resumed)] == [[]] * 3
    assert "step 3 has failed with CUDA graphs (CUDA error), so this phase continues with" in repeated["printed"]
    assert all("(CUDA error), so training resumes from its last save" in one["printed"] for one in resumed)


@pytest.mark.slow
def test_tuned_rows_of_gpu_check_use_checkpointing_where_a_phase_does_not_fit():
    row, inference, command = results("rows")
    assert inference["tuned"].endswith(" ms a frame") and command["remarks"].endswith("% of that rate")
    assert row["what"] == "fast, phase 1" and row["plain"].endswith(" ms a frame")
    assert row["remarks"].startswith("with checkpointing; it is ") and row["remarks"].endswith("with CUDA graphs")


@pytest.mark.slow
def test_tuned_frames_equal_plain_ones_after_a_cut_a_new_reference_and_a_resume():
    found = results("frames")
    assert [one["what"] for one in found] == ["warping", "reference", "stream", "command"]
    assert all(one["are_equal"] and one["replays"] >= 8 and one["captures"] == 1 for one in found), found


@pytest.mark.slow
def test_tuned_videos_stay_compiled_or_not_when_another_process_resumes_them():
    assert [one["compiled"] for one in results("recompiled")] == [[True] * 3, [False] * 3]


@pytest.mark.slow
def test_tuned_files_wait_for_a_frame_only_after_the_next_one_is_launched():
    """The last frame of a segment or shot has no next one. There are three segments, and a cut."""
    warping, *_ = results("frames")
    assert warping["launched_meanwhile"] == [1, 1, 1, 0, 1, 0, 1, 0, 1, 1, 1, 0]


@pytest.mark.slow
def test_tuned_frames_pass_their_check_and_stay_on_the_gpu():
    warping, reference, stream, _ = results("frames")
    assert warping["remarks"] == reference["remarks"] == ["it is no faster with CUDA graphs"]
    assert stream["devices"] == ["cuda:0"] and stream["downloads"] == 3  # the later frames of its image generator


@pytest.mark.slow
def test_tuned_steps_are_compiled_once_and_whole_and_give_the_plain_results():
    for one in results("compiled"):
        later = one["graphs"][len(one["graphs"]) // 3 :]  # after the first round
        assert one["graphs"][0] > 10 and not any(later) and one["breaks"] == []
        assert max(one["errors"].values()) < 0.01


@pytest.mark.slow
def test_the_gpu_with_values_refuses_what_cuda_refuses():
    (found,) = results("mistakes")
    assert found["accepted"] == []


@pytest.mark.slow
def test_on_shapes_each_limit_of_cuda_is_noticed():
    problems = {one["what"]: one["problems"] for one in results("limits")}
    assert problems.pop("no mistake") == []
    assert len(problems) == 6
    for word, (problem,) in problems.items():
        assert word in problem.rpartition(": ")[2]


@pytest.mark.slow
def test_on_shapes_no_small_step_waits_for_the_gpu_or_breaks_a_limit():
    found = results("small")
    assert found and [one for one in found if one["waits"] or one["problems"]] == []


@pytest.mark.slow
def test_on_shapes_the_recipe_for_1080p_fits_into_12_gigabytes():
    *found, _probe = results(EDGES)
    assert [one["what"] for one in found] == [
        f"edges: {part}" for part in ("synthesize", "evaluate", "train 1", "train 3")
    ]
    assert [one for one in found if one["waits"] or one["problems"] or 1.2 * one["gigabytes"] > 12] == []


@pytest.mark.slow
def test_on_shapes_the_memory_probe_needs_as_much_as_the_loop():
    *found, probe = results(EDGES)
    assert probe["problems"] == []
    assert probe["gigabytes"] == pytest.approx(max(one["gigabytes"] for one in found), rel=0.1)


@pytest.mark.slow
def test_on_shapes_a_model_of_photographs_fits_into_12_gigabytes():
    found = results(PHOTOGRAPHS)
    assert [one["what"] for one in found] == [
        f"person --reference: {part}" for part in ("pose", "synthesize", "evaluate", "train 0")
    ]
    assert [one for one in found if one["waits"] or one["problems"] or 1.2 * one["gigabytes"] > 12] == []


@pytest.mark.slow
@pytest.mark.parametrize("check", REFINED)
def test_on_shapes_the_papers_tasks_with_a_refiner_fit_into_12_gigabytes(check):
    found = results(check)
    on_sequences = {"train 1", "train 3"} if check.startswith("recipe") else {"train 2", "train 4"}
    assert {*on_sequences, "synthesize"} <= {one["what"].partition(": ")[2] for one in found}
    assert [one for one in found if one["waits"] or one["problems"] or 1.2 * one["gigabytes"] > 12] == []


@pytest.mark.slow
@pytest.mark.parametrize(("check", "largest"), LARGE.items())
def test_on_shapes_the_networks_of_the_paper_fit_a_gpu_at_their_true_sizes(check, largest):
    found = results(check)
    assert len(found) >= len(check.split()[2:])
    assert [one for one in found if one["waits"] or one["problems"]] == []
    assert all(one["ran"] == sorted(PERIODIC_WORK) for one in found if "cityscapes: train" in one["what"])
    assert max(one["gigabytes"] for one in found) == pytest.approx(largest, abs=0.6)
    workers = load(REPOSITORY / "params.yaml").machine.workers_per_gpu
    for one in found:
        stage = one["what"].split()[1]
        assert one["gigabytes"] * (workers if STAGES[stage].clip_by_clip else 1) < LARGEST, one


@pytest.mark.slow
@pytest.mark.parametrize(("card", "expected"), [(24, []), (40, [2]), (80, [2, 7])])
def test_on_shapes_the_networks_of_the_paper_do_without_checkpointing_where_the_card_has_room(card, expected):
    """The card has this many gigabytes. The last phase of each resolution needs 29, 31 and 63 without checkpointing."""
    gigabytes = {int(one["what"].split()[-1]): one["gigabytes"] for one in results(AUTO)}
    assert gigabytes == pytest.approx({2: 29, 7: 31, 12: 63}, abs=0.6)
    probe = MemoryProbe(lambda _, phase, _limit: gigabytes.get(phase, card) / card, Devices("cpu"))
    with mock.patch("gc.collect"):
        p = load(REPOSITORY / "params.yaml").example("cityscapes").train
        assert probe.phases_without_checkpointing(p) == expected
