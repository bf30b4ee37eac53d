"""Trains a segmentation network on random crops, by DeepLabV3's recipe. The head on EfficientNet-Lite0 shares it.

If training is stopped, it resumes from the last saved state and gives the same result.
"""

import math
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path
from statistics import fmean

import numpy as np
import pandas as pd
import torch
from jaxtyping import Float, Int64, UInt8
from torch import Tensor
from torch.nn import functional as F
from torch.optim.swa_utils import update_bn

from pipeline import params, paths
from pipeline.context import TrainingContext
from pipeline.errors import InputError
from pipeline.io.palettes import VOID
from pipeline.io.torch_files import read_state, save_state
from pipeline.io.training_status import StatusWriter
from pipeline.params.preprocessing import DEEPLABV3
from pipeline.preprocessing.segmenter import deeplabv3
from pipeline.preprocessing.segmenter.examples import batch
from pipeline.preprocessing.segmenter.labelled_frames import LabelledFrame
from pipeline.preprocessing.segmenter.network import Segmenter, to_device
from pipeline.runtime import progress
from pipeline.runtime.costs import cost_since, logging_part
from pipeline.runtime.prefetch import map_in_threads
from pipeline.runtime.stop_signals import delayed_signals
from pipeline.runtime.torchrun import share_of_cores
from pipeline.weights import path_of

POWER = 0.9
"""The learning rate is multiplied by (1 - step / steps) ** POWER, as in DeepLabV3."""

OPTIMIZERS: dict[str, Callable[..., torch.optim.Optimizer]] = {
    "sgd": partial(torch.optim.SGD, momentum=0.9, weight_decay=1e-4),
    "adamw": torch.optim.AdamW,
}

GPU_READERS = 8
"""Threads that read batches for a GPU. One batch of Cityscapes takes longer to read than to train on."""

TIMED_STEPS = 3
"""In a trial. The first step waits for its batch, and later ones do not."""

STATISTICS_BATCHES = 40
"""Number of batches from which `update_norms` computes the statistics of batch norms."""


def from_labels(seen: list[LabelledFrame], p: params.SegmentationModel, context: TrainingContext) -> Segmenter:
    if context.trial:
        return _rehearse(seen, p, context.work, context.device, context.trial)
    segmenter = _new_segmenter(seen, p, context.device)
    train(segmenter, seen, p, paths.training_state(context.work), context.watch)
    update_norms(segmenter, seen, p)
    return segmenter


def _rehearse(seen: list[LabelledFrame], p: params.SegmentationModel, work: Path, device: str, log: Path) -> Segmenter:
    """Takes a step, and one more from the saved state. Then times a few."""
    with logging_part(log, "training", "segmentation_model") as measurement:
        segmenter = _new_segmenter(seen, p, device)
        for steps in (1, 2):
            train(segmenter, seen, p.model_copy(update={"steps": steps}), paths.training_state(work))
        start = time.perf_counter()
        train(segmenter, seen, p.model_copy(update={"steps": TIMED_STEPS}), None)
        cost = cost_since(start)
        measurement.cost, measurement.unit = replace(cost, seconds=cost.seconds / TIMED_STEPS), "step"
        measurement.total_seconds = p.steps * measurement.cost.seconds
    return segmenter


def _new_segmenter(seen: list[LabelledFrame], p: params.SegmentationModel, device: str) -> Segmenter:
    assert p.architecture
    torch.manual_seed(p.seed)
    segmenter = Segmenter.untrained(p.architecture, seen[0].palette(), p.enlarge, device, p.efficientnet)
    if p.backbone_weights and p.backbone_weights != segmenter.efficientnet:
        deeplabv3.load_initial_weights(segmenter.network, p.architecture, path_of(p.backbone_weights))
    return segmenter


