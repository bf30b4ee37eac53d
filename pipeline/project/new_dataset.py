"""Adds a dataset to params.yaml: a copy of another entry with its comments, or new settings."""

import json
from collections.abc import Sequence
from io import StringIO
from pathlib import Path
from typing import Any

from ruamel.yaml import YAML
from ruamel.yaml.comments import CommentedMap

from pipeline import params, paths
from pipeline.engine import raw_scan, versions
from pipeline.engine.cache import foreign_files
from pipeline.engine.checkpoints.model_records import footage_hash
from pipeline.engine.replacements import replacement_for
from pipeline.errors import InputError, format_names, short_repr
from pipeline.inference import provenance
from pipeline.params import earlier, yaml_file
from pipeline.params.file import Params, check_name, load
from pipeline.params.sources import raw_path
from pipeline.params.training import Checkpoints
from pipeline.preprocessing import backends
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import find_sequences
from pipeline.project import (
    concise_entry,
    copied_entry,
    create,
    edit_params,
    machine,
    migration,
    quick_entry,
    stage_files,
)
from pipeline.runtime.hashing import file_sha256
from pipeline.runtime.progress import notice
from pipeline.weights import hub

MAX_LEFT_OUT = 0.05
"""`clips.max_left_out` of a new dataset, above the share that is known to be bad. More suggests a wrong setting."""


def run(
    name: str,
    path: Path | None,
    like: str,
    weights_from: str | None = None,
    palette: str = "",
    gpus: int = 0,
    *,
    quick: bool = False,
    ignore_splits: Sequence[str] = (),
) -> None:
    """Adds the dataset `name` as a copy of the entry `like`, for the footage in `path`.

    `weights_from`: what labels the new one, a dataset or a finished model. By default, a copy with the same footage
    shares the segmentation model of `like`, and new footage gets its own.
    `palette` replaces that of the entry. By default, the label images decide.
    `gpus`: how many the training is to use.
    `quick`: add the quick form of one of the paper's entries. It may replace the full form of the same name.
    """
    all_params = load(paths.PARAMS)
    replaces = quick and name == like and name in all_params.datasets() and all_params.is_for_gpus(name)
    if replaces:
        quick_entry.make_room(name, all_params)
    else:
        require_new(name, all_params)
    if path and (quick or all_params.is_quick(like)):  # both forms begin with the catalog's entry
        all_params = all_params.without_dataset(like)
    source = _source_to_copy(name, path, like, palette, all_params)
    in_catalog = like not in all_params.datasets()
    file = all_params.file_of_example(like) if in_catalog else paths.PARAMS
    entry = edit_params.copy_entry(yaml_file.text(file), ["catalog", "datasets"] if in_catalog else ["datasets"], like)
    is_new_footage = in_catalog or (path is not None and paths.as_setting(path) != raw_path(source))
    copied = all_params.entry(like)
    if quick and isinstance(source, params.Cityscapes):  # the steps of such an entry are not fitted to the download
        copied = copied.model_copy(update={"source": source.model_copy(update={"single_images": True})})
    if isinstance(source, params.OwnFiles) and (ignore_splits or (is_new_footage and source.ignore_splits)):
        entry["source"]["ignore_splits"] = [*ignore_splits]
        source = source.model_copy(update={"ignore_splits": [*ignore_splits]})
    if is_new_footage and copied.train.is_fine_tuning:  # its start is a model of the other footage
        for setting in {"initial_weights", "new_clip_weight", "step_share"} & entry["train"].keys():
            edit_params.remove(entry["train"], setting)
        entry["train"]["step_share"] = copied.train.full_step_share
    if path:
        _set_footage(name, entry, source, path, copied=copied, palette=palette, is_new=is_new_footage)
        learns_labels = not weights_from and is_new_footage and copied.segmentation.weights_from == like
        copied_entry.require_complete(source.model_copy(update=entry["source"]), learns_labels=learns_labels)
    if quick:
        settings = quick_entry.settings(name, like, json.loads(json.dumps(entry)), all_params)
        machine.round_up_batches(settings["train"], gpus or 1)
        return add(name, settings, replaces=replaces)
    if pretrained := pretrained_weights(weights_from, all_params):
        entry.setdefault("segmentation_model", {})["pretrained_weights"] = pretrained
        weights_from = name
    # `weights_from` counts in the cache keys of the labels, so a copy must keep it to share results.
    shares_labels = not (is_new_footage or palette) and all_params.entry(like).segmentation.backend is not None
    if weights_from or (entry["segmentation"]["weights_from"] == like and not shares_labels):
        entry["segmentation"]["weights_from"] = weights_from or name
    _replace_missing_backends(name, entry, all_params.entry(like))
    if gpus > 1 and in_catalog:
        machine.fit_training(entry, all_params.example(like), gpus)
    if gpus and in_catalog and all_params.example(like).train.precision == "bfloat16":
        machine.use_half_precision(entry, all_params.example(like), machine.half_precision())
    _insert(name, entry, is_copy=not in_catalog, copied=all_params.entry(like).model_dump())
    if not weights_from and shares_labels:
        owner = entry["segmentation"]["weights_from"]
        notice(f"{name} shares the segmentation model of {owner}: for its own, set segmentation.weights_from to {name}")


