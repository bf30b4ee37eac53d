"""Reads and checks params.yaml."""

import re
from copy import copy
from datetime import date
from functools import lru_cache
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from pipeline import params, paths
from pipeline.errors import InputError, did_you_mean, short_repr
from pipeline.params import defaults, earlier, yaml_file
from pipeline.params.entry_checks import find_problems
from pipeline.params.entry_defaults import completed
from pipeline.runtime import machine_variables

GROUPS = ("datasets", "catalog")
"""The parts of params.yaml that hold entries of datasets."""
CATALOG = Path(__file__).with_name("catalog.yaml")
"""Examples to copy. Before there was this file, they were in params.yaml, where they are still read."""
GPU_ENTRIES = ("cityscapes", "cityscapes-fast", "apolloscape", "faceforensics", "dance")
"""The paper's entries of the catalog. Each has a quick form in recipes.yaml."""


class Params:
    """The content of params.yaml. A dataset is checked when it is used, so errors in other datasets do not matter."""

    def __init__(self, values: Any, path: Path) -> None:
        if not isinstance(values, dict):
            raise InputError(f"{path} must contain sections, found {short_repr(values)}")
        self._values, self._path = values, path
        self._entries: dict[str, params.Entry] = {}
        known = [*defaults.TOP_SECTIONS, "unchanged", "versions", *GROUPS]  # `unchanged` is a YAML anchor
        for name in values:
            if name in params.OPTIONAL_SECTIONS:
                raise InputError(f"{path}: {name} belongs to a dataset: move it to datasets.NAME.{name}")
            if name not in known:
                raise InputError(f"{path}: unknown section {name}{did_you_mean(name, known)}")
        for group in GROUPS:
            for name in self._group(group):
                check_name(name, f"{path}: {group}.{name}")
        self.machine = _validate(params.Machine, self._top("machine"), f"{path}: machine")

    @property
    def has_versions(self) -> bool:
        return bool(self._values.get("versions"))

    @property
    def names_removed_settings(self) -> bool:
        return any(map(earlier.removed, (self._values, *self._group("datasets").values())))

    @property
    def has_top_sections(self) -> bool:
        """Whether the file has all of them, as DVC needs."""
        return self._values.keys() >= defaults.TOP_SECTIONS.keys()

    def version(self, stage: str, installed: int, *, unlisted: int | None = None) -> int:
        """Returns the version of a stage or backend that this project uses.
        Without the section `versions`, it is the installed one.

        `unlisted`: the version if that section lacks the name; None = the installed one.
        """
        versions = self._values.get("versions") or {stage: installed}
        version = versions.get(stage, unlisted or installed) if isinstance(versions, dict) else None
        if type(version) is not int or version < 1:
            raise InputError(
                f"{self._path}: versions.{stage} is {short_repr(version)}, but must be a whole number: "
                "`vid2vid update` sets it"
            )
        if version > installed:
            raise InputError(
                f"{self._path}: versions.{stage} is {version}, which a newer release made: "
                "install that release of vid2vid"
            )
        return version

    def datasets(self) -> list[str]:
        return list(self._group("datasets"))

    def catalog(self) -> list[str]:
        """Returns the datasets that `vid2vid new --like` can copy."""
        return list(self._group("catalog"))

    def file_of_example(self, name: str) -> Path:
        if "catalog" in self._values:
            return self._path
        return paths.release("params.yaml") if name in _released_entries("datasets") else CATALOG

    def entry(self, name: str) -> params.Entry:
        """Returns the settings of a dataset, or of an entry of the catalog.

        Raises InputError if there is none or if they are wrong.
        """
        known = [*self.datasets(), *self.catalog()]
        if name not in known:
            raise InputError(
                f"{self._path}: there is no dataset {name}{did_you_mean(name, known) or '; `vid2vid new` adds one'}"
            )
        if name not in self._entries:
            self._entries[name] = self._checked_entry("datasets" if name in self.datasets() else "catalog", name)
        return self._entries[name]

    def with_entry(self, name: str, entry: params.Entry) -> Params:
        """Returns a copy in which this dataset has other settings."""
        changed = copy(self)
        changed._entries = {**self._entries, name: entry}
        return changed

    def with_dataset(self, name: str, settings: dict[str, Any]) -> Params:
        """Returns a copy with a further dataset, which has these sections and otherwise the defaults."""
        own: dict[str, Any] = {section: {} for section in params.SHARED_SECTIONS} | settings
        return Params(self._values | {"datasets": self._group("datasets") | {name: own}}, self._path)

    def example(self, name: str) -> params.Entry:
        """Returns an entry of the catalog, even if a dataset has the same name."""
        if name not in self.catalog():
            raise InputError(
                f"{self.file_of_example(name)}: the catalog has no {name}{did_you_mean(name, self.catalog())}"
            )
        return self._checked_entry("catalog", name)

    def default_section[T: params.Section](self, cls: type[T]) -> T:
        """Returns a section with the default settings at the top of the file."""
        name = params.section_name(cls)
        return _validate(cls, self._top(name), f"{self._path}: {name}")

    def as_written(self, section: str, dataset: str) -> tuple[Any, Any]:
        """Returns the defaults of a section, and what the entry of a dataset changes."""
        return self._values.get(section), self._group("datasets").get(dataset, {}).get(section)

    def incomplete(self) -> dict[str, dict[str, Any]]:
        """Returns the completed entry of each dataset that lacks something that DVC looks up."""
        written = {name: own or {} for name, own in self._group("datasets").items() if isinstance(own or {}, dict)}
        return {name: whole for name, own in written.items() if (whole := completed(name, own, self._values)) != own}

    def require(self, name: str) -> None:
        """Raises InputError unless this is a dataset with valid settings. An entry of the catalog is none."""
        self.entry(name)
        if name not in self.datasets():
            raise InputError(f"{name} is in the catalog, not yet a dataset: add it with `{self.command_to_add(name)}`")

    def is_quick(self, name: str) -> bool:
        """Returns whether this is the quick form of one of GPU_ENTRIES."""
        entry = self.entry(name) if name in GPU_ENTRIES else None
        return bool(entry and entry.train.precision == "float32" and getattr(entry.source, "max_train", None))

    def is_for_gpus(self, name: str) -> bool:
        """Returns whether this is one of GPU_ENTRIES at its full size, and no other dataset of that name."""
        if name not in GPU_ENTRIES or name not in self.catalog():
            return False
        own, paper = self.entry(name), self.example(name)
        return (own.clips.width, own.clips.height) == (paper.clips.width, paper.clips.height)

    def without_dataset(self, name: str) -> Params:
        others = {other: entry for other, entry in self._group("datasets").items() if other != name}
        return Params(self._values | {"datasets": others}, self._path)

    def command_to_add(self, name: str) -> str:
        """Returns the command that adds an entry of the catalog as a dataset. Built-in data has no folder."""
        folder = "FOLDER " if params.raw_path(self.entry(name).source) else ""
        return f"vid2vid new {folder}--like {name} --name {name}"

    def _top(self, section: str) -> Any:
        """Returns a section at the top of the file. What it lacks has the default of its class."""
        return merge(
            defaults.values(defaults.TOP_SECTIONS[section]), earlier.without_removed(self._values).get(section, {})
        )

    def _group(self, name: str) -> dict[Any, Any]:
        if name == "catalog" and "catalog" not in self._values:
            # the datasets of the release are further examples
            return {**_released_entries("datasets"), **_released_entries("catalog")}
        group = self._values.get(name) or {}
        if not isinstance(group, dict):
            raise InputError(f"{self._path}: {name} must contain datasets by name, found {short_repr(group)}")
        return group

    def _checked_entry(self, group: str, name: str) -> params.Entry:
        entry, problems = self.examine(name, group)
        if problems or not entry:
            raise InputError("\n".join(problems))
        return entry

    def examine(self, name: str, group: str = "datasets") -> tuple[params.Entry | None, list[str]]:
        """Returns an entry, and all problems of its settings. Only further checks may use an entry with problems.

        Wrong settings have their defaults in it. It is None if one of them has no default.
        """
        own, where = self._group(group)[name], f"{self._path}: {group}.{name}"
        if not isinstance(own, dict):
            return None, [f"{where} must contain source and sections, found {short_repr(own)}"]
        own, errors = completed(name, own, self._values), list[Any]()
        try:
            entry = params.Entry.model_validate(self._with_defaults(own))
        except ValidationError as error:
            errors = error.errors()
            try:
                entry = params.Entry.model_validate(
                    self._with_defaults(completed(name, _without(own, errors), self._values))
                )
            except ValidationError:
                return None, [format_error(where, problem) for problem in errors]
        problems = [format_error(where, problem) for problem in errors]
        # The default of a wrong setting may not fit the other sections.
        wrong = {section for problem in errors for section in _place(problem)[:1]}
        problems += [f"{where}: {text}" for text in find_problems(entry) if wrong.isdisjoint(re.split(r"\W", text))]
        known = self.datasets() if group == "datasets" else [*self.datasets(), *self.catalog()]
        if (owner := entry.segmentation.weights_from) not in known:
            problems.append(f"{where}.segmentation.weights_from: there is no dataset {owner}")
        return entry, problems

    def _with_defaults(self, own: dict[str, Any]) -> dict[str, Any]:
        """Until `vid2vid update`, an entry means what it has meant before."""
        versions = self._values.get("versions")
        if isinstance(versions, dict) and "cache_keys" not in versions:
            own = merge({section: self._values.get(section, {}) for section in params.SHARED_SECTIONS}, own)
            is_before_0_18 = versions.get("clips") == 1 or earlier.get(own, "clips.keep_older") is True
            own = earlier.in_todays_terms(own, is_before_0_18=is_before_0_18)
        return dict(
            merge({section: self._top(section) for section in params.SHARED_SECTIONS}, earlier.without_removed(own))
        )


