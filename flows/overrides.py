"""Fails an experiment whose override changes nothing that its stages use. It would repeat the baseline's scores."""

import argparse
import os
import pickle
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from copy import deepcopy
from pathlib import Path
from typing import Any, TypeGuard

from dvc.utils.cli_parse import to_path_overrides
from dvc.utils.hydra import to_hydra_overrides
from pydantic import TypeAdapter

from pipeline import params, paths
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target, with_upstream
from pipeline.engine.unused_stages import is_unused
from pipeline.errors import InputError
from pipeline.params import yaml_file
from pipeline.params.file import Params, load
from pipeline.runtime.text import decode

ARGUMENTS = "refs/exps/exec/EXEC_MERGE:./.dvc/tmp/repro.dat"
"""Where DVC keeps the targets of the running experiment. It does not keep the overrides."""
ABSENT = object()
ANCHOR_ADVICE = "DVC cannot change a section that entries share through a YAML anchor: write it out in each entry"

Setting = tuple[str, ...]


def require_effect(baseline: str, command: list[str]) -> None:
    """Raises InputError for an override without effect. `baseline`: a commit. `command`: that of DVC's process."""
    now, targets = yaml_file.read(paths.PARAMS), _targets()
    in_git = f"{baseline}:./{paths.PARAMS}"
    committed = yaml_file.values(decode(_git_show(in_git), in_git), paths.PARAMS) or now
    changed = [*_differences(committed, now)]  # they include uncommitted edits, which are no overrides
    if "exec-run" in command:  # it was queued, so its command line is gone
        workspace = yaml_file.read(Path(os.environ["DVC_ROOT"], paths.PARAMS))
        changed = [setting for setting in changed if _get(workspace, setting) != _get(now, setting)]
        if not changed and (shared := next(_shared_sections(now, targets), None)):
            raise InputError(f"this experiment changes no setting, and may have lost one of {shared}. {ANCHOR_ADVICE}")
    else:
        named = [*_applied_overrides(command, now)]
        changed = [one for one in changed if any(one[: len(name)] == name[: len(one)] for name in named)]
    in_use = _in_use(now, targets)
    for setting in (setting for setting in changed if setting[0] != "machine"):
        before = _with_value(now, setting, _get(committed, setting))
        if in_use and _in_use(before, targets) == in_use and _section(before, setting) != _section(now, setting):
            raise InputError(
                f"the override of {'.'.join(map(str, setting))} has no effect: {_advice(setting, now, targets)}"
            )


def _git_show(file: str) -> bytes:
    return subprocess.run(["git", "show", file], capture_output=True).stdout


def _targets() -> list[Target]:
    """Returns the stages that the experiment asks for. A name that is not ours stands for all."""
    arguments = pickle.loads(packed)["kwargs"] if (packed := _git_show(ARGUMENTS)) else {}
    datasets, targets = load(paths.PARAMS).datasets(), list[Target]()
    for name in arguments.get("targets") or [""]:
        stage, _, dataset = name.rpartition(":")[2].partition("@")
        stages = [stage] if stage in STAGES else STAGES
        targets += [Target(one, of) for of in ([dataset] if dataset in datasets else datasets) for one in stages]
    return targets


def _applied_overrides(command: list[str], now: Any) -> Iterator[Setting]:
    """Yields the settings after `-S`. Raises InputError if DVC has not written one."""
    parser = argparse.ArgumentParser(add_help=False)
    parser.add_argument("-S", "--set-param", action="append", default=[])
    texts = to_path_overrides(parser.parse_known_args(command)[0].set_param).get(str(paths.PARAMS), [])
    for override in to_hydra_overrides(texts):
        setting, value = tuple(override.key_or_group.split(".")), override.value()
        if not (override.is_delete() or isinstance(value, dict)) and _get(now, setting) != value:
            raise InputError(f"the override of {override.key_or_group} has no effect. {ANCHOR_ADVICE}")
        yield setting


