"""Makes entries that were typed into params.yaml known to DVC and git, and fixes what they leave to their footage."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from pipeline import params, paths
from pipeline.engine.checks.split_leaks import folders_of_people
from pipeline.errors import InputError, format_names
from pipeline.params.file import load
from pipeline.params.sources import cuts_out
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import find_sequences, paired
from pipeline.project import copied_entry, create, edit_params, resolution, stage_files
from pipeline.project.raw_data import footage_sizes, sequence_table
from pipeline.project.raw_data.held_out_groups import GroupChoice
from pipeline.runtime import log
from pipeline.vision.fitting import SAME_ASPECT, cropped_share


def register(dataset: str) -> None:
    """Creates the project around a typed params.yaml.

    Completes all entries, because DVC refuses the whole project if one lacks a section.
    These, and a `dataset` that has never been scanned, are declared in dvc.yaml, and git ignores their footage.
    """
    all_params = load(paths.PARAMS)
    create.create_if_missing()
    names = [*all_params.incomplete()]
    if names:
        with edit_params.editing() as content:
            for name, whole in edit_params.parsed(content).incomplete().items():
                for place, value in _absent(whole, content["datasets"][name] or {}):
                    edit_params.put(content, ["datasets", name, *place], value, inherited=True)
        log.say(f"Added the settings that DVC needs to {format_names(names)} in {paths.PARAMS}")
    if dataset in all_params.datasets() and not paths.files_table(dataset).exists():
        names.append(dataset)
    if names:
        stage_files.declare_datasets()
    for name in dict.fromkeys(names):
        with suppress(InputError):  # its own run reports a wrong entry
            create.ignore_footage(all_params.entry(name).source)
    for name in dict.fromkeys([*names, dataset] if dataset in all_params.datasets() else names):
        with suppress(InputError):
            _write_choices(name, load(paths.PARAMS).entry(name).source)
            _write_shape(name)


def _write_choices(name: str, source: params.Source) -> None:
    """Writes the split and `no_instance` into an entry that leaves them open, so that no later footage changes them."""
    if not isinstance(source, params.Frames | params.Videos | params.FaceForensics | params.Paired):
        return
    is_open = source.test_frames is None and not getattr(source, "splits", None)
    if settings := (_choose_split(name, source) if is_open else {}) | _choose_no_instance(source):
        _write(name, "source", settings)


def _write_shape(name: str) -> None:
    """Gives the clips the shape of the footage, if the entry has no size, and has never had clips."""
    all_params = load(paths.PARAMS)
    entry = all_params.entry(name)
    source, size = entry.source, (entry.clips.width, entry.clips.height)
    if not isinstance(source, params.Frames | params.Videos | params.FaceForensics | params.Paired) or cuts_out(source):
        return
    written = all_params.as_written("clips", name)[1] or {}
    has_size = not entry.clips.has_default_size or written.keys() & {"width", "height"} or entry.clips.full_size
    if has_size or paths.clip_list(name).exists() or paths.manifest(paths.stage(name, "clips")).exists():
        return
    if not (footage := footage_sizes.estimate_size(source)):
        return
    width, height = entry.clips.crop[-2:] if entry.clips.crop else footage
    aspect_ratio = 1.0 if isinstance(source, params.FaceForensics) else width / height
    width, height = resolution.frame_size(aspect_ratio, min(size[0] * size[1], width * height))
    if cropped_share((width, height), size) > SAME_ASPECT:
        _write(name, "clips", {"width": width, "height": height})


def _write(name: str, section: str, settings: dict[str, Any]) -> None:
    with edit_params.editing() as content:
        for setting, value in settings.items():
            edit_params.put(content, ["datasets", name, section, setting], value)
    log.say(f"Added to {name} in {paths.PARAMS}: {', '.join(f'{k}: {v}' for k, v in settings.items())}")


def _choose_no_instance(source: params.Source) -> dict[str, Any]:
    if not (isinstance(source, params.Paired) and source.no_instance is None):
        return {}
    path = paths.raw(source.path)
    sequences = [one for one in find_sequences(source, raw_files.names(path)) if one.truth.get("instance")]
    return {"no_instance": paired.no_instance(sequences, path)} if sequences else {}


def _choose_split(
    name: str, source: params.Frames | params.Videos | params.FaceForensics | params.Paired
) -> dict[str, Any]:
    """Returns the settings of the source, or none if there is no footage yet."""
    path = paths.raw(source.path)
    files = raw_files.names(path)
    if not (sequences := find_sequences(source, files)):
        return {}
    has_tests = any(sequence.parameters.get("test_frames") == "all" for sequence in sequences)
    for test_frames in (0, "end") if has_tests else ("end",):
        settings: dict[str, Any] = {"test_frames": test_frames}
        if is_same := find_sequences(source.model_copy(update=settings), files) == sequences:
            break
    if isinstance(source, params.Paired):
        return settings
    is_new = not paths.clip_list(name).is_file()  # `dvc repro` may have cut clips already
    rows = copied_entry.published_rows(source)
    if not is_same:  # only a table keeps the sets of KAIST
        return {} if source.sequences else sequence_table.choose(name, rows, path, is_chosen=True) | {"test_frames": 0}
    if is_new and (pattern := folders_of_people(source, [sequence.listed_as for sequence in sequences])):
        settings["group_by"] = pattern
    elif is_new and not has_tests:
        used = {sequence.listed_as for sequence in sequences}
        choice = GroupChoice(source.group_by, least_groups=2) if source.group_by else GroupChoice()
        chosen = sequence_table.hold_out_groups([row for row in rows if row.sequence in used], path, choice)
        if chosen.get("test_groups"):
            settings = chosen | {"test_frames": 0}
    return settings


def _absent(whole: dict[str, Any], written: Any) -> Iterator[tuple[list[str], Any]]:
    """Yields the place and value of each setting that `written` lacks, or inherits with another value."""
    for name, value in whole.items():
        if isinstance(value, dict) and isinstance(written.get(name), dict):
            yield from (([name, *place], inner) for place, inner in _absent(value, written[name]))
        elif written.get(name, ...) != value:
            yield [name], value
