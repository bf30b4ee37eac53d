"""Plans the jobs of a stage: one for each source item, clip, split or method, or one for the whole data set."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, NamedTuple

from pipeline import launch, params, paths
from pipeline.clips import raw_files
from pipeline.clips.sources import Item, items_of
from pipeline.conditions.maps import Maps
from pipeline.engine import extra_maps, preflight, split_leaks, store_admin
from pipeline.engine.keys import Inputs, Keys, inputs_of_item, inputs_of_jobs
from pipeline.engine.stages import STAGES, Stage, input_folders
from pipeline.errors import InputError
from pipeline.io import manifest
from pipeline.io.store import Store
from pipeline.params.file import Params
from pipeline.progress import notice, notice_all

GPU_LIBRARIES = {"torch", "pyopenpose"}


@dataclass(frozen=True)
class Job:
    """One call of a stage's function. Another process or machine can compute it if it shares the folders."""

    stage: Stage
    name: str
    """The source item, clip, split, or method and seed; `*` for the whole data set."""
    key: str
    """The name of the result in the store."""
    store: Store
    called: Stage
    """The stage with the function to call, which may be that of an application."""
    arguments: dict[str, Any]
    """All arguments of the function except `out` and `work`."""
    libraries: dict[str, str]
    """Versions of the libraries that the stage computes with."""
    device: str
    threads: int
    key_parts: dict[str, Any] | None = None
    """What the key is a hash of. Only a job that takes `for_clips` has it."""
    code: dict[str, str] = field(default_factory=dict)
    """The hash of each module, as it was when the key was made."""
    processes: int = 1
    """With more, torchrun computes it in one process for each device."""
    is_trial: bool = False
    """Such a job gets a worker, so that its memory is its own and a crash ends nothing else. It has one attempt."""

    def is_stored(self) -> bool:
        return self.store.has(self.key, self.stage.files)

    @property
    def uses_gpu(self) -> bool:
        return self.arguments.get("device") == "cuda" and not GPU_LIBRARIES.isdisjoint(self.libraries)


class Plan(NamedTuple):
    jobs: list[Job]
    keys: Keys
    inputs: dict[str, Inputs]
    """By the name of the job."""


MakeJob = Callable[[str, Inputs, dict[str, Any]], Job]
"""Makes a job from its name, its inputs, and arguments for the stage's function."""


def plan(stage: Stage, dataset: str, all_params: Params, store: Store) -> Plan:
    """Raises InputError if the stage cannot run."""
    all_params.require(dataset)
    for name in stage.models(all_params.entry(dataset)):
        _require_current(STAGES[name], dataset, all_params, store)
    if stage.per == "item":
        inputs, arguments = _from_raw_files(dataset, all_params)
    elif stage.per == "map":
        entry, clips = all_params.entry(dataset), paths.stage(dataset, "clips")
        files = raw_files.read(paths.files_table(dataset)) if params.raw_path(entry.source) else {}
        inputs, arguments = extra_maps.jobs(entry, manifest.clips(clips), clips.resolve(), files)
    else:
        inputs, arguments = jobs_on_results(stage, dataset, all_params, input_folders(stage, dataset, all_params))
    keys = Keys(stage, dataset, all_params, store)
    make_job = _job_maker(keys, all_params)
    return Plan([make_job(name, inputs[name], arguments[name]) for name in inputs], keys, inputs)


def _require_current(training: Stage, dataset: str, all_params: Params, store: Store) -> None:
    """Plain `dvc repro` does not know that the tables need this training."""
    inputs, _ = jobs_on_results(training, dataset, all_params, input_folders(training, dataset, all_params))
    if Keys(training, dataset, all_params, store).version_in_use(inputs[manifest.WHOLE]) is None:
        raise InputError(
            f"the tables take the model of {training.name}@{dataset}, which is not up to date: "
            f"`vid2vid run {dataset} --stage tables` runs both"
        )


def _from_raw_files(dataset: str, all_params: Params) -> tuple[dict[str, Inputs], dict[str, dict[str, Any]]]:
    """Returns the inputs and the arguments of each job."""
    entry = all_params.entry(dataset)
    files = raw_files.read(paths.files_table(dataset)) if params.raw_path(entry.source) else {}
    if files and not any(files.values()):  # `new --for diffusion` has only listed them
        files, _ = raw_files.divided(store_admin.list_raw_files(dataset))
    items = items_of(entry.source, sorted(files))
    preflight.check_items(items, dataset, all_params)
    if warning := preflight.missing_split(items, dataset, ["training"]):
        notice(warning)
    if unhashed := [file for item in items for file in item.all_files if not files[file]]:
        raise InputError(f"{unhashed[0]} was left out at the last scan: run `vid2vid scan {dataset}`")
    notice_all(split_leaks.copies(items, files) if entry.has_maps else ())
    return jobs_on_items(items, files)


