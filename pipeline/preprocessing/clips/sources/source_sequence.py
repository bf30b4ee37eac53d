"""A sequence of raw data, as it is known from the names of its files."""

from dataclasses import dataclass, field
from pathlib import Path

from pipeline.preprocessing.clips.sources.sequence_parameters import SequenceParameters


@dataclass(frozen=True)
class SourceSequence:
    """A sequence: a video, a folder of images or a rendered clip. Paths are relative to the source's path."""

    name: str
    """Clips are named after it."""
    kind: str
    """`kind` of the source."""
    files: tuple[str, ...]
    """The video, or the images in their order."""
    parameters: SequenceParameters
    truth: dict[str, dict[int, str]] = field(default_factory=dict)
    """Files with ground truth: field of SourceFrame -> frame number -> file."""
    problem: str = ""
    """An error found in the file names. Only this sequence fails."""
    folders: dict[str, Path] = field(default_factory=dict)
    """Where the files of `truth` are, if they are not in the source's path."""
    max_frames: int | None = None
    """In a trial, the sequence ends after this many frames."""
    listed_as: str = ""
    """The path by which tables of splits and `source.group_by` know it: its video, or its folder of images."""
    input_files: tuple[str, ...] = ()
    input_layer: str | None = None
    """The input of a pair whose offset the stage `clips` must measure, and its layer in EXR files."""

    @property
    def is_video(self) -> bool:
        """False for a single labelled image, which is only for the segmentation model."""
        return "image_split" not in self.parameters

    @property
    def is_still(self) -> bool:
        """Whether it is one image that becomes a clip by a simulated camera move."""
        return "still" in self.parameters

    @property
    def all_files(self) -> list[str]:
        return [*self.files, *(file for by_frame in self.truth.values() for file in by_frame.values())]
