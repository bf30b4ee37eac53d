"""Counts the frames that a stage works on, in the sample of a trial and in the whole run."""

from dataclasses import dataclass
from pathlib import Path

from pipeline import paths
from pipeline.engine.checks.disk_space import folder_bytes
from pipeline.engine.plan import Job
from pipeline.io import manifest
from pipeline.preprocessing.clips.clip_count import PlannedSequence


@dataclass(frozen=True)
class Workload:
    sample: list[int]
    """The frames of each job."""
    whole_run: list[int]
    """The same for the jobs of the whole run."""

    @property
    def growth(self) -> float:
        return sum(self.whole_run) / max(1, sum(self.sample))


@dataclass(frozen=True)
class FrameCounts:
    plans: list[PlannedSequence]
    """All of the dataset."""
    clips: Path
    """The output of the stage `clips` for the sample."""
    clips_on_page: int
    """The number of test clips that the report and the tables show."""
    captioned: set[str]
    """The sequences for which the user has captions."""
    splits_differ: bool = False
    """Whether training clips are stored as video, and test clips without loss."""

    def clip_workload(self, *splits: str) -> Workload:
        sample = [row["num_frames"] for row in manifest.read(self.clips) if row["split"] in splits]
        return Workload(sample, self._lengths(*splits))

    def time_workload(self, jobs: list[Job]) -> Workload:
        """Returns the frames with which the time of these jobs grows."""
        stage = jobs[0].stage
        if stage.per == "sequence":  # frames between the clips are decoded, too
            lengths = {plan.sequence.name: plan.num_frames for plan in self.plans}
            sample = [min(job.arguments["sequence"].max_frames, lengths[job.name]) for job in jobs]
            return Workload(sample, [plan.searched_frames or plan.num_frames for plan in self.plans])
        if stage.per == "caption":  # the length of a clip does not matter
            plans = [plan for plan in self.plans if plan.sequence.name not in self.captioned]
            return Workload([1] * len(jobs), [1 for plan in plans for _ in plan.clips_in_split(*stage.splits)] or [0])
        if stage.per == "split":
            return Workload(
                [sum(self.clip_workload(job.name).sample) for job in jobs], [sum(self._lengths(*stage.splits))]
            )
        only_tests = stage.needs_tests or stage.has_metrics
        clips = self.clip_workload(*(split for split in stage.splits if split != "train" or not only_tests))
        if stage.has_clip_subjobs:  # one job has all clips of the sample
            return Workload([sum(clips.sample)], clips.whole_run)
        if stage.clip_by_clip:
            return clips
        if stage.has_metrics:
            return Workload([sum(clips.sample)], [sum(clips.whole_run)])
        return self._page_workload() if stage.needs_tests else Workload([sum(clips.sample)], [sum(clips.sample)])

    def bytes_of_run(self, jobs: list[Job]) -> float:
        """Extrapolates the size of the results of these jobs to the whole run."""
        stage, results = jobs[0].stage, {job.name: job.store.path(job.key) for job in jobs}
        if not (self.splits_differ and stage.per in ("sequence", "clip")):
            return sum(map(folder_bytes, results.values())) * self._growth_on_disk(jobs)
        if stage.per == "sequence":
            tables = {folder: manifest.read_table(paths.clips_table(folder)) for folder in results.values()}
            clips = [(row, folder / row["clip"]) for folder, rows in tables.items() for row in rows]
        else:
            clips = [(row, results[row["clip"]]) for row in manifest.read(self.clips) if row["clip"] in results]
        growth = {
            split: Workload(
                [row["num_frames"] for row, _ in clips if row["split"] == split], self._lengths(split)
            ).growth
            for split in stage.splits
        }
        return sum(folder_bytes(folder) * growth[row["split"]] for row, folder in clips)

    def _growth_on_disk(self, jobs: list[Job]) -> float:
        """Returns how many times as large as the results of these jobs those of the whole run are."""
        stage = jobs[0].stage
        if stage.per == "sequence":
            rows = [row for job in jobs for row in manifest.read_table(paths.clips_table(job.store.path(job.key)))]
            return Workload([row["num_frames"] for row in rows], self._lengths(*stage.splits)).growth
        if stage.needs_tests and stage.page_title:  # it shows some test clips
            return self._page_workload().growth
        return self.time_workload(jobs).growth if stage.clip_by_clip else 1.0

    def _page_workload(self) -> Workload:
        test = self.clip_workload("test")
        return Workload([sum(test.sample)], [sum(sorted(test.whole_run)[-self.clips_on_page :])])

    def _lengths(self, *splits: str) -> list[int]:
        return [len(clip) for plan in self.plans for clip in plan.clips_in_split(*splits)]
