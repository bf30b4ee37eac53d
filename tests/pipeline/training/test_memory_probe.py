from functools import partial
from math import inf
from types import SimpleNamespace

import pytest
import torch
from torch.utils.checkpoint import checkpoint

from models import blocks
from models.baselines.covst import Covst
from models.video_generator import VideoGenerator
from pipeline import paths
from pipeline.context import TrainingContext
from pipeline.errors import InputError, is_out_of_memory
from pipeline.evaluation.baselines.methods import METHODS
from pipeline.training import blank_steps
from pipeline.training.devices import Devices
from pipeline.training.memory_probe import MemoryProbe, measure_on_gpu
from pipeline.training.schedule import Schedule
from pipeline.training.trainer import Trainer
from tests.fake_gpu import ALLOCATOR_LIMITS
from tests.support.tiny_trainings import IMAGE, PHASES, section, weights
from tests.support.training_ranks import double_precision


@pytest.fixture(autouse=True)
def card(monkeypatch):
    """Each phase seems to take half of a GPU's memory."""
    monkeypatch.setattr(torch.cuda, "reset_peak_memory_stats", lambda: None)
    monkeypatch.setattr(torch.cuda, "max_memory_allocated", lambda: 1)
    monkeypatch.setattr(torch.cuda, "get_device_properties", lambda _: SimpleNamespace(total_memory=2))
    for name, function in ALLOCATOR_LIMITS.items():
        monkeypatch.setattr(torch.cuda, name, function)
    monkeypatch.setattr("gc.collect", lambda: None)  # it takes long in the process of the tests


@pytest.mark.parametrize("from_nothing", [0.0, 1.0])
def test_blank_windows_have_the_form_of_real_ones(folder, from_nothing):
    p = section(**PHASES, start_from_nothing=from_nothing, batch_size=2)
    windows = folder.windows(p)
    for number in range(1, windows.schedule.steps + 1):
        real = windows[number]
        blank = blank_steps.blank_window(
            windows.schedule[number], p, folder.kind, tuple(real["real"].shape[3:1:-1]), past=2, sequences=2
        )
        if real["real"].shape[1] == 1 and not real["before"].shape[1]:  # a frame without a past
            del blank["optical_flow"], blank["confidence"]
        assert {name: (x.shape, x.dtype) for name, x in blank.items()} == {
            name: (x.shape, x.dtype) for name, x in real.items()
        }


def test_the_late_step_ends_the_last_whole_sequence(folder):
    windows = folder.windows(section(steps=8))
    assert [
        blank_steps.late_step(windows.schedule, 0).number,
        blank_steps.late_step(windows.schedule, 0).first_frame,
    ] == [6, 4]


@pytest.mark.parametrize("network", [VideoGenerator, Covst])
@pytest.mark.slow
def test_late_steps_of_all_phases_can_be_taken_with_blank_frames(folder, network, monkeypatch):
    taken, step = list[int](), Trainer.step
    monkeypatch.setattr(
        Trainer,
        "step",
        lambda self, step_input, *rest: taken.append(step_input.step.number) or step(self, step_input, *rest),
    )
    p = section(**{**PHASES, "generator": {**PHASES["generator"], "foreground": network is VideoGenerator}})
    p, image = (METHODS["covst"].change(p), IMAGE.generator) if network is Covst else (p, None)
    for phase in range(len(p.phases())):
        take = blank_steps.repeated_step(
            p, folder.kind, (48, 32), "cpu", phase=phase, max_frames=8, network=network, image=image
        )
        take()
        assert taken[-1] == blank_steps.late_step(Schedule(p.phases(), 8), phase).number


