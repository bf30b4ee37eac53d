"""The jobs that cut raw footage into clips."""

from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Any

from pipeline import params, paths
from pipeline.engine.checks import duplicates, file_roles, sequence_checks, split_leaks
from pipeline.engine.job_interface import Inputs, JobKind
from pipeline.errors import InputError
from pipeline.io import captions, manifest
from pipeline.io.manifest import Row
from pipeline.io.store import Store
from pipeline.preprocessing.clips import filters, raw_files
from pipeline.preprocessing.clips.sources import SourceSequence, find_sequences
from pipeline.preprocessing.clips.sources.sequence_parameters import SequenceParameters
from pipeline.runtime.hashing import key_of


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
            return duplicates.Duplicates(self.upstream.sample, {}, are_left_out=False)
        return duplicates.find(self.dataset, source, find_sequences(source, sorted(hashes)), hashes)

    @cached_property
    def sequences(self) -> dict[str, SourceSequence]:
        sequence_checks.check_sequences(self._duplicates.used, self.dataset, self.all_params)
        # Other clips do not get this parameter, so that they keep their cache keys.
        video: SequenceParameters = {"portable_video": True} if self.entry.has_portable_video else {}
        return {
            sequence.name: replace(sequence, parameters=sequence.parameters | video)
            for sequence in self._duplicates.used
        }

    def copies(self) -> dict[str, str]:
        return self._duplicates.originals if self._duplicates.are_left_out else {}

    def inputs(self) -> dict[str, Inputs]:
        hashes = self.upstream.raw
        if unhashed := [
            file for sequence in self.sequences.values() for file in sequence.all_files if not hashes[file]
        ]:
            raise InputError(f"{unhashed[0]} was left out at the last scan: run `vid2vid scan {self.dataset}`")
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
        return rows

    def apply_filters(self, rows: list[Row]) -> list[Row]:
        is_trial = self.upstream.sample is not None  # its few clips may all be outside the limits
        return rows if is_trial else filters.apply(rows, self.entry.clips.filters)

    def add_files(self, output: Path) -> None:
        if self.entry.clips.statistics:
            rows = manifest.clips(output)
            filters.warn_of_upscaling(rows)
            if not (self.entry.pose.backend or isinstance(self.entry.source, params.FaceForensics)):  # people may rest
                filters.warn_of_still_tests(rows)
        if isinstance(source := self.entry.source, params.VideoFiles):
            videos = {name: sequence.files[0] for name, sequence in self.sequences.items()}
            files = [*self.upstream.raw] if source.caption_tables else []
            root = raw_files.root(paths.raw(source.path))
            rates = {name: sequence.parameters.get("frames_per_second") for name, sequence in self.sequences.items()}
            captions.write(output, root, videos=videos, files=files, rates=rates)
            if not self.entry.captions.backend:
                captions.warn_of_gaps(output)

    def warnings(self) -> list[str]:
        sequences = list(self.sequences.values())
        leaks = split_leaks.copies(sequences, self.upstream.raw) if self.entry.has_maps else ()
        divided = split_leaks.divided_people(self.entry.source, sequences)
        no_training = sequence_checks.missing_split(sequences, self.dataset, ["training"])
        unforeseen = file_roles.warnings(self.entry.source, sequences, self.upstream.raw)
        return list(filter(None, [*self._duplicates.notices(self.dataset), no_training, *leaks, *divided, *unforeseen]))
