"""Plans the jobs of a stage: one for each source item, clip, split or method, or one for the whole data set.

The key of a result is a hash of its inputs, settings and weights, and of the version of the stage, which rises when a
release changes its results. If the stage uses torch, the device and the number of threads count, too; if somebody has
edited its code, the code does.
A back-end adds its own version, or the content of its file if it is the user's.
Finished results of another device or number of threads are kept, because these are settings of the machine, not of a
data set.
"""

import sys
from collections.abc import Callable, Collection
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path
from typing import Any

from pipeline import applications, fingerprint, params, paths, weights
from pipeline.clips import raw_files, sources
from pipeline.clips.sources import items_of
from pipeline.conditions.maps import Maps
from pipeline.engine import preflight, split_leaks, store_admin
from pipeline.engine.stages import MAPS, STAGES, Stage
from pipeline.errors import InputError
from pipeline.extraction import backends
from pipeline.fingerprint import key_of, keys_with
from pipeline.io import manifest
from pipeline.io.store import Store
from pipeline.older_releases.keys import version_in_key
from pipeline.params.file import Params
from pipeline.params.section import MOST_THREADS
from pipeline.params.tasks import Application
from pipeline.progress import notice_all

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

    def is_stored(self) -> bool:
        return self.store.has(self.key, self.stage.files)

    @property
    def uses_gpu(self) -> bool:
        return self.arguments.get("device") == "cuda" and not GPU_LIBRARIES.isdisjoint(self.libraries)


MakeJob = Callable[[str, dict[str, Any], dict[str, Any]], Job]
"""Makes a job from its name, its inputs (as keys or hashes, which become part of its own key), and arguments for the
stage's function."""


def plan(stage: Stage, dataset: str, all_params: Params, store: Store) -> list[Job]:
    """Returns the jobs of a stage. Raises InputError if this stage, or a later one of this run, cannot run."""
    all_params.require(dataset)
    preflight.check(stage, dataset, all_params, preflight.targets_of_run(dataset))
    if stage.per == "item":
        return _plan_items(stage, dataset, all_params, store)
    make_job = job_maker(stage, dataset, all_params, store)
    clips = manifest.clips(paths.stage(dataset, "clips"))
    if not any(row["split"] == "test" for row in clips):
        preflight.check_without_tests(stage, dataset)
    folders = _input_folders(stage, dataset, all_params)
    # stage -> name of the result -> key
    keys = {name: manifest.keys(folder) for name, folder in folders.items() if folder}

    def keys_of(names: Collection[str]) -> dict[str, Any]:
        """Returns the part of `keys` for results with these names."""
        return {
            input_stage: {name: key for name, key in results.items() if name in names}
            for input_stage, results in keys.items()
        }

    if stage.per == "clip":
        if all_params.entry(dataset).segmentation.backend == "given":
            keys.pop("segmentation_model", None)  # given labels do not depend on the model
        return [
            _plan_clip(row["clip"], folders, keys, make_job)
            for row in clips
            if row["split"] == "test" or not stage.only_test
        ]
    if stage.per == "split":
        clips_of = {split: [row["clip"] for row in clips if row["split"] == split] for split in ("train", "test")}
        return [
            make_job(split, {**keys_of(names), "split": split}, {**folders, "split": split})
            for split, names in clips_of.items()
        ]
    if stage.per == "method":
        tables, names = all_params.entry(dataset).tables, {row[column] for row in clips for column in ("clip", "split")}
        chosen = [{"method": method, "seed": seed} for method in tables.methods for seed in tables.seeds]
        return [
            make_job("{method}-{seed}".format(**one), {**keys_of(names), **one}, {**folders, **one}) for one in chosen
        ]
    train = [row for row in clips if row["split"] == "train"]
    used = {"all": clips, "train": train, "labelled": [row for row in train if row["labelled"]] or train}[stage.uses]
    # A result has the name of its clip, split or method, or WHOLE.
    names = {manifest.WHOLE, *(row["clip"] for row in used), *(row["split"] for row in used), *keys.get("methods", ())}
    drawn = raw_files.read_own_labels(dataset) if stage.takes("own_labels") else {}
    inputs = {**keys_of(names), **({"own_labels": drawn} if drawn else {})}
    return [
        make_job(
            manifest.WHOLE, inputs, {**folders, "own_labels": paths.own_labels(dataset).resolve() if drawn else None}
        )
    ]


