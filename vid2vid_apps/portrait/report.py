"""The stage `report` of a portrait."""

from typing import Any

from pipeline.evaluation.report import report


def run(**others: Any) -> None:
    report.run(**others, template="vid2vid_apps/portrait/report.html.j2")
