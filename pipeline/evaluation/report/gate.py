"""`compare --fail-if-worse`: decides whether the first method is worse than another."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from math import inf, nan

from pipeline.errors import InputError, did_you_mean
from pipeline.evaluation.report import comparison
from pipeline.evaluation.report.comparison import ComparedMethod
from pipeline.evaluation.report.score_table import MARK
from pipeline.params.metrics import BY_KEY, Metric

WORSE = 3
"""The exit status. Errors have 1, and wrong options 2."""
MARGIN = 0.01
OPTION = "--fail-if-worse"


@dataclass(frozen=True)
class Gate:
    metric: Metric
    margin: float
    """In the unit of the metric."""

    @classmethod
    def parse(cls, text: str) -> Gate:
        """Takes METRIC or METRIC:MARGIN."""
        name, colon, number = text.partition(":")
        if (key := name.strip().lower().replace("-", "_")) not in BY_KEY:
            advice = f"name a score such as resnet_distance or psnr, or put {OPTION} last{did_you_mean(key, BY_KEY)}"
            raise InputError(f"{OPTION} {text}: {advice}")
        try:
            margin = float(number) if colon else MARGIN
        except ValueError:
            margin = nan
        if not 0 <= margin < inf:
            raise InputError(f"{OPTION} {text}: the margin must be a number from 0, as in {key}:{MARGIN}")
        return cls(BY_KEY[key], margin)

    def judge(self, columns: Sequence[ComparedMethod], groups: Mapping[str, str]) -> tuple[int, str]:
        """Returns the exit status and its reason. Raises InputError if the scores cannot be compared."""
        methods = [method for method in columns if not method.is_baseline]
        are_alike = all(method.scored_with == methods[0].scored_with for method in methods)
        if not (are_alike and comparison.have_same_frames(methods, groups) and comparison.have_same_labels(methods)):
            raise InputError(f"{OPTION} needs the same test clips and labels, and the same scoring: add --on DATASET")
        for number in comparison.unranked_methods(methods):
            raise InputError(f"{OPTION}: {methods[number].label} is not ranked, so leave it out")
        first, *others = methods
        best = min(others, key=self._cost)
        name, rival = (MARK.split(method.label)[0] for method in (first, best))
        behind = round(self._cost(first) - self._cost(best), 9)  # 0.51 - 0.5 is above 0.01
        values = f"{self._value(first):.4g} against {self._value(best):.4g}"
        verdict = f"{'worse' if behind > 0 else 'better'} than {rival} by {abs(behind):.4g} in {self.metric.label}"
        if behind > self.margin:
            return WORSE, f"Failed: {name} is {verdict} ({values}), more than the margin of {self.margin:g}."
        within = f", within the margin of {self.margin:g}" if behind > 0 else ""
        verdict = verdict if behind else f"as good as {rival} in {self.metric.label}"
        return 0, f"Passed: {name} is {verdict} ({values}){within}."

    def _value(self, method: ComparedMethod) -> float:
        if (value := method.scores[method.key].get(self.metric.key)) is None:
            remedy = {
                "if asked": "add --on DATASET",
                "with labels": "add --segmenter",
                "with a segmenter": "add --segmenter",
            }
            advice = remedy.get(self.metric.when, "choose another score")
            raise InputError(f"{OPTION}: {method.label} has no {self.metric.label}: {advice}")
        return float(value)

    def _cost(self, method: ComparedMethod) -> float:
        value = self._value(method)
        return {"lower": value, "higher": -value, "near 1": abs(value - 1)}[self.metric.better]
