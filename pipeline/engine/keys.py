"""The key of a result: a hash of all that it depends on.

These are its inputs, settings and weights, and the version of the stage, which rises when a release changes results.
A back-end adds its own version, or the content of its file if it is the user's. Edited code adds its hash.

If a stage uses torch, the device and the number of threads count, too. But they are settings of the machine, not of a
data set. So a result that was finished with others is kept, and an unfinished training goes on.
"""

from collections.abc import Iterator
from contextlib import suppress
from functools import cached_property
from itertools import chain, product
from pathlib import Path
from typing import Any, NamedTuple

from pipeline import applications, fingerprint, params, paths, source_code, weights
from pipeline.clips import sources
from pipeline.engine import needed_weights, stage_outputs
from pipeline.engine.job_kinds import Inputs
from pipeline.engine.stages import Stage
from pipeline.errors import InputError
from pipeline.extraction import backends
from pipeline.hashing import file_sha256, key_of, keys_with
from pipeline.io.store import Store
from pipeline.older_releases.keys import version_in_key
from pipeline.params.file import Params
from pipeline.params.metrics import METRICS
from pipeline.params.section import MOST_THREADS
from pipeline.params.tasks import Application
from pipeline.training.saved_steps import stopped_step

DEVICES = ("cpu", "cuda")


class CodeVersion(NamedTuple):
    stage: int
    backend: int


class StageKeys:
    """Makes the keys of a stage for a data set."""

    def __init__(self, stage: Stage, dataset: str, all_params: Params, store: Store, extra_map: str = "") -> None:
        entry, machine = all_params.entry(dataset), all_params.machine
        self.stage, self.dataset, self.store = stage, dataset, store
        self.all_params, self.entry = all_params, entry
        names = entry.extra_maps if stage.per == "map" and not extra_map else ()
        self.map_keys = {name: StageKeys(stage, dataset, all_params, store, name) for name in names}
        """Each extra map has its own back-end, and so its own keys."""
        self.sections = {"p": entry.section(extra_map)} if extra_map else stage_sections(stage, entry)
        chosen = _chosen_modules(stage, entry, self.sections)
        self.backend = next(iter(chosen), "")
        """The name of the back-end, or of the source."""
        self.versions, self.kept_versions = _versions(stage, entry.application, chosen, all_params)
        """`versions`: all from the first to the installed one.
        `kept_versions`: those whose results the project accepts until `vid2vid update`."""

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

        self._uses_threads = stage.per == "dataset" or bool(network)
        self.threads = machine.threads if self._uses_threads else 1
        uses_torch = bool(network) or "torch" in self._version_fields(self.versions[-1]).get(
            "libraries", self.libraries
        )
        edited = fingerprint.edited_modules(modules)
        self.shared: dict[str, Any] = {
            "format": paths.VERSION,
            "stage": stage.name,
            "parameters": {name: section.key_fields() for name, section in self.sections.items()},
            "weights": {setting: weights.sha256_of(value) for setting, value in self.weights().items()},
        }
        """The fields that the keys of all jobs have in common, except the version."""
        if stage.takes("dataset_name"):
            self.shared["dataset_name"] = dataset
        if uses_torch:
            self.shared |= {"device": machine.device, "threads": self.threads}
        if edited:
            self.shared["edited"] = edited
        if own_file:
            self.shared["own_file"] = own_file
        if isinstance(p := self.sections.get("p"), params.Train) and p.own_terms():
            self.shared["own_losses"] = {loss.file: _sha256_of_loss(loss.path) for loss in p.own_terms().values()}
        if entry.recompute.get(stage.name):
            self.shared["recompute"] = entry.recompute[stage.name]

    def for_job(self, inputs: Inputs) -> "StageKeys":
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
        candidates = [fields for version in self.kept_versions for fields in self._accepted_fields(inputs, version)]
        other_machines = chain.from_iterable(map(self._keys_on_other_machines, candidates))
        stored = []
        for key in chain(map(key_of, candidates), (key for key in other_machines if key in self._stored)):
            if self.store.has(key, self.stage.files):
                if key in self.in_use:
                    return key
                stored.append(key)
        return stored[0] if stored else key_of(candidates[-1])

    def version_in_use(self, inputs: Inputs) -> CodeVersion | None:
        """Returns the version that has made the output, if it was made from these inputs and the present settings."""
        for version in reversed(self.versions):
            if not self.in_use.isdisjoint(self._accepted_keys(inputs, version)):
                return version
        return None

    def unfinished_key(self, inputs: Inputs) -> str | None:
        """Returns the key of a training that has saved its state, preferably on this machine."""
        saved = self.store.unfinished()
        candidates = self._accepted_keys(inputs, self.versions[-1]) if saved else ()
        return next((key for key in candidates if key in saved), None)

    def training_folders(self, inputs: Inputs) -> list[Path]:
        """Returns where the work and the result of a training are, if there are any."""
        key = self.choose(inputs)
        folders = [self.store.work_path(self.unfinished_key(inputs) or key), self.store.path(key)]
        if self.stage.per == "dataset" and self.version_in_use(inputs):  # after `dvc pull`, it is not in the store
            folders.append(paths.stage(self.dataset, self.stage.name).absolute())
        return folders

    def unstopped(self, inputs: Inputs) -> list[Path]:
        """Returns the folders of the same training without `stop_at`, or with a later one.

        Empty if it does not stop early.
        """
        p = self.sections.get("p")
        if not isinstance(p, params.Train) or not p.early_stop:
            return []
        results = [paths.stage(self.dataset, self.stage.name), *map(self.store.path, self._stored)]
        stops = {stopped_step(result) for result in results if paths.checkpoint(result, p.early_stop).is_dir()}
        folders = []
        for stop_at in (*sorted(stop for stop in stops if stop and stop > p.early_stop), None):
            entry = self.entry.model_copy(update={"train": p.model_copy(update={"stop_at": stop_at})})
            all_params = self.all_params.with_entry(self.dataset, entry)
            folders += StageKeys(self.stage, self.dataset, all_params, self.store).training_folders(inputs)
        return folders

    def phases(self, inputs: Inputs) -> Path:
        """Returns the folder for the states of phases. Its name leaves out what the phase cache compares."""
        fields = self.key_fields(inputs)
        sections = {**fields["parameters"], "p": None}
        left_out = {"parameters": sections, "device": None, "threads": None}
        with_all_settings = self.store.phases / key_of(fields | left_out)
        # Releases before 0.9 used that name for pix2pixHD in one phase.
        if "image" not in sections or with_all_settings.is_dir():
            return with_all_settings
        sections["image"] = sections["image"]["generator"]  # all its other settings are also in `p`
        return self.store.phases / key_of(fields | left_out)

    def _accepted_fields(self, inputs: Inputs, version: CodeVersion) -> Iterator[dict[str, Any]]:
        """Yields the fields of release 0.9, which has counted custom losses with weight 0, then the present ones."""
        fields, p = self.key_fields(inputs, version), self.sections.get("p")
        if isinstance(p, params.Train) and 0 < len(p.own_terms()) < len(p.losses):
            older = p.key_fields() | {"losses": {name: loss.key_fields() for name, loss in p.losses.items()}}
            with suppress(InputError):  # an unused loss may name weights that are missing
                hashes = {
                    name: weights.sha256_of(value) for name, value in needed_weights.weight_settings("train", older)
                }
                yield fields | {
                    "parameters": fields["parameters"] | {"p": older},
                    "weights": fields["weights"] | hashes,
                }
        yield fields

    def _accepted_keys(self, inputs: Inputs, version: CodeVersion) -> Iterator[str]:
        """Yields all keys that the result may have, beginning with that of a new one."""
        for fields in reversed([*self._accepted_fields(inputs, version)]):
            yield key_of(fields)
            yield from self._keys_on_other_machines(fields)

    def _version_fields(self, version: CodeVersion) -> dict[str, Any]:
        backend = {"backend_version": version.backend} if version.backend > 1 else {}
        return version_in_key(self.stage.name, self.backend, version.stage) | backend

    def _keys_on_other_machines(self, fields: dict[str, Any]) -> Iterator[str]:
        """Tries all devices and numbers of threads: a result from `dvc pull` does not say which have made it."""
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


