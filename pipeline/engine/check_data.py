"""The command `vid2vid check DATASET`: looks for files and settings that the first stages would refuse."""

from collections.abc import Iterator
from itertools import product
from pathlib import Path

from pipeline import params, paths
from pipeline.clips import given_maps, raw_files
from pipeline.clips.clip_count import plan_sequences
from pipeline.clips.sources import SourceSequence, find_sequences
from pipeline.engine import duplicates, extra_maps, file_roles, preflight, split_leaks, store_admin
from pipeline.engine.stages import STAGES
from pipeline.engine.trial import check_backends
from pipeline.errors import BadFootage, InputError, named
from pipeline.params.file import load

SHOWN = 10
"""The number of problems that are listed."""


def run(dataset: str, backends: bool = False) -> int:
    """Prints the problems and the number of sequences. Returns the exit status: 1 if there are problems.

    With `backends`, it then tries each back-end on a few frames.
    """
    scanned = store_admin.scan(dataset)
    sizes = {row["path"]: row["bytes"] for row in scanned}
    all_params = load(paths.PARAMS)
    entry = all_params.entry(dataset)
    hashes = {row["path"]: row["sha256"] for row in scanned}
    with_copies = find_sequences(entry.source, sorted(sizes))
    sequences = duplicates.find(dataset, entry.source, with_copies, hashes).used
    root = raw_files.root(params.raw_path(entry.source) or Path())
    used = {file for sequence in sequences for file in sequence.all_files}
    names = {sequence.name for sequence in sequences}
    given = extra_maps.given(entry, list(sizes))
    used |= {file for (_, sequence_name), one in given.items() if sequence_name in names for file in one.files}
    empty = {file for file in used if sizes[file] == 0}
    problems = [f"{file}: is empty" for file in sorted(empty)]
    usable, errors = plan_sequences(
        [sequence for sequence in sequences if empty.isdisjoint(sequence.files)], root, entry
    )
    problems += [named(name, str(error)) for name, error in errors.items()]
    only_bad_footage = all(isinstance(error, BadFootage) for error in errors.values())
    if of_maps := list(_problems_of_maps([plan.sequence for plan in usable], entry, given)):
        problems += of_maps
        only_bad_footage = False
    for problem in problems[:SHOWN]:
        print(problem)
    if len(problems) > SHOWN:
        print(f"and {len(problems) - SHOWN} more")
    file_roles.show(entry, sequences, sorted(sizes))
    print(
        f"{len(sequences)} {'sequence' if len(sequences) == 1 else 'sequences'}"
        + f", from {len(used)} of {len(sizes)} files" * bool(sizes)
    )
    if problems and only_bad_footage and entry.clips.may_leave_out(len(sequences) - len(usable), len(sequences)):
        print("A run goes on without the sequences with these problems: see clips.max_left_out")
    preflight.check_sequences(sequences, dataset, all_params)
    if warning := preflight.missing_split(sequences, dataset):
        print(warning)
    for warning in split_leaks.warnings(dataset, entry.source, with_copies, hashes):
        print(warning)
    if backends and usable and check_backends.run(dataset, all_params, list(sizes), usable).show():
        return 1
    is_only_data = entry.task == "maps" and not entry.optical_flow.backend
    preflight.check(STAGES["clips"], dataset, all_params, ["dataset"] if is_only_data else STAGES)
    return 1 if problems else 0


def _problems_of_maps(sequences: list[SourceSequence], entry: params.Entry, given: extra_maps.Given) -> Iterator[str]:
    names = [name for name, p in entry.extra_maps.items() if p.backend == "given"]
    for sequence, name in product(sequences, names):
        try:
            one = extra_maps.require_given(given, name, sequence.name)
            if one.files:
                given_maps.paired(sequence, one.root, one.files)
        except InputError as error:
            yield named(sequence.name, str(error))
