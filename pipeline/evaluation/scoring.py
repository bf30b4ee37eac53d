"""Computes the scores of pipeline/params/metrics.py, for the stages evaluate and tables, and for `vid2vid score`."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import chain, product
from math import prod
from pkgutil import resolve_name
from typing import Any

import numpy as np

from pipeline import params, paths, weights
from pipeline.context import ForClips, one_by_one
from pipeline.errors import InputError, format_names
from pipeline.evaluation.frame_metrics import round_scores
from pipeline.evaluation.real_clips import Comparison, RealClip, TrueLabels, Videos
from pipeline.params.metrics import BY_KEY, METRICS, PACKAGE, REAL, Metric
from pipeline.runtime import progress


def count_pixels(clips: list[RealClip]) -> int:
    return prod(clips[0].size) * sum(len(clip.times) for clip in clips)


def score(
    videos: Videos,
    clips: list[RealClip],
    p: params.Evaluate,
    device: str,
    *,
    with_fid: bool = False,
    labels: TrueLabels | None = None,
    for_clips: ForClips = one_by_one,
    only: Sequence[str] = (),
) -> dict[str, Any]:
    """Returns the content of metrics.json: the mean scores of each method, and the scores of each clip.

    Undefined scores are None.

    The video FID is computed if `with_fid` is true or the settings name a network for it.
    With `only`, just the scores with these keys are computed.
    """
    chosen = _choose_metrics(p, only, with_fid=with_fid, labels=labels)
    for metric in chosen:
        _require_suitable(metric, clips, p)
    comparisons = {clip.name: Comparison(clip, videos, p, device, labels, only) for clip in clips}

    def map_clips(title: str, function: Callable[[Comparison], Any]) -> list[Any]:
        calls = {name: partial(_call, function, c, device=device) for name, c in comparisons.items()}
        return for_clips(title, calls, count_pixels(clips))

    functions = list(dict.fromkeys(metric.function for metric in chosen if not metric.pool))
    rows = [row for result in map_clips("scores", partial(_score_clip, functions)) for row in result["rows"]]
    methods = dict.fromkeys(row["method"] for row in rows)  # without duplicates, in order
    scores = {method: _mean_scores([row for row in rows if row["method"] == method]) for method in methods}
    test: dict[str, Any] = {
        "clips": len(clips),
        "frames": sum(len(clip.times) for clip in clips),
        "given_frames": sum(clip.given for clip in clips),
        **(labels.description if labels else {}),
    }
    sampled = ""
    for metric in chosen:
        count = test["frames"]
        if metric.pool:
            if metric.function != sampled:  # FID and KID share their samples
                samples = _join_samples(map_clips(metric.key, _import_function(metric.function)), methods)
                sampled = metric.function
            for method in methods:
                scores[method] |= _pooled_score(metric, samples, method)
                if labels and metric.when == "with a segmenter":
                    scores[method]["iou"] = _import_function("map_scores:class_scores")(
                        samples[method], labels, clips[0]
                    )
            count = len(samples[REAL])
        test |= {f"{metric.key}_{name}": value for name, value in _score_details(metric, count, clips, p).items()}
    return {**scores, "test": test, "clips": rows}


def _choose_metrics(
    p: params.Evaluate, only: Sequence[str], *, with_fid: bool, labels: TrueLabels | None
) -> list[Metric]:
    if only:
        return [metric for metric in METRICS if metric.key in only]
    is_on: dict[str, object] = {
        "always": True,
        "with labels": labels,
        "with a video network": with_fid or p.video_network,
    }
    is_on["with a segmenter"] = labels and labels.description
    return [metric for metric in METRICS if metric.key in p.metrics or is_on.get(metric.when)]


def _join_samples(of_clips: list[dict[str, Any]], methods: Iterable[str]) -> dict[str, np.ndarray]:
    return {method: np.array([sample for clip in of_clips for sample in clip[method]]) for method in methods}


def _pooled_score(metric: Metric, samples: dict[str, np.ndarray], method: str) -> dict[str, Any]:
    """Compares all samples of a method with the real ones, as FID does."""
    return round_scores({metric.key: _import_function(metric.pool)(samples[method], samples[REAL])})


def score_sets(
    sets: Mapping[str, list[RealClip]], keys: Sequence[str], p: params.Evaluate, device: str
) -> dict[str, Any]:
    """Returns the same as `score` for videos without partners. `sets`: the videos of each method, including REAL."""
    chosen = [BY_KEY[key] for key in keys]
    for metric, clips in product(chosen, sets.values()):
        _require_suitable(metric, clips, p)
    scores: dict[str, dict[str, Any]] = {method: {} for method in sets}
    test: dict[str, Any] = {f"{method}_videos": len(clips) for method, clips in sets.items()}
    for metric in chosen:
        samples = {method: _own_samples(metric, clips, p, device) for method, clips in sets.items()}
        for method in sets:
            scores[method] |= _pooled_score(metric, samples, method)
        record = _score_details(metric, min(map(len, samples.values())), list(chain.from_iterable(sets.values())), p)
        record |= {f"{method}_samples": len(of_method) for method, of_method in samples.items()}
        test |= {f"{metric.key}_{name}": value for name, value in record.items()}
    return {**scores, "test": test, "clips": []}


def _own_samples(metric: Metric, clips: list[RealClip], p: params.Evaluate, device: str) -> np.ndarray:
    """Returns the samples of the clips themselves."""
    function = _import_function(metric.function)
    samples: list[np.ndarray] = []
    for clip in progress.track(clips, metric.key, len(clips)):
        samples += map(np.array, function(Comparison(clip, lambda own: {REAL: own.rgb}, p, device))[REAL])
    return np.array(samples)


def require_weights(p: params.Evaluate) -> None:
    """Raises InputError with the names of all missing weights, except those that are downloaded on first use."""
    names = [*(metric.weights for metric in p.asked_metrics()), p.video_network.weights if p.video_network else ""]
    if missing := weights.to_fetch(names):
        raise InputError(f"weights are missing in {paths.weights()}: run `vid2vid weights fetch {' '.join(missing)}`")


def drop_unsuitable_metrics(p: params.Evaluate, clips: list[RealClip]) -> params.Evaluate:
    """Drops those of `evaluate.metrics` that these clips cannot have, and says why."""
    kept = []
    for metric in p.asked_metrics():
        try:
            _require_suitable(metric, clips, p)
            kept.append(metric.key)
        except InputError as problem:
            progress.notice(f"warning: a table has no {metric.key}: {problem}")
    return p.model_copy(update={"metrics": kept})


def _require_suitable(metric: Metric, clips: list[RealClip], p: params.Evaluate) -> None:
    if metric.check:
        _import_function(metric.check)(clips, p)
    if (frames := sum(len(clip.times) for clip in clips)) < metric.min_frames:
        raise InputError(
            f"{metric.key} needs at least {metric.min_frames} frames, but the videos have {frames}: "
            f"use more footage, or leave out {metric.key}"
        )
    for clip in clips:
        if metric.min_side and min(clip.size) < metric.min_side:
            raise InputError(f"{clip.name}: {metric.key} needs frames of {metric.min_side} pixels a side or more")


def _import_function(function: str) -> Any:
    return resolve_name(f"{PACKAGE}.{function}")


def _call(function: Callable[[Comparison], Any], comparison: Comparison, device: str) -> Any:
    """Calls the function with a copy of the comparison, so that the files which it opens are closed afterwards."""
    return function(replace(comparison, device=device))


def _score_clip(functions: list[str], c: Comparison) -> dict[str, Any]:
    """Returns a row of scores for each method."""
    rows: dict[str, dict[str, Any]] = {
        method: {"clip": c.clip.name, "method": method, "frames": len(c.clip.times)} for method in c.videos
    }
    for function in functions:
        for method, values in _import_function(function)(c).items():
            assert values.keys() <= BY_KEY.keys(), f"{function} returns a score that is not in METRICS"
            rows[method] |= round_scores({key: value for key, value in values.items() if c.needs(key)})
    return {"rows": list(rows.values())}


def _score_details(metric: Metric, samples: int, clips: list[RealClip], p: params.Evaluate) -> dict[str, Any]:
    """Returns what is needed to compare the score with another one. Warns of too few samples."""
    if metric.when == "with a video network":
        return {"network": p.video_network.name if p.video_network else "ResNet-50", "windows": samples}
    if metric.when != "if asked":
        return {}
    sizes = sorted({"{}x{}".format(*clip.size) for clip in clips})
    record = {**metric.recorded, "size": format_names(sizes), "samples": samples}
    if samples < metric.enough:
        record["warning"] = (
            f"{metric.key} has only {samples} samples, but needs {metric.enough} to be reliable: use more footage"
        )
        progress.notice(f"warning: {record['warning']}")
    return record


def _mean_scores(rows: list[dict[str, Any]]) -> dict[str, Any]:
    """Averages the scores of one method's clips, weighted by their numbers of frames."""
    means: dict[str, float | None] = {}
    for key in [metric.key for metric in METRICS if metric.key in rows[0]]:
        known = [row for row in rows if row[key] is not None]
        values, frames = [row[key] for row in known], [row["frames"] for row in known]
        means[key] = float(np.average(values, weights=frames)) if known else None
    return round_scores(means)
