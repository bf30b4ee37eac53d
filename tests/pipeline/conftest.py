import pytest

from pipeline.evaluation.perceptual_distance import FrameFeatures
from tests.support.torch_settings import torch_settings  # noqa: F401

MOST_REMEMBERED = 48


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