def jobs_on_items(items: list[Item], hashes: dict[str, str]) -> tuple[dict[str, Inputs], dict[str, dict[str, Any]]]:
    """Returns the inputs and the arguments of each job. `hashes`: those of the raw files."""
    return {item.name: inputs_of_item(item, hashes) for item in items}, {item.name: {"item": item} for item in items}


def jobs_on_results(
    stage: Stage, dataset: str, all_params: Params, folders: dict[str, Path]
) -> tuple[dict[str, Inputs], dict[str, dict[str, Any]]]:
    """Returns the inputs and the arguments of each job. `folders`: the outputs of the stages that it reads."""
    entry = all_params.entry(dataset)
    clips = manifest.clips(folders["clips"])
    if not any(row["split"] == "test" for row in clips):
        preflight.check_without_tests(stage, dataset)
    folders = {name: folder.resolve() for name, folder in folders.items()}
    manifests = {name: manifest.read(folder) for name, folder in folders.items()}
    drawn = raw_files.read_own_labels(dataset) if stage.takes("own_labels") else {}
    inputs = inputs_of_jobs(stage, entry, clips, manifests, drawn)
    extra = {name: folders["extra_maps"] / name for name in entry.extra_inputs if "extra_maps" in folders}
    picture = None if entry.has_maps else folders.get("clips")
    maps = Maps(**{name: folders.get(name) for name in params.MAPS}, **extra, picture=picture)
    common = {**dict.fromkeys(stage.reads()), **folders, "maps": maps}
    common["own_labels"] = paths.own_labels(dataset).resolve() if drawn else None

    def arguments(job: str) -> dict[str, Any]:
        if stage.per == "clip":
            of_clip = {name: folder / job for name, folder in folders.items() if STAGES[name].clip_by_clip}
            return common | of_clip | {"maps": maps.of(job)}
        own: dict[str, Any] = {name: inputs[job][name] for name in ("split", "method", "seed") if name in inputs[job]}
        if stage.takes("models") and entry.tables.from_train:
            own["models"] = {name: folders[name] for name in entry.models_for(own["method"], own["seed"])}
        return common | own

    return inputs, {job: arguments(job) for job in inputs}


def job_maker(stage: Stage, dataset: str, all_params: Params, store: Store) -> MakeJob:
    """For jobs that are not part of a plan, such as trials."""
    return _job_maker(Keys(stage, dataset, all_params, store), all_params)


def _job_maker(keys: Keys, all_params: Params) -> MakeJob:
    """Computes what all jobs of a stage share."""
    if keys.of_maps:
        makers = {name: _job_maker(own, all_params) for name, own in keys.of_maps.items()}
        return lambda name, inputs, arguments: makers[inputs["map"]](name, inputs, arguments)
    stage, dataset, store = keys.stage, keys.dataset, keys.store
    entry, device = all_params.entry(dataset), all_params.machine.device
    called = stage.for_application(entry.application)
    passed = called.parameters() | (stage.parameters() if called.takes("others") else {})
    root = raw_files.root(params.raw_path(entry.source) or Path()).resolve()
    made_by = {**keys.shared, "version": stage.version_for(entry.application), "libraries": keys.libraries}

    is_alone = launch.this_process().world_size == 1
    processes = preflight.training_processes(stage.name, dataset, all_params) if stage.distributed and is_alone else 1

    def make_job(name: str, inputs: Inputs, arguments: dict[str, Any]) -> Job:
        key = keys.choose(inputs)
        offered = {
            **arguments,
            **keys.sections,
            "root": root,
            "task": entry.task,
            "made_by": {"key": key, **made_by, "inputs": inputs},
            "device": device,
            "stage": stage.name,
            "dataset_name": dataset,
        }
        if "watch" in passed:
            offered["watch"] = paths.watch(dataset, stage.name, key)
        if "phases" in passed:
            offered["phases"] = keys.phases(inputs)
        arguments = {name: value for name, value in offered.items() if name in passed}
        key_parts = keys.parts(inputs) if "for_clips" in passed else None
        job = Job(stage, name, key, store, called, arguments, keys.libraries, device, keys.threads, key_parts)
        return replace(job, code=keys.code, processes=processes)

    return make_job
