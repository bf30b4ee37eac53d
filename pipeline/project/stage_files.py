"""Writes dvc.yaml and tables/dvc.yaml from the table of stages.

A stage depends on its version. In a project, `vid2vid update` raises that in params.yaml. In this repository, git
brings new versions, so the stage `scan` writes them down.
"""

import re
import shutil
from io import StringIO
from pathlib import Path
from typing import Any

from ruamel.yaml import YAML

from pipeline import params, paths
from pipeline.engine.cache import file_hashes
from pipeline.engine.cache.keys import machine_in_key
from pipeline.engine.declaration import ALL_MAPS, Need, Stage
from pipeline.engine.dvc_inputs import all_inputs, direct_inputs
from pipeline.engine.stages import SCAN, STAGES
from pipeline.io import dvc_lock, outputs
from pipeline.older_releases.dvc_yaml import project_has_main_scores, project_has_stage, project_tracks_manifests
from pipeline.params import yaml_file
from pipeline.params.file import load
from pipeline.preprocessing import backends

DATASET = "${key}"
MODEL_OWNER = "${item.segmentation.weights_from}"
PLOT_TEMPLATE = Path(".dvc/plots/losses.json")

BEGINNING = "# The stages of the pipeline, for every data set under `datasets` in params.yaml.\n"
IN_PROJECT = "# `vid2vid update` writes this file. Put stages of your own into another dvc.yaml, in a subfolder.\n"
IN_CLONE = """\
# Do not edit: `make dvc-yaml` writes this file from pipeline/engine/stages.py.
#
# `scan` notes raw files, edited code and versions. A stage that they do not affect finds its results in the store.
#
# `deps` lists only direct inputs. The parameters `manifests.*` track the others.
#
# DVC deletes the outputs of a stage before it runs the stage. `persist: true` keeps trained networks if it then fails.
"""


def write(file: Path = paths.DVC_YAML, *, in_checkout: bool = False) -> None:
    file.parent.mkdir(exist_ok=True)
    file.write_text(text(file, in_checkout=in_checkout), encoding="utf-8")
    if file == paths.DVC_YAML:
        PLOT_TEMPLATE.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(Path(__file__).with_name("loss_plot.json"), PLOT_TEMPLATE)
        declare_datasets()


def declare_datasets() -> None:
    """Adds each dataset's model to `artifacts` in dvc.yaml, and its preview to `plots`. Neither has `foreach`."""
    if not (project_tracks_manifests() and paths.PARAMS.is_file()):
        return
    content, names = yaml_file.read(paths.DVC_YAML), load(paths.PARAMS).datasets()
    artifacts, plots = content.get("artifacts") or {}, content.get("plots") or []
    new_models = {
        name: {"path": paths.networks(paths.stage(name, "train")).as_posix(), "type": "model"}
        for name in names
        if name[-1].isalnum() and name not in artifacts  # DVC rejects other names
    }
    previews = [(paths.stage(name, "report") / "media" / paths.LAST_PREVIEW).as_posix() for name in names]
    new_plots = [file for file in previews if file not in plots]
    if new_models or new_plots:
        written = paths.DVC_YAML.read_text(encoding="utf-8").rstrip() + "\n"
        rest = re.sub(r"(?m)^(artifacts|plots):.*\n(?:[ \t#-].*\n|\n)*", "", written)
        declared = {"artifacts": artifacts | new_models, "plots": plots + new_plots}
        with outputs.replacing(paths.DVC_YAML) as new:
            new.write_text(rest + _as_yaml(declared), encoding="utf-8")


def text(file: Path, *, in_checkout: bool) -> str:
    """Returns the content of a dvc.yaml. `in_checkout` is for this repository."""
    is_below = file != paths.DVC_YAML
    definitions = {} if is_below else {SCAN: _scan_definition(in_checkout)}
    definitions |= {
        name: _stage_definition(stage, in_checkout) for name, stage in STAGES.items() if stage.dvc_file == file
    }
    in_root = {"wdir": ".."} if is_below else {}
    stages = {name: {"foreach": "${datasets}", "do": in_root | fields} for name, fields in definitions.items()}
    content: dict[str, Any] = ({"vars": [f"../{paths.PARAMS}"]} if is_below else {}) | {"stages": stages}
    if not (is_below or _keeps_stage_metrics(in_checkout)):
        content["metrics"] = [paths.main_scores(DATASET).parent.as_posix()]
    return f"{BEGINNING}{IN_CLONE if in_checkout else IN_PROJECT}\n{_as_yaml(content)}"


def _as_yaml(content: dict[str, Any]) -> str:
    yaml, written = YAML(typ="safe"), StringIO()
    yaml.default_flow_style = False
    yaml.sort_base_mapping_type_on_output = False  # type: ignore[assignment]  # ruamel's types are too narrow
    yaml.dump(content, written)
    return written.getvalue()


def _keeps_stage_metrics(in_checkout: bool) -> bool:
    """An older project keeps its entries, on which scripts and `dvc metrics diff` rely."""
    return not in_checkout and paths.DVC_YAML.is_file() and not project_has_main_scores()


def _command(stage: str, in_checkout: bool) -> str:
    program = "python -m flows.stage" if in_checkout else "vid2vid stage"
    return f"{program} {stage} --dataset {DATASET}"


