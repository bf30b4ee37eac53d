import numpy as np
import pandas as pd
import pytest
from scipy import stats

from pipeline.evaluation import bootstrap


def two_methods(num_groups, seed):
    """The second is better by 0.5. The three clips of a group share most of their difference."""
    random = np.random.default_rng(seed)
    group = np.repeat(np.arange(num_groups), 3)
    columns = {"clip": range(len(group)), "group": group, "frames": random.integers(20, 100, len(group))}
    first = pd.DataFrame(columns | {"psnr": random.normal(25, 5, len(group))})
    difference = random.normal(0.5, 1, num_groups)[group] + random.normal(0, 0.3, len(group))
    return first, first.assign(psnr=first["psnr"] + difference)


@pytest.mark.parametrize(("num_groups", "level"), [(10, 0.9829), (100, 0.9539)])
def test_an_interval_agrees_with_scipy(num_groups, level):
    first, other = two_methods(num_groups, seed=0)
    columns = first["psnr"] * first["frames"], other["psnr"] * first["frames"], first["frames"]
    expected = stats.bootstrap(
        [column.to_numpy().reshape(-1, 3).sum(axis=1) for column in columns],
        lambda a, b, frames, axis: b.sum(axis) / frames.sum(axis) - a.sum(axis) / frames.sum(axis),
        paired=True,
        method="percentile",
        confidence_level=level,
        n_resamples=30_000,
        rng=1,
    ).confidence_interval
    interval = bootstrap.difference_interval(first, other[::-1], "psnr")
    assert interval == pytest.approx(tuple(expected), abs=0.03 * (expected.high - expected.low))


def test_intervals_cover_the_true_difference(monkeypatch):
    monkeypatch.setattr(bootstrap, "RESAMPLES", 2000)
    intervals = [bootstrap.difference_interval(*two_methods(10, seed), "psnr") for seed in range(300)]
    assert np.mean([low <= 0.5 <= high for low, high in intervals]) == pytest.approx(0.95, abs=0.025)


def test_only_groups_with_both_scores_count():
    first, other = two_methods(10, seed=0)
    other.loc[other["group"] == 0, "psnr"] = None
    assert bootstrap.difference_interval(first, other, "psnr") is None
    assert bootstrap.difference_interval(first, first, "fvd") is None
