"""`vid2vid update`: brings a project to the installed release. Runs no stage, and says which would run again."""

import subprocess

from flows import dvc_commands, environment
from pipeline import paths
from pipeline.engine import preflight, store_admin
from pipeline.engine.plan import plan
from pipeline.engine.stages import STAGES, is_unused
from pipeline.errors import InputError
from pipeline.extraction import backends
from pipeline.io.store import Store
from pipeline.params.file import Params, load
from pipeline.project import create, edit_params

IN_TABLES = {"methods", "tables"}
"""Stages in tables/dvc.yaml."""


def run() -> int:
    """Returns the exit status."""
    raised = {}
    if paths.PARAMS.resolve().parent != paths.CHECKOUT:  # there, `git pull` updates these files
        all_params = load(paths.PARAMS)
        versions = {name: (all_params.version(name, stage.version), stage.version) for name, stage in STAGES.items()}
        raised = {name: f"version {new} (was {old})" for name, (old, new) in versions.items() if new > old}
        for name, new in backends.raised_versions().items():
            if new > all_params.version(name, new, unlisted=1):
                print(f"the back-end {name} has version {new} now, which gives other results")
        edit_params.edit(_with_installed_versions)
        create.write_stages()
        if paths.TABLES_DVC_YAML.exists():
            create.write_stages(paths.TABLES_DVC_YAML)
    all_params = load(paths.PARAMS)
    kept, outdated = list[str](), dict[tuple[str, str], str]()
    for dataset in all_params.datasets():
        for stage in STAGES:
            if not paths.manifest(paths.stage(dataset, stage)).is_file():
                continue  # it has not run yet
            if why := _outdated(stage, dataset, all_params, outdated):
                outdated[dataset, stage] = raised.get(stage, why)
            else:
                kept.append(
                    f"{paths.TABLES_DVC_YAML}:{stage}@{dataset}" if stage in IN_TABLES else f"{stage}@{dataset}"
                )
    print(f"{len(kept)} results are up to date")
    for (dataset, stage), why in outdated.items():
        print(f"{stage}@{dataset} would run again: {why}")
    if not kept:
        return 0
    dvc_commands.allow_drives_without_locks()
    # Otherwise, DVC would run these stages because their commands and dependencies have changed.
    return subprocess.run([*dvc_commands.QUIET_DVC, "commit", "--force", *kept], env=environment.variables()).returncode


def _with_installed_versions(text: str) -> str:
    for name, version in create.installed_versions().items():
        text = edit_params.put(text, "versions", name, version)
    return text


def _outdated(name: str, dataset: str, all_params: Params, outdated: dict[tuple[str, str], str]) -> str:
    """Returns why a stage would compute its results again, or an empty string. `outdated` has the stages before it."""
    stage, entry = STAGES[name], all_params.entry(dataset)
    for earlier in preflight.upstream(stage):
        if (entry.segmentation.weights_from if earlier == "segmentation_model" else dataset, earlier) in outdated:
            return f"it needs the results of {earlier}"
    if is_unused(name, dataset, all_params):
        return ""
    try:
        planned = {job.key for job in plan(stage, dataset, all_params, Store(paths.store()))}
    except InputError as error:
        return str(error)
    return (
        ""
        if planned == set(store_admin.keys_in(paths.stage(dataset, name)))
        else "its settings, inputs or code have changed"
    )