@pytest.mark.slow
@pytest.mark.parametrize(
    ("needed", "message"),
    [
        ({"checkpointing": True}, "it fits with train.checkpointing true$"),
        (
            {"checkpointing": True, "batch_size": 1},
            "bfloat16, train.batch_size 1 .also in train.earlier_phases.$",
        ),
        ({"window_frames": 1}, "try smaller clips"),
    ],
)
def test_settings_that_do_not_fit_are_refused_with_those_that_do(needed, message):
    def take_step(p, phase, _max_share):
        of_phase = p.phases()[phase]
        if any(getattr(of_phase, name, getattr(p, name)) != value for name, value in needed.items()):
            raise torch.OutOfMemoryError
        return 0.5

    devices = Devices("cpu")
    with pytest.raises(InputError, match=message):
        MemoryProbe(take_step, devices).refuse_too_large(section(**PHASES, batch_size=4))
    MemoryProbe(take_step, devices).refuse_too_large(
        section(**PHASES, **{"batch_size": 1, "window_frames": 1, "checkpointing": True})
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("device", "has_bfloat16", "precision"),
    [("cuda", True, "bfloat16"), ("cuda", False, "float16"), ("cpu", False, "bfloat16")],
)
def test_the_recommended_precision_suits_the_device(device, has_bfloat16, precision, monkeypatch):
    def take_step(p, phase, _max_share):
        if p.precision == "float32":
            raise torch.OutOfMemoryError
        return 0.5

    monkeypatch.setattr(torch.cuda, "is_bf16_supported", lambda including_emulation: has_bfloat16)
    devices = Devices("cpu")
    monkeypatch.setattr(devices, "device", torch.device(device))
    with pytest.raises(InputError, match=f"train.precision {precision}$"):
        MemoryProbe(take_step, devices).refuse_too_large(section())


def test_a_batch_that_cuda_cannot_index_does_not_fit():
    def take_step(p, phase, _max_share):
        if p.batch_size > 1:
            raise RuntimeError("input tensor must fit into 32-bit index math")
        return 0.5

    with pytest.raises(InputError, match=r"it fits with .*train.batch_size 1"):
        MemoryProbe(take_step, Devices("cpu")).refuse_too_large(section(batch_size=5))


@pytest.mark.slow
def test_a_loss_that_fails_on_blank_frames_is_told_why(folder, tmp_path):
    file = tmp_path / "bright.py"
    file.write_text("def build():\n    return lambda fake, real, *_: fake[real > 0].max()\n")
    p = section(losses={"bright": {"file": str(file), "weight": 1.0}})
    with pytest.raises(InputError, match=r"bright.py, line 2: .* frames and maps are blank"):
        MemoryProbe(measure_on_gpu(folder.index, folder.kind, Devices("cpu")), Devices("cpu")).refuse_too_large(p)


@pytest.mark.parametrize(
    ("done", "stop_at", "expected"), [(0, None, [0, 1, 2]), (3, None, [1, 2]), (4, 5, [1]), (4, 4, []), (9, None, [])]
)
def test_only_phases_with_remaining_steps_are_probed(done, stop_at, expected, monkeypatch):
    probed, p = [], section(**PHASES, stop_at=stop_at)  # the phases end with the steps 3, 5 and 9
    MemoryProbe(lambda _, phase, _max_share: probed.append(phase) or 0.5, Devices("cpu"), done).refuse_too_large(p)
    assert probed == expected


@pytest.mark.slow
def test_a_resumed_training_is_refused_if_the_aucs_of_a_later_phase_do_not_fit(folder, monkeypatch):
    folder.train("probed", **PHASES, batch_size=2, stop_at=4)
    saved = paths.training_state(folder.work("probed")).read_bytes()

    def aucs(_trainer, step_input, _p):
        if step_input.step.number > 5 and len(step_input.batch.real) > 1:
            raise torch.OutOfMemoryError
        return {}

    monkeypatch.setattr(Trainer, "aucs", aucs)
    monkeypatch.setattr("pipeline.training.train.Devices", lambda _: Devices("cpu"))
    monkeypatch.setattr("tests.support.tiny_trainings.TrainingContext", partial(TrainingContext, device="cuda"))
    with pytest.raises(InputError, match=r"^phase 3 of 3 needs .*batch_size 1 .* discards the 4 saved steps"):
        folder.train("probed", **PHASES, batch_size=2, checkpointing=True)
    assert paths.training_state(folder.work("probed")).read_bytes() == saved


