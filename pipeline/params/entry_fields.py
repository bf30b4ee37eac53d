"""The sections of a dataset's settings. entry_checks.py checks that they fit together."""

from typing import Annotated, Any, cast

from pydantic import Field, NonNegativeInt, field_validator

from pipeline.params import preprocessing, results
from pipeline.params.captions import Captions
from pipeline.params.clips import Clips
from pipeline.params.edits import Edit
from pipeline.params.extra_maps import ExtraMap, MapName
from pipeline.params.model_types import Application, ModelType, application_of
from pipeline.params.networks import ImageGenerator
from pipeline.params.section import MayBeEmpty, Section
from pipeline.params.single_frames import TrainImageGenerator
from pipeline.params.sources import Source, cuts_out
from pipeline.params.training import Train


class Entry(Section):
    """`datasets.NAME` in params.yaml. What it lacks comes from the top of that file, or else from the classes."""

    source: Annotated[Source, Field(discriminator="kind")]
    clips: Clips
    segmentation_model: preprocessing.SegmentationModel
    segmentation: preprocessing.Segmentation
    instances: preprocessing.Instances
    optical_flow: preprocessing.OpticalFlow
    pose: preprocessing.Pose
    edges: preprocessing.Edges
    extra_maps: dict[MapName, ExtraMap] = Field(default={})
    captions: Captions = Captions()
    quality_page: preprocessing.QualityPage
    dataset: preprocessing.Dataset
    train: Train
    train_image_generator: TrainImageGenerator
    synthesize: results.Synthesize
    evaluate: results.Evaluate
    report: results.Report
    tables: results.Tables
    recompute: Annotated[dict[str, NonNegativeInt], MayBeEmpty] = Field(default={})
    """A number for each stage that `vid2vid run --recompute` has named. It counts in the keys, unless it is 0."""

    @property
    def model_type(self) -> ModelType:
        if isinstance(self.source, Edit):
            return "edit"
        if self.edges.backend == "face_landmarks":
            return "portrait"
        return "cut_out" if cuts_out(self.source) else "maps"

    @property
    def application(self) -> Application | None:
        return application_of(self.model_type, has_full_size=bool(self.clips.full_size))

    @property
    def is_test_only(self) -> bool:
        return bool(getattr(self.source, "test_only", False))

    @property
    def has_maps(self) -> bool:
        """Without any, the model sees the frames themselves."""
        return bool(self.extra_inputs) or any(getattr(self, name).backend for name in MAPS)

    @property
    def shows_people(self) -> bool:
        return bool(self.pose.backend) or str(self.edges.backend).startswith("face_")

    @property
    def has_keypoint_reference(self) -> bool:
        """Whether the model takes a reference that keypoints warp."""
        return self.shows_people and self.train.generator.reference

    @property
    def extra_inputs(self) -> list[str]:
        """The names of the extra maps that the generator sees."""
        return [name for name, p in self.extra_maps.items() if p.input]

    def has_set(self, section: str) -> bool:
        """Returns whether one of OPTIONAL_SECTIONS has any setting."""
        return bool(getattr(self, section) != Entry.model_fields[section].default)

    def section(self, name: str) -> Any:
        """Returns the settings of the section or extra map with this name."""
        return self.extra_maps.get(name) or getattr(self, name)

    @property
    def trained_method(self) -> str:
        """The method of the tables that the stage `train` trains."""
        return self.train.generator.kind.method

    def image_generator_for(self, method: str) -> TrainImageGenerator | None:
        """Returns the generator and the highest learning rate of a method that is built on pix2pixHD.

        Unless `train_image_generator` is enabled, the generator is as wide and as deep as that of `train`.
        """
        if method not in results.ON_PIX2PIX_HD:
            return None
        own, video = self.train_image_generator, self.train.generator
        sizes = video.model_dump(include={"width", "downsamplings", "blocks"})
        alike = ImageGenerator(**sizes, local_blocks=video.fine_blocks * (video.scales > 1))
        return TrainImageGenerator(generator=own.generator if own.enabled else alike, learning_rate=own.learning_rate)

    def models_for(self, method: str, seed: int) -> list[str]:
        """Returns the stages whose trained models this method of the tables takes."""
        is_comparable = self.train.generator_settings() == self.train.for_comparison()
        is_trained = (method, seed) == (self.trained_method, self.train.seed) and is_comparable
        has_first_frames = results.continues_frames(method) and self.synthesize.first_frame == "image_generator"
        taken = {"train": is_trained, "train_image_generator": has_first_frames}
        return [stage for stage in taken if taken[stage]]

    # An entry names these options, so they are stored with its maps and models. In what is stored, an absent option
    # has the default of the backend's `build`.

    @field_validator("edges")
    @classmethod
    def _sketches_have_irises(cls, p: preprocessing.Edges) -> preprocessing.Edges:
        return p.with_options(iris_weights=preprocessing.IRIS_WEIGHTS) if p.backend == "face_sketch" else p

    @field_validator("extra_maps")
    @classmethod
    def _maps_are_scaled_smoothly(cls, maps: dict[str, ExtraMap]) -> dict[str, ExtraMap]:
        return {name: p.scaled_smoothly() for name, p in maps.items()}

    @field_validator("tables")
    @classmethod
    def _tables_follow_train(cls, tables: results.Tables, others: Any) -> results.Tables:
        train = others.data.get("train")  # None if it is wrong
        if not train:
            return tables
        return tables.with_custom(train.generator.kind.runs_user_code).with_first_seed(train.seed)


SECTION_NAMES = tuple(name for name in Entry.model_fields if name != "recompute")
SECTIONS: dict[str, type[Section]] = {
    name: cast("type[Section]", Entry.model_fields[name].annotation)
    for name in SECTION_NAMES
    if name not in ("source", "extra_maps")
}
"""Name -> type."""

OPTIONAL_SECTIONS = tuple(name for name in SECTION_NAMES if not Entry.model_fields[name].is_required())
"""Only a dataset has these. Each has a stage of its name."""
SHARED_SECTIONS = tuple(name for name in SECTIONS if name not in OPTIONAL_SECTIONS)
"""The sections that have defaults at the top of params.yaml."""

MAPS = tuple(name for name, section in SECTIONS.items() if issubclass(section, preprocessing.Map))
"""The maps that have a section and a stage of their own. pipeline/maps/conditions/ says how each is used."""


def section_name(cls: type[Section]) -> str:
    return "extra_maps" if cls is ExtraMap else next(name for name, section in SECTIONS.items() if section is cls)
