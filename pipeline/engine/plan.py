"""Plans the jobs of a stage, for a run, a dry run and a trial alike. job_kinds.py has what differs between stages."""

from collections.abc import Callable, Collection
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any

from pipeline import params, paths
from pipeline.context import StageContext
from pipeline.engine import raw_scan
from pipeline.engine.cache.keys import StageKeys
from pipeline.engine.cache.training_keys import TrainingKeys, keys_for
from pipeline.engine.checkpoints.model_records import ModelRecord
from pipeline.engine.checks import parallel_training, sequence_checks
from pipeline.engine.declaration import Stage
from pipeline.engine.job_interface import Inputs, Upstream
from pipeline.engine.job_kinds import job_kind
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import input_folders
from pipeline.errors import InputError
from pipeline.io import manifest
from pipeline.io.manifest import WHOLE
from pipeline.io.store import Store
from pipeline.params.file import Params
from pipeline.params.model_types import require_ability
from pipeline.preprocessing.clips import raw_files
from pipeline.runtime import torchrun

GPU_LIBRARIES = {"torch", "pyopenpose"}


@dataclass(frozen=True)
class Job:
    """One call of a stage's function. Another process or machine can compute it if it shares the folders."""

    stage: Stage
    name: str
    """The sequence, clip, split, or method and seed; `*` for the whole dataset."""
    key: str
    """The name of the result in the store."""
    store: Store
    called: Stage
    """The stage with the function to call, which may be that of an application."""
    arguments: dict[str, Any]
    context: StageContext
    """The worker fills in its folder `out`."""
    libraries: dict[str, str]
    """Versions of the libraries that the stage computes with."""
    device: str
    threads: int
    key_fields: dict[str, Any] | None = None
    """What the key is a hash of. Only a job with a subjob for each clip has it."""
    code: dict[str, str] = field(default_factory=dict)
    """The hash of each module, as it was when the key was made."""
    own_hashes: dict[str, str] = field(default_factory=dict)
    """The same for the file of each custom loss."""
    processes: int = 1
    """With more, torchrun computes it in one process for each device."""
    is_trial: bool = False
    """Such a job has only one attempt."""
    record: ModelRecord | None = None
    """Of the stage `train`. It is written beside the weights."""

    def is_stored(self) -> bool:
        return self.store.has(self.key)

    @property
    def uses_gpu(self) -> bool:
        return self.context.device == "cuda" and not GPU_LIBRARIES.isdisjoint(self.libraries)


class StagePlan:
    """The jobs of a stage for one dataset, with their inputs and keys."""

    def __init__(self, keys: StageKeys, upstream: Upstream) -> None:
        """Works out the key of each job. Raises InputError if the stage cannot run."""
        stage, dataset = keys.stage, keys.dataset
        if stage.dvc_file == paths.TABLES_DVC_YAML:
            require_ability(keys.entry.model_type, "tables", dataset)
        _check_test_clips(stage, dataset, upstream.clips)
        self.keys = keys
        self.kind = job_kind(stage)(stage, dataset, keys.all_params, upstream)
        self.inputs = self.kind.inputs()
        self.chosen = {name: keys.for_job(inputs).choose(inputs) for name, inputs in self.inputs.items()}
        """The inputs and the key of each job, by its name."""
        self.results = [self.kind.result(name, key) for name, key in self.chosen.items()]
        """Plans with equal results give the same output."""

    @cached_property
    def jobs(self) -> list[Job]:
        make_job = _job_maker(self.keys)
        jobs = [
            make_job(name, self.chosen[name], inputs, self.kind.arguments(name, inputs))
            for name, inputs in self.inputs.items()
        ]
        return [replace(job, record=self.model_record()) if job.stage.is_main_model else job for job in jobs]

    def model_record(self) -> ModelRecord:
        return ModelRecord.of_training(self.keys, self.inputs[manifest.WHOLE], self.kind.upstream)


