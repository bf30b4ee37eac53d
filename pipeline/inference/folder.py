"""Finds the files of a trained model. An exported model has all of them in one folder:

generator.safetensors, generator.json   the weights, and the conditions that they see: see generator.py
references.npz                          the real frames that a portrait, a place or a cut-out person is made of
finding.json                            the preprocessing: how these are found in a video
usual.npz                               the training statistics: the face or body, to which those of other videos are
                                        fitted; the scene of a cut-out person; the keyframes of an edit; the frame rate
                                        of a portrait
segmentation_model/                     the network that finds labels
first_frames/                           the image generator, if the model has not learned to begin a video

The model of a dataset has only the first two lines in data/NAME/train.
The rest is gathered from params.yaml and the other stages.
"""

import json
import shutil
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from math import ceil
from pathlib import Path
from typing import Any, cast

import numpy as np

from pipeline import applications, params, paths, weights
from pipeline.errors import InputError, as_input_error, did_you_mean
from pipeline.io import arrays, manifest, outputs
from pipeline.io.images import read_size
from pipeline.io.video import Video
from pipeline.maps.conditions.condition import TrainingStatistics
from pipeline.maps.conditions.maps import MapKind, Maps
from pipeline.maps.conditions.preprocessing import CHANGED, FaceCrop, Preprocessing
from pipeline.params.file import load
from pipeline.params.model_types import Application, ModelType, application_of
from pipeline.params.sources import cuts_out, has_real_person
from pipeline.preprocessing import backends
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import VIDEOS, find_sequences
from pipeline.preprocessing.segmenter import lines
from pipeline.preprocessing.segmenter.metadata import read_palette
from pipeline.runtime.progress import notice
from pipeline.weights import hub

PREPROCESSING_FILE = "finding.json"
"""In an exported model: the settings with which the maps of a new video are found."""
STATISTICS_FILE = "usual.npz"
"""In an exported model: what it remembers of its training, such as the usual face or body."""
LABELLER = "segmentation_model/network.safetensors"
"""The network that finds the label maps of a new video."""
REFERENCES = "references.npz"
FIRST_FRAMES = "first_frames"
CARD, CARD_PICTURE = "README.md", "picture.jpg"


