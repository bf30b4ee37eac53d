"""The installed versions of the stages and backends. A project runs only with these."""

from collections.abc import Iterable

from pipeline.engine.cache.older_clips import is_not_migrated
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError
from pipeline.params.file import Params
from pipeline.preprocessing.backends import raised_versions


def installed() -> dict[str, int]:
    return {name: stage.version for name, stage in STAGES.items()} | raised_versions()


def raised(all_params: Params) -> list[str]:
    """Returns the names with a lower version in params.yaml. Raises InputError for a project of a newer release."""
    return [name for name, version in installed().items() if all_params.version(name, version, unlisted=1) < version]


def require_updated(all_params: Params, datasets: Iterable[str] = ()) -> None:
    if raised(all_params) or any(is_not_migrated(dataset, all_params) for dataset in datasets):
        raise InputError("this project is of an earlier release: run `vid2vid update`, which keeps its results")
