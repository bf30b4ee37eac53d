"""Shows a training's progress: on the terminal, and as curves and previews for TensorBoard and the Prefect UI."""

import json
import logging
import math
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from time import perf_counter, process_time
from typing import Any

import numpy as np
import torch
import torch.nn.functional as F
from jaxtyping import Float, UInt8
from PIL import Image, ImageDraw
from torch import Tensor

from models.video_generator import Generated
from pipeline import params, paths
from pipeline.inference.provenance import flat_settings
from pipeline.io import outputs
from pipeline.io.training_status import StatusWriter
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.tensors import maps_to_picture, tensor_to_frames
from pipeline.params.phases import TEST_WINDOWS, RefinerPhase
from pipeline.runtime import log, progress
from pipeline.runtime.machine_variables import setting_name
from pipeline.training import diagnostics
from pipeline.training.batch import Batch
from pipeline.training.schedule import Schedule, TrainingStep
from pipeline.training.timing import MAX_WAIT_SHARE, StepTimes, Stopwatch
from pipeline.vision.visualize import optical_flow_colours, saturation_length

LAST_STEPS = 200
"""How many steps the speed of the training is measured on. With fewer, the time that is left would jump."""

BUSY_SHARE = 0.4
"""Threads that compute for a smaller share of the time get a notice. Two undisturbed threads reach 0.9."""
BUSY_STEPS = 20
"""That share is measured over this many training steps."""

MAX_FRAMES = 6
MAX_WIDTH = 512
"""In pixels. Wider frames are shrunk to 1/2, 1/3, ... of their size."""

Frames = UInt8[np.ndarray, "t h w 3"]


class Monitor:
    """Shows the steps of a training on a progress bar, and writes them for TensorBoard."""

    def __init__(
        self, name: str, bar: progress.Bar, writer: Any, work_after: Callable[[int], float], watch: Path | None = None
    ) -> None:
        """Sets up the progress display of the stage `name`. `writer` is a SummaryWriter of TensorBoard.

        `work_after`: what is left after a step. `watch`: the folder for the status file.
        """
        self.status = StatusWriter(watch, bar)
        self.name, self._bar, self._writer, self._work_after = name, bar, writer, work_after
        self._last = deque[tuple[float, float, float]](maxlen=LAST_STEPS)
        """At the end of each step: the time, the CPU time of this process, and the work that was left."""
        self._test_losses = deque[float](maxlen=TEST_WINDOWS)
        self._step_times, self._has_warned_of_data = StepTimes(), False
        self.periodic_work: dict[str, Stopwatch] = {}
        """How long each kind of periodic work has taken the last time."""

    def step(self, step: TrainingStep, terms: dict[str, float]) -> None:
        """Adds all terms to the curves, but shows only the total losses beside the progress bar."""
        self._add_scalars("training", terms, step.number)
        totals = {name.removesuffix("_total"): value for name, value in terms.items() if name.endswith("_total")}
        note = _format_terms(totals)
        if isinstance(step.phase, RefinerPhase):
            note = note.replace("generator", "refiner")
        if step.done == 0:  # each phase has other windows
            self._test_losses.clear()
        if diagnostics.TEST_LOSS in terms:
            self._test_losses.append(terms[diagnostics.TEST_LOSS])
        if self._test_losses:
            note += f", test loss {sum(self._test_losses) / len(self._test_losses):.3g}"
        on_gpu = torch.cuda.is_initialized()  # type: ignore[no-untyped-call]
        if on_gpu:
            note += f", {torch.cuda.max_memory_allocated() / 1e9:.1f} GB"
        self._last.append((perf_counter(), process_time(), self._work_after(step.number)))
        (then, _, before), (now, _, left) = self._last[0], self._last[-1]
        self._bar.seconds_left = left * (now - then) / (before - left) if before > left else None
        if not on_gpu and len(self._last) >= BUSY_STEPS:
            self._warn_if_threads_wait(torch.get_num_threads())
        self._bar.advance(note)

    def step_time(self, step: TrainingStep, waited: float, *, on_gpu: bool) -> None:
        """Adds the times to the curves, after a step for whose data a device has `waited` this many seconds."""
        times = self._step_times.add(waited, starts_phase=step.done == 0)
        self._add_scalars("time", times, step.number)
        is_starved = on_gpu and self._step_times.is_full and times["data_wait_share"] > MAX_WAIT_SHARE
        if is_starved and not self._has_warned_of_data:
            self._has_warned_of_data = True
            log.warn(
                f"warning: {self.name}: a GPU waits for data {times['data_wait_share']:.0%} of the time: "
                "move the project to a local SSD, or, if the CPU is busy, give the run more cores"
            )

    @contextmanager
    def timing(self, work: str, device: torch.device) -> Iterator[None]:
        stopwatch = Stopwatch(device)
        yield
        stopwatch.stop()
        self.periodic_work[work] = stopwatch

    def stopped(self, step: int) -> None:
        self._bar.say(f"{self.name}: stopped, and saved after step {step}")
        if self.name == "train":
            self._bar.say(f"Run it again to resume. To make this step the result, first set train.stop_at: {step}")

    def _warn_if_threads_wait(self, threads: int) -> None:
        (then, cpu_then, _), (now, cpu_now, _) = self._last[-BUSY_STEPS], self._last[-1]
        if threads > 1 and cpu_now - cpu_then < (now - then) * threads * BUSY_SHARE:
            progress.notice(
                f"{self.name}: the {threads} threads wait for each other most of the time, "
                "because they have too few cores, or share them with other programs. "
                f"Fewer threads ({setting_name('threads')}) can be faster. The training keeps its steps.",
                logging.WARNING,
            )

    def validation(self, step: int, terms: dict[str, float]) -> None:
        self._add_scalars("validation", terms, step)
        self._bar.say(f"{self.name}: step {step}, validation: {_format_terms(terms)}")

    def preview(self, picture: UInt8[np.ndarray, "h w 3"], path: Path, step: int) -> None:
        """Saves the picture to `path` and adds it to TensorBoard."""
        save_preview(picture, path)
        self._writer.add_image("preview", picture, step, dataformats="HWC")

    def _add_scalars(self, group: str, values: dict[str, float], step: int) -> None:
        for name, value in values.items():
            self._writer.add_scalar(f"{group}/{name}", value, step)


