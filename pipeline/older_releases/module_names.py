"""Keeps the old names of moved modules working, for imports, pickles and `python -m`."""

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec, SourceFileLoader
from importlib.util import find_spec
from types import ModuleType

MOVED = {
    "benchmarks.edit_page": "benchmarks.vid2vid_apps.edit_page",
    "benchmarks.edit_save": "benchmarks.vid2vid_apps.edit_save",
    "benchmarks.edit_time": "benchmarks.vid2vid_apps.edit_time",
    "benchmarks.edits": "benchmarks.vid2vid_apps.edits",
    "benchmarks.paint": "benchmarks.vid2vid_apps.paint",
    "benchmarks.people": "benchmarks.vid2vid_apps.people",
    "benchmarks.places": "benchmarks.vid2vid_apps.places",
    "benchmarks.portraits": "benchmarks.vid2vid_apps.portraits",
    "benchmarks.removal": "benchmarks.vid2vid_apps.removal",
    "benchmarks.things": "benchmarks.vid2vid_apps.things",
    "pipeline.apps": "vid2vid_apps",
    "pipeline.apps.vision": "vid2vid_apps.shared",
    "pipeline.clips": "pipeline.preprocessing.clips",
    "pipeline.conditions": "pipeline.preprocessing.conditions",
    "pipeline.costs": "pipeline.runtime.costs",
    "pipeline.dataset": "pipeline.preprocessing.dataset",
    "pipeline.dataset.export.command": "pipeline.commands.export_dataset",
    "pipeline.dataset.export.run": "pipeline.commands.export_dataset.run",  # a function that the package re-exported
    "pipeline.engine.file_hashes": "pipeline.engine.cache.file_hashes",
    "pipeline.engine.keys": "pipeline.engine.cache.keys",
    "pipeline.engine.model_records": "pipeline.engine.checkpoints.model_records",
    "pipeline.engine.model_status": "pipeline.engine.checkpoints.model_status",
    "pipeline.engine.named_models": "pipeline.engine.checkpoints.named_models",
    "pipeline.engine.publish": "pipeline.engine.cache.publish",
    "pipeline.engine.records": "pipeline.engine.cache.records",
    "pipeline.engine.release_hashes": "pipeline.engine.cache.release_hashes",
    "pipeline.engine.resuming": "pipeline.engine.checkpoints.resuming",
    "pipeline.engine.saved_models": "pipeline.engine.checkpoints.saved_models",
    "pipeline.engine.stage_outputs": "pipeline.engine.cache.stage_outputs",
    "pipeline.engine.store_admin": "pipeline.engine.cache.store_admin",
    "pipeline.engine.training_keys": "pipeline.engine.cache.training_keys",
    "pipeline.extraction": "pipeline.preprocessing",
    "pipeline.fingerprint": "pipeline.runtime.fingerprint",
    "pipeline.frame_lists": "pipeline.runtime.frame_lists",
    "pipeline.graphs": "pipeline.runtime.graphs",
    "pipeline.hashing": "pipeline.runtime.hashing",
    "pipeline.io.weights": "pipeline.weights",
    "pipeline.log": "pipeline.runtime.log",
    "pipeline.machine_variables": "pipeline.runtime.machine_variables",
    "pipeline.prefetch": "pipeline.runtime.prefetch",
    "pipeline.preprocessing.backends._own_files": "pipeline.runtime.user_code",
    "pipeline.preprocessing.backends._own_models": "pipeline.runtime._user_modules",
    "pipeline.progress": "pipeline.runtime.progress",
    "pipeline.params.tasks": "pipeline.params.model_types",
    "pipeline.project.export_model": "pipeline.commands.export_model",
    "pipeline.report": "pipeline.evaluation.report",
    "pipeline.report.frame_pairing": "pipeline.commands.score.frame_pairing",
    "pipeline.report.grid": "pipeline.commands.grid",
    "pipeline.report.model_card": "pipeline.commands.model_card",
    "pipeline.report.pairing_check": "pipeline.commands.score.pairing_check",
    "pipeline.report.score_videos": "pipeline.commands.score.score_videos",
    "pipeline.report.scored_files": "pipeline.commands.score.scored_files",
    "pipeline.report.study": "pipeline.commands.study",
    "pipeline.source_code": "pipeline.runtime.source_code",
    "pipeline.synthesis": "pipeline.commands.synthesize",
    "pipeline.synthesis.demo_2k": "pipeline.commands.demo_2k",
    "pipeline.synthesis.predict_video": "pipeline.commands.predict",
    "pipeline.synthesis.pretrained": "pipeline.commands.pretrained",
    "pipeline.synthesis.standalone": "pipeline.commands.synthesize.command",
    "pipeline.synthesis.synthesize": "pipeline.inference.synthesize",
    "pipeline.tables": "pipeline.evaluation.baselines",
    "pipeline.trained": "pipeline.inference",
    "pipeline.trained.nvidia_import": "pipeline.commands.nvidia_import",
    "pipeline.visualize": "pipeline.vision.visualize",
    "pipeline.weights.dinov2": "pipeline.weights.networks.dinov2",
    "pipeline.weights.hed": "pipeline.weights.networks.hed",
    "pipeline.weights.imagenet": "pipeline.weights.networks.imagenet",
    "pipeline.weights.inverted_residuals": "pipeline.weights.networks.inverted_residuals",
    "pipeline.weights.mediapipe": "pipeline.weights.networks.mediapipe",
    "pipeline.weights.resnet50": "pipeline.weights.networks.resnet50",
    "vid2vid_apps.shared.inpainting": "pipeline.vision.inpainting",
}
"""Old name -> current name. The row of a package also covers its modules, unless they have their own rows."""


def current_name(name: str) -> str:
    """Returns the current spelling of a dotted name, which is the name itself if nothing has moved."""
    if name in MOVED:
        return MOVED[name]
    package, _, child = name.rpartition(".")
    if not package or (moved := current_name(package)) == package:
        return name
    return current_name(f"{moved}.{child}")  # the child may have moved again


class OldNameFinder:
    """An entry of `sys.meta_path`. It must precede Python's finders, which would load a second copy of a module."""

    @staticmethod
    def find_spec(name: str, *_: object) -> ModuleSpec | None:
        current = current_name(name)
        try:
            spec = find_spec(current) if current != name else None
        except ModuleNotFoundError:  # for example, `benchmarks` is a package of the user
            return None
        if spec is None or spec.origin is None:
            return None
        alias = ModuleSpec(name, _AliasLoader(name, spec.origin), origin=spec.origin)
        alias.submodule_search_locations = spec.submodule_search_locations
        return alias


class _AliasLoader(SourceFileLoader):
    def exec_module(self, module: ModuleType) -> None:
        """Replaces the empty `module` with the current one. If a package was split, `module` stays as a stand-in."""
        old = module.__name__

        def forward(attribute: str) -> object:
            package, _, child = current_name(f"{old}.{attribute}").rpartition(".")
            return getattr(import_module(package), child)

        vars(module)["__getattr__"] = forward
        if not any(name.startswith(f"{old}.") for name in MOVED):
            sys.modules[old] = import_module(current_name(old))