@dataclass(frozen=True)
class ModelFolder:
    name: str
    networks: Path
    """The folder with the weights."""
    entry: params.Entry | None
    """The settings of the dataset, if the model has one in this project."""
    step: int | None = None
    """If it is a saved step of that dataset's training, and not its result."""
    generator_file: Path | None = None
    """The code of a custom generator, as the user or params.yaml names it."""

    @classmethod
    def find(cls, model: str | Path) -> ModelFolder:
        """Finds the files of `model`: a dataset, a folder, or hf:OWNER/MODEL."""
        model = Path(model).expanduser() if str(model).startswith("~") else model
        path = Path(model)
        dataset = path.parent.name if path.resolve() == paths.stage(path.parent.name, "train").resolve() else str(model)
        datasets = project_datasets(required=not (path.is_dir() or str(model).startswith(hub.SHARED)))
        for name in datasets:
            is_step = path.is_dir() and path.resolve().name.isdecimal()
            if is_step and path.resolve().parent == paths.checkpoints(paths.stage(name, "train")).resolve():
                return cls.of_dataset(name, path, int(path.resolve().name))
        if dataset in datasets:
            networks = find_networks(paths.stage(dataset, "train"))
            if not (networks / "generator.json").is_file():
                if load(paths.PARAMS).entry(dataset).is_test_only:
                    raise InputError(f"{dataset} has only test clips, and no model: name a dataset that trains one")
                raise InputError(
                    f"{dataset} has no trained model yet: `vid2vid run {dataset}` trains one, "
                    f"and {dataset}@latest is the newest state of a training run that has begun"
                )
            return cls.of_dataset(dataset, networks)
        networks = find_networks(model)
        if not networks.is_dir():
            raise InputError(f"{model} is neither a dataset nor the folder of a model{did_you_mean(model, datasets)}")
        name = path.resolve().name if path.name in ("", "..") else path.name  # it also names a folder of the cache
        return cls(name, networks, None)

    @classmethod
    def of_dataset(cls, name: str, networks: Path, step: int | None = None) -> ModelFolder:
        entry = _stored_settings(name, load(paths.PARAMS).entry(name))
        return cls(name, networks, entry, step, entry.train.generator.path)

    def with_generator_file(self, file: Path | None) -> ModelFolder:
        return replace(self, generator_file=file or self.generator_file)

    def limits(self) -> Iterator[str]:
        """Yields what a model lacks if its training had not ended."""
        file = self.networks / "generator.json"
        description = json.loads(file.read_text()) if file.is_file() else {}
        if not (step := description.get("step", self.step)):
            return
        yield f"{self.name}: the model of step {step}"
        arguments = description["generator"]
        if (factor := 2 ** arguments.get("halvings", 0)) > 1:
            size = f"1/{factor} of the width and height"
            if self.entry:
                size = f"{ceil(self.entry.clips.width / factor)}x{ceil(self.entry.clips.height / factor)} pixels"
            yield f"It has learned only its coarse scales, so it generates frames of {size}, and upscales them"
        refiner = description.get("refiner") or {}
        if "refiner" in description and not refiner:
            yield "Its refiner is not trained yet, so it generates small frames, and upscales them"
        refiner_flickers = refiner.get("each_alone") and not arguments.get("computed_motion")
        if refiner_flickers or (arguments.get("each_alone") and arguments.get("warping")):
            yield "It has learned only single frames, so its video flickers"
        needs_references = self.entry and (self.entry.clips.full_size or has_real_person(self.entry.source))
        if needs_references and not (self.networks / REFERENCES).is_file():
            yield "It lacks the real frames, which are added when training ends: see train.stop_at"

    def model_type(self) -> ModelType:
        """Returns the type of the model.

        Its files decide, because params.yaml may have been changed since.
        """
        file = self.networks / "generator.json"
        if not file.is_file():
            return self.entry.model_type if self.entry else "maps"  # loading the generator reports the missing file
        with as_input_error(f"{self.networks}: the trained generator is damaged, retrain it"):
            description = json.loads(file.read_text())
            network, kind = description["class"], MapKind.from_attributes(description["maps"])
        if kind.body_channels and self._has_scene(kind):
            return "cut_out"
        return cast(ModelType, applications.OF_NETWORK.get(network, "maps"))  # named as their applications

    def application(self, model_type: ModelType) -> Application | None:
        return application_of(model_type, has_full_size=(self.networks / REFERENCES).is_file())

    def is_trained(self) -> bool:
        """Returns False for an edit that has no look."""
        return not json.loads((self.networks / "generator.json").read_text()).get("untrained")

    def _has_scene(self, kind: MapKind) -> bool:
        if not self.entry:
            return "background" in self.training_statistics(kind)
        clips = paths.stage(self.name, "clips")
        rows = manifest.clips(clips, "train") if paths.manifest(clips).is_file() else []
        return (clips / rows[0]["clip"] / "scene.zip").is_file() if rows else self.entry.model_type == "cut_out"

    def preprocessing(self, kind: MapKind) -> Preprocessing | None:
        """Returns how the model's maps are found in a video, or None for a folder that does not say it."""
        if not self.entry:
            file = self.networks / PREPROCESSING_FILE
            with as_input_error(f"{file} is damaged: export the model again"):
                return Preprocessing.model_validate_json(file.read_bytes()).without_code() if file.is_file() else None
        source, crop = self.entry.source, None
        if isinstance(source, params.FaceForensics):
            crop = FaceCrop(every=source.face_every, enlarge=source.face_enlarge, follow=source.face_follow)
        stages = {
            stage: section.model_dump() for condition in kind for stage, section in condition.stages(self.entry).items()
        }
        threshold = source.scene_threshold if isinstance(source, params.Edit) else None
        settings: dict[str, Any] = {
            "width": self.entry.clips.width,
            "height": self.entry.clips.height,
            "search_height": 720 if cuts_out(source) else None,
        }
        if footage_size := self.entry.synthesize.footage_size:
            settings["footage_size"] = footage_size
            settings["decoder_scales"] = isinstance(source, params.Videos) and source.single_pass
        if self.entry.clips.crop and not cuts_out(source):
            settings["crop"] = self.entry.clips.crop
            settings["footage_size"] = footage_size or _footage_size(self.name, source)
        bars = isinstance(source, params.VideoFiles | params.Frames) and source.cut_bars
        # The search for bars reads a video twice, so by default only a model of footage with bars makes it.
        bars = bars and ("cut_bars" in source.model_fields_set or _had_bars(self.name))
        return Preprocessing.model_validate(
            {**settings, "face_crop": crop, "stages": stages, "scene_threshold": threshold, "cut_bars": bars}
        )

    def training_statistics(self, kind: MapKind) -> TrainingStatistics:
        if self.entry and self.entry.train.generator.reference:  # new videos are fitted to the reference
            return {}
        if self.entry:
            finders = (
                kind.only.training_statistics if kind.only else None,
                applications.load_hook(self.application(self.model_type()), "statistics"),
            )
            return {
                name: value for find in finders if find for name, value in find(self.name, self.entry.source).items()
            }
        file = self.networks / STATISTICS_FILE
        if not file.is_file():
            return {}
        with as_input_error(f"{file} is damaged: export the model again"), np.load(file) as stored:
            return dict(stored)

    @property
    def labeller(self) -> Path:
        """The file of the segmentation model. It may be missing."""
        return (paths.DATA / self.entry.segmentation.weights_from if self.entry else self.networks) / LABELLER

    @property
    def first_frames(self) -> Path | None:
        """The folder of the image generator, if the model needs one to begin a video."""
        if not self.entry:
            folder = self.networks / FIRST_FRAMES
            return folder if (folder / "image_generator.json").is_file() else None
        if self.entry.train.start_from_nothing or not self.entry.train_image_generator.enabled:
            return None
        folder = paths.networks(paths.stage(self.name, "train_image_generator"))
        if folder.is_dir():
            if self.step:
                notice("Its video begins with frames of pix2pixHD")
            return folder
        notice(
            f"warning: {self.name} lacks its model for the first frames, which `vid2vid run {self.name}` trains. "
            "So its video begins from nothing, which it has not learned: `synthesize --first-frames` gives it real ones"
        )
        return None

    def require_same_classes(self, kind: MapKind) -> None:
        """Raises InputError if the segmentation model of the dataset has got other classes since the training."""
        if self.entry and kind.palette and self.entry.segmentation.backend == "trained" and self.labeller.is_file():
            now = read_palette(self.labeller)
            if kind.palette not in (now, lines.with_class(now)):
                raise InputError(
                    f"the labels of {self.name} have changed since it was trained: run `vid2vid run {self.name}`"
                )

    def complete(self, kind: MapKind, out: Path) -> None:
        """Adds to the exported model in `out` what it needs to compute its input maps from a new video."""
        self.require_same_classes(kind)
        has_data = not self.entry or paths.stage(self.name, "clips").is_dir()
        preprocessing = self.preprocessing(kind) if has_data else None
        statistics = self.training_statistics(kind) if has_data else {}
        if (self.networks / REFERENCES).is_file():
            with outputs.replacing(out / REFERENCES) as file:
                shutil.copyfile(self.networks / REFERENCES, file)
            place_warning = (
                "the place, with the people and number plates that were there: "
                "only share the model if you may publish them"
            )
            person_warning = "a real person: only share the model with their consent"
            notice(f"{out.name}/{REFERENCES} holds photographs of {place_warning if kind.palette else person_warning}")
        if not preprocessing:
            return notice(f"{out.name} takes maps, but no video: that needs the dataset of the model, with its clips")
        preprocessing = preprocessing.without_code()
        if preprocessing.unavailable:
            notice(
                f"{out.name} takes maps, but no video, "
                f"because a custom backend extracts its {' and '.join(preprocessing.unavailable)}"
            )
        if statistics:
            with outputs.replacing(out / STATISTICS_FILE) as file:
                np.savez_compressed(file, **statistics)
        if kind.palette and self.labeller.is_file():
            with outputs.replacing(out / LABELLER) as file:
                shutil.copyfile(self.labeller, file)
        with outputs.replacing(out / PREPROCESSING_FILE) as file:
            file.write_text(preprocessing.model_dump_json(indent=1), encoding="utf-8")
        for stage, section in preprocessing.stages.items():
            for option, value in section["options"].items():
                if option.endswith("weights") and Path(str(value)).expanduser().exists():
                    needed = f"whoever uses the model needs {value}, or a new path in {PREPROCESSING_FILE}"
                    notice(f"{stage}.options.{option} is not copied: {needed}")


