"""The kinds of job, one for each value of `Stage.per`.

A kind says which jobs a stage has, what each one reads and is called with, and how the results appear in the output.
"""

import json
from abc import ABC, abstractmethod
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import product
from pathlib import Path
from typing import Any, ClassVar

from pipeline import params, paths, weights
from pipeline.engine import extra_maps, page_notes
from pipeline.engine.checks import duplicates, file_roles, sequence_checks, split_leaks
from pipeline.engine.declaration import ALL_MAPS, MAPS, Need, Stage
from pipeline.engine.needed_weights import weight_settings
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError, did_you_mean
from pipeline.io import captions, manifest
from pipeline.io.manifest import WHOLE, Row
from pipeline.io.store import Store
from pipeline.params.file import Params
from pipeline.preprocessing.clips import filters, raw_files
from pipeline.preprocessing.clips.given_maps import GivenMap
from pipeline.preprocessing.clips.sources import SourceSequence, find_sequences
from pipeline.preprocessing.clips.sources.sequence_parameters import SequenceParameters
from pipeline.preprocessing.conditions.extra import ExtraMapCondition
from pipeline.preprocessing.conditions.maps import Maps
from pipeline.runtime.hashing import key_of

Inputs = dict[str, Any]
"""What a job reads, as keys of earlier results or hashes of raw files."""


@dataclass(frozen=True)
class Upstream:
    """What a stage is planned from. A dry run simulates the manifests, and a trial has other folders."""

    folders: dict[str, Path]
    manifests: dict[str, list[Row]]
    """The output of each stage that it reads, and its manifest."""
    raw: dict[str, str] = field(default_factory=dict)
    own_labels: dict[str, str] = field(default_factory=dict)
    """The sha256 of each raw file, and of each file in data/NAME.labels."""
    sample: list[SourceSequence] | None = None
    """The sequences of a trial. None = all that the raw files have."""

    @classmethod
    def read(cls, stage: Stage, dataset: str, folders: dict[str, Path]) -> "Upstream":
        """Reads the manifests and the hashes of own labels. Raises InputError if a folder has no manifest."""
        manifests = {name: manifest.read(folder) for name, folder in folders.items()}
        own_labels = raw_files.read_own_labels(dataset) if Need.OWN_LABELS in stage.needs else {}
        return cls({name: folder.resolve() for name, folder in folders.items()}, manifests, own_labels=own_labels)

    @property
    def clips(self) -> list[Row]:
        return self.manifests.get("clips", [])


