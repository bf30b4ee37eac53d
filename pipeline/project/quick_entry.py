"""--quick for the paper's entries: a small run for a CPU, as `quick_entries` in recipes.yaml declares it."""

import shutil
from contextlib import suppress
from operator import attrgetter
from typing import Any

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.io import video
from pipeline.params.file import Params, merge
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import find_sequences
from pipeline.project.recipes import BUDGETS, QUICK_CHANGES, QUICK_ENTRIES, settings_for
from pipeline.runtime import log


def settings(name: str, like: str, full: dict[str, Any], all_params: Params) -> dict[str, Any]:
    """Returns the quick form of the entry `full`, and prints which networks differ."""
    declared = dict(QUICK_ENTRIES[like])
    own = {"source": full["source"], "segmentation": {"weights_from": name}}
    own["clips"] = {"max_left_out": full["clips"].get("max_left_out", 0.0)}
    quick: dict[str, Any] = merge(merge(settings_for(["quick", *declared.pop("tags")]), own), declared)
    entry, paper = all_params.with_dataset(name, quick).entry(name), all_params.example(like)
    if (excess := _training_frames(entry.source) / BUDGETS["quick"].train_frames) > 1:
        quick["clips"]["stride"] = round(entry.clips.frames * excess)
    changes = [text for key, text in QUICK_CHANGES.items() if attrgetter(key)(entry) != attrgetter(key)(paper)]
    size = f"{entry.clips.width}x{entry.clips.height}"
    log.say("\n  ".join([f"{name} is a quick run on a few clips of {size}. It replaces these networks:", *changes]))
    return quick


def _training_frames(source: params.Source) -> int:
    path, total = params.raw_path(source), 0
    assert path
    with suppress(InputError):  # the run reports wrong footage
        for sequence in find_sequences(source, raw_files.names(path)):
            if sequence.is_video and sequence.parameters["test_frames"] != "all":
                first, is_file = raw_files.root(path) / sequence.files[0], isinstance(source, params.VideoFiles)
                with suppress(InputError):  # a damaged video has no frames
                    total += video.estimate_properties(first).num_frames if is_file else len(sequence.files)
    return total


def make_room(name: str, all_params: Params) -> None:
    """Saves params.yaml before the full entry `name` is replaced. Raises InputError if that has results."""
    is_recorded = paths.DVC_LOCK.exists() and f"clips@{name}:" in paths.DVC_LOCK.read_text(encoding="utf-8")
    if is_recorded or paths.stage(name, "clips").exists():
        raise InputError(
            f"{name} has results of the full recipe, so add a second entry: "
            f"vid2vid new --like {name} --name {name}-quick --quick"
        )
    paths.RUNS.mkdir(exist_ok=True)
    saved = shutil.copy(paths.PARAMS, paths.RUNS / f"params-before-quick-{name}.yaml")
    log.say(f"{name} has no results yet, so its entry is replaced. Its settings so far are saved in {saved}")
