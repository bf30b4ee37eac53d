"""Checks before any stage runs that `train.initial_weights` fit the generator and the maps."""

from collections.abc import Collection, Iterator
from pathlib import Path

from pipeline import paths, weights
from pipeline.engine.checks.expected_maps import expected_kind
from pipeline.errors import InputError
from pipeline.io import dvc_lock, git_ignore
from pipeline.params.file import Params
from pipeline.runtime.progress import notice


def problems(dataset: str, all_params: Params, stages: Collection[str]) -> Iterator[str]:
    """Yields why the training cannot start from its initial weights. `stages`: those that will run."""
    p = all_params.entry(dataset).train
    assert p.initial_weights
    if Path(p.initial_weights).expanduser().resolve().is_relative_to(paths.stage(dataset, "train").resolve()):
        reason = "training from its own output is never up to date"
        folder = paths.networks(paths.stage(dataset, "train"))  # the changed setting outdates the dataset's model
        yield f"a copy of its model, because {reason}: {_how_to_copy(str(folder), dataset)}"
        return
    try:
        path = weights.path_of(p.initial_weights)
    except InputError:  # the check for missing weights reports it
        if p.initial_weights.partition("@")[0] in all_params.datasets():
            yield f"a copy of that model: {_how_to_copy(p.initial_weights, dataset)}"
        elif tracked := dvc_lock.tracking_file(Path(p.initial_weights)):
            yield f"its initial weights from DVC: run `dvc pull {tracked}`"
        elif "@" not in p.initial_weights:
            yield f"or, if another clone has {p.initial_weights}: run `dvc add` and `dvc push` on it there"
        return
    if not (p.is_fine_tuning or dvc_lock.tracking_file(path)) and git_ignore.hides(path):
        notice(f"warning: neither git nor DVC has {path}, so a clone cannot train {dataset}: run `dvc add {path}`")
    import torch  # it takes seconds

    from models.video_generator import VideoGenerator
    from pipeline.inference.generator import read_kind
    from pipeline.training import networks

    # If the maps are not known yet, those of the initial model stand in, so that the rest is checked.
    if kind := expected_kind(dataset, all_params, stages) or read_kind(path):
        try:
            if p.generator_steps:
                with torch.device("meta"):
                    generator = VideoGenerator(**networks.generator_arguments(p, kind))
                networks.load_initial_weights(generator, p, kind)
            if p.trains_refiner:
                networks.initial_refiner(p, kind)
        except InputError as error:
            yield f"datasets.{dataset}.{error}"


def _how_to_copy(model: str, dataset: str) -> str:
    copy = f"{dataset}-start"
    return f"run `vid2vid export {model} {copy}`, and set datasets.{dataset}.train.initial_weights to {copy}"
