"""What `run --fine-tune` writes: a copy of the dataset's model, and the settings with which training continues it."""

import shutil
from dataclasses import dataclass
from pathlib import Path

from ruamel.yaml.comments import CommentedMap

from pipeline import params, paths
from pipeline.engine.dry_run import StageForecast
from pipeline.engine.dry_run.causes import added_training_videos
from pipeline.errors import InputError, with_unit
from pipeline.inference import provenance
from pipeline.io import dvc_lock, outputs
from pipeline.params.file import Params, load
from pipeline.params.generator_kinds import BUILT_IN
from pipeline.params.training import FINE_TUNING_SHARE
from pipeline.project import edit_params
from pipeline.runtime.hashing import file_sha256, key_of

NEW_CLIP_WEIGHT = 3
"""With equal weights, a new scene stays behind a full training, while the old ones get ahead of it."""
FILES = ("generator.safetensors", "generator.json", provenance.FILE)
"""The files to copy. The record lists the footage that the model and its ancestors have learned."""


@dataclass(frozen=True)
class Start:
    """The present model of a dataset, as the start of its next training."""

    dataset: str
    folder: Path
    """Its name is a hash of the model. So params.yaml tells whether a fine-tuning of this model has begun."""

    @classmethod
    def of(cls, dataset: str, entry: params.Entry) -> Start:
        """Raises InputError if there is no model that can be continued."""
        if reason := why_impossible(entry):
            raise InputError(f"--fine-tune: {dataset} {reason}: leave it out")
        output, pull = paths.stage(dataset, "train"), f"`dvc pull train@{dataset}`"
        locked = {
            Path(out["path"]): out["md5"]
            for out in dvc_lock.read_entry(paths.DVC_LOCK, "train", dataset).get("outs", [])
        }
        if not (files := [*filter(Path.is_file, (paths.networks(output) / name for name in FILES))]):
            advice = f"run {pull}" if locked else f"train one with `vid2vid run {dataset}`"
            raise InputError(f"--fine-tune: {dataset} has no model here to continue: {advice}")
        table = paths.manifest(output)
        if table in locked and not (table.is_file() and dvc_lock.file_md5(table) == locked[table]):
            raise InputError(f"--fine-tune: {output} is not the model in dvc.lock: run {pull}")
        return cls(dataset, paths.starts(dataset) / key_of({file.name: file_sha256(file) for file in files})[:8])

    def copy_model(self) -> None:
        networks = paths.networks(paths.stage(self.dataset, "train"))
        with outputs.writing_folder(self.folder, lambda out: FILES, in_git=True) as new:
            new.mkdir()
            for file in filter(Path.is_file, map(networks.joinpath, FILES)):
                shutil.copyfile(file, new / file.name)

    def put_settings(self, content: CommentedMap) -> Params:
        """Changes the content of params.yaml, and returns it parsed. The comments say how to undo the first change."""
        p, train = edit_params.parsed(content).entry(self.dataset).train, ["datasets", self.dataset, "train"]
        was = "" if p.is_fine_tuning else f"from --fine-tune; for a full training: {p.initial_weights or 'null'}"
        edit_params.put(content, [*train, "initial_weights"], self.folder.as_posix(), comment=was)
        if not p.is_fine_tuning:
            was = f"from --fine-tune; for a full training: {p.step_share:g}"
            edit_params.put(content, [*train, "step_share"], p.step_share * FINE_TUNING_SHARE, comment=was)
            edit_params.put(content, [*train, "new_clip_weight"], max(p.new_clip_weight, NEW_CLIP_WEIGHT))
        for name, value in {"stop_at": None, "initial_channels": "by_name"}.items():
            if getattr(p, name) != value:
                edit_params.put(content, [*train, name], value)
        changed = edit_params.parsed(content)
        try:
            changed.entry(self.dataset)
        except InputError as error:
            raise InputError(f"--fine-tune does not work with the settings of {self.dataset}: {error}") from None
        return changed


def why_impossible(entry: params.Entry) -> str:
    if entry.is_test_only:
        return "has only test clips"
    if entry.model_type not in ("maps", "cut_out"):
        return f"is made of its footage, as any {entry.model_type} is, and cannot be continued"
    return "" if entry.train.generator.kind is BUILT_IN else "has a generator that takes no train.initial_weights"


def unused_starts(dataset: str) -> list[Path]:
    """Returns the copies that no entry names. DVC's cache and earlier commits keep them."""
    content = edit_params.read()["datasets"].values()
    named = {Path(str(((entry or {}).get("train") or {}).get("initial_weights"))) for entry in content}
    copies = (file.with_suffix("") for file in paths.starts(dataset).glob(f"{'[0-9a-f]' * 8}.dvc"))
    return [folder for folder in copies if not any(path.is_relative_to(folder) for path in named)]


def suggestion(training: StageForecast, clips: StageForecast) -> str:
    """Returns a sentence if a plain run is about to replace a model because of added footage."""
    dataset = training.target.dataset
    if not (training.missing and (added := added_training_videos(training.target, clips.rows or [])) > 0):
        return ""
    entry = load(paths.PARAMS).entry(dataset)
    try:
        if Start.of(dataset, entry).folder == Path(entry.train.initial_weights or ""):
            return ""
    except InputError:
        return ""
    return (
        f"For {with_unit(added, 'new video')}, {training.target} starts again from "
        f"{entry.train.initial_weights or 'random weights'}. To continue the present model instead"
        f"{'' if entry.train.is_fine_tuning else ', in a quarter of the steps'}, run it with --fine-tune "
        "(with Prefect: --param fine_tune=true)."
    )