def _replace_missing_backends(name: str, entry: CommentedMap, copied: params.Entry) -> None:
    """Replaces each backend whose libraries are not installed. A comment keeps the one that was copied."""
    for section in backends.chosen(copied):
        if not (other := replacement_for(section)):
            continue
        section_name = params.section_name(type(section))
        options = CommentedMap(other.options)
        options.fa.set_flow_style()
        others = {key: value for key, value in (entry[section_name] or {}).items() if key not in ("backend", "options")}
        replaced = CommentedMap(backend=other.backend, options=options, **others)
        copied_lines = f"backend: {section.backend}\noptions: {yaml_file.in_one_line(section.options)}"
        replaced.yaml_set_start_comment(
            f"The paper's backend, which must be built from source:\n{copied_lines}", indent=6
        )
        entry[section_name] = replaced
        entry.ca.items.pop(section_name, None)  # the catalog's comment on the installation
        notice(
            f"datasets.{name}.{section_name}.backend is {other.backend}, because the libraries of the paper's "
            f"{section.backend} are not installed. {other.difference} To build them, see docs/reference/backends.md."
        )


def _source_to_copy(name: str, path: Path | None, like: str, palette: str, all_params: Params) -> params.Source:
    """Returns the source of the entry `like`. Raises InputError if `path` or `palette` do not suit it."""
    known = [*all_params.catalog(), *all_params.datasets()]
    if like not in known:
        raise InputError(
            f"there is no dataset {like} to copy: choose one with --like: {', '.join(dict.fromkeys(known))}"
        )
    if path and not path.expanduser().exists():
        raise InputError(f"{path}: no such folder or file")
    source = (all_params.entry(like) if like in all_params.datasets() else all_params.example(like)).source
    has_path = raw_path(source) is not None
    if palette and not isinstance(source, params.Frames | params.Paired):
        raise InputError(f"--palette {palette}: {like} has no label images with a choice of palettes: leave it out")
    if path and not has_path:
        raise InputError(f"{like} is built in and has no files: leave out {path}")
    if not path and has_path and like not in all_params.datasets():
        raise InputError(
            f"{name} needs the folder of its files (with Prefect: --param path=FOLDER); see docs/guide/paper.md"
        )
    return source


