"""The installed versions of the stages and backends. A project runs only with these."""

from collections.abc import Collection

from pipeline import paths
from pipeline.engine.cache import adopted, stage_outputs
from pipeline.engine.cache.keys import FORMULA
from pipeline.engine.cache.records import RunRecord, locked_versions
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError
from pipeline.inference import provenance
from pipeline.io import manifest
from pipeline.io.store import Store
from pipeline.params.file import Params
from pipeline.preprocessing.backends import raised_versions
from pipeline.runtime import user_code


def installed() -> dict[str, int]:
    return {"cache_keys": FORMULA} | {name: stage.version for name, stage in STAGES.items()} | raised_versions()


def raised(all_params: Params) -> list[str]:
    """Returns the names with a lower version in params.yaml. Raises InputError for a project of a newer release."""
    return [name for name, version in installed().items() if all_params.version(name, version, unlisted=1) < version]


def is_of_earlier_release(dataset: str, all_params: Params) -> bool:
    """Returns whether the dataset has clips with keys of an earlier formula, which `update` has not adopted."""
    stage = STAGES["clips"]
    last = None if paths.adopted_keys(dataset).is_file() else RunRecord.last(stage, dataset, Store(paths.store()))
    if not last:
        return False
    locked = stage_outputs.lock_entry(stage, dataset)  # another project may have written the record
    versions = locked_versions(locked, stage.name, dataset) if locked else last.versions
    return "cache_keys" not in versions and last.recompute == all_params.entry(dataset).recompute.get(stage.name, 0)


def untracked_imports(dataset: str, all_params: Params) -> list[str]:
    """Returns the files that the custom generator of an adopted model imports, but that its setting `code` lacks."""
    p, folder = all_params.entry(dataset).train.generator, paths.stage(dataset, "train")
    if not (p.path and p.path.is_file() and paths.manifest(folder).is_file()):
        return []
    is_adopted = {*manifest.keys(folder).values()} & {row.stored_key for row in adopted.read(dataset)}
    if not is_adopted or provenance.edited_since_training(paths.networks(folder), [p.path]):
        return []
    tracked = {file.resolve() for file in p.own_files().values()}
    imports = user_code.tracked_imports(p.path).values()
    return [paths.as_setting(file).as_posix() for file in imports if file.resolve() not in tracked]


def require_updated(all_params: Params, datasets: Collection[str] = ()) -> None:
    earlier = [dataset for dataset in datasets if is_of_earlier_release(dataset, all_params)]
    is_untracked = any(untracked_imports(dataset, all_params) for dataset in datasets)
    if raised(all_params) or all_params.names_removed_settings or earlier or is_untracked:
        pull = "`dvc pull` and " * any(not paths.manifest(paths.stage(name, "clips")).is_file() for name in earlier)
        raise InputError(f"this project is of an earlier release: run {pull}`vid2vid update`, which keeps its results")
