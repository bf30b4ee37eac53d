"""FID (Heusel et al. 2017) and KID (Bińkowski et al. 2018) of single frames.

torch-fidelity has the network of TensorFlow's reference code, and scales frames as that does.
"""

from itertools import batched
from pathlib import Path

import numpy as np
import torch

from pipeline.errors import as_input_error
from pipeline.evaluation.real_clips import Comparison, Samples
from pipeline.evaluation.video_fid import frechet_distance
from pipeline.io.torch_files import read_weights
from pipeline.params.metrics import BY_KEY
from pipeline.weights import load_once, path_of

BATCH_SIZE = 16
DECIMALS = 5
"""The features of each clip are stored as text."""


@torch.inference_mode()
def features(c: Comparison) -> Samples:
    network = load_once(_load, path_of(BY_KEY["fid"].weights), c.device)
    samples: Samples = {method: [] for method in c.videos}
    for times in c.track([*batched(range(len(c.clip.times)), BATCH_SIZE, strict=False)], "Inception features"):
        for method, video in c.videos.items():
            frames = torch.from_numpy(np.stack([video(t) for t in times])).movedim(-1, 1).to(c.device)
            samples[method] += network(frames)[0].cpu().double().numpy().round(DECIMALS).tolist()
    return samples


def fid(samples: np.ndarray, real: np.ndarray) -> float | None:
    return None if samples is real else frechet_distance(real, samples)


def kid(samples: np.ndarray, real: np.ndarray) -> float | None:
    """Returns the mean over random subsets, or for few frames the value of all of them."""
    from torch_fidelity.metric_kid import KEY_METRIC_KID_MEAN, kid_features_to_metric  # takes seconds

    if samples is real:
        return None
    recorded = BY_KEY["kid"].recorded
    size = min(len(samples), len(real), recorded["subset"])
    subsets = 1 if size == len(samples) == len(real) else recorded["subsets"]
    sets = torch.from_numpy(samples), torch.from_numpy(real)
    return kid_features_to_metric(*sets, kid_subsets=subsets, kid_subset_size=size, verbose=False)[KEY_METRIC_KID_MEAN]


def _load(file: Path, device: str) -> torch.nn.Module:
    from torch_fidelity import FeatureExtractorInceptionV3  # takes seconds

    read_weights(file)  # the library would also run code that is in the file
    with as_input_error(f"{file} does not have the weights of torch-fidelity's Inception-v3"):
        return FeatureExtractorInceptionV3("inception", ["2048"], str(file)).to(device).eval()
