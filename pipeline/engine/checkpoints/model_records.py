"""Gathers the record of what made a model: see inference/provenance.py."""

import re
import shutil
from collections.abc import Iterable
from dataclasses import dataclass
from importlib.metadata import version
from pathlib import Path
from typing import Any

from pydantic import ConfigDict, TypeAdapter

from pipeline import params, paths
from pipeline.engine.cache import file_hashes
from pipeline.engine.cache.keys import StageKeys
from pipeline.engine.job_interface import Inputs, Upstream
from pipeline.engine.stages import STAGES
from pipeline.inference import private_files, provenance
from pipeline.preprocessing.clips import raw_files
from pipeline.runtime import fingerprint, source_code
from pipeline.runtime.graphs import reachable
from pipeline.runtime.hashing import file_sha256, key_of
from pipeline.weights import path_of

ABSOLUTE_PATH = re.compile(r"(~([A-Za-z_][\w.-]*)?)?/")
"""Matches /, ~/ and ~USER/."""


@dataclass(frozen=True)
class ModelRecord:
    """What is known of a training before it begins. It counts in no key."""

    values: dict[str, Any]
    own_files: dict[str, bytes]
    clips: Path
    dataset: Path
    """The outputs of these stages."""
    generator: params.Generator
    initial_weights: str | None
    problem: str = ""
    """Why the training must not begin."""
    segmentation: Path | None = None
    """The output of that stage."""

    @classmethod
    def of_training(cls, keys: StageKeys, inputs: Inputs, upstream: Upstream) -> ModelRecord:
        entry, p = keys.entry, keys.entry.train
        stages = reachable(["train"], lambda name: STAGES[name].reads())
        sections = {name for stage in stages for name in STAGES[stage].section_names()}
        named = {name: file for section in sections for name, file in file_hashes.named_files(entry, section)}
        tables = filter(None, [params.palette_file(entry.source), params.other_paths(entry.source).get("sequences")])
        others = [(portable(str(file)), file) for file in (*(loss.path for loss in p.own_terms().values()), *tables)]
        copied = dict(copies := [*others, *generator_files(p.generator)])
        backends = {file for file in named.values() if file.suffix == ".py"} - {*copied.values()}
        recorded = {portable(str(file)): file for file in backends} | copied
        weights = keys.shared["weights"].get("train.initial_weights")
        machine = keys.all_params.machine
        values = {
            "steps": p.last_step,
            "dataset": {"key": inputs["dataset"].get("train", ""), "videos": count_training_videos(upstream.clips)},
            "footage": footage_hash(raw_files.last_scan(keys.dataset)),
            "initial_weights": {portable(p.initial_weights): weights} if weights else {},
            "machine": {"device": machine.device, "threads": keys.threads, "devices": machine.devices},
            "versions": {"vid2vid": version("vid2vid-pipeline"), **keys.libraries},
            "own_files": {name: file_sha256(file) for name, file in sorted(recorded.items()) if file.is_file()},
            "edited_code": fingerprint.edited_modules(source_code.all_modules()),
            "settings": portable_settings(entry, keys.dataset, sections),
        }
        own_files = {name: file.read_bytes() for name, file in copied.items() if file.is_file()}
        clips, dataset = upstream.folders["clips"], upstream.folders["dataset"]
        problem, segmentation = _name_clash(copies), upstream.folders.get("segmentation")
        return cls(values, own_files, clips, dataset, p.generator, p.initial_weights, problem, segmentation)

    def write(self, networks: Path) -> None:
        """Writes the record beside the weights."""
        from pipeline.evaluation.seen_footage import training_files  # pandas takes a second
        from pipeline.io.split_table import read_index
        from pipeline.preprocessing.segmenter.scores import labeller_keys

        clips = read_index(self.dataset, "train")
        frames = int(clips["num_frames"].sum()) if len(clips) else 0  # an edit without a look has no training clips
        counts = {"clips": len(clips), "frames": frames}
        values = self.values | {"dataset": self.values["dataset"] | counts}
        values["training_files"] = training_files(self.clips, self.dataset)
        if self.segmentation and len(clips):
            values["segmenter"] = min(labeller_keys(self.segmentation, clips["clip"]), default=None)
        if self.initial_weights:
            values["initial_files"] = provenance.trained_on(start := path_of(self.initial_weights))
            values["ancestors"] = provenance.as_ancestors(portable(self.initial_weights), start)
        provenance.write(networks, values)
        p, left_out = self.generator, set[str]()
        if p.path and (left_out := {*private_files.unneeded(networks, p.path, dict(generator_files(p)), p.code)}):
            hashes = {name: sha256 for name, sha256 in values["own_files"].items() if name not in left_out}
            provenance.write(networks, values | {"own_files": hashes})
        shutil.rmtree(networks / provenance.OWN_FILES, ignore_errors=True)
        for name in self.own_files.keys() - left_out:
            copy = networks / provenance.OWN_FILES / name
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes(self.own_files[name])


def generator_files(p: params.Generator) -> list[tuple[str, Path]]:
    """Returns the file of a custom generator and those of `code`, each after its path in own_files/."""
    return [(provenance.copy_name(file, p.path), file) for file in p.own_files().values()] if p.path else []


def _name_clash(copies: list[tuple[str, Path]]) -> str:
    """Names two files that get the same path in own_files/, as those outside of the project can."""
    files = dict(copies)
    for name, file in copies:
        if paths.normalized(file) != paths.normalized(files[name]):
            return f"a model can hold only one of {file} and {files[name]}: rename one, or move them into the project"
    return ""


def count_training_videos(clips: Iterable[dict[str, Any]]) -> int:
    """Counts the source videos of the training split in the manifest of the `clips` stage."""
    return len({row["item_key"] for row in clips if row["split"] == "train"})


def footage_hash(scanned: Iterable[dict[str, Any]]) -> str:
    """Hashes the names and contents of the scanned files in `source.path`. Files that are left out have no sha256."""
    return key_of(
        {row["path"]: row["sha256"] for row in scanned if row["sha256"] and raw_files.is_in_source(row["path"])}
    )


def portable_settings(
    entry: params.Entry, dataset: str, sections: Iterable[str] = params.SECTION_NAMES
) -> dict[str, Any]:
    """Returns all settings of these sections, without the paths of this machine and the name of the dataset."""
    values = entry.model_dump(include=set(sections))  # mode="json" would turn an infinite option into None
    settings = portable(
        TypeAdapter(Any, config=ConfigDict(ser_json_inf_nan="constants")).dump_python(values, mode="json")
    )
    if entry.segmentation.weights_from == dataset:
        del settings["segmentation"]["weights_from"]
    return dict(settings)


def portable(value: Any) -> Any:
    """Shortens each path outside of the project to its last name."""
    if isinstance(value, dict):
        return {name: portable(inner) for name, inner in value.items()}
    if isinstance(value, list):
        return [portable(inner) for inner in value]
    if isinstance(value, str) and (ABSOLUTE_PATH.match(value) or ".." in Path(value).parts):
        return Path(value).name
    return value
