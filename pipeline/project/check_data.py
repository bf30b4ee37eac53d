"""The command `vid2vid check DATASET`: looks for files and settings that the first stages would refuse."""

from collections.abc import Iterator
from itertools import product
from pathlib import Path

from pipeline import params, paths
from pipeline.clips import given_maps, raw_files
from pipeline.clips.clip_count import plan_sequences
from pipeline.clips.sources import SourceSequence, find_sequences
from pipeline.engine import extra_maps, raw_scan
from pipeline.engine.checks import duplicates, file_roles, preflight, sequence_checks, split_leaks
from pipeline.engine.stages import STAGES
from pipeline.engine.trial import check_backends
from pipeline.errors import BadFootage, InputError, prefix_name, with_unit
from pipeline.params.file import load

SHOWN = 10
"""The number of problems that are listed."""


def run(dataset: str, backends: bool = False) -> int:
    """Prints the problems and the number of sequences. Returns the exit status: 1 if there are problems.

    With `backends`, it then tries each back-end on a few frames.
    """
    scanned = raw_scan.scan(dataset)
    sizes = {row["path"]: row["bytes"] for row in scanned}
    all_params = load(paths.PARAMS)
    entry = all_params.entry(dataset)
    hashes = {row["path"]: row["sha256"] for row in scanned}
    with_copies = find_sequences(entry.source, sorted(sizes))
    sequences = duplicates.find(dataset, entry.source, with_copies, hashes).used
    root = raw_files.root(params.raw_path(entry.source) or Path())
    used = {file for sequence in sequences for file in sequence.all_files}
    names = {sequence.name for sequence in sequences}
    given = extra_maps.find_given_maps(entry, list(sizes))
    used |= {file for (_, name), given_map in given.items() if name in names for file in given_map.files}
    empty = {file for file in used if sizes[file] == 0}
    readable = [sequence for sequence in sequences if empty.isdisjoint(sequence.files)]
    usable, errors = plan_sequences(readable, root, entry)
    map_problems = list(_problems_of_maps([plan.sequence for plan in usable], entry, given))
    problems = [f"{file}: is empty" for file in sorted(empty)]
    problems += [prefix_name(name, str(error)) for name, error in errors.items()]
    problems += map_problems
    for problem in problems[:SHOWN]:
        print(problem)
    if len(problems) > SHOWN:
        print(f"and {len(problems) - SHOWN} more")
    file_roles.show(entry, sequences, sorted(sizes))
    count = with_unit(len(sequences), "sequence")
    print(f"{count}, from {len(used)} of {len(sizes)} files" if sizes else count)
    only_bad_footage = not map_problems and all(isinstance(error, BadFootage) for error in errors.values())
    if problems and only_bad_footage and entry.clips.may_leave_out(len(sequences) - len(usable), len(sequences)):
        print("A run goes on without the sequences with these problems: see clips.max_left_out")
    sequence_checks.check_sequences(sequences, dataset, all_params)
    if warning := sequence_checks.missing_split(sequences, dataset):
        print(warning)
    for warning in split_leaks.warnings(dataset, entry.source, with_copies, hashes):
        print(warning)
    if backends and usable and check_backends.run(dataset, all_params, list(sizes), usable).show():
        return 1
    is_only_data = entry.task == "maps" and not entry.optical_flow.backend
    preflight.check(STAGES["clips"], dataset, all_params, ["dataset"] if is_only_data else STAGES)
    return 1 if problems else 0


def _problems_of_maps(
    sequences: list[SourceSequence], entry: params.Entry, given: extra_maps.GivenMaps
) -> Iterator[str]:
    names = [name for name, p in entry.extra_maps.items() if p.backend == "given"]
    for sequence, name in product(sequences, names):
        try:
            given_map = extra_maps.require_given(given, name, sequence.name)
            if given_map.files:
                given_maps.pair_with_frames(sequence, given_map.root, given_map.files)
        except InputError as error:
            yield prefix_name(sequence.name, str(error))
