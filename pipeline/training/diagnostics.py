"""Measures whether more steps still help, and whether the discriminators and the blending mask do their work: columns
of losses.csv.

test_perceptual  the perceptual loss in test clips, which the networks never learn from
image_auc      the probability that the image discriminator gives a real patch a higher score than a generated one, in
               test clips;
               0.5 is chance
image_share    the part of the gradient in the generated frames that comes from this discriminator
mask_decided   1 if the mask chooses between the new and the warped frame, 0 if it averages them
blend_sharpness   the sharpness of the blended frames, relative to the new ones before blending
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping

import pandas as pd
import torch
from jaxtyping import Float
from torch import Tensor

from models.video_generator import Generated
from pipeline import params
from pipeline.errors import InputError
from pipeline.training.losses import DiscriminatorOutput, Terms
from pipeline.training.schedule import TrainingStep
from pipeline.training.windows import Windows

OTHERS = "others"
TEST_LOSS = "test_perceptual"

PAYS = 0.03
"""A training that goes on gives better frames if the test loss still falls by this share.
With CamVid, it fell by 2 % in the last third of four times the steps, and the frames got no better."""

EVERY = 20
"""Steps between two measurements."""

TEST_WINDOWS = 8
"""The test loss is measured on these windows in turn, always the same ones, so that it can be compared."""


def is_due(step: TrainingStep) -> bool:
    return step.number % EVERY == 0


def same_window(step: TrainingStep) -> int:
    """Returns the number of the window on which the test loss is measured after this step."""
    return step.number - step.done + step.done // EVERY % TEST_WINDOWS


def same_windows(test_windows: Windows) -> Windows:
    """Single windows of the test clips, without random changes."""
    # Each step begins a sequence, so that each number is another window.
    p = test_windows.p.with_phases(
        lambda phase: {"batch_size": 1, "sequence_frames": phase.window_frames, "double_every": None}
    )
    return test_windows.of(test_windows.index, p.model_copy(update={"augmentation": p.augmentation.off()}))


def test_windows(windows: Windows, test_clips: pd.DataFrame) -> Windows | None:
    """Windows of the test clips, which the networks never learn from. None if these clips are too short."""
    try:
        return windows.of(test_clips, windows.p)
    except InputError:
        return None


def aucs(outputs: Mapping[str, DiscriminatorOutput]) -> dict[str, float]:
    """Returns the AUC of each discriminator, averaged over its scales."""
    found = {}
    for name, output in outputs.items():
        scales = [
            auc(real[-1].flatten(), fake[-1].flatten()) for real, fake in zip(output.real, output.fakes[0], strict=True)
        ]
        found[_column(name, "auc")] = sum(scales) / len(scales)
    return found


def auc(real: Float[Tensor, " n"], fake: Float[Tensor, " m"]) -> float:
    """The probability that a real patch has the higher score. Equal scores count half."""
    fake = fake.float().sort().values
    below, not_above = (torch.searchsorted(fake, real.float(), right=right).double().mean() for right in (False, True))
    return float((below + not_above) / 2 / len(fake))


def by_source(terms: Terms) -> dict[str, Terms]:
    """Groups the terms of the generator's loss by the discriminator that they come from.

    Those of none are under OTHERS.
    """
    found: dict[str, Terms] = defaultdict(dict)
    for name, term in terms.items():
        kind, slash, stride = name.partition("/")
        source = kind.removesuffix("_gan").removesuffix("_feature_matching")
        found[OTHERS if source == kind else source + slash + stride][name] = term
    return found


def norm(gradients: Iterable[Tensor | None]) -> Float[Tensor, ""]:
    return torch.stack([gradient.float().norm() for gradient in gradients if gradient is not None]).norm()


def shares(norms: Terms) -> Terms:
    """Returns the part of each discriminator in the sum of `norms`, which has the norm of each source's gradient; NaN
    if that is 0.
    """
    return {
        _column(source, "share"): norm / torch.stack([*norms.values()]).sum()
        for source, norm in norms.items()
        if source != OTHERS
    }


@torch.no_grad()
def blending(fake: Generated) -> Terms:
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
    """Returns a sentence for each part that did nothing, and one if the test loss hardly falls any more.

    `losses` is losses.csv.
    """
    longer, sequences = "train longer", "train more steps with sequences"
    to_learn = (
        longer
        if p.discriminators_see == "features"
        else "it learns much faster with train.discriminators_see: features"
    )
    to_fit = sequences if p.generator.flow_from_maps else "they fit better with train.generator.flow_from_maps: true"
    found = []
    measured = {name: losses[name].dropna() for name in losses.columns if losses[name].notna().any()}
    for name, values in measured.items():
        kind, _, stride = name.partition("/")
        which = f"The {kind.rpartition('_')[0]} discriminator" + (f" of stride {stride}" if stride else "")
        if kind.endswith("_auc") and values.max() < 0.55:
            found.append(
                f"{which} did nothing: "
                f"it never told real from generated frames (AUC {values.iloc[-1]:.2f}, chance is 0.5); {to_learn}."
            )
        elif kind.endswith("_share") and values.max() < 0.01:
            found.append(
                f"{which} did nothing: {values.iloc[-1]:.1%} of the generator's gradient came from it; "
                "raise its train.weights."
            )
    if "blend_sharpness" in measured and (left := measured["blend_sharpness"].iloc[-1]) < 0.8:
        found.append(
            f"Blending with the warped frame leaves only {left:.0%} of the sharpness: "
            f"the mask averages frames that do not fit; {to_fit}."
        )
    return [*found, *_plateau(losses, p)]


def _plateau(losses: pd.DataFrame, p: params.Train) -> list[str]:
    """Returns a sentence if the test loss fell by less than PAYS in the last third of the longest phase."""
    phases = p.phases()
    longest = max(range(len(phases)), key=lambda number: phases[number].steps)
    before, steps = sum(phase.steps for phase in phases[:longest]), phases[longest].steps
    if TEST_LOSS not in losses or steps < 3 * EVERY * TEST_WINDOWS:  # each third must have all windows
        return []
    whole = steps // 3 // (EVERY * TEST_WINDOWS) * EVERY * TEST_WINDOWS  # so that each window counts equally
    ends = (before + steps * 2 // 3, before + steps)
    middle, last = (losses[TEST_LOSS][losses["step"].between(end - whole + 1, end)].mean() for end in ends)
    if not last > (1 - PAYS) * middle:  # also if there is no value: NaN
        return []
    return [
        f"The test loss hardly fell after step {before + steps * 2 // 3}, "
        f"in the phase that ends with step {before + steps}: "
        "more steps will hardly help there, but more footage may."
    ]


def _column(discriminator: str, value: str) -> str:
    kind, slash, stride = discriminator.partition("/")
    return f"{kind}_{value}{slash}{stride}"
