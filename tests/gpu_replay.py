"""Trains narrow networks of each recipe on CpuAsGpu, with and without CUDA graphs: see `gpu_path.replayed`."""

import pickle
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from functools import partial
from itertools import batched
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest import mock

import torch
from torch.utils._python_dispatch import TorchDispatchMode

from benchmarks.gpu_recipes import kind_of, new_entry, random_weights
from benchmarks.measure import PARAMS
from models import convolutions
from pipeline import params, paths
from pipeline.context import TrainingContext
from pipeline.params.file import load, merge
from pipeline.project.choices import Choices
from pipeline.runtime import tuning
from pipeline.runtime.tuning import PLAIN, Tuning, TuningChoice
from pipeline.tasks import TASKS
from pipeline.training import checked_steps, diagnostics, loop, train
from pipeline.training.blank_steps import LateSteps
from pipeline.training.trainer import Trainer
from pipeline.training.training_state import read_training_state
from pipeline.training.windows import Window, Windows
from tests import fake_graphs, gpu_training
from tests.support.training_runs import short_perceptual_network

RECIPES = [name for name, task in TASKS.items() if task.takes("footage")]
RECIPES += ["reference", "cityscapes-fast", "dance", "pix2pixHD"]
SIDE = 32
STEPS = 12
"""Of each phase."""
MEASURE_EVERY = 4


def recipes(names: Sequence[str]) -> Iterator[tuple[str, params.Entry, bool]]:
    """Yields each name, its entry, and whether to train its pix2pixHD. No names = all."""
    for name in names or RECIPES:
        if name in TASKS or name == "reference":
            choices = Choices(gpus=1, resolution="1080p", reference=name not in TASKS)
            yield name, new_entry(TASKS.get(name, TASKS["edges"]), choices), False
        else:
            yield name, load(PARAMS).example("cityscapes" if name == "pix2pixHD" else name), name == "pix2pixHD"


def narrow(p: params.Train) -> params.Train:
    """Keeps the kinds of layers, losses and phases. Of several phases with equal windows, it keeps the last."""
    short = {"steps": STEPS, "decay_from": 0.0, "decay_stairs": None, "double_every": None}

    def shortened(phase: dict[str, Any]) -> dict[str, Any]:
        window = min(phase["window_frames"], 2)
        return phase | short | {"window_frames": window, "sequence_frames": min(phase["sequence_frames"], 2 * window)}

    values = shortened(p.model_dump())
    by_window = {phase["window_frames"]: phase for phase in map(shortened, values["earlier_phases"])}
    by_window.pop(values["window_frames"], None)
    discriminator = {"width": 4, "layers": 2}
    changes = {
        "earlier_phases": [*by_window.values()],
        "generator": {"width": 8, "downsamplings": 1, "blocks": 1, "fine_blocks": 1},
        "image_discriminator": discriminator,
        "video_discriminator": discriminator | {"strides": p.video_discriminator.strides[:1]},
        "face_discriminator": p.face_discriminator and discriminator,
        "augmentation": {"crop": None},
        "refiner": p.refiner and {"width": 8, "downsamplings": 1, "crop": 16, "crops": 1, "steps": STEPS},
        **{"precision": "float32", "checkpointing": False, "discriminators_ahead": 1, "step_share": 1.0},
        **{"vgg_weights": None, "initial_weights": None, "log_every": 1},
    }
    if p.refiner:
        changes["refiner"] |= {"single_frame_steps": 0, "coarse_side": p.refiner.coarse_side and SIDE}
    return params.Train.model_validate(merge(values, changes))


def compare(entry: params.Entry, is_pix2pix_hd: bool) -> dict[str, Any]:
    """Trains without graphs. Then trains with them, but stops and resumes in the first steps of the last phase."""
    entry = entry.model_copy(update={"clips": entry.clips.model_copy(update={"width": SIDE, "height": SIDE})})
    p, image = entry.train, None
    if is_pix2pix_hd:
        generator = params.ImageGenerator(width=8, downsamplings=1, blocks=1, local_blocks=1)
        image = entry.train_image_generator.model_copy(update={"generator": generator})
        p = image.apply_to(p)
    p = narrow(p)
    with TemporaryDirectory() as folder, ExitStack() as patches:
        for patch in (
            gpu_training.without_data(entry, kind_of(entry), _random_window),
            random_weights(),
            short_perceptual_network(),
            mock.patch.object(diagnostics, "MEASURE_EVERY", MEASURE_EVERY),
            mock.patch.object(train, "_probe_memory", return_value=([], {})),
            mock.patch.object(tuning, "choose", lambda check, *_: TuningChoice(replace(check.allowed, compiled=False))),
        ):
            patches.enter_context(patch)
        run = partial(_train, Path(folder), image=image)
        plain = run("plain", p, tunes=False)
        with OperationsBesideGraphs() as counter:
            run("replayed", p.model_copy(update={"stop_at": p.total_steps - 5}), tunes=True)
        replayed = run("replayed", p, tunes=True)
    return {"differences": _differences(plain, replayed), "phases": [*batched(counter.steps, STEPS, strict=False)]}


