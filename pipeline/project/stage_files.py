"""Writes dvc.yaml and tables/dvc.yaml from the table of stages.

A stage depends on its version. In a project, `vid2vid update` raises that in params.yaml. In this repository, git
brings new versions, so the stage `scan` writes them down.
"""

import shutil
from copy import deepcopy
from pathlib import Path
from typing import Any

from ruamel.yaml import YAML

from pipeline import params, paths
from pipeline.engine.cache import file_hashes
from pipeline.engine.declaration import ALL_MAPS, Need, Stage
from pipeline.engine.stages import SCAN, STAGES
from pipeline.errors import InputError
from pipeline.io import dvc_lock, outputs
from pipeline.params import yaml_file
from pipeline.params.file import load
from pipeline.preprocessing import backends

DATASET = "${key}"
MODEL_OWNER = "${item.segmentation.weights_from}"
PLOT_TEMPLATE = Path(".dvc/plots/losses.json")
ANNOTATIONS = ("frozen", "desc", "meta")
"""The fields of a stage that a user may set."""
OLD_PREVIEWS = f"reports/*/media/{paths.LAST_PREVIEW}"
"""Release 0.17 has listed them as top-level plots, which `dvc exp save` commits to git."""

BEGINNING = "# The stages of the pipeline, for every data set under `datasets` in params.yaml.\n"
IN_PROJECT = "# `vid2vid update` rewrites them. It keeps `frozen`, and the stages and sections that you add.\n"
IN_CLONE = """\
# Do not edit: `make dvc-yaml` writes this file from pipeline/engine/stages.py.
#
# `scan` notes raw files, edited code and versions. A stage that they do not affect finds its results in the store.
#
# DVC deletes the outputs of a stage before it runs the stage. `persist: true` keeps trained networks if it then fails.
"""


def write(file: Path = paths.DVC_YAML, *, in_checkout: bool = False) -> None:
    """Writes the stages. In a project, it keeps what the user has added."""
    content = _round_trip().load(text(file, in_checkout=in_checkout))
    if file.exists() and not in_checkout:
        _keep_additions(file, content)
    if file == paths.DVC_YAML and (in_checkout or not PLOT_TEMPLATE.exists()):
        with outputs.replacing(PLOT_TEMPLATE) as template:
            shutil.copyfile(Path(__file__).with_name("loss_plot.json"), template)
    _dump(content, file)
    if file == paths.DVC_YAML:
        declare_datasets()


def _keep_additions(file: Path, content: Any) -> None:
    """Copies the user's stages, annotations and sections from the file to its new content."""
    old = _load(file)
    for name, stage in (old.pop("stages", None) or {}).items():
        if name not in content["stages"]:
            content["stages"][name] = stage
        elif f"stage {name} --dataset" not in str(stage.get("do", {}).get("cmd")):
            raise InputError(f"{file}: the name of your stage {name} is that of a stage of vid2vid: rename yours")
        else:
            content["stages"][name]["do"].update({key: stage["do"][key] for key in ANNOTATIONS if key in stage["do"]})
    for preview in [plot for plot in old.get("plots") or () if Path(str(plot)).match(OLD_PREVIEWS)]:
        old["plots"].remove(preview)
    if not old.get("plots"):
        old.pop("plots", None)
    for section, values in old.items():
        if isinstance(values, list):
            values += [value for value in content.get(section, []) if value not in values]
        content[section] = values


def declare_datasets() -> None:
    """Lists the model of each dataset under `artifacts`, which has no `foreach`."""
    if not (paths.DVC_YAML.is_file() and paths.PARAMS.is_file()):
        return
    content, names = _load(paths.DVC_YAML), load(paths.PARAMS).datasets()
    artifacts = content.get("artifacts") or {}
    before = deepcopy(artifacts)
    for removed in [name for name in artifacts if name not in names and artifacts[name] == _model_artifact(name)]:
        del artifacts[removed]
    for name in names:
        if name[-1].isalnum():  # DVC rejects other names
            artifacts.setdefault(name, _model_artifact(name))
    if artifacts != before:
        content.update(artifacts=artifacts)
        _dump(content, paths.DVC_YAML)


