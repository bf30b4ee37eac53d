"""The command `vid2vid check DATASET`: looks for files and settings that the stages would refuse."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from itertools import product
from pathlib import Path
from typing import NamedTuple

from pipeline import params, paths
from pipeline.engine import absent_footage, extra_maps, raw_scan
from pipeline.engine.cache import adopted, stage_outputs
from pipeline.engine.checks import duplicates, file_roles, preflight, sequence_checks, split_leaks
from pipeline.engine.needed_weights import section_names
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import all_up_to
from pipeline.engine.trial import check_backends
from pipeline.errors import BadFootage, InputError, prefix_name, with_unit
from pipeline.params.extra_maps import INPUT
from pipeline.params.file import Params, load
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.clip_count import PlannedSequence, plan_sequences
from pipeline.preprocessing.clips.sources import SourceSequence, cityscapes, find_sequences
from pipeline.preprocessing.clips.sources.dispatch import say_published_count
from pipeline.project import pair_checks, typed_entries
from pipeline.runtime.graphs import reachable

SHOWN = 10
"""The number of problems that `vid2vid new` lists."""


class _FileCheck(NamedTuple):
    usable: list[PlannedSequence]
    problems: list[str]
    can_be_left_out: bool


def run(dataset: str, backends: bool = False) -> int:
    """Prints the problems of files, and the number of sequences. Returns the exit status: 1 if there are problems.

    Raises InputError with all other problems: wrong settings, and missing footage, weights and libraries.
    With `backends`, it also tries each backend on a few frames.
    """
    typed_entries.register(dataset)
    all_params = load(paths.PARAMS)
    if dataset not in all_params.datasets():
        all_params.require(dataset)
    entry, problems = all_params.examine(dataset)
    if entry is None:
        raise InputError("\n".join(problems))
    is_only_data = entry.model_type == "maps" and not entry.optical_flow.backend
    targets = ["dataset"] if is_only_data else all_up_to("report")
    status = 0
    if not problems:  # wrong settings cannot tell how to read the files
        if absent_footage.is_absent(dataset, entry):
            raise InputError(
                f"`check` looks at the footage: without it, try `vid2vid run {dataset} --dry` or `--trial`"
            )
        with _collecting(problems):
            status = _check_files(dataset, all_params, backends=backends)
        with _collecting(problems):
            preflight.check(STAGES["clips"], dataset, all_params, targets)
    if not problems:
        return status
    # The preflight stops at some problems, and does not begin with wrong settings.
    for section in section_names(reachable(targets, lambda name: STAGES[name].reads()), entry):
        with _collecting(problems):
            for line in preflight.missing_for_section(dataset, entry, section):
                if line not in "\n".join(problems):
                    problems.append(f"{dataset} still needs: {line}")
    raise InputError("\n".join(problems))


@contextmanager
def _collecting(problems: list[str]) -> Iterator[None]:
    """Adds an InputError of the block to `problems`, unless it is there."""
    try:
        yield
    except InputError as error:
        if str(error) not in problems:
            problems.append(str(error))


def _check_files(dataset: str, all_params: Params, *, backends: bool) -> int:
    scanned, entry = raw_scan.scan(dataset), all_params.entry(dataset)
    sizes = {row["path"]: row["bytes"] for row in scanned}
    hashes = {row["path"]: row["sha256"] for row in scanned}
    with_copies = find_sequences(entry.source, sorted(sizes))
    sequences = duplicates.find(dataset, entry.source, with_copies, hashes).used
    given = extra_maps.find_given_maps(entry, list(sizes))
    used = _used_files(sequences, given)
    found = _find_problems(entry, sequences, given, empty={file for file in used if sizes[file] == 0})
    _print_lines(found.problems)
    file_roles.show(entry, sequences, sorted(sizes))
    count = with_unit(len(sequences), "sequence")
    print(f"{count}, from {len(used)} of {len(sizes)} files" if sizes else count)
    say_published_count(entry.source, sorted(sizes))
    if found.problems and found.can_be_left_out:
        print("A run continues without the sequences with these problems: see clips.max_left_out")
    sequence_checks.check_sequences(sequences, dataset, all_params)
    _print_lines(split_warnings(dataset, entry, sequences, list(sizes)))
    _print_lines(split_leaks.warnings(dataset, entry.source, with_copies, hashes))
    stored = {row.stored_key for row in adopted.read(dataset)}
    rows = stage_outputs.read_rows(paths.stage(dataset, "clips")) if stored else None
    fixed = {
        *getattr(entry.source, "offsets", ()),
        *(row["sequence"] for row in rows or () if row["item_key"] in stored),
    }
    _print_lines(pair_checks.alignment_warnings([files for (name, _), files in given.items() if name == INPUT], fixed))
    if backends and found.usable and check_backends.run(dataset, all_params, list(sizes), found.usable).show():
        return 1
    return 1 if found.problems else 0


def _find_problems(
    entry: params.Entry, sequences: list[SourceSequence], given: extra_maps.GivenMaps, *, empty: set[str]
) -> _FileCheck:
    """Opens the sequences that have no `empty` file, and pairs them with their given maps."""
    root = raw_files.root(params.raw_path(entry.source) or Path())
    readable = [sequence for sequence in sequences if empty.isdisjoint(sequence.files)]
    usable, errors = plan_sequences(readable, root, entry)
    map_problems = list(_problems_of_maps([plan.sequence for plan in usable], entry, given))
    problems = [f"{file}: is empty" for file in sorted(empty)]
    problems += [prefix_name(name, str(error)) for name, error in errors.items()]
    only_bad_footage = not map_problems and all(isinstance(error, BadFootage) for error in errors.values())
    can_be_left_out = only_bad_footage and entry.clips.may_leave_out(len(sequences) - len(usable), len(sequences))
    return _FileCheck(usable, problems + map_problems, can_be_left_out)


def _print_lines(lines: Iterable[str]) -> None:
    for line in lines:
        print(line)


def file_warnings(entry: params.Entry, sequences: list[SourceSequence], sizes: dict[str, int]) -> list[str]:
    """Returns the problems of `run` that the names and sizes of the files show."""
    given = extra_maps.find_given_maps(entry, list(sizes))
    problems = [f"{file}: is empty" for file in sorted(_used_files(sequences, given)) if sizes[file] == 0]
    problems += [prefix_name(sequence.name, sequence.problem) for sequence in sequences if sequence.problem]
    problems += _problems_of_maps(sequences, entry, given)
    return _first_problems([f"warning: {problem}" for problem in problems])


def split_warnings(
    dataset: str, entry: params.Entry, sequences: list[SourceSequence], files: list[str], *, needs_tests: bool = True
) -> list[str]:
    """Returns warnings if there is nothing to train on or to test on, or no labels for the segmentation model."""
    if entry.is_test_only:
        return []
    splits = ("training", "testing") if needs_tests else ("training",)
    warnings = list(filter(None, [sequence_checks.missing_split(sequences, dataset, splits)]))
    is_own_model = entry.segmentation.backend == "trained" and entry.segmentation.weights_from == dataset
    needs_labels = is_own_model and entry.segmentation_model.needs_labels and params.has_labels(entry.source)
    training = [
        sequence for sequence in sequences if sequence.files and sequence.parameters.get("test_frames") != "all"
    ]
    if needs_labels and training and not any(sequence.truth.get("label") for sequence in training):
        warnings.append(f"warning: no training frame of {dataset} has labels, so its segmentation model cannot learn")
    if warnings and isinstance(entry.source, params.Cityscapes):
        warnings.append(cityscapes.missing_archives(entry.source, files))
    return warnings


def _used_files(sequences: list[SourceSequence], given: extra_maps.GivenMaps) -> set[str]:
    names = {sequence.name for sequence in sequences}
    map_files = {file for (_, name), given_map in given.items() if name in names for file in given_map.files}
    return map_files | {file for sequence in sequences for file in sequence.all_files}


def _first_problems(problems: list[str]) -> list[str]:
    return problems if len(problems) <= SHOWN else [*problems[:SHOWN], f"and {len(problems) - SHOWN} more"]


def _problems_of_maps(
    sequences: list[SourceSequence], entry: params.Entry, given: extra_maps.GivenMaps
) -> Iterator[str]:
    names = [name for name, p in entry.extra_maps.items() if p.backend == "given"]
    for sequence, name in product(sequences, names):
        try:
            given_map = extra_maps.require_given(given, name, sequence.name)
            if given_map.files:
                pairs = given_map.paired()
                last = len(pairs.numbers) - 1
                pairs.require_input(min(last, sequence.parameters.get("frame_range", [0, last])[1]))
        except InputError as error:
            yield prefix_name(sequence.name, str(error))
