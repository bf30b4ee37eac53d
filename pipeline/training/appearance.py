"""After the training: fits a mixture of Gaussians to the features of each class, as in the paper.

Synthesis samples from it.
"""

from pathlib import Path
from typing import Any

import cv2
import numpy as np
import pandas as pd
import torch
from jaxtyping import Float, Integer

from models.feature_encoder import FeatureEncoder
from pipeline.inference.generator import TrainedGenerator, update_description
from pipeline.io import arrays
from pipeline.preprocessing.conditions.appearance_ids import appearance_classes, appearance_ids
from pipeline.preprocessing.conditions.maps import Maps
from pipeline.preprocessing.conditions.tensors import frames_to_tensor

FRAMES = 4
"""Frames of each clip that the encoder sees."""
GAUSSIANS = 8
"""For each class, or fewer if it has fewer instances."""
SAMPLES = 4000


def fit_mixtures(networks: Path, clips: Path, maps: Maps, index: pd.DataFrame, device: str) -> None:
    """Adds the mixtures to the generator in `networks`. `index` lists the clips to use."""
    generator = TrainedGenerator(networks, device)
    instances = []
    assert generator.network.encoder is not None
    for _, clip in index.iterrows():
        frames = np.linspace(clip["start"], clip["start"] + clip["num_frames"] - 1, FRAMES).astype(int).tolist()
        rgb = arrays.reading(clips / clip["clip"] / "frames.zip")["rgb"].take(frames)
        instances.append(encode_instances(generator.network.encoder, rgb, maps.for_clip(clip["clip"]), frames))
    by_class = pd.concat(instances).groupby("label")
    mixtures = {
        str(label): fit_mixture(np.stack(rows["features"].tolist()), rows["pixels"].to_numpy())
        for label, rows in by_class
    }
    update_description(networks, mixtures=mixtures)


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

    OpenCV's EM has no weights, so it gets instances drawn in proportion to their pixels.
    """
    drawn = features[np.random.default_rng(0).choice(len(features), SAMPLES, p=pixels / pixels.sum())]
    cv2.setRNGSeed(0)
    model = cv2.ml.EM.create()
    model.setClustersNumber(min(GAUSSIANS, len(np.unique(drawn, axis=0))))
    model.trainEM(drawn)
    # EM's covariances are diagonal by default
    deviations = np.sqrt([np.diag(covariance) for covariance in model.getCovs()])
    return {
        "weights": model.getWeights()[0].tolist(),
        "means": model.getMeans().tolist(),
        "deviations": deviations.tolist(),
    }
