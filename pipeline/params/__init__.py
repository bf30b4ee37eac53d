"""The types and meanings of all settings in params.yaml, whose sections entry_fields.py lists.

Outside of `source`, only settings that are newer than the first release have a default here: see `Section.key_fields`.
"""

# Import each name from the file that defines it, without an alias: runtime/source_code.py finds that file by the name.
from pipeline.params.captions import Captions
from pipeline.params.clips import STATISTICS, Clips, Filters
from pipeline.params.edits import Carry, Edit, PaintLimit, Thing
from pipeline.params.entry_fields import (
    MAPS,
    OPTIONAL_SECTIONS,
    SECTION_NAMES,
    SECTIONS,
    SHARED_SECTIONS,
    Entry,
    section_name,
)
from pipeline.params.extra_maps import DEPTH_MAPS, TAKEN_NAMES, ExtraMap, checked_map_name
from pipeline.params.image_sources import Frames, Packing, Stills
from pipeline.params.losses import Weights
from pipeline.params.networks import Discriminator, FaceDiscriminator, Generator, ImageGenerator
from pipeline.params.own_files import OwnFiles, checked_pattern
from pipeline.params.phases import Phase, PhaseSettings
from pipeline.params.preprocessing import (
    Backend,
    Dataset,
    Edges,
    Gaps,
    Instances,
    Map,
    OpticalFlow,
    OptionalBackend,
    Pose,
    QualityPage,
    Segmentation,
    SegmentationModel,
)
from pipeline.params.results import (
    Evaluate,
    MethodName,
    Report,
    Synthesize,
    Tables,
    VideoNetwork,
    checked_metrics,
    continues_frames,
)
from pipeline.params.section import CountOrZero, Few, Fraction, FrameRange, Machine, Pixels, Section
from pipeline.params.single_frames import TrainImageGenerator, per_frame
from pipeline.params.sources import (
    SOURCE_KINDS,
    Apolloscape,
    Cityscapes,
    Paired,
    SampleStreet,
    Source,
    has_labels,
    has_objects,
    other_paths,
    palette_file,
    raw_path,
)
from pipeline.params.training import Augmentation, Train, TrainingValidation
from pipeline.params.video_sources import FaceForensics, VideoFiles, Videos

__all__ = [
    "DEPTH_MAPS",
    "MAPS",
    "OPTIONAL_SECTIONS",
    "SECTIONS",
    "SECTION_NAMES",
    "SHARED_SECTIONS",
    "SOURCE_KINDS",
    "STATISTICS",
    "TAKEN_NAMES",
    "Apolloscape",
    "Augmentation",
    "Backend",
    "Captions",
    "Carry",
    "Cityscapes",
    "Clips",
    "CountOrZero",
    "Dataset",
    "Discriminator",
    "Edges",
    "Edit",
    "Entry",
    "Evaluate",
    "ExtraMap",
    "FaceDiscriminator",
    "FaceForensics",
    "Few",
    "Filters",
    "Fraction",
    "FrameRange",
    "Frames",
    "Gaps",
    "Generator",
    "ImageGenerator",
    "Instances",
    "Machine",
    "Map",
    "MethodName",
    "OpticalFlow",
    "OptionalBackend",
    "OwnFiles",
    "Packing",
    "PaintLimit",
    "Paired",
    "Phase",
    "PhaseSettings",
    "Pixels",
    "Pose",
    "QualityPage",
    "Report",
    "SampleStreet",
    "Section",
    "Segmentation",
    "SegmentationModel",
    "Source",
    "Stills",
    "Synthesize",
    "Tables",
    "Thing",
    "Train",
    "TrainImageGenerator",
    "TrainingValidation",
    "VideoFiles",
    "VideoNetwork",
    "Videos",
    "Weights",
    "checked_map_name",
    "checked_metrics",
    "checked_pattern",
    "continues_frames",
    "has_labels",
    "has_objects",
    "other_paths",
    "palette_file",
    "per_frame",
    "raw_path",
    "section_name",
]
