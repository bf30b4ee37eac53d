"""Tells where the quality page of a dataset is."""

from pathlib import Path

from pipeline import paths
from pipeline.io import dvc_lock


def quality_page_hint(dataset: str) -> str:
    """Returns a line with the address of the quality page. If that is missing or out of date, it has the command."""
    if _page(dataset).is_file() and not is_quality_page_stale(dataset):
        return f"This page shows every clip beside its maps: {_page(dataset).absolute().as_uri()}"
    return f"To see every clip beside its maps: vid2vid run {dataset} --stage quality_page"


def is_quality_page_stale(dataset: str) -> bool:
    """Returns whether there is a page that shows other clips or maps than the dataset has."""
    lock = paths.DVC_YAML.with_suffix(".lock")
    locked = (dvc_lock.read_entry(lock, stage, dataset) for stage in ("quality", "quality_page"))
    return _page(dataset).is_file() and not all(entry and not dvc_lock.has_other_inputs(entry) for entry in locked)


def _page(dataset: str) -> Path:
    return paths.page(dataset, "quality_page") / "index.html"
