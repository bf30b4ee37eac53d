"""Writes dvc.yaml and tables/dvc.yaml from the table of stages.

A stage depends on its version. In a project, `vid2vid update` raises that in params.yaml. In this repository, git
brings new versions, so the stage `scan` writes them down.
"""

from io import StringIO
from pathlib import Path
from typing import Any

from ruamel.yaml import YAML

from pipeline import params, paths
from pipeline.engine.cache import file_hashes
from pipeline.engine.cache.keys import machine_in_key
from pipeline.engine.declaration import ALL_MAPS, Need, Stage
from pipeline.engine.stages import SCAN, STAGES
from pipeline.older_releases.dvc_yaml import project_has_stage
from pipeline.preprocessing import backends

DATASET = "${key}"
MODEL_OWNER = "${item.segmentation.weights_from}"

BEGINNING = "# The stages of the pipeline, for every data set under `datasets` in params.yaml.\n"
IN_PROJECT = "# `vid2vid update` writes this file. Put stages of your own into another dvc.yaml, in a subfolder.\n"
IN_CLONE = """\
# Do not edit: `make dvc-yaml` writes this file from pipeline/engine/stages.py.
#
# `scan` notes raw files, edited code and versions. A stage that they do not affect finds its results in the store.
#
# DVC deletes the outputs of a stage before it runs the stage. `persist: true` keeps trained networks if it then fails.
"""


def write(file: Path = paths.DVC_YAML, *, in_checkout: bool = False) -> None:
    file.parent.mkdir(exist_ok=True)
    file.write_text(text(file, in_checkout=in_checkout), encoding="utf-8")


def text(file: Path, *, in_checkout: bool) -> str:
    """Returns the content of a dvc.yaml. `in_checkout` is for this repository."""
    is_below = file != paths.DVC_YAML
    definitions = {} if is_below else {SCAN: _scan_definition(in_checkout)}
    definitions |= {
        name: _stage_definition(stage, in_checkout) for name, stage in STAGES.items() if stage.dvc_file == file
    }
    in_root = {"wdir": ".."} if is_below else {}
    stages = {name: {"foreach": "${datasets}", "do": in_root | fields} for name, fields in definitions.items()}
    yaml, written = YAML(typ="safe"), StringIO()
    yaml.default_flow_style = False
    yaml.sort_base_mapping_type_on_output = False  # type: ignore[assignment]  # ruamel's types are too narrow
    yaml.dump(({"vars": [f"../{paths.PARAMS}"]} if is_below else {}) | {"stages": stages}, written)
    return f"{BEGINNING}{IN_CLONE if in_checkout else IN_PROJECT}\n{written.getvalue()}"


def _command(stage: str, in_checkout: bool) -> str:
    program = "python -m flows.stage" if in_checkout else "vid2vid stage"
    return f"{program} {stage} --dataset {DATASET}"


def _scan_definition(in_checkout: bool) -> dict[str, Any]:
    """Returns the stage that lists the raw files.

    It runs in each `dvc repro`. Its lists are in git, and stay if the files that they name are missing.
    """
    lists = (paths.files_table(DATASET), paths.file_hashes(DATASET))
    outputs = [{file.as_posix(): {"cache": False, "persist": True}} for file in lists]
    return {"cmd": _command(SCAN, in_checkout), "always_changed": True, "outs": outputs}


def _stage_definition(stage: Stage, in_checkout: bool) -> dict[str, Any]:
    fields = {
        "cmd": _command(stage.name, in_checkout),
        "deps": _inputs(stage),
        "params": [*_settings(stage), *(() if in_checkout else _versions(stage)), *_hashes(stage, in_checkout)],
        **_outputs(stage),
    }
    return {name: value for name, value in fields.items() if value}


def _inputs(stage: Stage) -> list[str]:
    """Returns the files that a stage depends on: the manifests of earlier stages, and the list of raw files.

    A manifest has the keys of all results, which change with their content. So DVC need not look at the results.
    """
    read = [name for name in stage.reads() if stage.dvc_file == paths.DVC_YAML or project_has_stage(name)]
    folders = [paths.stage(MODEL_OWNER if STAGES[name].is_shared else DATASET, name) for name in read]
    reads_raw_files = stage.per in ("sequence", "caption", "map") or Need.OWN_LABELS in stage.needs or stage.has_notes
    raw = [paths.files_table(DATASET)] if reads_raw_files else []
    return [file.as_posix() for file in (*raw, *sorted(map(paths.manifest, folders)))]


def _settings(stage: Stage) -> list[str]:
    """Returns the sections of params.yaml that a stage depends on."""
    machine = []
    backend_modules = [module for module in backends.built_in_modules().values() if module.split(".")[-2] == stage.name]
    if machine_in_key(stage, backend_modules):
        machine = ["machine.device", "machine.threads"] if stage.per == "dataset" else ["machine.device"]
    if stage.name in params.OPTIONAL_SECTIONS:  # an entry need not have this section, but DVC refuses a missing one
        return [*machine, f"datasets.{DATASET}"]
    # `segmentation` says whether the model is needed.
    sections = [*stage.section_names(), *(["segmentation"] if stage.is_shared else [])]
    if Need.MODELS in stage.needs:  # its output cannot be a dependency
        sections.append("train_image_generator")
    if stage.has_notes:  # they also depend on `source` and `captions`
        return [*machine, *sections, "dataset", f"datasets.{DATASET}"]
    if ALL_MAPS in stage.inputs:  # an entry need not have the section extra_maps
        return [*machine, f"datasets.{DATASET}"]
    defaults = [name for name in sections if name in params.SECTIONS]
    return [*machine, *defaults, *(f"datasets.{DATASET}.{name}" for name in sections)]


def _versions(stage: Stage) -> list[str]:
    backend_names = [name for name in backends.raised_versions() if name.startswith(f"{stage.name}_")]
    return [f"versions.{name}" for name in (stage.name, *backend_names)]


def _hashes(stage: Stage, in_checkout: bool) -> list[dict[str, list[str]]]:
    if stage.dvc_file != paths.DVC_YAML and not project_has_stage(SCAN):
        return []
    versions = [f"{file_hashes.VERSIONS}.{stage.name}"] if in_checkout else []
    return [{paths.file_hashes(DATASET).as_posix(): [stage.name, file_hashes.CODE, *versions]}]


def _outputs(stage: Stage) -> dict[str, list[Any]]:
    """Returns the fields `outs`, `metrics` and `plots` of a stage.

    An output is a folder, unless DVC shows one of its files as metrics or as a plot.
    """
    folder = paths.stage(DATASET, stage.name)

    def output(path: Path, **options: Any) -> Any:
        if stage.has_checkpoints:
            options["persist"] = True
        return {path.as_posix(): options} if options else path.as_posix()

    if stage.is_main_model:
        curve = output(paths.losses(folder), x="step", y="generator_total", title="total loss of the generator")
        results = (paths.manifest(folder), paths.networks(folder), paths.previews(folder))
        return {"outs": [output(path) for path in results], "plots": [curve]}
    if stage.has_metrics:
        return {"outs": [output(paths.manifest(folder))], "metrics": [output(folder / "metrics.json")]}
    in_git = [output(paths.clip_list(DATASET), cache=False)] if stage.per == "sequence" else []
    return {"outs": [output(folder), *in_git]}


if __name__ == "__main__":
    for dvc_file in (paths.DVC_YAML, paths.TABLES_DVC_YAML):
        write(dvc_file, in_checkout=True)