def test_auto_keeps_checkpointing_from_three_quarters_of_the_memory_on():
    def measure(p, phase, _max_share):
        if phase == 2 and not p.checkpointing:
            raise torch.OutOfMemoryError
        return 0.9 if p.checkpointing else [0.74, 0.75][phase]

    probe, p = MemoryProbe(measure, Devices("cpu")), section(**PHASES, checkpointing="auto")
    assert probe.phases_without_checkpointing(p) == [0]
    assert probe.phases_without_checkpointing(section(**PHASES, checkpointing=True)) == []
    probe.refuse_too_large(p)


@pytest.mark.slow
def test_a_training_switches_to_auto_and_recomputes_only_in_the_other_phases(folder, monkeypatch):
    steps, recomputing, step = [], set(), Trainer.step

    def record(self, step_input, *rest):
        steps.append(step_input.step.number)
        return step(self, step_input, *rest)

    with double_precision():
        expected = weights(folder.train("always", **PHASES, checkpointing=True))
        folder.train("auto", **PHASES, checkpointing=True, stop_at=2)
        monkeypatch.setattr(Trainer, "step", record)
        monkeypatch.setattr(blocks, "checkpoint", lambda *a, **k: recomputing.add(steps[-1]) or checkpoint(*a, **k))
        monkeypatch.setattr("pipeline.training.train._probe_memory", lambda *_: ([1], {}))
        switched = weights(folder.train("auto", **PHASES, checkpointing="auto"))
    assert steps == [3, 4, 5, 6, 7, 8, 9] and recomputing == {3, 6, 7, 8, 9}
    torch.testing.assert_close(switched, expected, rtol=0, atol=1e-6)


@pytest.mark.parametrize(("max_share", "cap", "num_layers"), [(0.75, 0.9, 8), (inf, 0.95, 20)])
def test_the_probe_ends_at_its_limit_and_leaves_memory_free(folder, monkeypatch, max_share, cap, num_layers):
    """On a card of 20 GB, of which CUDA has taken 0.5. Each layer keeps 2 GB."""
    caps, layers, layer = [], [], torch.nn.Identity()
    layer.register_forward_hook(lambda *_: layers.append(1))
    monkeypatch.setattr(torch.cuda, "get_device_properties", lambda _: SimpleNamespace(total_memory=20e9))
    monkeypatch.setattr(torch.cuda, "mem_get_info", lambda: (19.5e9, 20e9))
    monkeypatch.setattr(torch.cuda, "memory_allocated", lambda: 2e9 * len(layers))
    monkeypatch.setattr(torch.cuda, "set_per_process_memory_fraction", caps.append)

    def take():
        for _ in range(20):
            layer(0)
        raise torch.OutOfMemoryError

    monkeypatch.setattr("pipeline.training.memory_probe.repeated_step", lambda *_, **__: take)
    with pytest.raises(torch.OutOfMemoryError):
        measure_on_gpu(folder.index, folder.kind, Devices("cpu"))(section(), 0, max_share)
    assert caps == pytest.approx([cap, 1.0]) and len(layers) == num_layers
    layer(0)  # the limit has ended


@pytest.mark.parametrize(
    ("message", "free", "expected"),
    [
        ("FIND was unable to find an engine to execute this computation", 1, True),
        ("GET was unable to find an engine to execute this computation", 1, True),
        ("FIND was unable to find an engine to execute this computation", 9, False),
        ("cuDNN error: CUDNN_STATUS_INTERNAL_ERROR_DEVICE_ALLOCATION_FAILED", 9, True),
        ("cuDNN error: CUDNN_STATUS_NOT_SUPPORTED", 1, False),
    ],
)
def test_a_missing_engine_of_cudnn_is_a_lack_of_memory_only_on_a_busy_card(monkeypatch, message, free, expected):
    monkeypatch.setattr(torch.cuda, "is_initialized", lambda: True)
    monkeypatch.setattr(torch.cuda, "mem_get_info", lambda: (free, 10))
    assert is_out_of_memory(RuntimeError(message)) == expected