def _without(own: dict[str, Any], errors: list[Any]) -> dict[str, Any]:
    """Returns an entry without the settings, or else the sections, that pydantic has refused."""
    rest = {section: copy(settings) for section, settings in own.items()}
    for place in map(_place, errors):
        if len(place) > 1 and isinstance(rest.get(place[0]), dict):
            rest[place[0]].pop(place[1], None)
        elif place:
            rest.pop(place[0], None)
    return rest


def check_name(name: object, where: str) -> None:
    """Raises InputError if a dataset cannot have this name."""
    if not isinstance(name, str):
        raise InputError(f"{where}: YAML does not read this name as text: write it in quotes")
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_-]{0,59}", name):
        raise InputError(f"{where}: a name has up to 60 letters, digits, - and _")


@lru_cache(maxsize=2)
def _released_entries(group: str) -> dict[str, Any]:
    """Returns the entries of `datasets` or `catalog` that come with this release."""
    values: dict[str, Any] = yaml_file.read(CATALOG if group == "catalog" else paths.release("params.yaml"))[group]
    return values


def load(path: Path) -> Params:
    """Reads params.yaml, and applies the V2V_MACHINE_* variables."""
    if not path.is_file():
        raise InputError(
            f"{path} is not in this folder ({Path.cwd()}): change to your project, or start one with `vid2vid new`"
        )
    return _load(path.resolve(), path, path.stat().st_mtime_ns, tuple(machine_variables.read().items()))