def _shared_sections(now: Any, targets: list[Target]) -> Iterator[str]:
    """Yields the sections that a later entry inherits. DVC overwrites their overrides with that entry's values."""
    entries = [*now["datasets"].items()]
    for number, (name, entry) in enumerate(entries):
        for section, values in entry.items() if any(target.dataset == name for target in targets) else ():
            if values and any(later.get(section) is values for _, later in entries[number + 1 :]):
                yield f"datasets.{name}.{section}"


def _in_use(values: Any, targets: list[Target]) -> dict[Target, Any] | None:
    """Returns the settings of each stage that has work to do for the targets. None if the settings are wrong."""
    with suppress(InputError):
        all_params = Params(values, paths.PARAMS)
        used = (target for target in with_upstream(targets, all_params) if not is_unused(*target, all_params))
        return {target: _settings(target.stage, all_params.entry(target.dataset)) for target in used}
    return None


def _section(values: Any, setting: Setting) -> Any:
    """Returns the entry or the section of a setting with its defaults, which an override may only repeat."""
    with suppress(InputError, LookupError):
        all_params = Params(values, paths.PARAMS)
        if setting[0] == "datasets":
            return all_params.entry(setting[1]).model_dump()
        return all_params.default_section(params.SECTIONS[setting[0]]).model_dump()
    return _get(values, setting)


def _settings(name: str, entry: params.Entry) -> list[Any]:
    stage = STAGES[name]
    sections = [*stage.settings_of(entry).values()]
    sections += [getattr(entry, section) for section in stage.section_names()[len(stage.settings) :]]
    trained = [(p.refiner_settings(), p.phases()) if _has_only_refiner(p) else p for p in sections]
    others = [entry.recompute.get(name), entry.dataset if stage.has_notes else None]
    return [*TypeAdapter(Any).dump_python([*trained, *others])]


def _has_only_refiner(p: object) -> TypeGuard[params.Train]:
    return isinstance(p, params.Train) and p.trains_refiner and not p.generator_steps


def _advice(setting: Setting, now: Any, targets: list[Target]) -> str:
    """Names the setting that counts."""
    dataset, rest = (setting[1], setting[2:]) if setting[0] == "datasets" else (targets[0].dataset, setting)
    if not rest or all(target.dataset != dataset for target in targets):
        return f"the experiment runs {targets[0].dataset}, so change datasets.{targets[0].dataset}"
    all_params, section, own = load(paths.PARAMS), rest[0], f"datasets.{dataset}"
    entry = all_params.entry(dataset)
    is_overruled = rest == setting and _get(now, ("datasets", dataset, *rest)) is not ABSENT
    if section == "segmentation_model" and (owner := entry.segmentation.weights_from) != dataset:
        return f"{dataset} takes the model of {owner}, so change datasets.{owner}.{'.'.join(rest)}"
    if section in STAGES and is_unused(section, dataset, all_params):
        switches = {"train_image_generator": f"{section}.enabled", "segmentation_model": "segmentation.backend"}
        return f"{dataset} does not use {section}, see {own}.{switches.get(section, f'{section}.backend')}"
    if section == "train" and _has_only_refiner(entry.train) and rest[1:]:
        inner = rest[1:] if hasattr(entry.train.refiner, rest[1]) else ()
        if inner or not is_overruled:
            return f"{dataset} trains only a refiner, so change {'.'.join([own, 'train.refiner', *inner])}"
    if is_overruled:
        return f"{own}.{'.'.join(rest)} overrules it, so change that"
    return "no stage up to the experiment's target reads it"


def _differences(old: Any, new: Any, setting: Setting = ()) -> Iterator[Setting]:
    if isinstance(old, dict) and isinstance(new, dict):
        for name in old | new:
            yield from _differences(old.get(name, ABSENT), new.get(name, ABSENT), (*setting, name))
    elif old != new:
        yield setting


def _get(values: Any, setting: Setting) -> Any:
    try:
        for name in setting:
            values = values[int(name) if isinstance(values, list) else name]
    except LookupError, TypeError, ValueError:
        return ABSENT
    return values


def _with_value(values: Any, setting: Setting, value: Any) -> Any:
    values = deepcopy(values)
    section = _get(values, setting[:-1])
    if value is ABSENT:
        del section[setting[-1]]
    else:
        section[setting[-1]] = value
    return values
