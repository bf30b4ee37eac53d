"""The key of a result: a hash of all that it depends on.

These are its inputs, settings and weights, and the version of the stage, which rises when a release changes results.
A backend adds its own version, or the content of its file if it is the user's. Edited code adds its hash.
The device and the number of threads are recorded beside a result, but do not count in its key.
"""

from collections.abc import Iterable
from functools import cached_property
from math import inf
from typing import Any

from pipeline import applications, params, paths, weights
from pipeline.engine import needed_weights
from pipeline.engine.cache import adopted, stage_outputs
from pipeline.engine.declaration import Need, Stage
from pipeline.engine.job_interface import Inputs
from pipeline.io.store import Store
from pipeline.params.file import Params
from pipeline.params.metrics import METRICS
from pipeline.preprocessing import backends
from pipeline.preprocessing.clips import sources
from pipeline.runtime import fingerprint, source_code
from pipeline.runtime.hashing import key_of
from pipeline.runtime.progress import notice

FORMULA = 2
"""The version of this formula. `vid2vid update` adopts the results of earlier ones: see adopted.py."""


class StageKeys:
    """Makes the keys of a stage for a dataset."""

    def __init__(self, stage: Stage, dataset: str, all_params: Params, store: Store, extra_map: str = "") -> None:
        entry, machine = all_params.entry(dataset), all_params.machine
        self.stage, self.dataset, self.store = stage, dataset, store
        self.all_params, self.entry = all_params, entry
        names = entry.extra_maps if stage.per == "map" and not extra_map else ()
        self.map_keys = {name: StageKeys(stage, dataset, all_params, store, name) for name in names}
        """Each extra map has its own backend, and so its own keys."""
        self.sections = {"p": entry.section(extra_map)} if extra_map else stage.settings_of(entry)
        chosen = _chosen_modules(stage, entry, self.sections)
        self.backend = next(iter(chosen), "")
        """The name of the backend, or of the source."""
        self.versions = {"cache_keys": FORMULA, "stage": stage.version}
        for name, module in chosen.items():
            if (version := source_code.read_constant(module, "VERSION", 1)) > 1:
                self.versions[f"{stage.name}_{name}"] = version

        needs = applications.needs(entry.application, entry.source)
        if stage.name in needs.versions:
            self.versions[f"{stage.name}_{entry.application}"] = needs.versions[stage.name]

        network = needs.networks.get(stage.name)
        roots = [*root_modules(stage, entry.application), *chosen.values()]
        if network:
            roots.append(network)
        modules = fingerprint.reached_modules(*roots, skipped=stage.unused_modules)
        self.code = {module: fingerprint.module_hash(module) for module in modules}
        self.libraries = fingerprint.library_versions(modules)
        sections = self.sections.values()
        backend = next((section for section in sections if isinstance(section, params.Backend)), None)
        own_file = backends.own_hash(backend) if backend else None
        if own_file:  # it may import anything
            self.libraries |= fingerprint.versions_of(["cv2", "torch"])

        self.device = _faster_device(stage.name, machine, chosen.values())
        self.threads = machine.threads if stage.per == "dataset" or network else 1
        edited = fingerprint.edited_modules(modules)
        self.shared: dict[str, Any] = {
            "format": paths.VERSION,
            "stage": stage.name,
            "versions": self.versions,
            "parameters": {name: section.key_fields() for name, section in self.sections.items()},
            "weights": {setting: weights.sha256_of(value) for setting, value in self.weights().items()},
        }
        """The fields that the keys of all jobs have in common."""
        if Need.DATASET_NAME in stage.needs:
            self.shared["dataset_name"] = dataset
        if edited:
            self.shared["edited"] = edited
        if own_file:
            self.shared["own_file"] = own_file
        if entry.recompute.get(stage.name):
            self.shared["recompute"] = entry.recompute[stage.name]

    def for_job(self, inputs: Inputs) -> StageKeys:
        """Returns the keys that apply to a job: each extra map has its own."""
        return self.map_keys[inputs["map"]] if self.map_keys else self

    def weights(self) -> dict[str, str]:
        """Returns the settings that name weights, with their values."""
        named = {
            params.section_name(type(section)): section.model_dump(exclude={"losses"}) | section.key_fields()
            for section in self.sections.values()
        }
        found = dict(pair for name, values in named.items() for pair in needed_weights.weight_settings(name, values))
        return found | needed_weights.other_segmenter(self.entry) if "evaluate" in named else found

    def key_fields(self, inputs: Inputs) -> dict[str, Any]:
        """Returns what a key is a hash of."""
        return {**self.shared, "inputs": inputs}

    def choose(self, inputs: Inputs) -> str:
        """Returns the key of a job, or that of the result which `vid2vid update` has adopted for it."""
        key = key_of(self.key_fields(inputs))
        if not (earlier := self._adopted.get(key)):
            return key
        is_there = self.stage.is_index or earlier in self.in_use or self.store.has(earlier)
        return earlier if is_there else key

    def is_current(self, inputs: Inputs) -> bool:
        """Returns whether the output was made from these inputs and the present settings."""
        return self.choose(inputs) in self.in_use

    @cached_property
    def _adopted(self) -> dict[str, str]:
        return adopted.usable_by(self.dataset)

    @cached_property
    def in_use(self) -> set[str]:
        return stage_outputs.keys_in_use(self.stage.name, self.dataset, self.store)


def _faster_device(stage: str, machine: params.Machine, backend_modules: Iterable[str]) -> str:
    """Returns `machine.device`, unless all workers on the CPU are faster than the few that fit on the GPUs."""
    if machine.device == "cpu" or machine.task_runner != "local" or not machine.workers_per_gpu:
        return machine.device
    speedup = min((source_code.read_constant(module, "GPU_SPEEDUP", inf) for module in backend_modules), default=inf)
    if machine.workers <= speedup * machine.devices * machine.workers_per_gpu:
        return machine.device
    notice(f"{stage} uses the CPU: its {machine.workers} workers are faster than those that fit on the GPUs")
    return "cpu"


def root_modules(stage: Stage, application: str | None) -> list[str]:
    """Returns the modules with which the code of a stage begins.

    A stage that needs the task opens the trained model, so the application's model counts, too.
    """
    hooks = [stage.name, "model"] if Need.MODEL_TYPE in stage.needs else [stage.name]
    hook_modules = filter(None, (applications.hook_module(application, hook) for hook in hooks))
    scores = METRICS if params.Evaluate in stage.settings.values() else ()
    return [stage.module, *hook_modules, *(module for metric in scores for module in metric.modules)]


def _chosen_modules(stage: Stage, entry: params.Entry, sections: dict[str, params.Section]) -> dict[str, str]:
    """Returns the name and the module of the source or backend, which the stage imports by name."""
    if stage.per == "sequence":
        return {entry.source.kind: sources.module_name(entry.source.kind)}
    chosen = (section for section in sections.values() if isinstance(section, params.Backend))
    return {section.backend: backends.backend_module(section) for section in chosen if section.backend}
