"""The keys of a stage with checkpoints, and the folders from which its training can resume."""

from pathlib import Path

from pipeline import params, paths
from pipeline.context import StageContext, TrainingContext
from pipeline.engine.cache.keys import StageKeys
from pipeline.engine.declaration import Stage
from pipeline.engine.job_interface import Inputs
from pipeline.io.store import Store
from pipeline.params.file import Params
from pipeline.runtime.hashing import key_of
from pipeline.training.saved_steps import stopped_step


def keys_for(stage: Stage, dataset: str, all_params: Params, store: Store) -> StageKeys:
    return (TrainingKeys if stage.has_checkpoints else StageKeys)(stage, dataset, all_params, store)


class TrainingKeys(StageKeys):
    def __init__(self, stage: Stage, dataset: str, all_params: Params, store: Store) -> None:
        super().__init__(stage, dataset, all_params, store)
        if isinstance(p := self.sections.get("p"), params.Train) and p.own_files():
            self.shared["own_losses"] = p.own_hashes()

    def add_folders(self, context: StageContext, key: str, inputs: Inputs) -> TrainingContext:
        return TrainingContext(
            **vars(context),
            work=self.store.work_path(key),
            watch=paths.watch(self.dataset, self.stage.name, key),
            title=self.stage.name,
            phases=self.phases(inputs) if self.stage.caches_phases else None,
            unstopped=self.unstopped(inputs),
            tunes=self.all_params.machine.tuning != "off",
        )

    def training_folders(self, inputs: Inputs) -> list[Path]:
        """Returns where the work and the result of a training are, if there are any."""
        key = self.choose(inputs)
        folders = [self.store.work_path(key), self.store.path(key)]
        if self.stage.per == "dataset" and key in self.in_use:  # after `dvc pull`, it is not in the store
            folders.append(paths.stage(self.dataset, self.stage.name).absolute())
        return folders

    def unstopped(self, inputs: Inputs) -> list[Path]:
        """Returns the folders of the same training without `stop_at`, or with a later one.

        Empty if it does not stop early.
        """
        p = self.sections.get("p")
        if not isinstance(p, params.Train) or not p.early_stop:
            return []
        results = [paths.stage(self.dataset, self.stage.name), *map(self.store.path, self.store.keys())]
        stops = {stopped_step(result) for result in results if paths.checkpoint(result, p.early_stop).is_dir()}
        folders = []
        for stop_at in (*sorted(stop for stop in stops if stop and stop > p.early_stop), None):
            entry = self.entry.model_copy(update={"train": p.model_copy(update={"stop_at": stop_at})})
            all_params = self.all_params.with_entry(self.dataset, entry)
            folders += TrainingKeys(self.stage, self.dataset, all_params, self.store).training_folders(inputs)
        return folders

    def phases(self, inputs: Inputs) -> Path:
        """Returns the folder for the states of phases. Its name leaves out what the phase cache compares."""
        fields = self.key_fields(inputs)
        image = self.sections.get("image")  # all its settings but the generator are also in `p`
        networks = image.generator.key_fields() if isinstance(image, params.TrainImageGenerator) else {}
        return self.store.phases / key_of(fields | {"parameters": networks})