def _train(folder: Path, name: str, p: params.Train, *, image: Any, tunes: bool) -> dict[str, Any]:
    (out := folder / name).mkdir(exist_ok=True)
    context = TrainingContext(out, device="cuda", work=out / "work", watch=out / "watch", tunes=tunes)
    train.run(out, None, out, out, p, context, image=image)
    return read_training_state(paths.training_state(context.work))


def _differences(plain: Any, replayed: Any, name: str = "") -> list[str]:
    """Returns the names of the weights, states of optimizers and logged values that are not exactly equal."""
    if isinstance(plain, dict | list):
        keys = plain if isinstance(plain, dict) else range(len(plain))
        return [one for key in keys for one in _differences(plain[key], replayed[key], f"{name}/{key}")]
    return [] if (torch.equal(plain, replayed) if isinstance(plain, torch.Tensor) else plain == replayed) else [name]


def _random_window(windows: Windows, number: int) -> Window:
    random = torch.Generator().manual_seed(number)
    window = gpu_training.blank_window(windows, number)
    for name, x in window.items():
        if name == "faces":  # they come and go
            x.random_(0, SIDE, generator=random).masked_fill_(torch.tensor(number % 6 == 0), -1)
        else:
            x.random_(0, 3 if name in ("label", "instance") or x.is_floating_point() else 256, generator=random)
    return window


class OperationsBesideGraphs(TorchDispatchMode):
    """Counts the operations of each pass through the training loop, other than those in graphs.

    An ordinary step has no capture, diagnostics or save.
    """

    def __init__(self) -> None:
        super().__init__()
        self.steps: list[dict[str, int]] = []
        self._count, self._before = 0, fake_graphs.COUNTS.copy()
        self._patch = mock.patch.object(loop, "_write_logs", partial(self._end_step, loop._write_logs))

    def __enter__(self) -> Any:
        self._patch.start()
        return super().__enter__()

    def __exit__(self, *error: Any) -> None:
        self._patch.stop()
        super().__exit__(*error)

    def _end_step(self, write_logs: Any, *arguments: Any, **keywords: Any) -> None:
        write_logs(*arguments, **keywords)
        if self._count:  # otherwise, the loop has ended
            counts = fake_graphs.COUNTS - self._before
            is_ordinary = keywords["keep"] and not counts["captures"] and (len(self.steps) + 1) % MEASURE_EVERY
            self.steps.append({"operations": self._count, "is_ordinary": bool(is_ordinary), **counts})
        self._count, self._before = 0, fake_graphs.COUNTS.copy()

    def __torch_dispatch__(self, operation: Any, types: Any, arguments: Any = (), keywords: Any = None) -> Any:
        result = operation(*arguments, **keywords or {})
        self._count += not operation.is_view and operation.namespace == "aten"
        return result


def late_steps(name: str, phase: int, precision: str = "float32") -> Callable[[torch.device], LateSteps]:
    entry = load(PARAMS).example(name)
    p = narrow(entry.train).model_copy(update={"precision": precision, "discriminators_ahead": 2})
    return partial(LateSteps, p, kind_of(entry), (SIDE, SIDE), phase=phase, max_frames=8)


@contextmanager
def checking_here() -> Iterator[None]:
    """A child process would not have the simulated GPU. Graphs are no faster on it, but are used if they are right."""

    def run_child(files: list[Path], printed: Path, _is_stopping: Any) -> int:
        job, result = files
        try:
            with torch.random.fork_rng(devices=[]):
                for choice in pickle.loads(job.read_bytes()).choices():
                    result.write_bytes(pickle.dumps(choice))
        except torch.OutOfMemoryError:
            printed.write_text("out of memory")
            return 1
        return 0

    with mock.patch.multiple(tuning, _run_child=run_child, MIN_SPEEDUP=0):
        yield


def compile_steps() -> Iterator[dict[str, Any]]:
    """Compiles the layers for GPUs, with each kind of discriminator. Counts the new graphs of each step."""
    from torch._dynamo.utils import counters

    for name, phase in (("dance", 0), ("cityscapes-fast", 1)):
        work = partial(checked_steps.take_steps, late_steps(name, phase), torch.device("cpu"))
        with (
            random_weights(),
            short_perceptual_network(),
            mock.patch.object(convolutions, "on_gpu", lambda _: True),
            mock.patch.object(torch, "compile", partial(torch.compile, backend="aot_eager")),
            mock.patch("torch.cuda.synchronize"),
            mock.patch.object(tuning, "free_memory"),
        ):
            plain, graphs = work(PLAIN, False), []
            step = Trainer.step

            def counting(*arguments: Any, step: Any = step, graphs: list[int] = graphs) -> Any:
                before, result = counters["stats"]["unique_graphs"], step(*arguments)
                graphs.append(counters["stats"]["unique_graphs"] - before)
                return result

            with mock.patch.object(Trainer, "step", counting):
                distances = tuning.distances(work(Tuning(compiled=True), False), plain)
        yield {"what": name, "graphs": graphs, "breaks": [*counters["graph_break"]], "errors": distances}