def plan(stage: Stage, dataset: str, all_params: Params, store: Store, *, without: Collection[str] = ()) -> StagePlan:
    """Plans a stage from the outputs of earlier ones, and from the last scan. Raises InputError if it cannot run.

    `without`: the clips to leave out.
    """
    all_params.require(dataset)
    for name in stage.models(all_params.entry(dataset)):  # plain `dvc repro` does not know that it needs them
        training = plan(STAGES[name], dataset, all_params, store)
        if not training.keys.is_current(training.inputs[manifest.WHOLE]):
            raise InputError(
                f"the tables take the model of {name}@{dataset}, which is not up to date: "
                f"`vid2vid run {dataset} --stage tables` runs both"
            )
    if stage.needs_tests:  # before an error asks for a training, which would not help
        _check_test_clips(stage, dataset, manifest.clips(paths.stage(dataset, "clips")))
    upstream = Upstream.read(stage, dataset, input_folders(stage, dataset, all_params))
    for rows in upstream.manifests.values() if without else ():
        rows[:] = [row for row in rows if row["clip"].rpartition("/")[2] not in without]
    if job_kind(stage).reads_raw_files and params.raw_path(all_params.entry(dataset).source):
        upstream = replace(upstream, raw=_raw_hashes(dataset))
    return StagePlan(keys_for(stage, dataset, all_params, store), upstream)


def _check_test_clips(stage: Stage, dataset: str, clips: list[manifest.Row]) -> None:
    if not any(row["split"] == "test" for row in clips):
        sequence_checks.check_without_tests(stage, dataset)


def _raw_hashes(dataset: str) -> dict[str, str]:
    hashes = raw_files.read(paths.files_table(dataset))
    if hashes and not any(hashes.values()):  # `new` has only listed the files of long footage
        hashes, _ = raw_files.raw_and_label_hashes(raw_scan.list_raw_files(dataset))
    return hashes


def uses_gpus(stage: Stage, dataset: str, all_params: Params) -> bool:
    """Returns whether any job of the stage computes on a GPU. False for wrong settings, which the stage reports."""
    with suppress(InputError):
        if all_params.machine.device == "cuda":
            make_job = job_maker(stage, dataset, all_params, Store(paths.store()))
            names = all_params.entry(dataset).extra_maps or [""]  # each has its own backend
            return any(make_job(WHOLE, {"map": name}, {}).uses_gpu for name in names)
    return False


def job_maker(
    stage: Stage, dataset: str, all_params: Params, store: Store
) -> Callable[[str, Inputs, dict[str, Any]], Job]:
    """Returns a function that makes a job outside of any plan, from its name, its inputs and its arguments."""
    keys = keys_for(stage, dataset, all_params, store)
    make_job = _job_maker(keys)
    return lambda name, inputs, arguments: make_job(name, keys.for_job(inputs).choose(inputs), inputs, arguments)


def _job_maker(keys: StageKeys) -> Callable[[str, str, Inputs, dict[str, Any]], Job]:
    """Returns a function that makes the jobs of a stage. What they share is computed only once."""
    if keys.map_keys:
        makers = {name: _job_maker(map_keys) for name, map_keys in keys.map_keys.items()}
        return lambda name, key, inputs, arguments: makers[inputs["map"]](name, key, inputs, arguments)
    stage, dataset, entry = keys.stage, keys.dataset, keys.entry
    called, device = stage.for_application(entry.application), keys.device
    declared = {*called.inputs, *called.needs, *job_kind(stage).item}
    root = raw_files.root(params.raw_path(entry.source) or Path()).resolve()
    of_dataset = {
        "root": root,
        "model_type": entry.model_type,
        "dataset_name": dataset,
        "generator": entry.train.generator,
    }
    settings = {name: one.model_dump(mode="json", exclude={*one.not_in_key}) for name, one in keys.sections.items()}
    made_by = keys.shared | {"parameters": settings, "libraries": keys.libraries}
    if not GPU_LIBRARIES.isdisjoint(keys.libraries):  # other results are the same on every machine
        made_by |= {"device": device, "threads": keys.threads}
    starts_processes = stage.trains_generator and torchrun.this_process().world_size == 1
    processes = parallel_training.training_processes(stage.name, dataset, keys.all_params) if starts_processes else 1

    def make_job(name: str, key: str, inputs: Inputs, offered: dict[str, Any]) -> Job:
        arguments = {name: value for name, value in (offered | of_dataset).items() if name in declared} | keys.sections
        provenance = {"key": key, **made_by, "inputs": inputs}
        context = StageContext(Path(), device=device if called.uses_device else "cpu", made_by=provenance)
        if isinstance(keys, TrainingKeys):
            context = keys.add_folders(context, key, inputs)
        key_fields = keys.key_fields(inputs) if called.has_clip_subjobs else None
        job = Job(stage, name, key, keys.store, called, arguments, context, keys.libraries, device, keys.threads)
        own_hashes = keys.shared.get("own_losses", {}) | inputs.get("own_code", {})
        return replace(job, key_fields=key_fields, code=keys.code, own_hashes=own_hashes, processes=processes)

    return make_job