@contextmanager
def monitoring(
    folder: Path,
    name: str,
    schedule: Schedule,
    p: params.Train,
    done: int,
    *,
    with_bar: bool = True,
    earlier_rows: Sequence[dict[str, float]] = (),
) -> Iterator[Monitor]:
    """Monitors a training, of which an earlier run finished `done` steps. Writes curves to `folder`.

    `earlier_rows`: the losses of these steps. The curves lack them if another training has computed the steps.
    """
    from torch.utils.tensorboard import SummaryWriter  # slow to import
    from torch.utils.tensorboard.summary import hparams

    is_new = not paths.curves(folder).exists()
    # An interrupted run may have written curves of steps that it did not save. `purge_step` hides them.
    # TensorBoard ignores the first purge in a folder, so the first run writes one, too.
    with (
        progress.Bar(name, schedule.steps if with_bar else 0, done) as bar,
        SummaryWriter(str(paths.curves(folder)), purge_step=1 if is_new else done + 1) as writer,
    ):
        if with_bar:
            log.note(f"{name}: TensorBoard's curves are in {paths.RUNS / folder.name}")
        if is_new:  # `add_hparams` would begin another run
            settings = {
                key: value if isinstance(value, int | float | str) else json.dumps(value)
                for key, value in flat_settings(p.model_dump(mode="json")).items()
            }
            for summary in hparams(settings, {f"training/{diagnostics.TEST_LOSS}": 0.0}):  # type: ignore[no-untyped-call]
                writer.file_writer.add_summary(summary)
            for row in earlier_rows:
                for term in row.keys() - {"step"}:
                    writer.add_scalar(f"training/{term}", row[term], row["step"])
        if done:
            bar.say(f"{name}: continues after step {done} of {schedule.steps}")
        yield Monitor(
            name, bar, writer, lambda number: schedule.work_after(number, p.work), folder if with_bar else None
        )


def save_preview(picture: UInt8[np.ndarray, "h w 3"], path: Path) -> None:
    with outputs.replacing(path) as unfinished:  # the Prefect UI may read the file at any time
        Image.fromarray(picture).save(unfinished)


def _format_terms(terms: dict[str, float]) -> str:
    return ", ".join(f"{name} {value:.4g}" for name, value in terms.items())


def preview(batch: Batch, fake: Generated, kind: MapKind, *, warping: bool) -> UInt8[np.ndarray, "height width 3"]:
    """Shows the first frames of a training step. The rows are maps, real frames and generated frames.

    With `warping`, there are also rows for the frames before blending, the blending mask and the optical flow.
    """
    shrink = math.ceil(batch.real.shape[-1] / MAX_WIDTH)

    def shrink_first_frames(video: Float[Tensor, "b t c h w"]) -> Float[Tensor, "_ c _ _"]:
        return F.avg_pool2d(video[0, :MAX_FRAMES].detach().float().cpu(), shrink, ceil_mode=True)

    maps = batch.maps[0, -batch.real.shape[1] :][:MAX_FRAMES, :, ::shrink, ::shrink]
    rows = {
        "maps": np.stack([maps_to_picture(frame, kind) for frame in maps]),
        "real": tensor_to_frames(shrink_first_frames(batch.real)),
        "fake": tensor_to_frames(shrink_first_frames(fake.image)),
    }
    if warping:
        real_flow, fake_flow = (
            shrink_first_frames(flow).movedim(1, -1).numpy() for flow in (batch.optical_flow, fake.optical_flow)
        )
        confidence = (shrink_first_frames(batch.confidence)[:, 0] * 255).byte().numpy()
        # pixels shown in the strongest colours
        full = saturation_length(np.concatenate(list(real_flow)), np.concatenate(list(confidence)))
        rows |= {
            "before blending": tensor_to_frames(shrink_first_frames(fake.raw)),
            "mask": tensor_to_frames(shrink_first_frames(fake.mask).expand(-1, 3, -1, -1) * 2 - 1),
            "optical flow": np.stack([optical_flow_colours(flow, full) for flow in fake_flow]),
            "real flow": np.stack([optical_flow_colours(flow, full) for flow in real_flow]),
        }
    return np.concatenate([_captioned_row(name, frames) for name, frames in rows.items()])


def _captioned_row(name: str, frames: Frames) -> UInt8[np.ndarray, "height width 3"]:
    row = Image.fromarray(np.concatenate(list(frames), axis=1))
    ImageDraw.Draw(row).text((3, 1), name, fill="white", stroke_width=1, stroke_fill="black")
    return np.asarray(row)