def find_networks(model: str | Path) -> Path:
    """Returns the folder with the weights.

    `model`: the output of a training, a copy of its folder `networks`, pretrained/street, or hf:OWNER/MODEL on the
    Hugging Face hub.
    """
    if isinstance(model, str) and model.startswith(hub.SHARED):
        folder = weights.newest_shared(model)
    else:
        folder = paths.here_or_included(model)
    inside = paths.networks(folder)
    return inside if inside.is_dir() else folder


def _had_bars(dataset: str) -> bool:
    clips = paths.stage(dataset, "clips")
    with suppress(InputError, OSError):
        of_sequences = {row["sequence"]: row["clip"] for row in manifest.clips(clips, "train")}.values()
        crops = (arrays.reading(clips / clip / "frames.zip").attributes.get("crop", {}) for clip in of_sequences)
        return any(any((crop.get("picture") or ())[:2]) for crop in crops)
    return False


def _footage_size(dataset: str, source: params.Source) -> list[int] | None:
    """Returns the width and height, without bars, of the footage of the first training clip. None if it is absent."""
    clips = paths.stage(dataset, "clips")
    if isinstance(source, params.SampleStreet):
        return [source.width, source.height]
    with suppress(InputError, OSError, StopIteration):
        row = next(iter(manifest.clips(clips, "train")))
        if picture := arrays.reading(clips / row["clip"] / "frames.zip").attributes.get("crop", {}).get("picture"):
            return list(picture[2:])
        sequences = find_sequences(source, sorted(raw_files.read(paths.files_table(dataset))))
        first = next(sequence.files[0] for sequence in sequences if sequence.name == row["sequence"])
        file = raw_files.root(paths.raw(source.path)) / first
        return list(Video(file).size if first.lower().endswith(VIDEOS) else read_size(file))
    return None


