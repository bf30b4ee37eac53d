"""Runs stages on a sample, with the jobs of a real run, in a temporary folder."""

from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from pipeline import params, paths
from pipeline.context import TrainingContext
from pipeline.engine.cache.publish import publish
from pipeline.engine.cache.training_keys import keys_for
from pipeline.engine.checks import disk_space, preflight
from pipeline.engine.job_interface import Upstream
from pipeline.engine.plan import Job, StagePlan
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target, input_folders
from pipeline.engine.trial import advice, extrapolation, stand_ins, verification
from pipeline.engine.trial.extrapolation import JobFailed
from pipeline.engine.trial.workload import FrameCounts
from pipeline.engine.unused_stages import is_unused
from pipeline.engine.workers import pool
from pipeline.engine.workers.subjobs import FEW_PIXELS
from pipeline.errors import InputError, NoUsableClips
from pipeline.evaluation.report import trial_page
from pipeline.evaluation.report.trial_page import Findings, StageResult
from pipeline.io import arrays, captions, manifest, outputs
from pipeline.io.store import Store
from pipeline.params.file import Params
from pipeline.preprocessing.backends import uses_segmentation_model
from pipeline.preprocessing.clips.clip_count import PlannedSequence
from pipeline.preprocessing.clips.sources import SourceSequence
from pipeline.preprocessing.known_answers import verdicts
from pipeline.runtime.costs import CostEstimate, read_parts


@contextmanager
def workspace(machine: params.Machine) -> Iterator[Path]:
    """Yields a temporary folder in the store, which Dask's workers see, and which `store prune` cleans.

    Within the block, workers compute all jobs, as in a run, so a crash ends no other stage. The settings for a
    debugger keep them in this process.
    """
    is_for_debugger = machine.workers == 1 and machine.stall_seconds is None
    workers = nullcontext() if is_for_debugger else pool.keeping_workers()
    parent = Store(paths.store()).temporary
    new_folders = [folder for folder in (parent, paths.store()) if not folder.exists()]
    parent.mkdir(parents=True, exist_ok=True)
    try:
        with outputs.clean_up_on_signals(), arrays.temporary_folder(parent) as folder, workers:
            yield folder
    finally:
        for new in new_folders:
            with suppress(OSError):  # another run uses it now
                new.rmdir()


