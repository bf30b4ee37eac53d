"""An earlier name of pipeline.weights, which people's own back-ends may import."""

from pipeline.weights import *  # noqa: F403
