"""The kinds of job, one for each value of `Stage.per`. The one that reads the footage is in sequence_jobs.py."""

from functools import cached_property
from itertools import product
from pathlib import Path
from typing import Any

from pipeline import params, paths, weights
from pipeline.engine import extra_maps, page_notes
from pipeline.engine.checks import split_leaks
from pipeline.engine.declaration import ALL_MAPS, MAPS, Need, Stage
from pipeline.engine.job_interface import Inputs, JobKind
from pipeline.engine.needed_weights import weight_settings
from pipeline.engine.sequence_jobs import SequenceJobs
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError, did_you_mean
from pipeline.io import captions, manifest
from pipeline.io.manifest import WHOLE, Row
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.given_maps import GivenMap
from pipeline.runtime.hashing import key_of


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
                raw_files.require_hashes(given.files, self.upstream.raw, self.dataset)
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


class SplitJobs(JobKind):
    """A job for the training split, and one for the test split."""

    unit = "split"
    item = ("split",)
    has_folder_per_job = False

    def inputs(self) -> dict[str, Inputs]:
        keys, inputs = self._earlier_keys(), {}
        for split in ("train", "test"):
            clips = {row["clip"] for row in self.clips if row["split"] == split}
            inputs[split] = {**_select_keys(clips, keys), "split": split}
        return inputs

    def arguments(self, name: str, inputs: Inputs) -> dict[str, Any]:
        return self._shared_arguments | {"split": name}

    def check_before_computing(self) -> None:
        if not (self.entry.is_test_only or self.entry.model_type == "edit" or self._has_training_clips()):
            raise InputError(
                "dataset: there are no train clips; check the source's test_... settings, "
                "or set source.test_only to score other models on this dataset"
            )

    def _has_training_clips(self) -> bool:
        return any(row["split"] == "train" for row in self.clips)

    def add_files(self, output: Path) -> None:
        if names := sorted(self.entry.extra_maps):  # in no key, so that a further map trains nothing again
            (output / paths.EXTRA_MAPS).write_text("\n".join(names))


class MethodJobs(JobKind):
    """A job called METHOD-SEED for each training that the tables compare."""

    unit = "training"
    item = ("method", "seed", "image")

    def inputs(self) -> dict[str, Inputs]:
        keys, tables, inputs = self._earlier_keys(), self.entry.tables, {}
        models = {name: keys.pop(name) for name in self.stage.models(self.entry)}
        shared = _select_keys(_clips_and_splits(self.clips), keys)
        for method, seed in product(tables.methods, tables.seeds):
            start: Inputs = {name: models[name] for name in self.entry.models_for(method, seed)}
            if params.continues_frames(method):
                start["first_frame"] = self.entry.synthesize.first_frame
            if image := self.entry.image_generator_for(method):
                start["image"] = image.model_dump(include={"generator", "learning_rate"})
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
        models = {read: self.upstream.folders[read] for read in self.entry.models_for(method, seed)}
        image = self.entry.image_generator_for(method)
        return self._shared_arguments | {"method": method, "seed": seed, "models": models, "image": image}


class DatasetJob(JobKind):
    """A single job for the whole dataset."""

    unit = "dataset"
    has_folder_per_job = False

    def inputs(self) -> dict[str, Inputs]:
        keys, clips = self._earlier_keys(), self.clips
        if self.stage.only_labelled:
            clips = [row for row in clips if row["labelled"]] or clips
        # A result has the name of its clip, split or method, or WHOLE.
        methods = (name for read in keys if STAGES[read].per == "method" for name in keys[read])
        inputs = _select_keys({WHOLE, *_clips_and_splits(clips), *methods}, keys)
        if self.upstream.own_labels and Need.OWN_LABELS in self.stage.needs:
            inputs["own_labels"] = self.upstream.own_labels
        if Need.SPLIT_FACTS in self.stage.needs:
            facts = split_leaks.split_facts(self.dataset, self.entry.source, self.upstream)
            if any(facts.values()):
                inputs[Need.SPLIT_FACTS.value] = facts
        return {WHOLE: inputs}

    def arguments(self, name: str, inputs: Inputs) -> dict[str, Any]:
        return self._shared_arguments | {Need.SPLIT_FACTS.value: inputs.get(Need.SPLIT_FACTS)}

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