def train(
    segmenter: Segmenter,
    seen: list[LabelledFrame],
    p: params.SegmentationModel,
    state: Path | None,
    watch: Path | None = None,
) -> None:
    """Trains `segmenter` in place. Resumes from the file `state` if it exists. None: nothing is saved.

    `watch`: the folder for the progress and the loss curve.
    """
    network = segmenter.network.train()
    optimizer = OPTIMIZERS[p.optimizer](network.parameters(), lr=p.learning_rate)
    done = 0
    if state and state.is_file():
        saved = read_state(state)
        done = saved["step"]
        network.load_state_dict(saved["network"])
        optimizer.load_state_dict(saved["optimizer"])

    def read(step: int) -> tuple[UInt8[np.ndarray, "b h w 3"], Int64[Tensor, "b h w"]]:
        rgb, label = batch(seen, p, step)
        return rgb, segmenter.labels_to_channels(label)

    on_gpu = segmenter.device.type == "cuda"
    steps = range(done + 1, p.steps + 1)
    batches = map_in_threads(read, steps, min(GPU_READERS, share_of_cores()) if on_gpu else 1)
    unchecked: dict[int, Tensor] = {}
    losses: list[tuple[int, float]] = []
    with delayed_signals() as signals, progress.Bar("segmentation_model", p.steps, done) as shown:
        status = StatusWriter(watch, shown)
        for step, (rgb, channel) in zip(steps, batches, strict=True):
            torch.manual_seed(p.seed * 2**32 + step)  # for dropout
            optimizer.param_groups[0]["lr"] = p.learning_rate * (1 - (step - 1) / p.steps) ** POWER
            with torch.autocast(segmenter.device.type, torch.bfloat16, enabled=p.precision == "bfloat16"):
                logits = segmenter.logits(rgb)
            loss = cross_entropy(logits, to_device(channel, segmenter.device), p.balance)
            optimizer.zero_grad()
            loss.backward()  # type: ignore[no-untyped-call]
            optimizer.step()
            unchecked[step] = loss.detach()
            is_stopping = bool(signals)
            should_save = step % p.save_every == 0 or step == p.steps or is_stopping
            if should_save or not on_gpu:  # reading a loss waits for the GPU
                losses.append((step, _checked_mean(unchecked)))
                shown.set_postfix_str(f"loss {losses[-1][1]:.3f}", refresh=False)
                unchecked.clear()
            if state and should_save:
                save_state(state, {"step": step, "network": network.state_dict(), "optimizer": optimizer.state_dict()})
            shown.update()
            status.write(lambda: pd.DataFrame(losses, columns=["step", "cross_entropy"]), at_once=is_stopping)
            if is_stopping:
                break


def _checked_mean(losses: dict[int, Tensor]) -> float:
    """Returns the mean of the losses of these steps. Raises InputError if one is NaN or infinite."""
    values = torch.stack([*losses.values()]).tolist()
    for step, value in zip(losses, values, strict=True):
        if not math.isfinite(value):
            raise InputError(f"the training diverged at step {step}: try a lower segmentation_model.learning_rate")
    return fmean(values)


def cross_entropy(
    logits: Float[Tensor, "b n h w"], channel: Int64[Tensor, "b h w"], balance: float
) -> Float[Tensor, ""]:
    """Returns the weighted mean over labelled pixels, or 0 if there are none.

    `segmentation_model.balance` explains the weights.
    """
    classes = logits.shape[1]
    pixels = torch.histc(channel.double(), classes, min=-0.5, max=classes - 0.5).long()  # bincount waits for the GPU
    weight = pixels.clamp(min=1) ** -balance
    total = F.cross_entropy(logits, channel, weight, ignore_index=VOID, reduction="sum")
    return total / (pixels * weight).sum().clamp(min=1)


def update_norms(segmenter: Segmenter, seen: list[LabelledFrame], p: params.SegmentationModel) -> None:
    """Computes new statistics for the batch norms.

    The running averages are still inaccurate if the training was short.
    """
    # EfficientNet's features are frozen, and the norms of its head are accurate
    if segmenter.architecture in DEEPLABV3:
        torch.manual_seed(p.seed)  # for dropout
        numbers = progress.track(range(1, STATISTICS_BATCHES + 1), "batch norm statistics", STATISTICS_BATCHES)
        update_bn((segmenter.images(batch(seen, p, p.steps + n)[0]) for n in numbers), segmenter.network)
