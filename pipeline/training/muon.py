"""Muon (Jordan et al. 2024) for convolutions. It learns more in a step than Adam, and a step takes a little longer.

torch.optim.Muon only takes matrices, and computes in bfloat16, which is very slow on many processors.
"""

from collections.abc import Iterable

import torch
from jaxtyping import Float
from torch import Tensor

MOMENTUM = 0.9

STEP_SIZE = 0.4
"""Root mean square of an update, relative to the learning rate.
It is near Adam's, so both take the same learning rates."""

FEWEST_CHANNELS = 8
"""Layers with fewer output channels make pictures, masks and optical flow. They are left to Adam."""

POLYNOMIAL = (3.4445, -4.775, 2.0315)
"""The coefficients a, b and c of the Newton-Schulz iteration.
It turns a singular value s into as + bs^3 + cs^5."""
ITERATIONS = 5
"""The number of Newton-Schulz iterations."""


class Muon(torch.optim.Adam):
    """Updates the inner convolutions by their orthogonalized momentum, and all other parameters as Adam does."""

    def __init__(self, parameters: Iterable[Tensor], betas: tuple[float, float], fused: bool) -> None:
        super().__init__(parameters, betas=betas, fused=fused)
        # GradScaler must unscale the gradients, and skip steps with infinite ones
        self._step_supports_amp_scaling = False

    @torch.no_grad()
    def step(self) -> None:  # type: ignore[override]
        (group,) = self.param_groups
        for weight in group["params"]:
            if weight.grad is not None and weight.ndim == 4 and len(weight) >= FEWEST_CHANNELS:
                state = self.state[weight]
                if not state:
                    # Adam cannot load a state without `step`
                    state.update(step=torch.zeros(()), momentum=torch.zeros_like(weight))
                state["momentum"].lerp_(weight.grad, 1 - MOMENTUM)
                # Nesterov; channels_last needs no copy
                nesterov = weight.grad.lerp(state["momentum"], MOMENTUM).movedim(1, -1)
                update = orthogonalize(nesterov.flatten(1))
                step_size = group["lr"] * STEP_SIZE * max(update.shape) ** 0.5
                weight.sub_(update.view(nesterov.shape).movedim(-1, 1), alpha=step_size)
                weight.grad = None  # so that Adam skips it
        super().step()


def orthogonalize(matrix: Float[Tensor, "rows columns"]) -> Float[Tensor, "rows columns"]:
    """Keeps the singular vectors, and brings the singular values near 1, by Newton-Schulz iteration."""
    a, b, c = POLYNOMIAL
    x = matrix / (matrix.norm() + 1e-12)
    gram, factor = x @ x.T, torch.eye(len(x), dtype=x.dtype, device=x.device)
    for _ in range(ITERATIONS):  # on the Gram matrix, which is much smaller than `x`
        change = torch.addmm(gram, gram, gram, beta=b, alpha=c)
        change.diagonal().add_(a)
        gram, factor = change @ gram @ change, change @ factor
    return factor @ x
