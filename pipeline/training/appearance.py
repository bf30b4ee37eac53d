"""After training: finds the appearances in the training clips, among which a seed chooses.

An encoder gets a mixture of Gaussians for each class, as in the paper. Class colours get a list of looks.
"""

from math import ceil
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import torch
from jaxtyping import Float, Integer

from models.feature_encoder import FeatureEncoder
from pipeline.inference.generator import TrainedGenerator, update_description
from pipeline.io import arrays
from pipeline.maps.conditions.appearance_ids import appearance_classes, appearance_ids
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.conditions.tensors import frames_to_tensor
from pipeline.runtime.progress import slow_work, track

FRAMES = 4
"""Frames of each clip that the encoder sees."""
GAUSSIANS = 8
"""For each class, or fewer if it has fewer instances."""
SAMPLES = 4000
LOOKS = 12
LOOK_CLIPS = 500
"""Looks are chosen among at most this many clips."""
MIN_CLASS_SHARE = 0.002
"""A class that covers less of a frame has no reliable colour."""


@slow_work()
def fit(networks: Path, clips: Path, maps: Maps, index: pd.DataFrame, device: str) -> None:
    """Adds the appearances to the generator in `networks`. `index` lists the clips to use."""
    if encoder := getattr(TrainedGenerator(networks, device).network, "encoder", None):
        update_description(networks, mixtures=_fit_mixtures(encoder, clips, maps, index))
    else:
        rows = index.iloc[:: ceil(len(index) / LOOK_CLIPS)]
        measured = [
            _measure_classes(clips / clip, maps.for_clip(clip), start)
            for clip, start in track(zip(rows["clip"], rows["start"], strict=True), "choosing looks", len(rows))
        ]
        colours, shares = map(np.stack, zip(*measured, strict=True))
        update_description(networks, looks=choose_looks(colours, shares).round(3).tolist())


def _measure_classes(
    clip: Path, maps: Maps, frame: int
) -> tuple[Float[np.ndarray, "classes 3"], Float[np.ndarray, " classes"]]:
    """Returns each class's mean colour, from -1 to 1, and its share of the frame. The last class is void."""
    void = maps.kind.num_labels
    label = maps.read([frame])["label"].clip(max=void).ravel()
    channels = arrays.reading(clip / "frames.zip")["rgb"][frame].reshape(-1, 3).T
    pixels = np.bincount(label, minlength=void + 1)
    sums = np.stack([np.bincount(label, channel / 127.5 - 1, void + 1) for channel in channels], axis=1)
    return sums / pixels.clip(min=1)[:, None], pixels / len(label)


def choose_looks(
    colours: Float[np.ndarray, "frames classes 3"], shares: Float[np.ndarray, "frames classes"]
) -> Float[np.ndarray, "looks classes 3"]:
    """Returns the colours of the frames that represent all others best (greedy k-medoids), the most typical first.

    A class that a frame lacks gets its mean colour in all frames.
    """
    weights = shares[..., None]
    means = (colours * weights).sum(axis=0) / weights.sum(axis=0).clip(min=1e-9)
    looks = np.where(weights >= MIN_CLASS_SHARE, colours, means)
    distances = np.stack([(np.abs(look - looks) * weights).sum(axis=(1, 2)) for look in looks])
    nearest = np.full(len(looks), np.inf)
    chosen: list[int] = []
    while len(chosen) < LOOKS and nearest.any():
        chosen.append(np.minimum(distances, nearest).sum(axis=1).argmin())
        nearest = np.minimum(nearest, distances[chosen[-1]])
    return looks[chosen]


def _fit_mixtures(encoder: FeatureEncoder, clips: Path, maps: Maps, index: pd.DataFrame) -> dict[str, Any]:
    instances = []
    for _, clip in track(index.iterrows(), "encoding appearances", len(index)):
        frames = np.linspace(clip["start"], clip["start"] + clip["num_frames"] - 1, FRAMES).astype(int).tolist()
        rgb = arrays.reading(clips / clip["clip"] / "frames.zip")["rgb"].take(frames)
        instances.append(encode_instances(encoder, rgb, maps.for_clip(clip["clip"]), frames))
    by_class = pd.concat(instances).groupby("label")
    return {
        str(label): fit_mixture(np.stack(rows["features"].tolist()), rows["pixels"].to_numpy())
        for label, rows in by_class
    }


@torch.inference_mode()
def encode_instances(
    encoder: FeatureEncoder, rgb: Integer[np.ndarray, "t h w 3"], maps: Maps, frames: list[int]
) -> pd.DataFrame:
    """Returns the `label`, number of `pixels` and `features` of each instance. `rgb` are the real `frames`."""
    stored, device = maps.read(frames), next(encoder.parameters()).device
    labels, instances = stored["label"], stored["instance"]
    ids = appearance_ids(labels, instances)
    features = encoder(frames_to_tensor(rgb)[None].to(device), torch.from_numpy(ids)[None].to(device))
    first_pixels = np.unique(ids, return_index=True)[1]  # an instance has the same features at all pixels
    by_pixel = features[0].movedim(1, -1).flatten(0, 2).cpu().numpy()
    return appearance_classes(zip(labels, instances, strict=True)).assign(features=list(by_pixel[first_pixels]))


def fit_mixture(features: Float[np.ndarray, "n features"], pixels: Integer[np.ndarray, " n"]) -> dict[str, Any]:
    """Fits a mixture of Gaussians to the features of instances. Larger instances count more.

    scikit-learn takes no weights, so it gets instances drawn in proportion to their pixels.
    """
    from sklearn.mixture import GaussianMixture  # slow, and only a model with an encoder needs it

    drawn = features[np.random.default_rng(0).choice(len(features), SAMPLES, p=pixels / pixels.sum())]
    num_gaussians = min(GAUSSIANS, len(np.unique(drawn, axis=0)))
    mixture = GaussianMixture(num_gaussians, covariance_type="diag", random_state=0)
    mixture.fit(drawn.astype(np.float64))
    return {
        "weights": mixture.weights_.tolist(),
        "means": mixture.means_.tolist(),
        "deviations": np.sqrt(mixture.covariances_).tolist(),
    }