def _plan_items(stage: Stage, dataset: str, all_params: Params, store: Store) -> list[Job]:
    source = all_params.entry(dataset).source
    path = params.raw_path(source)
    files = raw_files.read(paths.files_table(dataset)) if path else {}
    items = items_of(source, sorted(files))
    preflight.check_items(items, dataset, all_params)
    if warning := preflight.missing_split(items, dataset, ["training"]):
        print(warning, file=sys.stderr, flush=True)
    if unhashed := [file for item in items for file in item.all_files if not files[file]]:
        raise InputError(f"{unhashed[0]} was left out at the last scan: run `vid2vid scan {dataset}`")
    notice_all(split_leaks.copies(items, files) if all_params.entry(dataset).has_maps else ())
    make_job = job_maker(stage, dataset, all_params, store)
    jobs = []
    for item in items:
        inputs = {
            "name": item.name,
            "files": [files[file] for file in item.files],
            "truth": {name: {t: files[file] for t, file in found.items()} for name, found in item.truth.items()},
            "parameters": item.parameters,
            "problem": item.problem,
        }
        jobs.append(make_job(item.name, inputs, {"item": item}))
    return jobs


def _plan_clip(clip: str, folders: dict[str, Path | None], keys: dict[str, dict[str, str]], make_job: MakeJob) -> Job:
    """Passes the clip's own folder for stages that work clip by clip, and the whole folder for others."""
    inputs, arguments = dict[str, Any](), dict[str, Any]()
    for name, folder in folders.items():
        per_clip = STAGES[name].clip_by_clip
        arguments[name] = folder / clip if folder and per_clip else folder
        if name in keys:
            if per_clip and clip not in keys[name]:
                raise InputError(
                    f"the stage {name} did not make the clip {clip}: "
                    "run it again with `dvc repro --force --single-item`"
                )
            inputs[name] = keys[name][clip] if per_clip else keys[name]
    return make_job(clip, inputs, arguments)


def _input_folders(stage: Stage, dataset: str, all_params: Params) -> dict[str, Path | None]:
    """Returns the output folder of each stage that this one reads.

    None stands for maps that the data set does not have.
    """
    folders: dict[str, Path | None] = {}
    for name in stage.reads():
        section = getattr(all_params.entry(dataset), name, None)
        # A data set can use the segmentation model of another one.
        owner = all_params.entry(dataset).segmentation.weights_from if name == "segmentation_model" else dataset
        unused = isinstance(section, params.OptionalBackend) and section.backend is None
        folders[name] = None if unused else paths.stage(owner, name).resolve()
    return folders


def job_maker(stage: Stage, dataset: str, all_params: Params, store: Store) -> MakeJob:
    """Computes what all jobs of a stage share."""
    entry, machine, parameters = all_params.entry(dataset), all_params.machine, stage.parameters()
    sections = _sections(stage, entry)
    chosen = _chosen_modules(stage, entry, sections)
    called = stage.for_application(entry.application)
    network = applications.needs(entry.application, entry.source).networks.get(stage.name)
    modules = fingerprint.reached_modules(
        *code_of(stage, entry.application), *chosen.values(), *filter(None, [network])
    )
    edited, libraries = fingerprint.edited(modules), fingerprint.library_versions(modules)
    own_file = next((backends.own_hash(one) for one in sections.values() if isinstance(one, params.Backend)), None)
    if own_file:  # it may import anything
        libraries |= fingerprint.versions_of(["cv2", "torch"])
    installed, of_project = _versions(stage, entry.application, chosen, all_params)
    uses_threads = stage.per == "dataset" or bool(network)
    threads = machine.threads if uses_threads else 1
    uses_torch = bool(network) or "torch" in installed.get("libraries", libraries)
    passed = called.parameters() | (parameters if called.takes("others") else {})
    shared = {
        "format": paths.VERSION,
        "stage": stage.name,
        "parameters": {name: section.counted() for name, section in sections.items()},
        "weights": {
            setting: weights.sha256_of(value)
            for section in sections.values()
            for setting, value in preflight.weights_in(params.section_name(type(section)), section.counted())
        },
        **({"dataset_name": dataset} if "dataset_name" in parameters else {}),
        **({"device": machine.device, "threads": threads} if uses_torch else {}),
        **({"edited": edited} if edited else {}),
        **({"own_file": own_file} if own_file else {}),
    }

    other_device = {"device": "cpu" if machine.device == "cuda" else "cuda"} if uses_torch else {}
    choose_key = _key_chooser(stage, dataset, store, other_threads=uses_torch and uses_threads)
    root = raw_files.root(params.raw_path(entry.source) or Path()).resolve()

    def make_job(name: str, inputs: dict[str, Any], arguments: dict[str, Any]) -> Job:
        # Until `vid2vid update`, a project keeps results of an older version. It also keeps those of the other device.
        # If none of the four possible results is there, the installed version computes a new one on this device.
        versions = (of_project, installed, {**of_project, **other_device}, {**installed, **other_device})
        candidates = [{**shared, **version, "inputs": inputs} for version in versions]
        key = choose_key(candidates) or key_of(candidates[1])
        offered = {
            **arguments,
            **sections,
            "maps": Maps(
                **{name: arguments.get(name) for name in MAPS},
                picture=None if entry.has_maps else arguments.get("clips"),
            ),
            "root": root,
            "task": entry.task,
            "made_by": {
                "key": key,
                **shared,
                "version": stage.version_for(entry.application),
                "libraries": libraries,
                "inputs": inputs,
            },
            "watch": paths.watch(dataset, stage.name, key),
            "device": machine.device,
            "stage": stage.name,
            "dataset_name": dataset,
        }
        if "phases" in passed:
            offered["phases"] = store.phases / _key_without_training(candidates[1])
        arguments = {name: value for name, value in offered.items() if name in passed}
        key_parts = candidates[1] if "for_clips" in passed else None
        return Job(stage, name, key, store, called, arguments, libraries, machine.device, threads, key_parts)

    return make_job


