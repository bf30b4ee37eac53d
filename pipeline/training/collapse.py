"""Notices a training that learns nothing, by comparing its test frames with a flat colour.

The results are columns of losses.csv:

test_psnr        the PSNR of the generated frames
test_flat_psnr   that of the mean colour of the real frames
test_collapsed   1 if the frames are no better than that colour, and are themselves flat or saturated

A healthy model may lose against the colour on unfamiliar footage, so that alone does not stop a training.
"""

import pandas as pd
import torch
from jaxtyping import Float
from torch import Tensor

from pipeline import params
from pipeline.params.phases import TEST_CYCLE
from pipeline.training.losses import Terms

PSNR, FLAT_PSNR, COLLAPSED = "test_psnr", "test_flat_psnr", "test_collapsed"
MARGIN = 0.5
"""In dB: frames that gain less than this over the flat colour are no better."""
FLAT = 0.05
"""Frames are flat if their contrast is below this share of the real one."""
SATURATED, MORE_SATURATED = 0.98, 0.3
"""Frames are saturated if the share of their values beyond the first number exceeds the real one by the second."""
REMARK = "This model has collapsed: its test frames are flat or saturated, and no better than one colour."


def measure(fake: Float[Tensor, "b 3 h w"], real: Float[Tensor, "b 3 h w"]) -> Terms:
    fake, flat = fake.float(), real.mean(dim=(0, 2, 3), keepdim=True)
    psnr, flat_psnr = (10 * torch.log10(4 / ((x - real).square().mean() + 1e-8)) for x in (fake, flat))
    is_flat = fake.std(dim=(2, 3)).mean() < FLAT * real.std(dim=(2, 3)).mean()
    is_saturated = (fake.abs() > SATURATED).float().mean() > (real.abs() > SATURATED).float().mean() + MORE_SATURATED
    is_collapsed = (psnr < flat_psnr + MARGIN) & (is_flat | is_saturated)
    return {PSNR: psnr, FLAT_PSNR: flat_psnr, COLLAPSED: is_collapsed.float()}


def has_collapsed(losses: pd.DataFrame) -> bool:
    """Returns whether all test windows of the last cycle have collapsed. A shorter training is not judged."""
    is_judged = max(losses.get("step", ()), default=0) >= TEST_CYCLE
    return is_judged and bool(_cycle(losses, 0)[COLLAPSED].min() == 1)  # the minimum of nothing is NaN


def describe(step: int, p: params.Train) -> str:
    return (
        f"the training has collapsed by step {step}: its test frames are flat or saturated, and no better than "
        f"one colour. Lower the learning rates with train.learning_rate_scale: {p.learning_rate_scale / 10:g}, which "
        "restarts all trainings of the dataset. This step is saved: to keep it anyway, set train.accept_collapse: true"
    )


def remarks(losses: pd.DataFrame) -> list[str]:
    """Returns a sentence if the test frames of the last cycle are worse than a flat colour. The first cycle is free."""
    if has_collapsed(losses):
        return [REMARK]
    last = _cycle(losses, 0)
    if _cycle(losses, 1).empty or not last[PSNR].mean() < last[FLAT_PSNR].mean():
        return []
    return [
        "The test frames are no nearer to the real ones than one flat colour is. If the previews show that the model "
        "has learned nothing, lower train.learning_rate_scale. Otherwise, the test footage is too unfamiliar."
    ]


def _cycle(losses: pd.DataFrame, back: int) -> pd.DataFrame:
    """Returns the measurements of the last cycle, or of the one that is this many cycles before it."""
    table = losses.reindex(columns=["step", PSNR, FLAT_PSNR, COLLAPSED])
    end = max(table["step"], default=0) - back * TEST_CYCLE
    return table.query(f"{end - TEST_CYCLE} < step <= {end}").dropna()