def _stored_settings(dataset: str, entry: params.Entry) -> params.Entry:
    """Returns the settings with which the stages have made the maps. params.yaml may have been changed since."""
    clips = paths.stage(dataset, "clips")
    rows = manifest.clips(clips, "train") if paths.manifest(clips).is_file() else []
    if not rows:
        return entry
    extra_maps = dict(entry.extra_maps)
    stored: dict[str, Any] = {
        "extra_maps": extra_maps,
        "clips": entry.clips.model_copy(
            update={side: rows[0][side] for side in ("width", "height") if side in rows[0]}
        ),
    }
    for stage, file in Maps.of_clip(dataset, rows[0]["clip"]).files().items():
        if section := file.attributes.get("parameters", {}).get("p"):
            is_extra = stage not in params.SECTIONS
            now = extra_maps.get(stage, params.ExtraMap(backend=CHANGED)) if is_extra else getattr(entry, stage)
            if str(section.get("backend")).endswith(".py"):  # only params.yaml may name code
                is_same = (
                    now.own_file
                    and now.own_file.is_file()
                    and backends.own_hash(now) == file.attributes.get("own_file")
                )
                section = section | {"backend": now.backend if is_same else CHANGED}
            if is_extra:
                extra_maps[stage] = params.ExtraMap(**{"meaning": now.meaning} | section)
            else:
                stored[stage] = type(now).model_construct(**section)  # this drops the settings that no longer exist
    return entry.model_copy(update=stored)


def project_datasets(*, required: bool) -> list[str]:
    """Returns the datasets in params.yaml. Unless they are `required`, that file may belong to another program."""
    try:
        return load(paths.PARAMS).datasets() if paths.PARAMS.is_file() else []
    except InputError:
        if required:
            raise
        return []
