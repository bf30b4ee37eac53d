"""Measures whether more steps still help, and whether the discriminators and the blending mask do their work.

The results are columns of losses.csv:

test_perceptual   the perceptual loss in test clips, which the networks never learn from
image_auc         the probability that the image discriminator gives a real patch a higher score than a generated one,
                  in test clips; 0.5 is chance
image_share       the share of the gradient in the generated frames that comes from this discriminator
mask_decided      1 if the mask chooses between the new and the warped frame, 0 if it averages them
blend_sharpness   the sharpness of the blended frames, relative to the new ones before blending
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Mapping
from itertools import accumulate
from typing import Any

import pandas as pd
import torch
from jaxtyping import Float
from torch import Tensor

from models.video_generator import Generated
from pipeline import params
from pipeline.errors import InputError
from pipeline.params.phases import MEASURE_EVERY, TEST_CYCLE, TEST_WINDOWS, RefinerPhase
from pipeline.training.discriminators import CUSTOM, DiscriminatorOutput
from pipeline.training.losses import Terms
from pipeline.training.schedule import TrainingStep
from pipeline.training.windows import Windows

OTHERS = "others"
"""The source of the loss terms that come from no discriminator."""

TEST_LOSS = "test_perceptual"

MIN_IMPROVEMENT = 0.03
"""A training that goes on gives better frames if the test loss still falls by this share.
With CamVid, it fell by 2 % in the last third of four times the steps, and the frames got no better."""


LARGE_RISE = 1.5
"""The factor by which the test loss must rise for a warning. Each phase has other windows, so less can be chance."""


def is_due(step: TrainingStep) -> bool:
    return step.number % MEASURE_EVERY == 0


def fixed_window_number(step: TrainingStep) -> int:
    """Returns the number of the window on which the test loss is measured after this step."""
    return step.number - step.done + step.done // MEASURE_EVERY % TEST_WINDOWS


def fixed_windows(test_windows: Windows) -> Windows:
    """Returns the windows on which the test loss is measured: single ones of the test clips, without augmentation."""
    # Each step begins a sequence, so that each number is another window.
    p = test_windows.p.with_phases(
        lambda phase: {"batch_size": 1, "sequence_frames": phase.window_frames, "double_every": None}
    )
    changes = {"augmentation": p.augmentation.off(), "accumulate": 1}
    return test_windows.with_clips(test_windows.index, p.model_copy(update=changes))


def test_windows(windows: Windows, test_clips: pd.DataFrame) -> Windows | None:
    """Returns windows of the test clips, which the networks never learn from, or None if the clips are too short.

    Like the training windows, they hold only this process's share of a batch.
    """
    try:
        return windows.with_clips(test_clips, windows.p, is_split=True)
    except InputError:
        return None


def aucs(outputs: Mapping[str, DiscriminatorOutput]) -> Terms:
    """Returns the AUC of each discriminator, averaged over its scales."""
    by_column = {}
    for name, output in outputs.items():
        scales = [
            auc(real[-1].flatten(), fake[-1].flatten()) for real, fake in zip(output.real, output.fakes[0], strict=True)
        ]
        by_column[_column_name(name, "auc")] = torch.stack(scales).mean()
    return by_column


def auc(real: Float[Tensor, " n"], fake: Float[Tensor, " m"]) -> Float[Tensor, ""]:
    """Returns the probability that a real patch has the higher score. Equal scores count half."""
    fake = fake.float().sort().values
    below, not_above = (torch.searchsorted(fake, real.float(), right=right).double().mean() for right in (False, True))
    return (below + not_above) / 2 / len(fake)


def group_by_source(terms: Terms) -> dict[str, Terms]:
    """Groups the terms of the generator's loss by the discriminator that they come from.

    Those of none are under OTHERS.
    """
    groups: dict[str, Terms] = defaultdict(dict)
    for name, term in terms.items():
        kind, slash, stride = name.partition("/")
        source = kind.removesuffix("_gan").removesuffix("_feature_matching")
        groups[OTHERS if source == kind else source + slash + stride][name] = term
    return groups


def norm(gradients: Iterable[Tensor | None]) -> Float[Tensor, ""]:
    return torch.stack([gradient.float().norm() for gradient in gradients if gradient is not None]).norm()


def gradient_shares(norms: Terms) -> Terms:
    """Returns each discriminator's share of the sum of `norms`, or NaN if the sum is 0.

    `norms` has the norm of each source's gradient.
    """
    return {
        _column_name(source, "share"): norm / torch.stack([*norms.values()]).sum()
        for source, norm in norms.items()
        if source != OTHERS
    }


@torch.no_grad()
def measure_blending(fake: Generated) -> Terms:
    """Compares the frames before and after blending.

    Both results are NaN if no pixel was blended, as in the first frame of a video.
    """
    blended = (fake.mask < 1).sum()
    sharpness = [video.diff(dim=-1).square().mean() for video in (fake.image, fake.raw)]
    return {
        # 4 m (1 - m) is 0 if the mask m is 0 or 1, and 1 if it is 0.5.
        "mask_decided": 1 - 4 * (fake.mask * (1 - fake.mask)).sum() / blended,
        # blended / blended is 1, or NaN if no pixel was blended.
        "blend_sharpness": sharpness[0] / sharpness[1].clamp(min=1e-12) * (blended / blended),
    }


def remarks(losses: pd.DataFrame, p: params.Train) -> list[str]:
    """Returns a sentence for each discriminator or mask that does not help, and one if the test loss hardly falls.

    `losses` is losses.csv.
    """
    if p.discriminators_see == "features":
        to_learn = "train longer"
    else:
        to_learn = "it learns much faster with train.discriminators_see: features"
    if p.generator.flow_from_maps:
        to_fit = "train more steps with sequences"
    else:
        to_fit = "they fit better with train.generator.flow_from_maps: true"
    sentences = []
    measured = {name: losses[name].dropna() for name in losses.columns if losses[name].notna().any()}
    for name, values in measured.items():
        kind, _, stride = name.partition("/")
        which = f"The {kind.rpartition('_')[0]} discriminator" + (f" of stride {stride}" if stride else "")
        if kind.endswith("_auc") and values.max() < 0.55:
            sentences.append(
                f"{which} did nothing: "
                f"it never told real from generated frames (AUC {values.iloc[-1]:.2f}, chance is 0.5); {to_learn}."
            )
        elif kind.endswith("_share") and values.max() < 0.01:
            sentences.append(
                f"{which} did nothing: {values.iloc[-1]:.1%} of the generator's gradient came from it; "
                f"raise {'train.custom_discriminator.weight' if name == f'{CUSTOM}_share' else 'its train.weights'}."
            )
    if "blend_sharpness" in measured and (sharpness := measured["blend_sharpness"].iloc[-1]) < 0.8:
        sentences.append(
            f"Blending with the warped frame leaves only {sharpness:.0%} of the sharpness: "
            f"the mask averages frames that do not fit; {to_fit}."
        )
    return sentences if rise_remarks(losses, p) else [*sentences, *_plateau_remarks(losses, p)]


def rise_remarks(losses: pd.DataFrame, p: params.Train) -> list[str]:
    """Returns a sentence if the test loss is now LARGE_RISE times its lowest level, at the same size of the frames.

    A level is the mean of the last TEST_WINDOWS measurements of a phase.
    """
    if TEST_LOSS not in losses or losses[TEST_LOSS].isna().all():
        return []
    phases, measured = p.phases(), losses[["step", TEST_LOSS]].dropna()
    ends = list(accumulate(phase.steps for phase in phases))
    phase_of_row = measured["step"].map(lambda step: bisect_left(ends[:-1], step))
    # The refiner's crops count as a further scale.
    scales = phase_of_row.map(lambda number: phases[number].scales + isinstance(phases[number], RefinerPhase))
    by_phase = measured[TEST_LOSS][scales == scales.iloc[-1]].groupby(phase_of_row)
    levels = by_phase.transform(lambda values: _last_cycle(values).mean()).dropna()
    highest = by_phase.transform(lambda values: _last_cycle(values).max()).dropna()
    # Before a phase has measured all windows, it may have met only the hardest.
    has_all_windows = by_phase.cumcount().loc[levels.index] >= TEST_WINDOWS - 1
    is_low = levels <= LARGE_RISE * levels.cummin().where(has_all_windows, highest.cummin())
    if is_low.iloc[-1]:
        return []
    first_high = levels.index[levels.index > is_low[is_low].index[-1]][0]
    phase = phase_of_row[first_high]
    return [
        f"The model got worse in phase {phase + 1} of {len(phases)}, which ends with step {ends[phase]}: "
        "its test loss rose by more than half. Try a lower learning_rate there. "
        "To keep the best model, set train.validation, because test clips must not choose one."
    ]


def _last_cycle(values: pd.Series) -> Any:
    return values.rolling(TEST_WINDOWS, min_periods=min(TEST_WINDOWS, len(values)))


def _plateau_remarks(losses: pd.DataFrame, p: params.Train) -> list[str]:
    """Returns a sentence if the test loss fell by less than MIN_IMPROVEMENT in the longest phase's last third.

    Adversarial phases get none: their frames keep getting more realistic while the paired loss stays flat.
    """
    phases = p.phases()
    longest = max(range(len(phases)), key=lambda number: phases[number].steps)
    before, steps = sum(phase.steps for phase in phases[:longest]), phases[longest].steps
    is_too_short = steps < 3 * TEST_CYCLE  # each third must have all windows
    if is_too_short or phases[longest].discriminators or p.last_step < before + steps or TEST_LOSS not in losses:
        return []
    whole = steps // 3 // TEST_CYCLE * TEST_CYCLE  # so that each window counts equally
    ends = (before + steps * 2 // 3, before + steps)
    middle, last = (losses[TEST_LOSS][losses["step"].between(end - whole + 1, end)].mean() for end in ends)
    if not last > (1 - MIN_IMPROVEMENT) * middle:  # also if there is no value: NaN
        return []
    return [
        f"The test loss hardly fell after step {before + steps * 2 // 3}, "
        f"in the phase that ends with step {before + steps}: "
        "more steps will hardly help there, but more footage may."
    ]


def _column_name(discriminator: str, value: str) -> str:
    kind, slash, stride = discriminator.partition("/")
    return f"{kind}_{value}{slash}{stride}"
