"""The key of a result: a hash of all that it depends on.

These are its inputs, settings and weights, and the version of the stage, which rises when a release changes results.
A backend adds its own version, or the content of its file if it is the user's. Edited code adds its hash.

A stage or backend can declare that the device and the thread count enter its key. Both are machine settings, so a
result that was computed with other values is still reused, and an unfinished training run resumes. A result from
`dvc pull` has only its key, not these values, so `_keys_on_any_machine` lists all keys that it can have.
"""

from collections.abc import Iterable, Iterator
from functools import cached_property
from itertools import product
from math import inf
from typing import Any, NamedTuple

from pipeline import applications, params, paths, weights
from pipeline.engine import needed_weights
from pipeline.engine.cache import stage_outputs
from pipeline.engine.cache.first_versions import version_in_key
from pipeline.engine.declaration import Need, Stage
from pipeline.engine.job_interface import Inputs
from pipeline.io.store import Store
from pipeline.params.file import Params
from pipeline.params.metrics import METRICS
from pipeline.params.model_types import Application
from pipeline.params.section import MOST_THREADS
from pipeline.preprocessing import backends
from pipeline.preprocessing.clips import sources
from pipeline.runtime import fingerprint, source_code
from pipeline.runtime.hashing import key_of, keys_with
from pipeline.runtime.progress import notice

DEVICES = ("cpu", "cuda")


class CodeVersion(NamedTuple):
    stage: int
    backend: int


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
        self.versions = _versions(stage, entry.application, chosen)
        """From the first to the installed one."""

        network = applications.needs(entry.application, entry.source).networks.get(stage.name)
        roots = [*root_modules(stage, entry.application), *chosen.values()]
        if network:
            roots.append(network)
        modules = fingerprint.reached_modules(*roots)
        self.code = {module: fingerprint.module_hash(module) for module in modules}
        self.libraries = fingerprint.library_versions(modules)
        sections = self.sections.values()
        backend = next((section for section in sections if isinstance(section, params.Backend)), None)
        own_file = backends.own_hash(backend) if backend else None
        if own_file:  # it may import anything
            self.libraries |= fingerprint.versions_of(["cv2", "torch"])

        self.device = _faster_device(stage.name, machine, chosen.values())
        self._uses_threads = stage.per == "dataset" or bool(network)
        self.threads = machine.threads if self._uses_threads else 1
        edited = fingerprint.edited_modules(modules)
        self.shared: dict[str, Any] = {
            "format": paths.VERSION,
            "stage": stage.name,
            "parameters": {name: section.key_fields() for name, section in self.sections.items()},
            "weights": {setting: weights.sha256_of(value) for setting, value in self.weights().items()},
        }
        """The fields that the keys of all jobs have in common, except the version."""
        if Need.DATASET_NAME in stage.needs:
            self.shared["dataset_name"] = dataset
        if network or own_file or machine_in_key(stage, chosen.values()):
            self.shared |= {"device": self.device, "threads": self.threads}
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
        named = {params.section_name(type(section)): section.key_fields() for section in self.sections.values()}
        return dict(pair for name, values in named.items() for pair in needed_weights.weight_settings(name, values))

    def key_fields(self, inputs: Inputs, version: CodeVersion | None = None) -> dict[str, Any]:
        """Returns what a key on this machine is a hash of. By default, it has the installed version."""
        return {**self.shared, **self._version_fields(version or self.versions[-1]), "inputs": inputs}

    def choose(self, inputs: Inputs) -> str:
        """Returns the key of a stored result, or else that of a new one.

        Of several stored results, the one in use stays: later stages have been computed from it.
        """
        stored = []
        for key in self._candidate_keys(inputs):
            if self.store.has(key, self.stage.files):
                if key in self.in_use:
                    return key
                stored.append(key)
        return stored[0] if stored else key_of(self.key_fields(inputs))

    def _candidate_keys(self, inputs: Inputs) -> Iterator[str]:
        """Yields the keys of this machine, and then those of other machines that are in the store."""
        accepted = [*self._accepted_fields(inputs, self.versions[-1])]
        yield from map(key_of, accepted)
        for fields in accepted:
            yield from (key for key in self._keys_on_any_machine(fields) if key in self._stored)

    def version_in_use(self, inputs: Inputs) -> CodeVersion | None:
        """Returns the version that has made the output, if it was made from these inputs and the present settings."""
        for version in reversed(self.versions):
            if not self.in_use.isdisjoint(self._accepted_keys(inputs, version)):
                return version
        return None

    def _accepted_fields(self, inputs: Inputs, version: CodeVersion) -> Iterator[dict[str, Any]]:
        """Yields the fields under which a result may be stored. The last ones are those of a new result."""
        yield self.key_fields(inputs, version)

    def _accepted_keys(self, inputs: Inputs, version: CodeVersion) -> Iterator[str]:
        """Yields all keys that the result may have, beginning with that of a new one."""
        for fields in reversed([*self._accepted_fields(inputs, version)]):
            yield key_of(fields)
            yield from self._keys_on_any_machine(fields)

    def _version_fields(self, version: CodeVersion) -> dict[str, Any]:
        backend = {"backend_version": version.backend} if version.backend > 1 else {}
        return version_in_key(self.stage.name, self.backend, version.stage) | backend

    def _keys_on_any_machine(self, fields: dict[str, Any]) -> Iterator[str]:
        """Yields the key for each device and thread count, or nothing if these are not among the fields."""
        if "device" not in fields:
            return
        threads = range(1, MOST_THREADS + 1) if self._uses_threads else [1]
        for device in DEVICES:
            yield from keys_with({**fields, "device": device}, "threads", threads)

    @cached_property
    def _stored(self) -> set[str]:
        return set(self.store.keys())

    @cached_property
    def in_use(self) -> set[str]:
        return stage_outputs.keys_in_use(self.stage.name, self.dataset, self.store)


def _versions(stage: Stage, application: Application | None, chosen: dict[str, str]) -> list[CodeVersion]:
    of_stage = {stage.version_for(application, number) for number in range(1, stage.version + 1)}
    of_backend = next((source_code.read_constant(module, "VERSION", 1) for module in chosen.values()), 1)
    return [CodeVersion(*pair) for pair in product(sorted(of_stage), range(1, of_backend + 1))]


def _faster_device(stage: str, machine: params.Machine, backend_modules: Iterable[str]) -> str:
    """Returns `machine.device`, unless all workers on the CPU are faster than the few that fit on the GPUs."""
    if machine.device == "cpu" or machine.task_runner != "local" or not machine.workers_per_gpu:
        return machine.device
    speedup = min((source_code.read_constant(module, "GPU_SPEEDUP", inf) for module in backend_modules), default=inf)
    if machine.workers <= speedup * machine.devices * machine.workers_per_gpu:
        return machine.device
    notice(f"{stage} uses the CPU: its {machine.workers} workers are faster than those that fit on the GPUs")
    return "cpu"


def machine_in_key(stage: Stage, backend_modules: Iterable[str]) -> bool:
    """Returns whether the stage or one of these backends declares that its results depend on the machine."""
    declared = (source_code.read_constant(module, "MACHINE_IN_KEY", False) for module in backend_modules)
    return stage.machine_in_key or any(declared)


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