@dataclass
class JobKind(ABC):
    stage: Stage
    dataset: str
    all_params: Params
    upstream: Upstream

    unit: ClassVar[str]
    """What messages call one job."""
    item: ClassVar[tuple[str, ...]] = ()
    """The arguments that tell the function what one job works on."""
    reads_raw_files: ClassVar[bool] = False

    @cached_property
    def entry(self) -> params.Entry:
        return self.all_params.entry(self.dataset)

    @cached_property
    def clips(self) -> list[Row]:
        """The clips that the stage works on."""
        return [row for row in self.upstream.clips if row["split"] in self.stage.splits]

    @abstractmethod
    def inputs(self) -> dict[str, Inputs]:
        """Returns the inputs of each job, by its name."""

    def arguments(self, name: str, inputs: Inputs) -> dict[str, Any]:
        """Returns what the job offers. The function gets what its stage declares."""
        return self._shared_arguments

    @staticmethod
    def folder(output: Path, name: str) -> Path:
        """Returns where the files of a job are in the output."""
        return output / name

    def result(self, name: str, key: str) -> Row:
        """Returns all that decides what a job adds to the output."""
        return {"clip": name, "key": key}

    def rows(self, results: list[Row], store: Store) -> list[Row]:
        """Returns a row for each item of the output."""
        return results

    def apply_filters(self, rows: list[Row]) -> list[Row]:
        """Returns those of `rows` that are the manifest, and so are seen by later stages."""
        return rows

    def add_files(self, output: Path) -> None:  # noqa: B027
        """Writes the files of the output that are outside of all keys. The manifest is there already."""

    def has_outdated_files(self, output: Path) -> bool:
        """Returns whether `add_files` would write something else, although no key has changed."""
        return False

    def copies(self) -> dict[str, str]:
        """Returns what gets no job because it is a copy, each with the name of its original."""
        return {}

    def warnings(self) -> list[str]:
        return []

    @cached_property
    def _shared_arguments(self) -> dict[str, Any]:
        folders = self.upstream.folders
        extra = {name: folders["extra_maps"] / name for name in self.entry.extra_inputs if "extra_maps" in folders}
        picture = None if self.entry.has_maps else folders.get("clips")
        maps = Maps(**{name: folders.get(name) for name in params.MAPS}, **extra, picture=picture)
        own_labels = paths.own_labels(self.dataset).resolve() if self.upstream.own_labels else None
        all_extra = {name: folders["extra_maps"] / name for name in self.entry.extra_maps if "extra_maps" in folders}
        all_maps = Maps(**{name: folders.get(name) for name in params.MAPS}, **all_extra)
        others = {MAPS: maps, ALL_MAPS: all_maps, "own_labels": own_labels}
        return {**dict.fromkeys(self.stage.reads()), **folders, **others}

    def _earlier_keys(self) -> dict[str, dict[str, str]]:
        """Returns the keys of each stage that is read, by the names of its results."""
        manifests = dict(self.upstream.manifests)
        map_rows = manifests.pop("extra_maps", None)
        keys = {read: {row["clip"]: row["key"] for row in rows} for read, rows in manifests.items()}
        if map_rows is not None and ALL_MAPS in self.stage.inputs:
            keys["extra_maps"] = MapJobs.keys_of_pictures(map_rows, self.entry)
        elif map_rows is not None and self.entry.extra_inputs:
            keys["extra_maps"] = MapJobs.keys_of_clips(map_rows)
        return keys


class SequenceJobs(JobKind):
    """A job for each video or folder of images. Its result has a folder for each clip, which the manifest lists."""

    unit = "sequence"
    item = ("sequence",)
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
        video: SequenceParameters = (
            {"portable_video": True} if self.entry.has_portable_video else {}
        )  # other clips keep their keys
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

    @staticmethod
    def folder(output: Path, name: str) -> Path:
        return output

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


class ClipJobs(JobKind):
    """A job for each clip."""

    unit = "clip"

    def inputs(self) -> dict[str, Inputs]:
        keys, inputs = self._earlier_keys(), {}
        for row in self.clips:
            clip = row["clip"]
            ignored = self.stage.ignored_inputs(self.entry, row) if self.stage.ignored_inputs else []
            inputs[clip] = {read: self._key_of_clip(clip, read, keys[read]) for read in keys if read not in ignored}
        return inputs

    def arguments(self, name: str, inputs: Inputs) -> dict[str, Any]:
        clip_folders = {
            read: folder / name for read, folder in self.upstream.folders.items() if STAGES[read].clip_by_clip
        }
        maps = {kind: self._shared_arguments[kind].for_clip(name) for kind in (MAPS, ALL_MAPS)}
        return self._shared_arguments | clip_folders | maps

    @staticmethod
    def _key_of_clip(clip: str, read: str, keys: dict[str, str]) -> str | dict[str, str]:
        if not STAGES[read].clip_by_clip:
            return keys
        if clip not in keys:
            advice = "run it again with `dvc repro --force --single-item`"
            raise InputError(f"the stage {read} did not make the clip {clip}: {advice}")
        return keys[clip]


class CaptionJobs(ClipJobs):
    """A job for each clip that has no caption of the user's. In a trial, for each clip."""

    def inputs(self) -> dict[str, Inputs]:
        inputs = super().inputs() if self.entry.captions.backend else {}
        if self.upstream.sample is not None:
            return inputs
        corrections, given = self.entry.captions.corrections, captions.read(self.upstream.folders["clips"])
        clips = {row["clip"]: row for row in self.clips if "sequence" in row}  # the placeholders of a dry run have none
        if len(clips) == len(self.clips) and (unknown := sorted(corrections.keys() - clips.keys() - self._filtered())):
            where = f"datasets.{self.dataset}.captions.corrections"
            raise InputError(f"{where}: remove {unknown[0]}, which is not a clip{did_you_mean(unknown[0], clips)}")
        done = {*corrections, *(name for name, row in clips.items() if captions.clip_caption(given, row))}
        return {name: inputs[name] for name in inputs if name not in done}

    def _filtered(self) -> set[str]:
        """Returns the clips that may be missing only because of `clips.filters`."""
        folder = self.upstream.folders["clips"]
        has_filters = self.entry.clips.filters.limits() and paths.manifest(folder).is_file()
        return {row["clip"] for row in manifest.read_unfiltered(folder)} if has_filters else set()

    def add_files(self, output: Path) -> None:
        captions.write_stage_table(output, self.entry.captions)

    def has_outdated_files(self, output: Path) -> bool:
        return captions.is_outdated(output.parent, self.entry.captions)