def _sha256_of_loss(file: Path) -> str:
    if not file.is_file():
        raise InputError(f"train.losses: there is no file {file}: give its path from the folder of {paths.PARAMS}")
    return file_sha256(file)


def _versions(
    stage: Stage, application: Application | None, chosen: dict[str, str], all_params: Params
) -> tuple[list[CodeVersion], list[CodeVersion]]:
    """Returns the versions from the first to the installed one, and those from the project's to the installed one."""
    name = next(iter(chosen), "")
    backend_version = source_code.read_constant(chosen[name], "VERSION", 1) if name else 1

    def since(first: int, first_of_backend: int) -> list[CodeVersion]:
        stage_versions = {stage.version_for(application, number) for number in range(first, stage.version + 1)}
        return [
            CodeVersion(*pair) for pair in product(sorted(stage_versions), range(first_of_backend, backend_version + 1))
        ]

    in_project = all_params.version(stage.name, stage.version)
    return since(1, 1), since(in_project, all_params.version(f"{stage.name}_{name}", backend_version, unlisted=1))


def stage_sections(stage: Stage, entry: params.Entry) -> dict[str, params.Section]:
    """Returns the sections of params.yaml that the function of the stage takes, by the name of its parameter."""
    sections = {name: getattr(entry, params.section_name(cls)) for name, cls in stage.sections().items()}
    if stage.name == "train_image_generator":  # it uses only a part of the section `train`
        sections["p"] = entry.train_image_generator.apply_to(entry.train)
    if stage.name == "methods":  # none of them has a refiner
        sections["p"] = entry.train.generator_settings()
    return sections


def root_modules(stage: Stage, application: str | None) -> list[str]:
    """Returns the modules with which the code of a stage begins.

    A stage that takes `task` opens the trained model, so the application's model counts, too.
    """
    hooks = [stage.name, "model"] if stage.takes("task") else [stage.name]
    hook_modules = filter(None, (applications.hook_module(application, hook) for hook in hooks))
    scores = METRICS if params.Evaluate in stage.sections().values() else ()
    return [stage.module, *hook_modules, *(module for metric in scores for module in metric.modules)]


def _chosen_modules(stage: Stage, entry: params.Entry, sections: dict[str, params.Section]) -> dict[str, str]:
    """Returns the name and the module of the source or back-end, which the stage imports by name."""
    if stage.per == "sequence":
        return {entry.source.kind: sources.module_name(entry.source.kind)}
    chosen = (section for section in sections.values() if isinstance(section, params.Backend))
    return {section.backend: backends.backend_module(section) for section in chosen if section.backend}
