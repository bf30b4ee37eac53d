"""A model of `compare --on`: generates the test clips of any dataset, and describes how its training differed."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property, partial
from pathlib import Path
from typing import Any, cast

import cv2

from pipeline import params, paths
from pipeline.engine.checkpoints.model_records import portable
from pipeline.engine.workers.command_jobs import CommandJobs
from pipeline.errors import InputError
from pipeline.evaluation import seen_footage
from pipeline.evaluation.real_clips import ReadFrame, RealClip
from pipeline.evaluation.report.comparison import ComparedMethod, given_mark
from pipeline.evaluation.report.score_table import OTHER_MAPS, UNKNOWN_FOOTAGE
from pipeline.evaluation.scoring import count_pixels
from pipeline.evaluation.seen_footage import TrainingFootage
from pipeline.inference import provenance
from pipeline.inference.folder import FIRST_FRAMES, ModelFolder
from pipeline.inference.loading import open_folder, open_networks
from pipeline.inference.map_model import MapModel
from pipeline.inference.model import StoredClip
from pipeline.io import arrays
from pipeline.io.split_table import read_index
from pipeline.maps.conditions.instances import InstanceCondition
from pipeline.maps.conditions.maps import Maps
from pipeline.params.metrics import TRAINING_FOOTAGE
from pipeline.preprocessing.segmenter.scores import labeller_keys
from pipeline.runtime.hashing import file_sha256
from pipeline.weights import load_once

UNCOMPARED = ("weights_from", "batch_size", "prefer_given", "input", "mirror")
"""Settings that say nothing about how a map looks."""


@dataclass(frozen=True)
class JudgedModel:
    label: str
    folder: ModelFolder
    image_generator: Path
    """The folder of its model for first frames. It may be missing."""
    data: Path | None = None
    """The folder of its dataset, if that is in the workspace."""

    @classmethod
    def of(cls, label: str, folder: ModelFolder) -> JudgedModel:
        if not folder.entry:
            return cls(label, folder, folder.networks / FIRST_FRAMES)
        image_generator = paths.networks(paths.stage(folder.name, "train_image_generator"))
        has_clips = (paths.stage(folder.name, "dataset") / "train.parquet").is_file()
        return cls(label, folder, image_generator, (paths.DATA / folder.name).absolute() if has_clips else None)

    @cached_property
    def model(self) -> MapModel:
        if application := self.folder.application(self.folder.model_type()):
            raise InputError(
                f"{self.label} is made of the real frames of one {application}, so it cannot generate other footage: "
                "leave out --on, or train a plain model with `vid2vid new --resolution`"
            )
        return cast(MapModel, open_folder(self.folder))

    @cached_property
    def record(self) -> dict[str, Any]:
        return provenance.read(self.folder.networks)

    @cached_property
    def p(self) -> params.Synthesize:
        """A model begins its videos as in its report."""
        if self.folder.entry:
            return params.Synthesize(first_frame=self.folder.entry.synthesize.first_frame)
        begins_itself = self.record.get("settings", {}).get("train", {}).get("start_from_nothing", True)
        return params.Synthesize(first_frame="itself" if begins_itself or self.folder.first_frames else "given")

    @property
    def given_frames(self) -> int:
        network = self.model.generator.network
        return int(network.past_frames if self.p.first_frame == "given" else network.takes_reference)

    def training_footage(self, scored: Path) -> TrainingFootage:
        """`scored`: the folder of the dataset that it is scored on."""
        files = {
            f"a training file of {self.label}": self.record.get("training_files", {}),
            f"a training file of an ancestor of {self.label}": self.record.get("initial_files", {}),
        }
        if not self.data:
            return TrainingFootage(files, {})
        clips, dataset = self.data / "clips", self.data / "dataset"
        if "training_files" not in self.record:
            files[f"a training file of {self.label}"] = seen_footage.training_files(clips, dataset)
        sequences = read_index(dataset, "train")["sequence"] if self.data == scored else ()
        return TrainingFootage(files, seen_footage.training_clips(clips, dataset), frozenset(sequences))

    def usable_maps(self, maps: Maps, clip: str, dataset: str) -> Maps:
        """Returns those of a dataset's maps that the model was trained on. It can find instances in labels."""
        offered = {condition.stage: condition for condition in maps.for_clip(clip).kind}
        for needed in self.model.kind:
            given = offered.get(needed.stage)
            is_convertible = (given and needed.encoding == "classes") or isinstance(needed, InstanceCondition)
            if given != needed and not is_convertible:
                setting = f"{needed.stage}.backend" if needed.stage in params.MAPS else f"extra_maps.{needed.stage}"
                raise InputError(
                    f"{self.label} needs {needed}, but {dataset} has {maps.for_clip(clip).kind}: "
                    f"set its {setting} as for that model, and run `vid2vid run {dataset} --stage dataset`"
                )
        return Maps(**{condition.stage: maps.folders.get(condition.stage) for condition in self.model.kind})

    def generate(
        self, clips: list[RealClip], maps: Maps, about: dict[str, Any], machine: params.Machine, device: str
    ) -> tuple[ComparedMethod, dict[str, Path]]:
        """Returns the column of the table, without scores, and the folder of each video in the store.

        `maps`: all that the dataset has. `about`: the description of the test, from `fair_test`.
        """
        num_maps = len(maps.folders.keys() - {"instances"})
        maps = self.usable_maps(maps, clips[0].name, "the dataset")
        size, own_size = clips[0].size, self.model.scaling()(*clips[0].size)
        is_converted = own_size != size or maps.for_clip(clips[0].name).kind != self.model.kind
        converted_size = own_size if is_converted else None
        file = self.folder.generator_file
        generate = partial(_generate, self.folder.networks.absolute(), file and file.absolute(), self.p, device=device)
        calls, keys = {}, {}
        for clip in clips:
            own, frames = maps.for_clip(clip.name), range(clip.times.start - clip.given, clip.times.stop)
            stored = StoredClip(clip.folder, own, Path(), self.image_generator.absolute(), None, converted_size, frames)
            calls[clip.name] = partial(generate, stored)
            keys[clip.name] = [
                clip.name,
                frames.start,
                frames.stop,
                *map(content_key, (clip.frames, *own.files().values())),
            ]
        settings = [self._hashes(), self.p.first_frame, converted_size]
        jobs = CommandJobs.like("synthesize", settings, keys, machine)
        videos = jobs.folders("generating", calls, count_pixels(clips))
        mark, note = given_mark(has_reference=self.model.generator.network.takes_reference, given=self.given_frames)
        marks, notes = [self.label, mark], [note]
        if len(self.model.kind.names()) < num_maps:
            notes.append(f"{self.label} sees only the {' and '.join(self.model.kind.names())}.")
        if own_size != size:
            notes.append(
                "{} generates frames of {}x{}, as in its training, and these are upscaled.".format(
                    self.label, *own_size
                )
            )
        if differences := ", ".join(self._differences(maps, clips)):
            marks.append(OTHER_MAPS)
            notes.append(f"{self.label} was trained on maps that differ in {differences}.")
        if not (provenance.knows_footage(self.record) or (self.data and not self.record and not self.folder.step)):
            marks.append(UNKNOWN_FOOTAGE)
            notes.append(
                f"{self.label} has no complete record of its training footage, so it may have seen these clips."
            )
            if TRAINING_FOOTAGE not in about["footage"]:
                about = about | {"footage": ""}
        train = provenance.flat_settings({"train": self.record.get("settings", {}).get("train", {})})
        method = ComparedMethod(
            " ".join(filter(None, marks)),
            partial(_open_video, videos, size),
            {"test": about},
            settings=train,
            note=" ".join(filter(None, notes)),
        )
        return method, videos

    def _hashes(self) -> list[str]:
        networks, code = self.folder.networks, self.folder.generator_file
        files = [*networks.glob("generator.*"), *([code, *provenance.tracked_code(networks)] if code else [])]
        if self.p.first_frame == "image_generator" or not self.folder.entry:
            files += self.image_generator.glob("image_generator.*")
        return sorted(map(file_sha256, filter(Path.is_file, files)))

    def _differences(self, maps: Maps, clips: list[RealClip]) -> Iterator[str]:
        """Yields the settings with which the maps of its training were extracted, if they differ from these."""
        first, settings = maps.for_clip(clips[0].name), self.record.get("settings", {})
        if first.kind.palette != self.model.kind.palette:
            yield "their classes"
        for stage, file in first.files().items() if settings else ():
            if stage == "segmentation":
                keys, own_keys = (
                    labeller_keys(maps.folders[stage], [clip.name for clip in clips]),
                    self._labeller_keys(),
                )
                if keys != own_keys:
                    yield (
                        "the model that has predicted the labels"
                        if keys and own_keys
                        else "whether labels are predicted"
                    )
                if not (keys and own_keys):
                    continue
            own = settings.get(stage) or settings.get("extra_maps", {}).get(stage, {})
            given = portable(file.attributes.get("parameters", {}).get("p", {}))
            names = [name for name in own if name in given and name not in UNCOMPARED]
            yield from (f"{stage}.{name}" for name in names if own[name] != given[name])

    def _labeller_keys(self) -> set[str]:
        if "segmenter" in self.record or not self.data:
            return {self.record["segmenter"]} if self.record.get("segmenter") else set()
        return labeller_keys(self.data / "segmentation", read_index(self.data / "dataset", "train")["clip"])


def content_key(file: arrays.ArrayFile) -> str:
    """Returns the cache key of the frames or a map of a clip."""
    return str(file.attributes["key"])


def _generate(
    networks: Path, generator_file: Path | None, p: params.Synthesize, clip: StoredClip, out: Path, *, device: str
) -> None:
    load_once(open_networks, networks, "maps", device, generator_file).write_clip(clip, out.parent, p, {})


def _open_video(videos: Mapping[str, Path], size: tuple[int, int], clip: str) -> ReadFrame:
    """Upscales the frames as `vid2vid synthesize` does."""
    rgb = arrays.reading(videos[clip] / "frames.zip")["rgb"]
    if rgb.shape[2:0:-1] == size:
        return rgb.__getitem__
    return lambda t: cv2.resize(rgb[t], size, interpolation=cv2.INTER_CUBIC)
