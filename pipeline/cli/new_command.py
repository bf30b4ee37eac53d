"""`vid2vid new`: checks and parses the options that new.py declares. pipeline/project/add_dataset.py does the work."""

import re
import shlex
from dataclasses import fields
from functools import partial
from pathlib import Path
from pkgutil import resolve_name
from typing import Any

from pipeline.cli.new import LIKE, OPTIONS, Option
from pipeline.errors import InputError
from pipeline.params.file import GPU_ENTRIES
from pipeline.project import add_dataset
from pipeline.project.choices import Choices
from pipeline.project.create import create_if_missing
from pipeline.tasks import LOW, TASKS, Task


def new(path: Path | None, name: str | None, task: str | None, like: str | None, **arguments: Any) -> None:
    if not (name := name or like):
        raise InputError("--task needs a --name for the new dataset")
    given = {dest: value for dest, value in arguments.items() if value not in (None, "")}
    chosen = TASKS[task] if task else None
    _check_path(path, chosen, like)
    _check_options(given, chosen, path)
    values = {option.dest: _parse(option, given[option.dest], path) for option in OPTIONS if option.dest in given}
    if "generator" in values:
        values["resolution"] = values.get("resolution") or LOW
    choices = Choices(**{field.name: values.pop(field.name) for field in fields(Choices) if field.name in values})
    quick = "quick" in given
    _check_values(choices, path, like, quick=quick)
    if like and quick and "weights_from" in given:
        raise InputError("--weights-from does not work with --like and --quick, which trains its own small model")
    options = _group_masks(chosen, values)
    if path and choices.for_diffusion:
        options["format_command"] = partial(format_command, path, task, **given)
    create_if_missing()
    with add_dataset.repeatable(name, repr([name, path, task, like, given])) as is_added:
        if is_added:
            add_dataset.complete(name, choices.gpus, quick=quick)
        elif like:
            weights_from = arguments["weights_from"]
            ignored = choices.ignore_splits
            add_dataset.copy_entry(
                name, path, like, weights_from, choices.palette, choices.gpus, quick=quick, ignore_splits=ignored
            )
            if not quick:
                add_dataset.warn_of_cpu(name, like)
        elif path and chosen:
            add_dataset.from_footage(name, path, chosen, choices, **options)
        if choices.test_only:
            add_dataset.keep_for_testing(name, like)
        add_dataset.print_next_steps(name, choices, is_copy=bool(like))


def format_command(path: Path, task: str | None, name: str, **given: Any) -> str:
    """Returns the command line that argparse reads as these arguments."""
    words = ["vid2vid", "new", path, "--task", task, "--name", name]
    for option in OPTIONS:
        values = given.get(option.dest, [])
        for value in values if isinstance(values, list) else [values]:
            words += [_as_typed(option, value)] if isinstance(value, bool) else [option.flag, value]
    return shlex.join(map(str, words))


def _as_typed(option: Option, value: object) -> str:
    return option.flag.replace("--", "--no-") if value is False else option.flag


def _check_options(given: dict[str, Any], task: Task | None, path: Path | None) -> None:
    """Raises InputError if the table does not allow these options together, or for this task. None means --like."""
    options = {option.flag: option for option in OPTIONS if option.dest in given}
    for option in options.values():
        if not (task.takes(option.group) if task else option.works_with_like):
            problem = f"{_as_typed(option, given[option.dest])} only works with {_format_tasks(option)}"
            raise InputError(f"{problem}; {option.remedy}" if option.remedy else problem)
        if option.needs_folder and not (path and path.expanduser().is_dir()):
            raise InputError(f"{option.flag} needs a folder as PATH")
    for option in options.values():
        for conflict in option.conflicts:
            others = [flag for flag in conflict.flags if flag in options]
            if others and options.keys().isdisjoint(conflict.unless):
                raise InputError(f"{option.flag} does not work with {others[0]}: {conflict.reason}")


def _format_tasks(option: Option) -> str:
    names = ", ".join(task.name for task in TASKS.values() if task.takes(option.group))
    tasks = "--task " + " or ".join(names.rsplit(", ", 1))
    return f"{tasks}, or with {LIKE}" if option.works_with_like else tasks


def _parse(option: Option, value: Any, path: Path | None) -> Any:
    if not option.parse:
        return value
    parse = resolve_name(f"pipeline.project.{option.parse}")
    return parse(value, path) if option.parse_takes_path else parse(value)


def _check_values(choices: Choices, path: Path | None, like: str | None, *, quick: bool) -> None:
    """Checks the rules that depend on a value, which the table cannot state."""
    if (choices.gpus or quick) and like and like not in GPU_ENTRIES:
        option = "--quick" if quick else "--gpus"
        raise InputError(f"{option} only works with --task, or with --like {', '.join(GPU_ENTRIES)}")
    if choices.estimate_depth and "depth" in choices.maps:
        raise InputError("--estimate-depth does not work with --map depth=PATTERN: choose one")
    if choices.frames.isdecimal() and path and not (path / choices.frames).is_dir():
        raise InputError(
            f"--frames names the folder of the frames: for the length of a clip, use --clip-frames {choices.frames}"
        )


def _check_path(path: Path | None, task: Task | None, like: str | None) -> None:
    if task and task.learns_from_pairs and not path:
        raise InputError("--task pairs needs the folder that holds inputs and targets: vid2vid new FOLDER --task pairs")
    if not (like or (task and path)):
        raise InputError("--task needs the path of a video, or of a folder of videos")
    if path and re.match(r"\w{2,}:/", str(path)) and not path.exists():
        url = str(path).replace(":/", "://", 1)  # Path drops the second slash
        raise InputError(
            f"{url} is not a local path: run `dvc import-url {url} raw`, then `vid2vid new raw`; "
            "see S3 in docs/guide/projects.md"
        )


def _group_masks(task: Task | None, values: dict[str, Any]) -> dict[str, Any]:
    """Returns the values with the masks as their task takes them: `masks` for an edit, and `mask` for a person."""
    masks = {action: values.get(action, []) for action in ("remove", "cut_out", "blur")}
    others = {dest: value for dest, value in values.items() if dest not in masks}
    if task and not task.takes("edit") and (files := masks["cut_out"]):
        if len(files) > 1 or not files[0].is_file():
            raise InputError(
                f"--cut-out {files[-1]}: --task person takes one file, with a mask of the person in one frame"
            )
        return others | {"mask": files[0]}
    return others | {"masks": masks} if any(masks.values()) else others
