"""Opens the results of an evaluated dataset: in the workspace, or at a git revision or DVC experiment."""

import json
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

import pandas as pd
from dvc.api import DVCFileSystem

from flows.get_dataset import as_input_errors, open_subfolder
from pipeline import params, paths
from pipeline.commands.score.other_models import JudgedModel
from pipeline.engine.cache import records
from pipeline.engine.checkpoints import model_status
from pipeline.engine.checkpoints.model_records import portable_settings
from pipeline.engine.checkpoints.named_models import require_trained_code
from pipeline.engine.checks.split_leaks import sequence_groups
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError
from pipeline.evaluation.real_clips import ReadFrame, RealClip
from pipeline.evaluation.report.comparison import ComparedMethod, given_mark, scoring_settings
from pipeline.inference import provenance
from pipeline.inference.folder import REFERENCES, ModelFolder
from pipeline.io import arrays, dvc_lock
from pipeline.io.split_table import read_index
from pipeline.params.file import load, parse
from pipeline.params.metrics import WARPED_REFERENCE
from pipeline.params.model_types import require_ability
from pipeline.preprocessing.clips import raw_files
from pipeline.runtime.hashing import file_sha256
from pipeline.runtime.text import decode

UNCOMPARED = ("quality_page", "report", "tables")


def open_revision(revision: str) -> Any:
    """Returns the files of this project at a revision. The project may be in a subfolder of the git repository."""
    top = DVCFileSystem(".", rev=revision)
    folder = Path.cwd().relative_to(Path(top.repo.scm.root_dir).resolve())
    return DVCFileSystem(repo=open_subfolder(top.repo, folder.as_posix())) if folder.parts else top


