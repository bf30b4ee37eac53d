"""The jobs that cut raw footage into clips."""

from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Any

from pipeline import params, paths
from pipeline.engine import extra_maps
from pipeline.engine.cache import adopted
from pipeline.engine.checks import duplicates, file_roles, sequence_checks, split_leaks
from pipeline.engine.job_interface import Inputs, JobKind
from pipeline.errors import InputError
from pipeline.io import arrays, captions, manifest
from pipeline.io.manifest import Row
from pipeline.io.store import Store
from pipeline.io.video.frame_rate import Cadence
from pipeline.params.extra_maps import INPUT
from pipeline.preprocessing.clips import filters, raw_files, splits, telecine
from pipeline.preprocessing.clips.sources import SourceSequence, find_sequences
from pipeline.runtime.hashing import key_of
from pipeline.runtime.progress import notice


def footage_hash(inputs: Inputs) -> str:
    """Returns a short hash of the raw files of a sequence."""
    return key_of({"files": inputs["files"], "truth": inputs["truth"]})[:16]


class SequenceJobs(JobKind):
    """A job for each video or folder of images. Its result has a folder for each clip, which the manifest lists."""

    unit = "sequence"
    item = ("sequence",)
    has_folder_per_job = False
    reads_raw_files = True

    @cached_property
    def _duplicates(self) -> duplicates.Duplicates:
        source, hashes = self.entry.source, self.upstream.raw
        if self.upstream.sample is not None:  # it was drawn from the sequences that are used
            return duplicates.Duplicates(self.upstream.sample, {})
        return duplicates.find(self.dataset, source, find_sequences(source, sorted(hashes)), hashes)

    @cached_property
    def sequences(self) -> dict[str, SourceSequence]:
        sequence_checks.check_sequences(self._duplicates.used, self.dataset, self.all_params)
        sequences = {sequence.name: sequence for sequence in self._duplicates.used}
        if INPUT in self.entry.extra_maps and isinstance(source := self.entry.source, params.OwnFiles):
            for (map_name, name), given in extra_maps.find_given_maps(self.entry, [*self.upstream.raw]).items():
                if map_name == INPUT and name in sequences.keys() - source.offsets.keys():
                    sequences[name] = replace(sequences[name], input_files=(*given.files,), input_layer=given.layer)
        return sequences

    def copies(self) -> dict[str, str]:
        return self._duplicates.originals

    def inputs(self) -> dict[str, Inputs]:
        hashes = self.upstream.raw
        used = (file for sequence in self.sequences.values() for file in sequence.all_files)
        raw_files.require_hashes(used, hashes, self.dataset)
        return {
            name: {
                "name": name,
                "files": [hashes[file] for file in sequence.files],
                "truth": {
                    kind: {t: hashes[file] for t, file in files.items()} for kind, files in sequence.truth.items()
                },
                "parameters": sequence.parameters,
                "problem": sequence.problem,
            }
            | ({"input": [hashes[file] for file in sequence.input_files]} if sequence.input_files else {})
            for name, sequence in self.sequences.items()
        }

    def arguments(self, name: str, inputs: Inputs) -> dict[str, Any]:
        return {"sequence": self.sequences[name]}

    def rows(self, results: list[Row], store: Store) -> list[Row]:
        """Returns a row for each clip.

        The key of a clip is derived from that of its sequence, unless it has its own.
        """
        rows = []
        for item_key in (result["key"] for result in results):
            for row in manifest.read_table(paths.clips_table(store.path(item_key))):
                key = row.pop("key", "") or key_of({"item": item_key, "clip": row["clip"]})
                rows.append({"clip": row["clip"], "key": key, "item_key": item_key, **row})
        if all("motion" in row for row in rows):
            return rows
        # Stored clips of version 1 may lack the statistics, and all rows must have the same columns.
        return [{name: value for name, value in row.items() if name not in params.STATISTICS} for row in rows]

    def apply_filters(self, rows: list[Row]) -> list[Row]:
        if self.entry.clips.filters.limits() and isinstance(self.entry.source, params.Edit):
            raise InputError("clips.filters cannot drop frames of an edit: remove it")
        is_unmeasured = any("first_frame" in row and "motion" not in row for row in rows)  # placeholders have neither
        if self.entry.clips.filters.limits() and is_unmeasured:
            raise InputError(
                f"clips.filters needs statistics, which the stored clips of {self.dataset} lack: remove it, or run "
                f"`vid2vid run {self.dataset} --recompute clips`, which also repeats their maps and training"
            )
        if self.upstream.sample is not None:  # the few clips of a trial may all be outside the limits
            return rows
        kept = filters.apply(rows, self.entry.clips.filters)
        must_move = isinstance(self.entry.source, params.Videos | params.Frames) and not self.entry.pose.backend
        if must_move and (problem := filters.still_tests(kept)):  # people and faces may rest
            tested = {row["item_key"] for row in kept if row["split"] == "test"}
            if not tested <= {row.stored_key for row in adopted.read(self.dataset)}:  # adopted clips keep running
                raise InputError(problem)
            notice(f"warning: {problem}")
        return kept

    def add_files(self, output: Path) -> None:
        filters.warn_of_upscaling(manifest.clips(output))
        if isinstance(source := self.entry.source, params.VideoFiles):
            videos = {name: sequence.files[0] for name, sequence in self.sequences.items()}
            root = raw_files.root(paths.raw(source.path))
            rates = {name: sequence.parameters.get("frames_per_second") for name, sequence in self.sequences.items()}
            clips = {root / videos[row["sequence"]]: output / row["clip"] for row in manifest.clips(output)}

            def find_cadence(path: Path) -> Cadence | None:
                is_undone = telecine.is_undone_in(arrays.reading(clips[path] / "frames.zip"))
                return telecine.find_cadence(path) if is_undone else None

            captions.write(
                output, root, videos=videos, files=[*self.upstream.raw], rates=rates, find_cadence=find_cadence
            )
            if not self.entry.captions.backend:
                captions.warn_of_gaps(output)

    def check_before_computing(self) -> None:
        if isinstance(source := self.entry.source, params.VideoFiles | params.Frames) and source.test_groups:
            files = sorted(self.upstream.raw)  # they include the groups that are left out
            listed = [sequence.listed_as for sequence in find_sequences(source, files)]
            if problem := splits.unknown_groups(source, [*listed, *files]):
                raise InputError(f"{problem}: correct or remove the name")

    def warnings(self) -> list[str]:
        sequences = list(self.sequences.values())
        divided = split_leaks.divided_people(self.entry.source, sequences)
        needed = [] if self.entry.is_test_only else ["training"]
        no_training = sequence_checks.missing_split(sequences, self.dataset, needed)
        unforeseen = file_roles.warnings(self.entry.source, sequences, self.upstream.raw)
        return list(filter(None, [*self._duplicates.notices(self.dataset), no_training, *divided, *unforeseen]))
