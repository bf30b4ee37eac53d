"""Writes data/NAME.hashes.yaml, by which DVC notices edited weights, backends, palettes and code.

It has a section for each stage, with the sha256 of each file that the stage's settings name.
A section also has the stage's `recompute` number and its optional settings, because DVC cannot track a setting that
may be missing.
"""

from collections.abc import Iterator
from io import StringIO
from pathlib import Path
from typing import Any

from ruamel.yaml import YAML

from pipeline import params, paths, weights
from pipeline.engine.cache.keys import FORMULA
from pipeline.engine.declaration import Stage
from pipeline.engine.needed_weights import other_segmenter, weight_settings
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import input_folders
from pipeline.engine.unused_stages import is_unused
from pipeline.io import folders, outputs
from pipeline.params import yaml_file
from pipeline.params.file import load
from pipeline.preprocessing.backends import raised_versions
from pipeline.preprocessing.clips import raw_files
from pipeline.runtime import fingerprint, hashing, source_code, user_code

CODE = "edited_code"
"""The section with the modules that differ from the released ones."""
VERSIONS = "versions"
"""The section with the versions of each stage and its backends, if params.yaml has none, as in a clone."""
RECOMPUTE = "--recompute"
"""The key of the `recompute` number in a section. It cannot clash with a file name."""
SETTINGS = "--settings"
"""The key of the stage's settings, if they are one of OPTIONAL_SECTIONS."""
USES = "--uses"
"""The key of what other sections decide about a stage. Its inputs do not show that if `dvc repro -s` skips them."""


def write(dataset: str, entry: params.Entry) -> None:
    """Writes the hashes of a dataset, if they have changed.

    A file that is missing here keeps its hash, because its results may have been pulled.
    """
    known = yaml_file.read(table) or {} if folders.is_file(table := paths.file_hashes(dataset)) else {}
    all_params = load(paths.PARAMS).with_entry(dataset, entry)
    hashes = {name: _section(stage, entry, known.get(name) or {}) for name, stage in STAGES.items()}
    for name, stage in STAGES.items():
        if not is_unused(name, dataset, all_params):
            hashes[name][USES] = " ".join([entry.application or "maps", *input_folders(stage, dataset, all_params)])
    hashes[CODE] = fingerprint.edited_modules(source_code.all_modules())
    if not all_params.has_versions:
        hashes[VERSIONS] = _installed_versions()
    if hashes != known:
        yaml, text = YAML(typ="safe"), StringIO()
        yaml.default_flow_style, yaml.width = False, 1000
        yaml.dump(hashes, text)
        with outputs.replacing(table) as new:
            new.write_text(text.getvalue(), encoding="utf-8")


def hashes_of(stage: Stage, entry: params.Entry) -> dict[str, str | None]:
    """Returns the sha256 of each file that the settings of a stage name. None if it is missing here."""
    files = {name: file for section in stage.section_names() for name, file in named_files(entry, section)}
    return {name: _sha256(file) if folders.exists(file) else None for name, file in files.items()}


def _section(stage: Stage, entry: params.Entry, known: dict[str, Any]) -> dict[str, Any]:
    current = {name: sha256 or known.get(name) for name, sha256 in hashes_of(stage, entry).items()}
    # those with a name in weights.csv are checked against it
    section = {name: sha256 for name, sha256 in current.items() if sha256 and name not in weights.table()}
    if entry.recompute.get(stage.name):
        section[RECOMPUTE] = str(entry.recompute[stage.name])
    if stage.name in params.OPTIONAL_SECTIONS and entry.has_set(stage.name):
        section[SETTINGS] = entry.model_dump(mode="json", include={stage.name}, exclude_unset=True)[stage.name]
    return section


def has_same_files(old: dict[str, Any], new: dict[str, Any], stage: str) -> bool:
    """Compares the section of a stage, without the keys that the records of earlier releases lack."""
    ignored = dict.fromkeys((SETTINGS, USES))
    return {**old.get(stage, {}), **ignored} == {**new.get(stage, {}), **ignored}


def _installed_versions() -> dict[str, dict[str, int]]:
    versions = {
        name: {"format": paths.VERSION, "cache_keys": FORMULA, "stage": stage.version} for name, stage in STAGES.items()
    }
    for backend, version in raised_versions().items():
        stage = next(name for name in STAGES if backend.startswith(f"{name}_"))
        versions[stage][backend] = version
    return versions


def named_files(entry: params.Entry, section: str) -> Iterator[tuple[str, Path]]:
    """Yields the weights, own code and palette that a section names: as they are written, and where they are."""
    sections = entry.extra_maps.values() if section == "extra_maps" else [getattr(entry, section)]
    for settings in sections:
        for _, name in weight_settings(section, settings.model_dump()):
            known = weights.table().get(name)
            yield name, known.file if known else paths.here_or_included(name).expanduser()
        if isinstance(settings, params.Backend) and settings.own_file:
            yield settings.backend, settings.own_file
            yield from user_code.tracked_imports(settings.own_file).items()
    if section == "evaluate":
        yield from ((name, Path(name).expanduser()) for name in other_segmenter(entry).values())
    if section == "train":
        yield from entry.train.own_files().items()
    if section == "source" and (palette := params.palette_file(entry.source)):
        yield "palette", palette


def _sha256(path: Path) -> str:
    """Returns the hash of a file or folder. It is read again only after a change."""
    files = sorted(filter(Path.is_file, path.rglob("*"))) if path.is_dir() else [path]
    hashes = raw_files.read_cached(lambda: {"files": [*map(hashing.file_sha256, files)]}, files, "sha256")
    return hashing.key_of(hashes) if path.is_dir() else hashes["files"][0]