def _key_without_training(parts: dict[str, Any]) -> str:
    """Leaves out what the phase cache compares itself."""
    return key_of({**parts, "parameters": {**parts["parameters"], "p": None}, "device": None, "threads": None})


def _versions(
    stage: Stage, application: Application | None, chosen: dict[str, str], all_params: Params
) -> list[dict[str, Any]]:
    """Returns a part of the key: for the installed versions of the stage and its back-end, and for those of the
    project.
    """
    name = next(iter(chosen), "")
    of_backend = fingerprint.constant(chosen[name], "VERSION", 1) if name else 1
    of_project = (
        all_params.version(stage.name, stage.version),
        all_params.version(f"{stage.name}_{name}", of_backend, unlisted=1),
    )
    return [
        version_in_key(stage.name, name, stage.version_for(application, number))
        | ({"backend_version": backend} if backend > 1 else {})
        for number, backend in ((stage.version, of_backend), of_project)
    ]


def _key_chooser(
    stage: Stage, dataset: str, store: Store, *, other_threads: bool
) -> Callable[[list[dict[str, Any]]], str | None]:
    """Returns a function that takes the parts of several keys, and returns the first key whose result is stored.

    With `other_threads`, it then tries all other numbers of threads.
    Of these results, it prefers the one that is in use.
    """
    is_stored = partial(store.has, needed=stage.files)
    all_stored = cache(lambda: set(store.keys()))

    def choose(candidates: list[dict[str, Any]]) -> str | None:
        key = next(filter(is_stored, map(key_of, candidates)), None)
        if key or not other_threads:
            return key
        keys = (key for parts in candidates for key in keys_with(parts, "threads", range(1, MOST_THREADS + 1)))
        found = [key for key in keys if key in all_stored() and is_stored(key)]
        folder = paths.stage(dataset, stage.name)
        in_use = store_admin.keys_in(folder) if len(found) > 1 and paths.manifest(folder).is_file() else []
        return max(found, key=lambda key: key in in_use, default=None)

    return choose


def _sections(stage: Stage, entry: params.Entry) -> dict[str, params.Section]:
    """Returns the sections of params.yaml that the function of the stage takes, by the name of its parameter."""
    sections = {name: getattr(entry, params.section_name(cls)) for name, cls in stage.sections().items()}
    if stage.name == "train_image_generator":  # it uses only a part of the section `train`
        sections["p"] = entry.train_image_generator.of(entry.train)
    return sections


def code_of(stage: Stage, application: Application | None) -> list[str]:
    """Returns the modules with which the code of a stage begins.

    A stage that takes the task opens the trained model.
    """
    rows = [stage.name, "model"] if stage.takes("task") else [stage.name]
    return [stage.module, *filter(None, (applications.module_of(application, row) for row in rows))]


def _chosen_modules(stage: Stage, entry: params.Entry, sections: dict[str, params.Section]) -> dict[str, str]:
    """Returns the name and the module of the source or back-end, which the stage imports by name."""
    if stage.per == "item":
        return {entry.source.kind: sources.module_name(entry.source.kind)}
    return {
        one.backend: backends.module_of(one)
        for one in sections.values()
        if isinstance(one, params.Backend) and one.backend
    }