class Trial:
    def __init__(
        self,
        dataset: str,
        all_params: Params,
        *,
        files: list[str],
        plans: list[PlannedSequence],
        sample: list[SourceSequence],
        folder: Path,
    ) -> None:
        """Prepares a trial on the `sample`, with all results in `folder`. `files` and `plans` cover the dataset."""
        self.dataset, self.all_params, self.folder = dataset, all_params, folder
        first_files = {plan.sequence.name: plan.sequence.files[0] for plan in plans if plan.sequence.files}
        captioned = captions.with_own_captions(self.entry.source, first_files, files)
        splits_differ = self.entry.clips.storage == "video"
        self.frames = FrameCounts(plans, folder / "clips", self.entry.report.clips, captioned, splits_differ)
        self.outputs: dict[str, Path] = {}
        """The folder of each stage that has succeeded, or that has a stand-in."""
        self._files, self._sample = files, sample
        self._store = Store(folder / "store")

    @property
    def entry(self) -> params.Entry:
        return self.all_params.entry(self.dataset)

    def change(self, section: str, **settings: Any) -> None:
        """Changes settings for the rest of the trial."""
        changed = self.entry.model_copy(update={section: getattr(self.entry, section).model_copy(update=settings)})
        self.all_params = self.all_params.with_entry(self.dataset, changed)

    def run(self, stage: str) -> list[StageResult]:
        """Tries a stage. Returns a result for it, or for each of its maps or methods; none if it is not used."""
        per = STAGES[stage].per
        if is_unused(stage, self.dataset, self.all_params) or (per == "caption" and not self.entry.captions.backend):
            self.outputs[stage] = self.folder / stage
            manifest.write(self.outputs[stage], [])
            return []
        if per == "map":
            return self._run_extra_maps()
        if failed := [name for name in self._stages_read_by(stage) if name not in self._available_inputs(stage)]:
            return [StageResult(CostEstimate(stage), note=f"not tried, because it needs {failed[0]}")]
        if per == "method":
            return self._run_methods()
        result = self._try(stage, stage)
        if not result.problem:
            if verdicts.has_check(stage):
                jobs = [*map(self._as_trial_job, self._plan(stage).jobs)]
                result = replace(result, verdicts=verification.verify(jobs, self.all_params.machine))
            return [self._publish_result(result, stage)]
        if verdicts.has_check(stage):
            result = replace(result, verdicts=[verdicts.Verdict("not checked", "the backend does not run")])
        return [replace(result, note=self._use_stand_in(stage))]

    def _run_extra_maps(self) -> list[StageResult]:
        """Continues without the maps that fail."""
        if "clips" not in self.outputs:
            return [StageResult(CostEstimate("extra_maps"), note="not tried, because it needs clips")]
        tried = {name: self._try("extra_maps", name) for name in self.entry.extra_maps}
        working = {name: p for name, p in self.entry.extra_maps.items() if not tried[name].problem}
        reduced = self.entry.model_copy(update={"extra_maps": working})
        self.all_params = self.all_params.with_entry(self.dataset, reduced)
        folder = self._publish("extra_maps")
        note = "later stages continue without it" if self.entry.has_maps else self._use_stand_in("edges")
        return [
            replace(result, maps=folder / name) if name in working else replace(result, note=note)
            for name, result in tried.items()
        ]

    def _run_methods(self) -> list[StageResult]:
        tried = [self._try("methods", name) for name in self._names_of_methods()]
        if not any(result.problem for result in tried):
            self._publish("methods")
        return tried

    def _names_of_methods(self) -> list[str]:
        return [f"{method}-{seed}" for method in self.entry.tables.methods for seed in self.entry.tables.seeds]

    def _try(self, stage: str, name: str) -> StageResult:
        """Computes the jobs of the stage, or of its map or method with this name."""
        result = StageResult(CostEstimate(name), backend=_describe_backend(self.entry, name))
        try:
            self._require_runnable(stage, name)
            jobs = [job for job in self._plan(stage).jobs if name in (stage, job.name.partition("/")[0])]
            estimate, parts = self._measure(name, [*map(self._as_trial_job, jobs)])
            return replace(result, estimate=estimate, parts=parts)
        except InputError as error:
            return replace(result, problem=str(error))
        except JobFailed as failed:
            parts = read_parts(self._log_path(name))
            unfinished = next((part for part in parts if part.cost is None), None)
            machine = self.all_params.machine
            problem = advice.with_advice(
                failed.outcome, stage, name, part=unfinished, dataset=self.dataset, machine=machine
            )
            finished = [part for part in parts if part.cost]
            result = replace(result, parts=finished, problem=problem, trace=failed.outcome.trace)
            return replace(result, has_no_usable_clips=failed.outcome.has_no_usable_clips)

    # Planning

    def _stages_read_by(self, stage: str) -> list[str]:
        return list(input_folders(STAGES[stage], self.dataset, self.all_params))

    def _available_inputs(self, stage: str) -> dict[str, Path]:
        """Returns the folders of the stages that it reads, as far as they are there."""
        folders = dict(self.outputs)
        if self.entry.segmentation.weights_from != self.dataset:
            folders["segmentation_model"] = self._model_of_other_data_set()
        # The segmentation model has learned nothing yet, and would give the instances nothing to find.
        if stage == "instances" and "clips" in folders and (true := stand_ins.write_true_labels(folders["clips"])):
            folders["segmentation"] = true
        return {name: folders[name] for name in self._stages_read_by(stage) if name in folders}

    def _model_of_other_data_set(self) -> Path:
        """Returns its folder, or an empty one if it is not trained yet."""
        trained = Target("segmentation_model", self.entry.segmentation.weights_from).folder
        if paths.manifest(trained).is_file():
            return trained.absolute()
        manifest.write(self.folder / "segmentation_model", [])
        return self.folder / "segmentation_model"

    def _plan(self, name: str) -> StagePlan:
        stage, folders = STAGES[name], self._available_inputs(name)
        if name == "segmentation":
            self._require_segmentation_model(folders["segmentation_model"])
        raw = dict.fromkeys(self._files, "not hashed")  # no other run looks for these results
        upstream = replace(Upstream.read(stage, self.dataset, folders), raw=raw, sample=self._sample)
        return StagePlan(keys_for(stage, self.dataset, self.all_params, self._store), upstream)

    def _require_runnable(self, stage: str, name: str) -> None:
        if STAGES[stage].per == "map":
            lacking = list(preflight.missing_for_section(self.dataset, self.entry, name))
        else:
            lacking = preflight.list_missing({stage}, self.dataset, self.all_params)
        if lacking:
            raise InputError(f"it still needs {'; '.join(lacking)}")

    def _require_segmentation_model(self, folder: Path) -> None:
        p = self.entry.segmentation
        if p.backend != "given" and uses_segmentation_model(p) and not manifest.read(folder):
            raise InputError(
                f"it needs the model that `vid2vid run {p.weights_from} --stage segmentation_model` trains"
            )

    def _as_trial_job(self, job: Job) -> Job:
        context = job.context
        if isinstance(context, TrainingContext):
            log = self._log_path(job.name if job.stage.per == "method" else job.stage.name)
            context = replace(context, watch=self.folder / "curves" / job.key, trial=log)
        return replace(job, context=context, key_fields=None, is_trial=True)

    def _log_path(self, name: str) -> Path:
        return self.folder / f"{name}.jsonl"

    def _measure(self, name: str, jobs: list[Job]) -> tuple[CostEstimate, list[CostEstimate]]:
        """Computes the jobs. Returns the estimate for the whole run, and those of its parts."""
        stage, machine = jobs[0].stage, self.all_params.machine
        if stage.has_checkpoints:
            estimate, parts = extrapolation.measure_training(name, jobs[0], self.frames, machine)
            if stage.per == "method":  # several may train side by side
                estimate.total_seconds /= pool.num_workers(jobs * len(self._names_of_methods()), machine)
            return estimate, parts
        if stage.has_clip_subjobs and stage.needs_tests:  # the workers share the test clips, unless there are few
            pixels = sum(self.frames.clip_workload("test").whole_run) * self.entry.clips.width * self.entry.clips.height
            jobs = [replace(job, stage=replace(stage, per="clip"), threads=1) for job in jobs]
            machine = machine if pixels >= FEW_PIXELS else machine.model_copy(update={"workers": 1, "devices": 1})
        return extrapolation.measure_frame_jobs(name, jobs, self.frames, machine), []

    # Results

    def _publish(self, stage: str) -> Path:
        folder = self.folder / stage
        with outputs.replacing(folder) as new:
            new.mkdir()
            publish(self._plan(stage), nullcontext(new))
        self.outputs[stage] = folder
        return folder

    def _publish_result(self, result: StageResult, stage: str) -> StageResult:
        try:
            folder = self._publish(stage)
        except InputError as error:
            return replace(result, problem=str(error), has_no_usable_clips=isinstance(error, NoUsableClips))
        if STAGES[stage].per == "caption":
            first = folder / manifest.read(folder)[0]["clip"] / captions.OF_CLIP
            return replace(result, caption=first.read_text(encoding="utf-8").strip())
        return replace(result, maps=folder) if stage in (*params.MAPS, "optical_flow") else result

    def _use_stand_in(self, stage: str) -> str:
        """Lets later stages run although this one has failed. Returns a note on how, or an empty one."""
        if stage == "segmentation" and (true := stand_ins.write_true_labels(self.outputs["clips"])):
            self.outputs[stage] = true
            return "later stages take the ground truth"
        if settings := stand_ins.BACKENDS.get(stage):
            self.change(stage, **settings)
            if not self._try(stage, stage).problem:
                self._publish(stage)
                return f"later stages take the maps of {settings['backend']}"
        return ""

    def write_page(self, results: list[StageResult], subject: str) -> Findings:
        findings = Findings(self.dataset, results, subject, disk_space.free_bytes(self.folder))
        trial_page.write(findings, self.outputs.get("clips"), self.all_params.machine.device)
        return findings


def _describe_backend(entry: params.Entry, name: str) -> str:
    """Returns what computes a stage or an extra map, such as `ptlflow flownet2`. Empty if there is no choice."""
    section = entry.extra_maps.get(name) or getattr(entry, name, None)
    if isinstance(section, params.SegmentationModel):
        return str(section.pretrained_weights or section.architecture)
    if isinstance(section, params.Backend):
        return f"{section.backend} {section.options.get('model', '')}".strip()
    return ""