def _model_artifact(dataset: str) -> dict[str, str]:
    return {"path": paths.networks(paths.stage(dataset, "train")).as_posix(), "type": "model"}


def _round_trip() -> YAML:
    yaml = YAML()
    yaml.preserve_quotes, yaml.width = True, 1000
    return yaml


def _load(file: Path) -> Any:
    """Keeps the comments."""
    return _round_trip().load(yaml_file.text(file)) if yaml_file.read(file) else {}


def _dump(content: Any, file: Path) -> None:
    with outputs.replacing(file) as new:
        _round_trip().dump(content, new)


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
    if not is_below:
        content["metrics"] = [paths.main_scores(DATASET).parent.as_posix()]
    return f"{BEGINNING}{IN_CLONE if in_checkout else IN_PROJECT}\n{yaml_file.dumps(content)}"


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
    inputs = [*([SCAN] if stage.reads_raw_files or Need.SPLIT_FACTS in stage.needs else []), *stage.reads()]
    fields = {
        "cmd": _command(stage.name, in_checkout),
        "deps": sorted(dvc_lock.listing(_owner(name), name).as_posix() for name in inputs),
        "params": [*_settings(stage), *(() if in_checkout else _versions(stage)), _hashes(stage, in_checkout)],
        **_outputs(stage),
    }
    return {name: value for name, value in fields.items() if value}


def _owner(stage: str) -> str:
    return MODEL_OWNER if stage != SCAN and STAGES[stage].is_shared else DATASET


def _settings(stage: Stage) -> list[str]:
    """Returns the sections of params.yaml that a stage depends on."""
    # `segmentation` says whether the model is needed.
    sections = [*stage.section_names(), *(["segmentation"] if stage.is_shared else [])]
    if Need.MODELS in stage.needs:  # its output cannot be a dependency
        sections.append("train_image_generator")
    if Need.SPLIT_FACTS in stage.needs:
        sections.append("source")
    if stage.has_notes:
        sections.append("dataset")
    defaults = [name for name in sections if name in params.SHARED_SECTIONS]
    if stage.name in params.OPTIONAL_SECTIONS or ALL_MAPS in stage.inputs:
        # An entry need not have the optional sections, and DVC refuses a missing one. They are among the hashes.
        before_training = params.SECTION_NAMES[: params.SECTION_NAMES.index("train")]
        sections = [name for name in before_training if name not in params.OPTIONAL_SECTIONS]
    return [*defaults, *(f"datasets.{DATASET}.{name}" for name in sections)]


def _versions(stage: Stage) -> list[str]:
    backend_names = [name for name in backends.raised_versions() if name.startswith(f"{stage.name}_")]
    return [f"versions.{name}" for name in ("cache_keys", stage.name, *backend_names)]


def _hashes(stage: Stage, in_checkout: bool) -> dict[str, list[str]]:
    """Returns what a stage tracks in the file of hashes."""
    sections = dict.fromkeys((stage.name, *(params.OPTIONAL_SECTIONS if ALL_MAPS in stage.inputs else ())))
    versions = [f"{file_hashes.VERSIONS}.{stage.name}"] if in_checkout else []
    return {paths.file_hashes(DATASET).as_posix(): [*sections, file_hashes.CODE, *versions]}


def _outputs(stage: Stage) -> dict[str, list[Any]]:
    """Returns the fields `outs` and `plots` of a stage.

    An output is a folder, unless one of its files is a plot or has scores.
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
        # With `persist`, DVC does not use its run cache, which would skip the command that writes the main scores.
        return {"outs": [manifest, output(scores, persist=True)]}
    if stage.name == "report":
        return {"outs": [output(folder)], "plots": [output(paths.plotted_preview(DATASET))]}
    in_git = [output(paths.clip_list(DATASET), cache=False)] if stage.per == "sequence" else []
    return {"outs": [output(folder), *in_git]}


if __name__ == "__main__":
    for dvc_file in (paths.DVC_YAML, paths.TABLES_DVC_YAML):
        write(dvc_file, in_checkout=True)
