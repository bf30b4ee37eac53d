import pickle

import pytest

from pipeline.evaluation.perceptual_distance import FrameFeatures
from pipeline.project import edit_params
from tests.support.torch_settings import torch_settings  # noqa: F401

MOST_REMEMBERED = 48
LONG_SETTINGS = 3000


@pytest.fixture(scope="session", autouse=True)
def remembered_features():
    """ResNet-50 computes equal frames only once. Most evaluations of tests share their real frames and baselines."""
    features, compute = {}, FrameFeatures.__call__

    def remembered(self, frames):
        key = self._network, frames.shape, frames.tobytes()
        features[key] = features.pop(key, None) or compute(self, frames)
        if len(features) > MOST_REMEMBERED:
            del features[next(iter(features))]
        return features[key]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(FrameFeatures, "__call__", remembered)
        yield


@pytest.fixture(scope="session", autouse=True)
def remembered_settings():
    """Hundreds of tests edit the same params.yaml, and parsing it with its comments is slow."""
    pickled, loads = {}, edit_params.loads

    def remembered(text):
        if text in pickled:
            return pickle.loads(pickled[text])
        content = loads(text)
        if len(text) > LONG_SETTINGS:
            pickled[text] = pickle.dumps(content)
        return content

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(edit_params, "loads", remembered)
        yield
