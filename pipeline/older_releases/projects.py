"""Fixes the store of projects of releases up to 0.3.0, and warns of blurs up to 0.17."""

import logging
import uuid

from pipeline import params, paths
from pipeline.io.outputs import link_or_copy, move_finished
from pipeline.io.store import SIZES, Store, walk_files
from pipeline.params.file import load
from pipeline.runtime import log

HIDING_REPORT = 4
"""The first version of the stage `report` that leaves nothing of the footage in what is hidden."""


def replace_links(store: Store) -> None:
    """Replaces symbolic links by their files.

    Releases before 0.4 stored links into DVC's cache, which `dvc gc` breaks.
    """
    older = (store.path(key) for key in store.keys() if not (store.path(key) / SIZES).exists())
    for link in (file for entry in older for file in walk_files(entry) if file.is_symlink()):
        real = store.temporary / uuid.uuid4().hex
        link_or_copy(link, real)
        move_finished(real, link)


def warn_of_older_blur(dataset: str, version: int) -> None:
    """Warns if an older report hides too little. `version`: the installed one of the stage `report`."""
    all_params = load(paths.PARAMS)
    source = all_params.entry(dataset).source
    hides = isinstance(source, params.Edit) and any(
        thing.do in ("blur", "remove", "cut_out") for thing in source.things.values()
    )
    if hides and all_params.version("report", version) < HIDING_REPORT:
        warning = (
            "\nwarning: results and reports of releases up to 0.17 can show what is blurred, removed or cut away. "
            f"Run `vid2vid update`, and then `vid2vid run {dataset}` again."
        )
        log.write(logging.WARNING, warning, "stdout")