@dataclass
class Experiment:
    label: str
    dataset: str
    revision: str
    """Empty for the workspace."""
    copies: Path
    """The folder to which the files of a revision are fetched."""

    @cached_property
    def _project(self) -> Any:
        with as_input_errors(f"{self.label} is no dataset, revision or experiment: `dvc exp list` shows these"):
            return open_revision(self.revision)

    @cached_property
    def _entry(self) -> params.Entry:
        if not self.revision:
            return load(paths.PARAMS).entry(self.dataset)
        project, name = self._project, Path(f"{self.revision}:{paths.PARAMS}")
        with as_input_errors(f"{self.label} has no {paths.PARAMS}"):
            content = project.read_bytes(str(paths.PARAMS))
        return parse(decode(content, name), name).entry(self.dataset)

    def file(self, stage: str, name: str) -> Path:
        """Returns a file of a stage's output. It is missing if the output does not have it."""
        return self._fetch(paths.stage(self.dataset, stage) / name)

    def _fetch(self, path: Path) -> Path:
        if not self.revision:
            return path
        project, copy = self._project, self.copies / path
        advice = "ask for `dvc push` or `dvc exp push`"
        with as_input_errors(f"{self.label}: {path} is not in DVC's cache or remote: {advice}"):
            if not copy.exists() and project.exists(path.as_posix()):
                copy.parent.mkdir(parents=True, exist_ok=True)
                project.get_file(path.as_posix(), str(copy))
        return copy

    @cached_property
    def _has_recorded_results(self) -> bool:
        return model_status.lock_has_own_results(self.dataset, self._fetch)

    def recorded_entry(self) -> params.Entry:
        """Returns the entry with the settings that have made its videos and scores."""
        if not self._has_recorded_results:
            return self._entry
        sections = {}
        for stage in model_status.RESULTS:
            locked = dvc_lock.read_entry(self._fetch(paths.DVC_LOCK), stage, self.dataset)
            with suppress(KeyError, ValueError):  # the lock of an older release may have other settings
                sections[stage] = params.SECTIONS[stage](
                    **records.locked_settings(locked, STAGES[stage], self.dataset)[stage]
                )
        return self._entry.model_copy(update=sections)

    @cached_property
    def scores(self) -> dict[str, Any]:
        require_ability(self._entry.model_type, "compare", self.label)
        if self._entry.is_test_only:
            raise InputError(f"{self.label} has only test clips: name it with --on {self.dataset}, after the models")
        file = self.file("evaluate", "metrics.json")
        are_own = self._has_recorded_results if self.revision else model_status.has_own_results(self.dataset)
        if not (file.is_file() and are_own):
            where = " at that revision" if self.revision else ""
            raise InputError(
                f"{self.label} has no scores of its model: `vid2vid run {self.dataset}`{where} computes them. "
                f"To score other models on its clips, use --on {self.dataset}"
            )
        return dict(json.loads(file.read_bytes()))

    @cached_property
    def settings(self) -> dict[str, Any]:
        """The recorded settings override params.yaml, which may have changed since the training."""
        record = provenance.read(self.file("train", f"networks/{provenance.FILE}").parent)
        sections = portable_settings(self.recorded_entry(), self.dataset) | record.get("settings", {})
        compared = {name: values for name, values in sections.items() if name not in UNCOMPARED}
        hashes = record.get("own_files", {}) | record.get("edited_code", {})
        return provenance.flat_settings(compared) | {f"hash of {name}": sha256[:8] for name, sha256 in hashes.items()}

    @cached_property
    def test_clips(self) -> pd.DataFrame:
        return read_index(self.file("dataset", "test.parquet").parent, "test").set_index("clip")

    @property
    def given_frames(self) -> int:
        """The real frames that the model has got at the start of each clip."""
        return int(self.scores["test"]["given_frames"] // self.scores["test"]["clips"])

    def real_clip(self, name: str) -> RealClip:
        """Returns a test clip, including its given frames."""
        start, length = (int(self.test_clips[column][name]) for column in ("start", "num_frames"))
        return RealClip(name, range(start, start + length), 0, self.file("clips", f"{name}/frames.zip").parent, None)

    def groups(self) -> dict[str, str]:
        """Returns the group of each test clip: that of `source.group_by`, or else its person or its sequence."""
        source, by_sequence = self._entry.source, {}
        if getattr(source, "group_by", None) or isinstance(source, params.FaceForensics):
            files = sorted(raw_files.read(self._fetch(paths.files_table(self.dataset))))
            by_sequence = sequence_groups(source, files)
        return {str(clip): by_sequence.get(name, name) for clip, name in self.test_clips["sequence"].items()}

    def as_method(self) -> ComparedMethod:
        def open_video(clip: str) -> ReadFrame:
            return arrays.reading(self.file("synthesize", f"{clip}/frames.zip"))["rgb"].__getitem__

        mark, note = given_mark(has_reference=WARPED_REFERENCE in self.scores, given=self.given_frames)
        classes = self.file("dataset", "test_classes.csv")
        return ComparedMethod(
            f"{self.label} {mark}".strip(),
            open_video,
            self.scores,
            settings=self.settings,
            losses=self.file("train", "losses.csv"),
            note=note,
            scored_with=scoring_settings(self.recorded_entry()),
            labels_hash=file_sha256(classes) if classes.is_file() else "",
        )

    def as_model(self, generator: Path | None) -> JudgedModel:
        """Fetches the model of a revision. Its custom code is `generator`, or else that of the workspace."""
        record = self.file("train", f"networks/{provenance.FILE}")
        for name in ("generator.json", "generator.safetensors", REFERENCES):
            self.file("train", f"networks/{name}")
        if not (record.parent / "generator.json").is_file():
            if dvc_lock.read_entry(self._fetch(paths.DVC_LOCK), "train", self.dataset):
                advice = "run `dvc push --all-commits` where it was trained"
                raise InputError(f"the model of {self.label} is not in DVC's cache or remote: {advice}")
            raise InputError(f"{self.label} has no model: commit dvc.lock after `vid2vid run {self.dataset}`")
        entry = self.recorded_entry()
        if clips := provenance.read(record.parent).get("settings", {}).get("clips"):
            size = {side: clips[side] for side in ("width", "height")}
            entry = entry.model_copy(update={"clips": entry.clips.model_copy(update=size)})
        folder = ModelFolder(self.dataset, record.parent, entry, generator_file=entry.train.generator.path)
        if not generator:
            require_trained_code(folder)
        if entry.synthesize.first_frame == "image_generator":
            for name in ("image_generator.json", "image_generator.safetensors"):
                self.file("train_image_generator", f"networks/{name}")
        image_generator = self.copies / paths.networks(paths.stage(self.dataset, "train_image_generator"))
        return JudgedModel(self.label, folder.with_generator_file(folder.generator_file and generator), image_generator)