class MapJobs(JobKind):
    """A job called NAME/CLIP for each extra map and clip.

    The manifest also has the column `use`, with the settings that change later results but not the stored values.
    """

    unit = "map"
    item = ("name", "given", "p")  # each map has its own settings
    reads_raw_files = True

    @cached_property
    def _given(self) -> dict[str, GivenMap]:
        """The maps among the raw files, by the name of the job."""
        given_maps = extra_maps.find_given_maps(self.entry, list(self.upstream.raw))
        names = [name for name, p in sorted(self.entry.extra_maps.items()) if p.backend == "given"]
        clips = [row for row in self.clips if "sequence" in row]  # the placeholders of a dry run have none
        return {
            f"{name}/{row['clip']}": extra_maps.require_given(given_maps, name, row["sequence"])
            for name, row in product(names, clips)
        }

    def inputs(self) -> dict[str, Inputs]:
        inputs = {
            f"{name}/{row['clip']}": {"map": name, "clips": row["key"]}
            for name, row in product(sorted(self.entry.extra_maps), self.clips)
        }
        file_hashes: dict[tuple[str, str], str] = {}  # all clips of a sequence have the same, and it may have thousands
        for job, given in self._given.items():
            if (sequence := (given.name, given.sequence.name)) not in file_hashes:
                file_hashes[sequence] = key_of({file: self.upstream.raw[file] for file in given.files})
            inputs[job]["given"] = file_hashes[sequence]
        return inputs

    def arguments(self, name: str, inputs: Inputs) -> dict[str, Any]:
        given = {"given": self._given[name]} if name in self._given else {}
        return {"name": inputs["map"], "clips": self.upstream.folders["clips"] / name.partition("/")[2], **given}

    def result(self, name: str, key: str) -> Row:
        p = self.entry.extra_maps[name.partition("/")[0]]
        return {"clip": name, "key": key, "use": p.use()}

    def add_files(self, output: Path) -> None:
        """Writes the form and the range of each map."""
        for name, p in self.entry.extra_maps.items():
            splits = {output / name / row["clip"] / f"{name}.zip": row["split"] for row in self.clips}
            training = [file for file, split in splits.items() if split == "train"]
            ExtraMapCondition.from_clips(name, p, list(splits), training).save(output / name)

    @staticmethod
    def keys_of_clips(rows: list[Row]) -> dict[str, str]:
        """Returns a key for each clip in the manifest, of only those maps that the generator sees."""
        seen: dict[str, dict[str, Any]] = {}
        for row in rows:
            name, _, clip = row["clip"].partition("/")
            if json.loads(row["use"])["input"]:
                seen.setdefault(clip, {})[name] = row["key"], row["use"]
        return {clip: key_of(maps) for clip, maps in seen.items()}

    @staticmethod
    def keys_of_pictures(rows: list[Row], entry: params.Entry) -> dict[str, str]:
        """Returns a key for each clip in the manifest, of all its maps and the settings by which they are drawn."""
        drawn = {name: p.model_dump(exclude={"input", "mirror"}) for name, p in entry.extra_maps.items()}
        shown: dict[str, dict[str, Any]] = {}
        for row in rows:
            name, _, clip = row["clip"].partition("/")
            shown.setdefault(clip, {})[name] = row["key"], drawn.get(name)
        return {clip: key_of(maps) for clip, maps in shown.items()}