def _scan_definition(in_checkout: bool) -> dict[str, Any]:
    """Returns the stage that lists the raw files.

    It runs in each `dvc repro`. Its list is in git, and stays if the files that it names are missing.
    It also writes the hashes. As an output, they would add an arrow to every stage.
    """
    table = [{paths.files_table(DATASET).as_posix(): {"cache": False, "persist": True}}]
    return {"cmd": _command(SCAN, in_checkout), "always_changed": True, "outs": table}


def _stage_definition(stage: Stage, in_checkout: bool) -> dict[str, Any]:
    """Returns a stage. It depends on manifests, whose keys change with the results, so DVC need not read those."""
    is_current = in_checkout or stage.dvc_file == paths.DVC_YAML or project_tracks_manifests()
    inputs = [name for name in all_inputs(stage.name) if is_current or name == SCAN or project_has_stage(name)]
    direct = direct_inputs(stage.name) if is_current else inputs
    by_hash = [name for name in (*inputs, stage.name) if is_current and name not in direct]
    fields = {
        "cmd": _command(stage.name, in_checkout),
        "deps": sorted(dvc_lock.listing(_owner(name), name).as_posix() for name in direct),
        "params": [
            *_settings(stage),
            *(() if in_checkout else _versions(stage)),
            *_hashes(stage, by_hash, in_checkout),
        ],
        **_outputs(stage, in_checkout),
    }
    return {name: value for name, value in fields.items() if value}


def _owner(stage: str) -> str:
    return MODEL_OWNER if stage != SCAN and STAGES[stage].is_shared else DATASET


def _settings(stage: Stage) -> list[str]:
    """Returns the sections of params.yaml that a stage depends on."""
    machine = []
    backend_modules = [module for module in backends.built_in_modules().values() if module.split(".")[-2] == stage.name]
    if machine_in_key(stage, backend_modules):
        machine = ["machine.device", "machine.threads"] if stage.per == "dataset" else ["machine.device"]
    # `segmentation` says whether the model is needed.
    sections = [*stage.section_names(), *(["segmentation"] if stage.is_shared else [])]
    if Need.MODELS in stage.needs:  # its output cannot be a dependency
        sections.append("train_image_generator")
    if stage.has_notes:
        sections.append("dataset")
    defaults = [name for name in sections if name in params.SHARED_SECTIONS]
    if stage.name in params.OPTIONAL_SECTIONS or ALL_MAPS in stage.inputs:
        # An entry need not have the optional sections, and DVC refuses a missing one. They are among the hashes.
        before_training = params.SECTION_NAMES[: params.SECTION_NAMES.index("train")]
        sections = [name for name in before_training if name not in params.OPTIONAL_SECTIONS]
    return [*machine, *defaults, *(f"datasets.{DATASET}.{name}" for name in sections)]


def _versions(stage: Stage) -> list[str]:
    backend_names = [name for name in backends.raised_versions() if name.startswith(f"{stage.name}_")]
    return [f"versions.{name}" for name in (stage.name, *backend_names)]


def _hashes(stage: Stage, manifests: list[str], in_checkout: bool) -> list[dict[str, list[str]]]:
    """Returns what a stage tracks in the files of hashes. `manifests`: the stages that it tracks there."""
    if stage.dvc_file != paths.DVC_YAML and not project_has_stage(SCAN):
        return []
    sections = dict.fromkeys((stage.name, *(params.OPTIONAL_SECTIONS if ALL_MAPS in stage.inputs else ())))
    versions = [f"{file_hashes.VERSIONS}.{stage.name}"] if in_checkout else []
    names = {DATASET: [*sections, file_hashes.CODE, *versions]}
    for name in manifests:
        names.setdefault(DATASET if name == stage.name else _owner(name), []).append(f"{dvc_lock.MANIFESTS}.{name}")
    return [{paths.file_hashes(dataset).as_posix(): tracked} for dataset, tracked in names.items()]


def _outputs(stage: Stage, in_checkout: bool) -> dict[str, list[Any]]:
    """Returns the fields `outs`, `metrics` and `plots` of a stage.

    An output is a folder, unless DVC shows one of its files as a plot, or has shown it as metrics.
    """
    folder = paths.stage(DATASET, stage.name)

    def output(path: Path, **options: Any) -> Any:
        if stage.has_checkpoints:
            options["persist"] = True
        return {path.as_posix(): options} if options else path.as_posix()

    if stage.is_main_model:
        curves = output(paths.losses(folder), x="step", template=PLOT_TEMPLATE.as_posix())
        results = (paths.manifest(folder), paths.networks(folder), paths.previews(folder))
        return {"outs": [output(path) for path in results], "plots": [curves]}
    if stage.has_metrics:
        manifest, scores = output(paths.manifest(folder)), folder / "metrics.json"
        if _keeps_stage_metrics(in_checkout):
            return {"outs": [manifest], "metrics": [output(scores)]}
        # With `persist`, DVC does not use its run cache, which would skip the command that writes the main scores.
        return {"outs": [manifest, output(scores, persist=True)]}
    in_git = [output(paths.clip_list(DATASET), cache=False)] if stage.per == "sequence" else []
    return {"outs": [output(folder), *in_git]}


if __name__ == "__main__":
    for dvc_file in (paths.DVC_YAML, paths.TABLES_DVC_YAML):
        write(dvc_file, in_checkout=True)