def load_or_released() -> Params:
    """Loads the project's params.yaml, or outside a project the defaults of the release."""
    return load(paths.PARAMS if paths.PARAMS.is_file() else paths.release("params.yaml"))


@lru_cache(maxsize=8)
def _load(absolute: Path, path: Path, mtime_ns: int, variables: tuple[tuple[str, str], ...]) -> Params:
    """Reads the file.

    `absolute` and `mtime_ns` are part of the cache key, so that another or changed file is read again.
    """
    all_params = Params(yaml_file.read(path), path)
    for variable, text in variables:
        all_params.machine = _override(all_params.machine, variable, text)
    return all_params


def _override(machine: params.Machine, variable: str, text: str) -> params.Machine:
    settings = {machine_variables.variable(setting): setting for setting in params.Machine.model_fields}
    if variable not in settings:
        raise InputError(f"unknown environment variable {variable}{did_you_mean(variable.upper(), settings)}")
    values = machine.model_dump() | {settings[variable]: None if text == "null" else text}
    try:
        return params.Machine.model_validate(values, strict=False)
    except ValidationError as error:
        raise InputError(format_error(variable, {**error.errors()[0], "loc": ()})) from None


def parse(text: str, path: Path) -> Params:
    """Parses the text of params.yaml, without the V2V_MACHINE_* variables. `path` is used in error messages."""
    return Params(yaml_file.values(text, path), path)


