"""Spreads a person's strokes over the labels: patches that look like those under a stroke get its class.

This is the regression of a Gaussian process: the found labels are its mean, and the strokes are what has been observed.
Where somebody confirms a label, it also holds against strokes elsewhere.
"""

from functools import cache

import numpy as np
import torch
from jaxtyping import Bool, Float, UInt8
from torch import Tensor
from torch.nn import functional as F

from pipeline.preprocessing.segmenter.network import normalise_frames
from pipeline.preprocessing.segmenter.patches import CELLS, PatchFeatures, fit_classifier, label_shares, sharpen
from pipeline.weights.networks import dinov2

REACH = 0.25
"""How different patches may look that a stroke still changes.
With a larger value, fewer strokes are needed, but more go too far."""

NOISE = 0.1
"""How far labels may differ from a stroke, as a variance."""

COVERED = 0.15
"""A stroke counts in patches of which it covers at least this share."""

LEAST_GAIN = 0.1
"""A pixel only changes to a class whose score the strokes have raised by this much.
So other labels keep their fine outlines."""

NEARBY = 0.05
"""Where a class already has this share, it only grows into classes that a stroke crosses.
Otherwise, one stroke would widen all cars."""

BALANCE = 0.5
"""For the labels of a new picture: see `segmentation_model.balance`."""


_backbone = cache(PatchFeatures)


@cache
@torch.no_grad()
def _features(rgb: bytes, width: int) -> Float[Tensor, "1 c rows columns"]:
    """Takes bytes, so that each picture is computed once."""
    frames = np.frombuffer(rgb, np.uint8).reshape(1, -1, width, 3).copy()
    features: Tensor = _backbone()(normalise_frames(frames, "cpu"))["out"]
    return features


class LabelPropagator:
    def __init__(self, rgb: UInt8[np.ndarray, "n h w 3"]) -> None:
        self.features = [_features(picture.tobytes(), rgb.shape[2])[0] for picture in rgb]
        self.colours, self.size = torch.from_numpy(rgb).movedim(-1, 1) / 255, self.features[0].shape[-2:]
        points = _flatten_patches(torch.stack([layers[-dinov2.WIDTH :] for layers in self.features]))  # the last layer
        self.points = F.normalize(points - points.mean(dim=0), dim=1)

    def predict(self, rgb: UInt8[np.ndarray, "h w 3"], labels: UInt8[np.ndarray, "n h w"]) -> UInt8[np.ndarray, "h w"]:
        """Returns the labels of a further picture. They are learned from the `labels` of the others."""
        features = _features(rgb.tobytes(), rgb.shape[1])
        colours = torch.from_numpy(rgb[None]).movedim(-1, 1) / 255
        ids = np.unique(labels)
        shares = label_shares(labels, ids.tolist(), [CELLS * side for side in self.size])
        scores = fit_classifier(self.features, list(shares), BALANCE)(features).softmax(dim=1)
        return np.asarray(ids[sharpen(scores, colours).argmax(dim=1)[0].numpy()])

    @torch.inference_mode()
    def labels(
        self,
        initial: UInt8[np.ndarray, "n h w"],
        drawn: UInt8[np.ndarray, "n h w"],
        is_drawn: Bool[np.ndarray, "n h w"],
    ) -> UInt8[np.ndarray, "n h w"]:
        """Returns the labels that follow from the strokes. `initial`: the labels before anybody has drawn."""
        if not is_drawn.any():
            return initial
        ids = np.unique(np.concatenate([initial[~is_drawn], drawn[is_drawn]]))
        shares = _flatten_patches(label_shares(initial, ids.tolist(), self.size))
        strokes = _flatten_patches(
            label_shares(np.where(is_drawn, drawn.astype(np.int16), -1), ids.tolist(), self.size)
        )
        covered = strokes.sum(dim=1)
        seen = covered >= min(COVERED, covered.max().item())
        alike = torch.exp((self.points @ self.points[seen].T - 1) / REACH)
        uncertainty = torch.diag(NOISE / covered[seen])
        change = torch.linalg.solve(alike[seen] + uncertainty, strokes[seen] / covered[seen, None] - shares[seen])
        before, added = (
            scores.unflatten(0, (len(initial), *self.size)).movedim(-1, 1) for scores in (shares, alike @ change)
        )
        best = sharpen(before + added, self.colours).argmax(dim=1, keepdim=True)
        nearby, gain = (
            F.interpolate(scores, initial.shape[1:], mode="bilinear").gather(1, best)[:, 0].numpy()
            for scores in (before, added)
        )
        changes = (gain > LEAST_GAIN) & ((nearby < NEARBY) | np.isin(initial, initial[is_drawn]))
        return np.where(is_drawn, drawn, np.where(changes, ids[best[:, 0].numpy()], initial))


def _flatten_patches(maps: Float[Tensor, "n c rows columns"]) -> Float[Tensor, "m c"]:
    return maps.movedim(1, -1).flatten(0, 2)
