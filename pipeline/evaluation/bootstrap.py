"""Confidence intervals for the difference between two methods, by a paired bootstrap over the test groups."""

import numpy as np
import pandas as pd
from scipy import stats

from pipeline.params.metrics import MIN_GROUPS

CONFIDENCE = 0.95
RESAMPLES = 10_000


def difference_interval(first: pd.DataFrame, other: pd.DataFrame, key: str) -> tuple[float, float] | None:
    """Returns the interval of the score of `other` minus that of `first`. None if too few groups have both.

    Both tables have a row for each clip, with the columns clip, group, frames and `key`. A score is the mean of the
    clips, weighted by their frames. Whole groups are resampled, because their clips are not independent.
    """
    if key not in first or key not in other:
        return None
    clips = first.set_index("clip")
    differences = other.set_index("clip")[key].astype(float) - clips[key].astype(float)
    clips = clips.assign(total=differences * clips["frames"]).dropna(subset="total")
    totals, frames = clips.groupby("group")[["total", "frames"]].sum().to_numpy().T
    if (count := len(totals)) < MIN_GROUPS:
        return None
    drawn = np.random.default_rng(0).integers(count, size=(RESAMPLES, count))
    tail = tail_probability(count)
    low, high = np.quantile(totals[drawn].sum(axis=1) / frames[drawn].sum(axis=1), [tail, 1 - tail])
    return float(low), float(high)


def tail_probability(n: int) -> float:
    """Returns the lower quantile of the expanded percentile interval of n groups: Phi(sqrt(n / (n - 1)) * t(0.025)).

    With ten groups, the plain quantile 0.025 would cover the true difference in only 90 % of all cases.
    """
    return float(stats.norm.cdf(np.sqrt(n / (n - 1)) * stats.t.ppf((1 - CONFIDENCE) / 2, n - 1)))