def _set_footage(
    name: str,
    entry: CommentedMap,
    source: params.Source,
    path: Path,
    *,
    copied: params.Entry,
    palette: str,
    is_new: bool,
) -> None:
    """Points `entry` at the footage in `path`, and changes the settings that depend on its files.

    `source` and `copied` are what the entry was copied from. `is_new`: that had other footage, or is in the catalog.
    """
    new_path = str(paths.as_setting(path))
    entry["source"]["path"] = new_path
    for setting in ("mask", "frame_range"):  # they are about the other video
        entry["source"].pop(setting, None)
    if is_new:
        migration.drop_old_values(entry, [])
        entry["source"].pop("last_frames", None)
        entry["source"].pop("offsets", None)
        (entry.get("captions") or {}).pop("corrections", None)
    if path.expanduser().is_dir() and copied.has_maps:
        entry["clips"] = entry.get("clips") or {}
        entry["clips"].setdefault("max_left_out", MAX_LEFT_OUT)
    if is_new and not copied.application:
        entry["clips"] = entry.get("clips") or {}
        if (copied.clips.stride or copied.clips.max_test_frames) and not copied.clips.keep_rest:
            entry["clips"].setdefault("spread", True)
    if is_new and isinstance(source, params.Frames | params.VideoFiles):
        patterns = copied_entry.footage_patterns(source, paths.as_setting(path))
        entry["source"].update(patterns)
        source = source.model_copy(update=patterns)
    if is_new and isinstance(source, params.Cityscapes):
        for section, changes in copied_entry.cityscapes_settings(name, copied, paths.as_setting(path)).items():
            entry[section].update(changes)
    if isinstance(source, params.Frames | params.Paired):
        moved = source.model_copy(update={"path": new_path})
        for section, changes in copied_entry.label_settings(moved, palette).items():
            entry[section] = entry.get(section) or {}
            entry[section].update(changes)
    if is_new and isinstance(source, params.Frames | params.VideoFiles):
        source = source.model_copy(update={"path": entry["source"]["path"]})
        entry["source"].update(copied_entry.split_settings(name, source, copied.clips.frames))


def pretrained_weights(weights_from: str | None, all_params: Params) -> str | None:
    """Returns the setting `segmentation_model.pretrained_weights`, or None unless `weights_from` is a finished model.

    Such a model is a folder, or is on the Hugging Face hub, where it gets its newest commit.
    """
    if weights_from is None or weights_from in all_params.datasets():
        return None
    folder = Path(weights_from).expanduser().resolve()
    if ("/" in weights_from and folder.is_dir()) or (folder / hub.SETTINGS[0]).is_file():
        hub.read_architecture(folder)
        return str(folder)
    if "/" not in weights_from:
        return None
    model = hub.find(weights_from)
    hub.require_usable(weights_from, model.files, model.architecture)
    return model.name


def add(name: str, settings: dict[str, Any], *, is_copy: bool = False, replaces: bool = False) -> None:
    """Adds an entry with these sections. All others keep their defaults."""
    yaml, text = YAML(typ="safe", pure=True), StringIO()
    yaml.sort_base_mapping_type_on_output = False  # type: ignore[assignment]  # ruamel's types are too narrow
    yaml.dump(settings, text)  # with short collections in one line
    entry = YAML().load(text.getvalue())
    if settings["source"]["kind"] == "faceforensics":
        entry["source"].yaml_add_eol_comment("any videos, cropped to the face", "kind")
    _insert(name, entry, is_copy=is_copy, copied=settings if is_copy else {}, replaces=replaces)


def add_from_model(name: str, path: Path | None, model: Path) -> None:
    """Adds a dataset with the settings that have made an exported model, for the footage in `path`."""
    record = provenance.read(model)
    if not (settings := record.get("settings")):
        raise InputError(f"--like {model}: it is no model that says what made it: only those since release 0.9 do")
    if ("path" in settings["source"]) != bool(path):
        raise InputError(f"--like {model} needs the path of its footage, unless that is built in")
    if missing := [file for file in record["own_files"] if not Path(file).is_file()]:
        raise InputError(
            f"--like {model} needs {format_names(missing)}: copy them to this project, "
            f"such as from {model / provenance.OWN_FILES}, and read any code first, because a run executes it"
        )
    if path:
        settings["source"]["path"] = str(paths.as_setting(path))
    settings["segmentation"].setdefault("weights_from", name)
    if not settings["train"]["start_from_nothing"]:
        settings["synthesize"] = {"first_frame": "given"}
    release = [int(number) for number in record.get("versions", {}).get("vid2vid", "0.9").split(".")[:2]]
    if release < [0, 19]:
        settings = earlier.in_todays_terms(settings, is_before_0_18=release < [0, 18])
    add(name, settings, is_copy=True)
    notice(f"{model} was trained with {provenance.summary(record)['versions']}")
    _warn_of_differences(name, path, model, record)