def merge(shared: Any, own: Any) -> Any:
    """Replaces defaults (`shared`) by a dataset's own settings, at any depth.

    If it sets a backend, the default options are dropped.
    """
    if not (isinstance(shared, dict) and isinstance(own, dict)):
        return own
    if own.get("backend", shared.get("backend")) != shared.get("backend"):
        shared = {**shared, "options": {}}
    return {**shared, **{key: merge(shared.get(key), value) for key, value in own.items()}}


def _validate[T: params.Section](cls: type[T], values: Any, where: str) -> T:
    try:
        return cls.model_validate(values)
    except ValidationError as error:
        raise InputError("\n".join(format_error(where, problem) for problem in error.errors())) from None


def _place(problem: Any) -> list[str]:
    """Returns the names that lead to the setting which pydantic has refused."""
    place = [str(name_or_index) for name_or_index in problem["loc"] if name_or_index != "[key]"]
    if place[:1] == ["source"]:
        del place[1:2]  # pydantic adds the source's kind
    return place


def format_error(where: str, problem: Any, known: list[str] | None = None) -> str:
    """Formats an error of pydantic.

    `where` is the name of the checked section, `known` are the names that it may have.
    """
    place = _place(problem)
    name, why = ".".join([where, *place]), problem["msg"].removeprefix("Value error, ")
    if problem["type"] == "extra_forbidden":
        if place[-1] in (known := known or _all_fields()):
            return f"{name}: unknown parameter here; it belongs in another section, or to another kind"
        return f"{name}: unknown parameter{did_you_mean(place[-1], known)}"
    if problem["type"] == "missing":
        return f"{name} is missing"
    if advice := _advice_on_yaml(problem["type"], problem["input"]):
        return f"{name} is {short_repr(problem['input'])}: {advice}"
    if isinstance(problem["input"], dict):  # a check of several settings: the message names them
        return f"{name}: {why}"
    return f"{name} is {short_repr(problem['input'])}: {why[0].lower()}{why[1:]}"


def _advice_on_yaml(kind: str, value: object) -> str | None:
    """Returns what to write if YAML has read a value in another way than was meant. `kind` is pydantic's error."""
    word = value.lower() if isinstance(value, str) else ""
    if kind == "string_type" and isinstance(value, int | float | date):
        return "YAML does not read this as text: write it in quotes"
    if kind in ("model_type", "dict_type") and value is None:
        return "write {} to keep the defaults"
    if kind == "bool_type" and word in ("on", "off", "yes", "no"):
        return f"YAML reads this as text: write {'true' if word in ('on', 'yes') else 'false'}"
    if kind in ("int_type", "float_type") and re.fullmatch(r"-?\d+(,\d+)+", word):
        return yaml_file.NO_COMMA
    return "YAML reads this as text: write null for no value" if word == "none" else None


def _all_fields() -> list[str]:
    """Returns the names of the settings in all sections."""
    todo, names = [params.Section], list[str]()
    while todo:
        cls = todo.pop()
        todo += cls.__subclasses__()
        names += cls.model_fields
    return sorted(set(names))
