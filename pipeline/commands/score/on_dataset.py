"""`compare --on`: scores models, and the videos of other methods, on the same unseen test clips of a dataset."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pipeline import params, weights
from pipeline.commands.score import other_methods
from pipeline.commands.score.other_methods import ScoredDataset
from pipeline.commands.score.other_models import JudgedModel, content_key
from pipeline.commands.score.pairing_check import PairingOptions
from pipeline.context import ForClips, one_by_one
from pipeline.engine.workers.command_jobs import CommandJobs
from pipeline.errors import InputError
from pipeline.evaluation import evaluate
from pipeline.evaluation.real_clips import RealClip
from pipeline.evaluation.report.comparison import ComparedMethod
from pipeline.evaluation.report.score_table import describe_left_out
from pipeline.evaluation.scoring import require_weights
from pipeline.evaluation.seen_footage import FINDING_COPIES, TrainingFootage, fair_test
from pipeline.io import arrays, manifest
from pipeline.maps.conditions.maps import Maps
from pipeline.params.metrics import TRAINING_FOOTAGE
from pipeline.preprocessing.dataset.finished import FinishedDataset
from pipeline.runtime import log


@dataclass(frozen=True)
class Benchmark:
    """A dataset that scores models which it need not have trained."""

    finished: FinishedDataset
    scored: ScoredDataset
    machine: params.Machine
    device: str

    def test_clips(self) -> list[RealClip]:
        """Returns them with all their frames. Raises InputError if a map is missing or out of date."""
        folder, flow, clips = self.scored.folder, self.scored.stage("optical_flow"), []
        for row in self.finished.clips("test").to_dict("records"):
            name, times = row["clip"], range(row["start"], row["start"] + row["num_frames"])
            for stage in ("clips", *self.finished.maps, *(["optical_flow"] if flow else [])):
                self.finished.file(stage, name)  # only checks it
            clips.append(RealClip(name, times, 0, folder / "clips" / name, flow and flow / name))
        if not clips:
            raise InputError(f"--on {folder.name}: it has no test clips: set source.test_frames or source.test_only")
        return clips

    def score(
        self,
        models: Sequence[JudgedModel],
        folders: Mapping[str, Path],
        chosen: Mapping[str, PairingOptions],
        given_frames: int | None,
        *,
        baselines: bool,
    ) -> dict[str, ComparedMethod]:
        """Returns each model and folder with its scores, by its label. All checks come before the work."""
        clips, folder = self.test_clips(), self.scored.folder
        all_maps = Maps(**{name: own.absolute() for name, own in self.finished.maps.items()})
        for model in models:
            model.usable_maps(all_maps, clips[0].name, folder.name)
        require_weights(self.scored.p)
        self.scored.labels(clips)
        of_models = max((model.given_frames for model in models), default=0)
        clips = [clip for clip in clips if len(clip.times) > of_models] or clips
        clips, tests = self._unseen(other_methods.skip_frames(clips, max(given_frames or 0, of_models)), models)
        opened, clips = other_methods.open_folders(folders, chosen, clips, skips_copies=given_frames is None)
        methods, videos = {}, []
        for model in models:
            log.say(f"Generating the test clips of {folder.name} with {model.label}, unless they are cached")
            methods[model.label], own = model.generate(clips, all_maps, tests[model.label], self.machine, self.device)
            videos.append(own)
        trivial = None
        if baselines:
            trivial = evaluate.open_videos(
                folder / "clips", self.scored.stage("segmentation"), folder / "dataset", None
            )
        for_clips = one_by_one if opened else self._cached_scores(clips, videos, baselines=baselines)
        return other_methods.score_methods(
            methods, opened, clips, self.scored, self.device, baselines=trivial, for_clips=for_clips
        )

    def _unseen(
        self, clips: list[RealClip], models: Sequence[JudgedModel]
    ) -> tuple[list[RealClip], dict[str, dict[str, Any]]]:
        """Returns the clips that no model has trained on, and the description of each model's test."""
        folder, tests = self.scored.folder, {}
        footage = {model.label: model.training_footage(folder) for model in models}

        def test_of(label: str, offered: list[RealClip]) -> tuple[list[RealClip], dict[str, Any]]:
            for_clips = self._cached_thumbnails(offered, footage[label])
            return fair_test(offered, folder / "clips", folder / "dataset", footage[label], None, for_clips)

        left_out: dict[str, str] = {}
        num_clips = len(clips)
        for label in footage:
            clips, tests[label] = test_of(label, clips)
            left_out |= tests[label].get("left_out", {})
            if TRAINING_FOOTAGE in tests[label]["footage"] and len(models) > 1:
                which = "all" if len(clips) == num_clips else "all remaining"
                raise InputError(
                    f"{label} has trained on {which} test clips of {folder.name}: choose other footage."
                    + describe_left_out({"left_out": left_out})
                )
        return clips, {label: test | {"left_out": left_out} for label, test in tests.items()}

    def _cached_thumbnails(self, clips: list[RealClip], training: TrainingFootage) -> ForClips:
        """Clips of two datasets can have the same name, so each step has its own keys."""

        def for_clips(title: str, calls: Mapping[str, Callable[[], Any]], pixels: int) -> list[Any]:
            frames = training.clips if title == FINDING_COPIES else {clip.folder: clip.times for clip in clips}
            keys = {
                folder.name: [content_key(arrays.reading(folder / "frames.zip")), folder.name, times.start, times.stop]
                for folder, times in frames.items()
            }
            return CommandJobs.like("evaluate", None, keys, self.machine).results(title, calls, pixels)

        return for_clips

    def _cached_scores(self, clips: list[RealClip], videos: list[dict[str, Path]], *, baselines: bool) -> ForClips:
        """`videos`: those of each model. The name of a video's folder is its cache key."""
        scored, labels = self.scored, self.scored.labels(clips)
        stages = [manifest.keys(scored.folder / stage) for stage in ("segmentation", "optical_flow")]
        keys = {
            clip.name: [
                [clip.name, clip.times.start, clip.times.stop],
                [of_stage.get(clip.name) for of_stage in stages],
                [own[clip.name].name for own in videos],
            ]
            for clip in clips
        }
        networks = [labels and str(labels.network), scored.p.video_network and scored.p.video_network.weights]
        settings = [
            scored.p.key_fields(),
            [name and weights.sha256_of(name) for name in networks],
            baselines and manifest.keys(scored.folder / "dataset").get("train"),
        ]
        return CommandJobs.like("evaluate", settings, keys, self.machine).results