def _warn_of_differences(name: str, path: Path | None, model: Path, record: dict[str, Any]) -> None:
    """Warns of footage, custom files and machine settings that differ from those in the model's record."""
    if path and "footage" not in record:
        notice(f"{model} has no hash of its footage, so {path} cannot be compared with it")
    elif path and record["footage"] != footage_hash(raw_scan.list_raw_files(name, dry=True)):
        notice(f"warning: {path} differs from the footage of {model}, in the names or contents of its files")
    for file, sha256 in record["own_files"].items():
        if file_sha256(Path(file)) != sha256:
            notice(f"warning: {file} differs from the file that {model} was trained with")
    for setting, value in record.get("machine", {}).items():
        if getattr(load(paths.PARAMS).machine, setting, value) != value:
            notice(f"warning: for the same weights, bit for bit, set machine.{setting} to {value}")


def require_path(dataset: str, path: Path | None) -> None:
    """Raises InputError unless the dataset exists, with its footage in `path`.

    A stored path that has no footage is replaced by one that has.
    """
    all_params = load(paths.PARAMS)
    all_params.require(dataset)
    current = raw_path(all_params.entry(dataset).source)
    if not path or (current and current.resolve() == path.expanduser().resolve()):
        return
    source, wanted = all_params.entry(dataset).source, paths.as_setting(path)
    was_wrong = (
        current
        and not find_sequences(source, raw_files.names(current))
        and find_sequences(source, raw_files.names(wanted))
    )
    if not was_wrong:
        raise InputError(f"{paths.PARAMS}: datasets.{dataset}.source.path is {current}, not {path}: change it there")
    with edit_params.editing() as content:
        edit_params.put(content, ["datasets", dataset, "source", "path"], str(wanted))


def require_new(name: str, all_params: Params) -> None:
    versions.require_updated(all_params)
    check_name(name, f"--name {short_repr(name)}")
    if name in all_params.datasets():
        raise InputError(f"{paths.PARAMS} already has a dataset {name}: edit it there, or choose another name")
    if other := next((other for other in all_params.datasets() if other.lower() == name.lower()), None):
        raise InputError(f"{name} and {other} would share their folders on macOS: choose another name")
    for dataset in (name, *all_params.datasets()):  # its footage may be in the output of any
        foreign_files.require_none(dataset)


def _insert(name: str, entry: CommentedMap, *, is_copy: bool, copied: dict[str, Any], replaces: bool = False) -> None:
    """Adds an entry to `datasets`, unless it is wrong.

    `is_copy`: the entry copies another dataset. It keeps the training settings, so that both share their results.
    `copied`: the settings that the entry began with, which were not derived from its footage.
    """
    for section in params.SECTION_NAMES:
        if not isinstance(entry.get(section), CommentedMap):
            entry[section] = CommentedMap(entry.get(section) or {})
        entry.move_to_end(section)

    with edit_params.editing(then=stage_files.declare_datasets) as content:
        if not replaces:
            require_new(name, edit_params.parsed(content))
        edit_params.put(content, ["datasets", name], entry, first=True)
        added = edit_params.parsed(content).entry(name)
        if not is_copy and added.train.checkpoints == Checkpoints():
            _spread_checkpoints(entry, added.train)
        concise_entry.explain_steps(entry["train"], added.train)
        concise_entry.drop_defaults(entry, name, edit_params.parsed(content))
        if isinstance(added.source, params.OwnFiles | params.Paired) and added.clips.has_default_size:
            entry["clips"].update(width=added.clips.width, height=added.clips.height)  # or the first run would choose
        concise_entry.explain_derived(entry, copied)
        edit_params.parsed(content).require(name)
    create.ignore_footage(load(paths.PARAMS).entry(name).source)


def _spread_checkpoints(entry: CommentedMap, train: params.Train) -> None:
    checkpoints = CommentedMap(every=max(1, int(float(f"{train.total_steps / train.checkpoints.keep:.2g}"))))
    checkpoints.fa.set_flow_style()
    entry["train"].setdefault("checkpoints", checkpoints)