class SplitJobs(JobKind):
    """A job for the training split, and one for the test split."""

    unit = "split"
    item = ("split",)

    def inputs(self) -> dict[str, Inputs]:
        keys, inputs = self._earlier_keys(), {}
        for split in ("train", "test"):
            clips = {row["clip"] for row in self.clips if row["split"] == split}
            inputs[split] = {**_select_keys(clips, keys), "split": split}
        return inputs

    def arguments(self, name: str, inputs: Inputs) -> dict[str, Any]:
        return self._shared_arguments | {"split": name}

    @staticmethod
    def folder(output: Path, name: str) -> Path:
        return output

    def add_files(self, output: Path) -> None:
        if names := sorted(self.entry.extra_maps):  # in no key, so that a further map trains nothing again
            (output / paths.EXTRA_MAPS).write_text("\n".join(names))


class MethodJobs(JobKind):
    """A job called METHOD-SEED for each training that the tables compare."""

    unit = "training"
    item = ("method", "seed")

    def inputs(self) -> dict[str, Inputs]:
        keys, tables, inputs = self._earlier_keys(), self.entry.tables, {}
        models = {name: keys.pop(name) for name in self.stage.models(self.entry)}
        shared = _select_keys(_clips_and_splits(self.clips), keys)
        for method, seed in product(tables.methods, tables.seeds):
            start: Inputs = {name: models[name] for name in self.entry.models_for(method, seed)}
            if tables.from_train and params.continues_frames(method):
                start["first_frame"] = self.entry.synthesize.first_frame
            if method == "custom":
                start |= self._custom_inputs()
            inputs[f"{method}-{seed}"] = {**shared, "method": method, "seed": seed, **start}
        return inputs

    def _custom_inputs(self) -> Inputs:
        """The stage's settings leave out the custom generator, so that an edit retrains no baseline."""
        p = self.entry.train.generator
        named = {setting: weights.sha256_of(value) for setting, value in weight_settings("options", p.options)}
        inputs: Inputs = {"own_code": self.entry.train.own_hashes(), "options": p.options, "option_weights": named}
        return inputs | p.model_dump(include={"multiple"}, exclude_defaults=True)

    def arguments(self, name: str, inputs: Inputs) -> dict[str, Any]:
        method, seed = inputs["method"], inputs["seed"]
        own = {"method": method, "seed": seed}
        if self.entry.tables.from_train:
            own["models"] = {read: self.upstream.folders[read] for read in self.entry.models_for(method, seed)}
        return self._shared_arguments | own


class DatasetJob(JobKind):
    """A single job for the whole dataset."""

    unit = "dataset"

    def inputs(self) -> dict[str, Inputs]:
        keys, clips = self._earlier_keys(), self.clips
        if self.stage.only_labelled:
            clips = [row for row in clips if row["labelled"]] or clips
        # A result has the name of its clip, split or method, or WHOLE.
        methods = (name for read in keys if STAGES[read].per == "method" for name in keys[read])
        inputs = _select_keys({WHOLE, *_clips_and_splits(clips), *methods}, keys)
        if self.upstream.own_labels and Need.OWN_LABELS in self.stage.needs:
            inputs["own_labels"] = self.upstream.own_labels
        return {WHOLE: inputs}

    @staticmethod
    def folder(output: Path, name: str) -> Path:
        return output

    def add_files(self, output: Path) -> None:
        if self.stage.has_notes:
            page_notes.write(output, self.upstream.folders["clips"], self.dataset, self.all_params)


KINDS: dict[str, type[JobKind]] = {
    "sequence": SequenceJobs,
    "clip": ClipJobs,
    "caption": CaptionJobs,
    "map": MapJobs,
    "split": SplitJobs,
    "method": MethodJobs,
    "dataset": DatasetJob,
}


def job_kind(stage: Stage) -> type[JobKind]:
    return KINDS[stage.per]


def _select_keys(names: set[str], keys: dict[str, dict[str, str]]) -> Inputs:
    """Returns the keys of only the results with these names, by stage."""
    return {read: {name: key for name, key in results.items() if name in names} for read, results in keys.items()}


def _clips_and_splits(clips: list[Row]) -> set[str]:
    return {row[column] for row in clips for column in ("clip", "split")}
