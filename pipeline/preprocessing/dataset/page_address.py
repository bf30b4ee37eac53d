"""Tells where the quality page of a data set is."""

from pipeline import paths
from pipeline.io import dvc_lock


def quality_page_hint(dataset: str) -> str:
    """Returns a line with the address of the quality page. If that is missing or out of date, it has the command."""
    page = paths.stage(dataset, "quality_page") / "index.html"
    locked = [
        dvc_lock.read_entry(paths.DVC_YAML.with_suffix(".lock"), stage, dataset)
        for stage in ("quality", "quality_page")
    ]
    if page.is_file() and all(entry and not dvc_lock.has_other_inputs(entry) for entry in locked):
        return f"This page shows every clip beside its maps: {page.absolute().as_uri()}"
    return f"To see every clip beside its maps: vid2vid run {dataset} --stage quality_page"
